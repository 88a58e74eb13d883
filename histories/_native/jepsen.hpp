// Reads Jepsen's operations from EDN or JSON. Values and nemesis lines are interpreted later, in Python.
//
// Processes must be numbers, and each invocation needs an `f`. For unsupported input `require` throws, and Python reads
// the file instead. Some values are interned without using the id, so that Python validates them.
#pragma once

#include <algorithm>

#include "chunks.hpp"
#include "edn.hpp"
#include "processes.hpp"
#include "rows.hpp"

namespace splitbrain {

template <bool is_json>
class JepsenReader {
public:
    InternTable texts;
    Rows rows;
    // Gives each operation a process of its client. `release` frees that for reuse, and `retire` ends it for good.
    ProcessNumbering processes;
    // For each nemesis line: its start offset, its end offset and its position among all events.
    std::vector<int64_t> other_lines;
    // For each row, whether its output came from an explicit `output` field.
    std::vector<uint8_t> has_output_field;
    // The distinct names of unrecognized fields.
    std::vector<Text> unknown_fields;
    // Whether the file has timestamps, and whether it has a key field.
    bool has_times = false, has_keys = false;
    // For each text that could not be converted to JSON: its id, and the start and end of its first occurrence.
    std::vector<int64_t> unconverted;

    // Returns all texts in id order as one JSON list, with null for the entries in `unconverted`.
    std::string json_list(Text data) {
        std::string joined = "[null";
        for (size_t number = 1; number < texts.size(); ++number) {
            joined += ',';
            const Text text = texts[number];
            if (is_json) {
                joined += text;
                continue;
            }
            if (EdnToJson::append(text, joined)) continue;
            joined += "null";
            const int64_t begin = text.data() - data.data();
            for (const int64_t each : {static_cast<int64_t>(number), begin, begin + static_cast<int64_t>(text.size())})
                unconverted.push_back(each);
        }
        joined += ']';
        return joined;
    }

    void read(Text data, size_t begin, const Threads& threads) {
        if (is_json && FormReader(data, begin).peek() == '{')
            read_json_lines(data, begin, threads);
        else
            read_forms(data, begin, threads.poll);
        require(rows.size() > 0);
        // Jepsen's threads race to log, so times in EDN may go back by up to 1% of the history's duration.
        require(max_time_regression_ <= (is_json ? 0 : (latest_ - earliest_) / 100));
        for (int64_t& number : rows.process) number = processes.final_number(number);
    }

private:
    static constexpr size_t max_extra_fields = 16, max_unknown_fields = 100;  // per operation; per file
    static constexpr size_t max_trivial_length = 18;  // A value is trivial if it is this short and converts to JSON.

    enum Field { process, type, f, value, time, index, error, key, node, output, outcome, what, field_count };
    static constexpr Text field_names[field_count] = {"process", "type", "f",    "value",  "time",    "index",
                                                      "error",   "key",  "node", "output", "outcome", "what"};

    struct Fields {
        Text values[field_count];
        std::vector<std::pair<Text, Text>> extras;  // the name and content of each unrecognized field

        void add(Text name, Text content) {
            const auto found = std::find(field_names, field_names + field_count, name) - field_names;
            if (found < field_count) {
                require(values[found].empty());
                values[found] = content;
                return;
            }
            require(extras.size() < max_extra_fields);
            for (const auto& extra : extras) require(extra.first != name);
            extras.emplace_back(name, content);
        }
    };

    struct LineParser {
        using Result = Fields;
        static Fields parse(Text line, TextList&) { return json_fields(line); }
    };

    static Fields json_fields(Text object) {
        Fields fields;
        Text name, content;
        for (FieldReader reader(object); reader.next(name, content);) fields.add(name, content);
        return fields;
    }

    static Fields edn_fields(FormReader& forms) {
        Fields fields;
        for (forms.advance(); forms.peek() != '}';) {
            const Text name = forms.read_form(), content = forms.read_form();
            require(name[0] == ':' && name.size() > 1);
            fields.add(name.substr(1), content);
        }
        forms.advance();
        return fields;
    }

    void read_json_lines(Text data, size_t begin, const Threads& threads) {
        for_each_line<LineParser>(data, begin, threads, texts, [&](const Fields& fields, Line line, const TextIds&) {
            read_op(fields, line);
            ++position_;
        });
    }

    // Reads EDN or a JSON list on one thread, because an operation may span several lines.
    void read_forms(Text data, size_t begin, const std::function<void()>& check_signals) {
        FormReader forms(data, begin);
        // The operations may be wrapped in one vector or list.
        char closing = forms.peek() == '[' ? ']' : forms.peek() == '(' ? ')' : '\0';
        require(closing || !is_json);
        if (closing) forms.advance();
        Line line{static_cast<int64_t>(begin), static_cast<int64_t>(forms.offset()), 1};  // of the last operation
        while (forms.peek() && forms.peek() != closing) {
            // In JSON, one comma precedes each operation but the first.
            if (is_json)
                require(std::count(data.data() + line.end, data.data() + forms.offset(), ',') == (position_ > 0));
            require(data.substr(forms.offset(), 2) != "#:");  // A namespace would rename the keys.
            if (forms.peek() == '#') forms.skip_tag();
            require(forms.peek() == '{');
            line.number += std::count(data.data() + line.begin, data.data() + forms.offset(), '\n');
            line.begin = static_cast<int64_t>(forms.offset());
            const Fields fields = is_json ? json_fields(forms.read_form()) : edn_fields(forms);
            line.end = static_cast<int64_t>(forms.offset());
            read_op(fields, line);
            if (++position_ % signal_check_interval == 0) check_signals();
        }
        if (closing) {
            require(forms.peek() == closing);
            forms.advance();
            forms.peek();  // Skip trailing whitespace.
        }
        require(forms.offset() == data.size());
    }

    void read_op(const Fields& fields, Line line) {
        for (const auto& [name, content] : fields.extras) {
            // Intern any nontrivial value, so that Python validates it.
            scratch_.clear();
            if (content.size() > max_trivial_length || !EdnToJson::append(content, scratch_)) intern(content);
        }
        if (!fields.values[process].empty() && bare_name(fields.values[process]) == "nemesis") {
            other_lines.insert(other_lines.end(), {line.begin, line.end, position_});
            return;
        }
        for (const auto& [name, content] : fields.extras) {
            if (std::find(unknown_fields.begin(), unknown_fields.end(), name) != unknown_fields.end()) continue;
            // The names are passed to Python as one string, separated by spaces.
            require(unknown_fields.size() < max_unknown_fields && is_unescaped_ascii(name) &&
                    name.find(' ') == Text::npos);
            unknown_fields.push_back(name);
        }
        read_event(fields.values, line.number);
    }

    // Strips a keyword's colon or a string's quotes.
    static Text bare_name(Text text) {
        if (text[0] == ':') return text.substr(1);
        return text[0] == '"' ? text.substr(1, text.size() - 2) : Text();
    }

    // Interns a form. nil has the same id as a missing value.
    int32_t intern(Text text) {
        require(is_json || text != "null");  // In EDN, `null` is a symbol.
        return texts.intern(!is_json && text == "nil" ? Text() : text);
    }

    static bool is_name(Text text) {
        return text[0] == '"' || (!is_json && (text[0] == ':' || FormReader::is_letter(text[0])));
    }

    void read_event(const Text (&values)[field_count], int64_t line) {
        require(values[what].empty() && !values[type].empty());  // Only nemesis events have `what`.
        require(is_json || values[type][0] == ':');
        require(!is_json || (values[output].empty() && values[outcome].empty()));
        const int64_t client = parse_integer(values[process]), timestamp = time_of(values);
        processes.register_client(client);
        require(values[f].empty() || is_name(values[f]));
        const int32_t f_id = intern(values[f]), key_id = intern(values[key]);
        has_keys = has_keys || !values[key].empty();
        auto [pending, is_new] = pending_.try_emplace(client, -1);
        if (bare_name(values[type]) == "invoke") {
            require(f_id != 0 && values[output].empty() && values[outcome].empty());
            // The client abandoned its previous operation, so it continues under a new process number.
            if (pending->second >= 0) processes.retire(client);
            pending->second = rows.size();
            rows.invoke(line, processes.acquire(client, line), timestamp, f_id, key_id, intern(values[value]),
                        intern(values[node]));
            has_output_field.push_back(0);
            intern(values[error]);
            return;
        }
        require(pending->second >= 0);
        const auto row = static_cast<size_t>(pending->second);
        // If the completion names a function and a key, they must be those of the invocation.
        require(!f_id || (rows.f[row] == f_id && (!key_id || rows.key[row] == key_id)));
        // Explicit `outcome` and `output` fields override `type` and `value`.
        const Outcome result = parse_outcome(bare_name(values[values[outcome].empty() ? type : outcome]));
        // Without an error field, a keyword value such as :timeout is the error.
        const bool has_error = !values[error].empty() && values[error] != (is_json ? "null" : "nil");
        const bool value_is_error = result != ok && !has_error && !values[value].empty() && values[value][0] == ':';
        const int32_t value_id = intern(values[value]), error_id = intern(values[value_is_error ? value : error]);
        has_output_field[row] = !values[output].empty();
        int32_t output_id = result == ok ? value_id : 0;
        if (has_output_field[row]) output_id = intern(values[output]);
        rows.complete(line, pending->second, timestamp, result, output_id, error_id);
        if (result == info)
            processes.retire(client);
        else
            processes.release(client, rows.process[row]);
        intern(values[node]);
        pending->second = -1;
    }

    // Returns the event's time, or its position if the file has no times. All events or none must have times, and
    // likewise indices, which must increase.
    int64_t time_of(const Text (&values)[field_count]) {
        const bool timed = !values[time].empty(), indexed = !values[index].empty();
        if (rows.size() == 0) {
            has_times = timed;
            has_indices_ = indexed;
        }
        require(timed == has_times && indexed == has_indices_);
        if (indexed) {
            const int64_t event_index = parse_integer(values[index]);
            require(event_index > last_index_);
            last_index_ = event_index;
        }
        const int64_t timestamp = timed ? parse_integer(values[time]) : position_;
        require(timestamp > -(INT64_MAX / 4) && timestamp < INT64_MAX / 4);  // so that differences cannot overflow
        earliest_ = std::min(earliest_, timestamp);
        latest_ = std::max(latest_, timestamp);
        // Indices determine the order, so times that go back matter only without them.
        if (!indexed) max_time_regression_ = std::max(max_time_regression_, latest_ - timestamp);
        return timestamp;
    }

    static Outcome parse_outcome(Text name) {
        if (name == "ok") return ok;
        if (name == "fail") return fail;
        require(name == "info");
        return info;
    }

    // The operation that each process has open, or -1.
    std::unordered_map<int64_t, int64_t> pending_;
    bool has_indices_ = false;
    int64_t position_ = 0, last_index_ = INT64_MIN, earliest_ = INT64_MAX, latest_ = INT64_MIN,
            max_time_regression_ = 0;
    std::string scratch_;
};

}  // namespace splitbrain
