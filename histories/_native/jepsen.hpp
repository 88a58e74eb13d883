// Reads Jepsen's operations from EDN or JSON. A file is plain if its processes are numbers and each invocation has an
// `f`. Values and nemesis lines are interpreted later, in Python.
#pragma once

#include <algorithm>

#include "edn.hpp"
#include "processes.hpp"
#include "rows.hpp"

namespace splitbrain {

template <bool in_json>
class Jepsen {
public:
    Interned texts;
    Rows rows;
    Processes processes;
    // For each nemesis line: its start offset, its end offset and its position among all events.
    std::vector<int64_t> others;
    // For each row, whether its output came from an explicit `output` field.
    std::vector<uint8_t> outright;
    // For each row, the line of its invocation, and of its completion or 0.
    std::vector<int32_t> invocation_lines, completion_lines;
    // The distinct names of unrecognized fields.
    std::vector<Text> unknown;
    // Whether the file has timestamps, and whether it has a key field.
    bool has_times = false, has_keys = false;
    // For each text that could not be converted to JSON: its id, and the start and end of its first occurrence.
    std::vector<int64_t> untold;

    // Returns all texts in id order as one JSON list, with null for the entries in `untold`.
    std::string list(Text data) {
        std::string joined = "[null";
        for (size_t number = 1; number < texts.size(); ++number) {
            joined += ',';
            const Text text = texts[number];
            if (in_json) {
                joined += text;
                continue;
            }
            if (InJson::append(text, joined)) continue;
            joined += "null";
            const int64_t begin = text.data() - data.data();
            for (const int64_t each : {static_cast<int64_t>(number), begin, begin + static_cast<int64_t>(text.size())})
                untold.push_back(each);
        }
        return joined += ']';
    }

    void read(Text data, size_t begin, const std::function<void()>& pause) {
        Forms forms(data, begin);
        char closing = forms.next() == '[' ? ']' : forms.next() == '(' ? ')' : '\0';
        if (closing) forms.skip();
        counted_ = data.data() + begin;
        for (size_t last = forms.place(); forms.next() && forms.next() != closing; last = forms.place()) {
            if (in_json) require(are_apart(data.substr(last, forms.place() - last), closing));
            require(data.substr(forms.place(), 2) != "#:");  // A namespace would rename the keys.
            if (forms.next() == '#') forms.tag();
            require(forms.next() == '{');
            read_op(data, forms);
            if (++position_ % 20000 == 0) pause();
        }
        if (closing) {
            require(forms.next() == closing);
            forms.skip();
            forms.next();
        }
        require(forms.place() == data.size() && rows.size() > 0);
        require(back_ <= (in_json ? 0 : (latest_ - earliest_) / 100));
        for (int64_t& by : rows.process) by = processes.number_of(by);
    }

private:
    enum Name { process, type, f, value, time, index, error, key, node, output, outcome, what, names };
    static constexpr Text known[names] = {"process", "type", "f",    "value",  "time",    "index",
                                          "error",   "key",  "node", "output", "outcome", "what"};

    // Whether this is a valid separator between JSON operations: one comma in a list, and otherwise a newline.
    bool are_apart(Text between, char closing) const {
        const auto commas = std::count(between.begin(), between.end(), ',');
        if (closing) return commas == (position_ > 0);
        return commas == 0 && (position_ == 0 || between.find('\n') != Text::npos);
    }

    void read_op(Text data, Forms& forms) {
        const size_t begin = forms.place();
        Text values[names], others_here[16];
        size_t others_count = 0;
        each_field(forms, [&](Text name, Text held) {
            const auto found = static_cast<size_t>(std::find(known, known + names, name) - known);
            if (found < names) {
                require(values[found].empty());
                values[found] = held;
                return;
            }
            require(others_count < 16);
            require(std::find(others_here, others_here + others_count, name) == others_here + others_count);
            others_here[others_count++] = name;
            // Intern any nontrivial value, so that Python validates it.
            scratch_.clear();
            if (held.size() > 18 || !InJson::append(held, scratch_)) form(held);
        });
        if (!values[process].empty() && word(values[process]) == "nemesis") {
            for (const auto each : {begin, forms.place(), static_cast<size_t>(position_)})
                others.push_back(static_cast<int64_t>(each));
            return;
        }
        for (size_t i = 0; i < others_count; ++i) {
            if (std::find(unknown.begin(), unknown.end(), others_here[i]) != unknown.end()) continue;
            require(unknown.size() < 100 && is_plain_text(others_here[i]) && others_here[i].find(' ') == Text::npos);
            unknown.push_back(others_here[i]);
        }
        line_ += std::count(counted_, data.data() + begin, '\n');
        counted_ = data.data() + begin;
        read_event(values);
    }

    // Calls `body(name, value)` for each field, the name without its colon or quotes.
    template <class Body>
    static void each_field(Forms& forms, Body body) {
        if (in_json) {
            Text name, held;
            for (Fields fields(forms.form()); fields.next(name, held);) body(name, held);
            return;
        }
        for (forms.skip(); forms.next() != '}';) {
            const Text name = forms.form(), held = forms.form();
            require(name[0] == ':' && name.size() > 1);
            body(name.substr(1), held);
        }
        forms.skip();
    }

    // Strips a keyword's colon or a string's quotes.
    static Text word(Text text) {
        if (text[0] == ':') return text.substr(1);
        return text[0] == '"' ? text.substr(1, text.size() - 2) : Text();
    }

    // Interns a form. nil has the same id as a missing value.
    int32_t form(Text text) {
        require(in_json || text != "null");
        return texts.number(!in_json && text == "nil" ? Text() : text);
    }

    static bool is_name(Text text) {
        return text[0] == '"' || (!in_json && (text[0] == ':' || Forms::is_letter(text[0])));
    }

    void read_event(const Text (&values)[names]) {
        require(values[what].empty() && !values[type].empty());
        require(in_json || values[type][0] == ':');
        require(!in_json || (values[output].empty() && values[outcome].empty()));
        const int64_t by = integer(values[process]), at = time_of(values);
        processes.see(by);
        require(values[f].empty() || is_name(values[f]));
        const int32_t does = form(values[f]), on = form(values[key]);
        has_keys = has_keys || !values[key].empty();
        auto [open, first] = open_.try_emplace(by, -1);
        if (word(values[type]) == "invoke") {
            require(does != 0 && values[output].empty() && values[outcome].empty());
            if (open->second >= 0) processes.retire(by);
            open->second = rows.size();
            rows.invoke(processes.take(by, line_), at, does, on, form(values[value]), form(values[node]));
            outright.push_back(0);
            invocation_lines.push_back(static_cast<int32_t>(line_));
            completion_lines.push_back(0);
            form(values[error]);
            return;
        }
        require(open->second >= 0);
        const auto row = static_cast<size_t>(open->second);
        require(!does || (rows.f[row] == does && (!on || rows.key[row] == on)));
        const Outcome ended = outcome_called(word(values[values[outcome].empty() ? type : outcome]));
        const bool is_told = !values[error].empty() && values[error] != (in_json ? "null" : "nil");
        const bool is_error = ended != ok && !is_told && !values[value].empty() && values[value][0] == ':';
        const int32_t said = form(values[value]), why = form(values[is_error ? value : error]);
        completion_lines[row] = static_cast<int32_t>(line_);
        outright[row] = !values[output].empty();
        rows.complete(open->second, at, ended, outright[row] ? form(values[output]) : ended == ok ? said : 0, why);
        if (ended == info)
            processes.retire(by);
        else
            processes.give_back(by, rows.process[row]);
        form(values[node]);
        open->second = -1;
    }

    // Returns the event's time, or its position if the file has no times. In a plain file, all events or none have
    // times, and likewise indices. Indices increase, and without them times go back only slightly, from racing threads.
    int64_t time_of(const Text (&values)[names]) {
        const bool timed = !values[time].empty(), indexed = !values[index].empty();
        if (rows.size() == 0) has_times = timed, has_indices_ = indexed;
        require(timed == has_times && indexed == has_indices_);
        if (indexed) {
            const int64_t place = integer(values[index]);
            require(place > index_);
            index_ = place;
        }
        const int64_t at = timed ? integer(values[time]) : position_;
        require(at > -(INT64_MAX / 4) && at < INT64_MAX / 4);
        earliest_ = std::min(earliest_, at), latest_ = std::max(latest_, at);
        if (!indexed) back_ = std::max(back_, latest_ - at);
        return at;
    }

    static Outcome outcome_called(Text name) {
        if (name == "ok") return ok;
        if (name == "fail") return fail;
        require(name == "info");
        return info;
    }

    // The operation that each process has open, or -1.
    std::unordered_map<int64_t, int64_t> open_;
    bool has_indices_ = false;
    int64_t position_ = 0, line_ = 1, index_ = INT64_MIN, earliest_ = INT64_MAX, latest_ = INT64_MIN, back_ = 0;
    const char* counted_ = nullptr;
    std::string scratch_;
};

}  // namespace splitbrain
