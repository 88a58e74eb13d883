// Reads transactions from plain files, as written by Splitbrain, Jepsen and elle-cli. Other files are left to the
// general readers, which report errors. All input is validated here, except for errors, nodes and nemesis events, which
// envelopes.py decodes.
//
//     {"type":"ok","operation":7,"process":3,"time":12,"output":[["r","x",[1,2]],["append","x",3]]}
//     {:type :ok, :process 3, :f :txn, :value [[:r x [1 2]] [:append x 3]], :time 12, :index 15}
//     {"type":"ok","process":3,"f":"txn","value":[["r","x",[1,2]],["append","x",3]],"index":15}
#pragma once

#include <functional>
#include <unordered_map>
#include <utility>

#include "assembly.hpp"

namespace splitbrain {

enum class Notation { ours, edn, json };

template <Notation notation>
class Reader {
public:
    explicit Reader(Text data) : assembly(data), data_(data), at_(data.data()), end_(data.data() + data.size()) {}

    Assembly assembly;
    // Per-operation data for reports: times, interned texts, and the byte ranges of the input and output.
    std::vector<int64_t> invoked, completed;
    std::vector<int32_t> node, error;
    std::vector<Span> inputs, outputs;
    // The byte ranges of the nemesis events.
    std::vector<Span> others;
    bool has_times = false;

    // Returns the byte ranges of the node and error texts. Entry 0 is null.
    std::vector<Span> texts() const {
        std::vector<Span> found(1);
        for (size_t number = 1; number < texts_.size(); ++number) found.push_back(span_of(texts_[number]));
        return found;
    }

    void read(size_t begin, const std::function<void()>& pause) {
        at_ += begin;
        next();
        listed_ = notation != Notation::ours && at_ < end_ && (*at_ == '[' || (is_edn && *at_ == '('));
        const char closing = listed_ ? (*at_++ == '[' ? ']' : ')') : '\0';
        for (next(); at_ < end_ && *at_ != closing; next()) {
            if (is_edn && *at_ == '#') {
                require(++at_ < end_ && is_letter(*at_));
                while (at_ < end_ && is_of_name(*at_)) ++at_;
            }
            read_event();
            if (++position_ % 100000 == 0) pause();
            if (is_edn) continue;
            // JSON events are separated by a comma in a list, and otherwise by a newline.
            while (at_ < end_ && (*at_ == ' ' || *at_ == '\r')) ++at_;
            if (!listed_) {
                require(at_ == end_ || *at_ == '\n');
            } else {
                next();
                require(at_ < end_);
                if (*at_ != ',') {
                    require(*at_ == closing);
                } else {
                    ++at_;
                    next();
                    require(at_ < end_ && *at_ == '{');
                }
            }
        }
        if (closing) {
            require(at_ < end_);
            ++at_;
            next();
        }
        require(at_ == end_ && std::any_of(requested_.begin(), requested_.end(), [](int32_t steps) { return steps > 0; }));
        // Transactions that are not ok have unknown reads, so add only their writes.
        for (int32_t t = 0; t < static_cast<int32_t>(assembly.outcome.size()); ++t)
            if (assembly.outcome[t] != ok) read_steps(t, assembly.steps[t].begin);
        assembly.finish();
    }

private:
    static constexpr bool is_edn = notation == Notation::edn, is_ours = notation == Notation::ours;

    enum class Type { none, invoke, completed };

    // A bit for each field that an event of a client may have.
    enum Field { of_type = 1, of_process = 2, of_number = 4, of_time = 8, of_f = 16, of_input = 32, of_output = 64, of_error = 128, of_node = 256, of_key = 512, of_other = 1024 };

    struct Event {
        int fields = 0;
        // The number of steps in the request, once they are checked.
        int32_t steps = -1;
        Type type = Type::none;
        Outcome outcome = info;
        int64_t process = 0, operation = -1, index = -1, time = no_time_;
        const char *input = nullptr, *output = nullptr;
        bool by_nemesis = false;
        Text asked, answered, error, node;

        bool has(int some) const { return fields & some; }
        void add(Field field) { fields |= has(field) ? of_other : field; }
    };

    Span span_of(Text text) const {
        const int64_t begin = text.data() - data_.data();
        return text.empty() ? Span{} : Span{begin, begin + static_cast<int64_t>(text.size())};
    }

    // Consumes any value and returns its text, which is empty for null.
    Text form() {
        if (is_nothing()) return {};
        const char* begin = at_;
        skip();
        return {begin, static_cast<size_t>(at_ - begin)};
    }

    // Skips the steps of a request. Returns how many there are.
    int32_t skip_steps() {
        int32_t count = 0;
        take('[');
        for (bool first = true; more(']', first); ++count) {
            take('[');
            const Text f = name();
            const bool reads = f == "r" || f == "read";
            require(reads || f == "append" || f == "w" || f == "write");
            if (!is_edn) take(',');
            atom();
            if (!is_edn) take(',');
            if (reads && peek() == '[') {
                ++at_;
                for (bool begins = true; more(']', begins);) atom();
            } else if (!reads || !is_nothing()) {
                atom();
            }
            take(']');
        }
        return count;
    }

    void next() {
        while (at_ < end_ && (*at_ == ' ' || *at_ == '\n' || *at_ == '\t' || *at_ == '\r' || (is_edn && *at_ == ','))) ++at_;
    }

    char peek() {
        next();
        require(at_ < end_);
        return *at_;
    }

    void take(char wanted) {
        require(peek() == wanted);
        ++at_;
    }

    // Consumes a keyword, a symbol, or a string without escapes or separators, and returns the name. It must not look
    // like a number.
    Text name() {
        const char first = peek();
        const bool quoted = first == '"';
        if (quoted || (is_edn && first == ':')) ++at_;
        const char* begin = at_;
        if (quoted) {
            while (at_ < end_ && *at_ != '"' && *at_ != '\\' && *at_ > ' ' && *at_ <= '~' && *at_ != '[' && !is_end(*at_)) ++at_;
            require(at_ < end_ && *at_ == '"');
        } else {
            require(is_edn);
            while (at_ < end_ && is_of_name(*at_)) ++at_;
        }
        const Text found(begin, static_cast<size_t>(at_ - begin));
        require(quoted || (at_ < end_ && is_end(*at_)));
        require(!found.empty() && is_letter(found[0]) && found != "null" && found != "nil" && found != "true" && found != "false");
        at_ += quoted;
        return found;
    }

    static bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; }
    static bool is_of_name(char c) { return is_letter(c) || (c >= '0' && c <= '9') || c == '-' || c == '.'; }

    // Consumes a canonical decimal integer, or a name.
    Text atom() {
        const char first = peek();
        if (first != '-' && (first < '0' || first > '9')) return name();
        const char* begin = at_++;
        while (at_ < end_ && *at_ >= '0' && *at_ <= '9') ++at_;
        const auto size = static_cast<size_t>(at_ - begin);
        const size_t digits = size - (first == '-');
        require(digits > 0 && digits < 19 && (begin[size - digits] != '0' || size == 1) && at_ < end_ && is_end(*at_));
        return {begin, size};
    }

    static bool is_end(char c) { return c == ',' || c == ' ' || c == ']' || c == '}' || c == '\n' || c == '\r' || c == '\t'; }

    // Consumes null or nil if it is next, and returns whether it did.
    bool is_nothing() {
        const Text nothing = is_edn ? "nil" : "null";
        if (peek() != 'n' || static_cast<size_t>(end_ - at_) <= nothing.size() || Text(at_, nothing.size()) != nothing || !is_end(at_[nothing.size()]))
            return false;
        at_ += nothing.size();
        return true;
    }

    int64_t number() {
        const Text text = atom();
        return integer(text);
    }

    // Finds the end of any value. It does not check the value.
    void skip() {
        int depth = 0;
        do {
            const char first = peek();
            if (first == '"') {
                for (++at_; at_ < end_ && *at_ != '"'; ++at_)
                    if (*at_ == '\\') ++at_;
                require(at_ < end_);
                ++at_;
            } else if (first == '[' || first == '{' || (is_edn && first == '(')) {
                ++depth, ++at_;
            } else if (first == ']' || first == '}' || (is_edn && first == ')')) {
                require(--depth >= 0);
                ++at_;
            } else {
                require(first != ';' && first != '#' && first != '\\');
                const char* begin = at_;
                while (at_ < end_ && !is_end(*at_) && *at_ != '[' && *at_ != '{' && *at_ != '"' && *at_ != '(' && *at_ != ')') ++at_;
                at_ += at_ == begin;
            }
        } while (depth > 0);
    }

    // Whether a keyword follows, or in JSON a string.
    bool is_word() { return peek() == (is_edn ? ':' : '"'); }

    // Returns whether the list or map has another element. If not, consumes `closing`.
    bool more(char closing, bool& first) {
        if (peek() == closing) {
            ++at_;
            return false;
        }
        if (!is_edn && !first) take(','), require(peek() != closing);
        first = false;
        return true;
    }

    void read_event() {
        next();
        const char* begin = at_;
        take('{');
        Event event;
        int32_t begun = -1;
        for (bool first = true; more('}', first);) {
            require(is_word());
            const Text field = name();
            if (!is_edn) take(':');
            if (field == "type") {
                event.add(of_type);
                require(is_word());
                const Text type = name();
                event.type = type == "invoke" ? Type::invoke : Type::completed;
                event.outcome = type == "ok" ? ok : type == "fail" ? fail : info;
                if (is_ours && type == "nemesis") event.by_nemesis = true;
                require(event.type == Type::invoke || event.outcome != info || type == "info" || event.by_nemesis);
            } else if (field == "process") {
                event.add(of_process);
                if (peek() == '-' || (*at_ >= '0' && *at_ <= '9'))
                    event.process = number();
                else
                    require(!is_ours && is_word() && name() == "nemesis"), event.by_nemesis = true;
            } else if (field == "operation" && is_ours) {
                event.add(of_number), event.operation = number();
            } else if (field == "index" && !is_ours) {
                event.add(of_number), event.index = number();
                require(event.index >= 0);
            } else if (field == "time") {
                event.add(of_time), event.time = number();
            } else if (field == (is_ours ? "output" : "value")) {
                event.add(of_output), peek();
                event.output = at_;
                // Parse the value now if it is known to be a response. Otherwise, skip it.
                if (event.type == Type::completed && event.outcome == ok && event.has(of_process) && *at_ == '[' && !event.by_nemesis && begun < 0)
                    begun = complete(event), read_steps(begun, at_ - data_.data());
                else if (!is_ours && event.type == Type::invoke && event.has(of_process) && !event.by_nemesis)
                    event.steps = skip_steps();
                else
                    skip();
                event.answered = Text(event.output, static_cast<size_t>(at_ - event.output));
            } else if (field == "input" && is_ours) {
                event.add(of_input), peek();
                event.input = at_;
                event.steps = skip_steps();
                event.asked = Text(event.input, static_cast<size_t>(at_ - event.input));
            } else if (field == "error") {
                event.add(of_error), event.error = form();
            } else if (field == "node") {
                event.add(of_node), event.node = form();
            } else if (field == "f") {
                event.add(form() == (is_edn ? ":txn" : "\"txn\"") ? of_f : of_other);
            } else {
                // Any other field may change what the rest means.
                event.add(form().empty() && field == "key" ? of_key : of_other);
            }
        }
        const Text whole(begin, static_cast<size_t>(at_ - begin));
        require(is_edn || listed_ || whole.find('\n') == Text::npos);
        if (position_ == 0) has_times = event.has(of_time);
        require(event.has(of_time) == has_times);
        if (event.by_nemesis) {
            require(begun < 0);
            others.push_back(span_of(whole));
            return;
        }
        require(has_its_fields(event));
        settle(event, begun);
    }

    static bool has_its_fields(const Event& event) {
        const bool invokes = event.type == Type::invoke;
        const int needed = of_type | of_process | (is_ours ? of_number | of_time | (invokes ? of_f : 0) : 0);
        const int foreign = of_other | (!is_ours ? 0 : invokes ? of_output | of_error : of_f | of_key | of_input | of_node);
        return (event.fields & needed) == needed && !event.has(foreign);
    }

    // Validates steps that were skipped earlier, and returns their number.
    int32_t steps_at(const char* steps) {
        const char* here = std::exchange(at_, steps);
        const int32_t count = skip_steps();
        at_ = here;
        return count;
    }

    void settle(const Event& event, int32_t begun) {
        if (!is_ours) {
            require(has_indices_ == (event.index >= 0 ? 1 : 0) || has_indices_ < 0);
            has_indices_ = event.index >= 0;
            require(!has_indices_ || event.index > index_);
            // Events must be in index order or, without indices, in time order.
            require(has_indices_ || event.time >= time_);
            index_ = event.index, time_ = event.time;
        }
        if (event.type == Type::invoke) {
            const char* input = is_ours ? event.input : event.output;
            require(input && *input == '[');
            requested_.push_back(event.steps >= 0 ? event.steps : steps_at(input));
            const int64_t place = input - data_.data();
            const int32_t t = assembly.begin(event.process, position_of_event(), {place, place});
            if (is_ours) require(event.operation == t);
            int32_t& open = open_of(event.process);
            require(open == free_);
            open = t;
            invoked.push_back(time_of(event));
            completed.push_back(no_time_);
            node.push_back(texts_.number(event.node));
            error.push_back(0);
            texts_.number(event.error);
            inputs.push_back(span_of(is_ours ? event.asked : event.answered));
            outputs.emplace_back();
            return;
        }
        if (begun < 0) {
            begun = complete(event);
            // Without an output, use the request's steps, which must then all be writes.
            if (event.outcome == ok) {
                if (event.output && *event.output == '[') {
                    read_later(begun, event.output);
                } else {
                    require(!event.output || event.answered == (is_edn ? "nil" : "null"));
                    read_later(begun, data_.data() + assembly.steps[begun].begin);
                    for (int32_t step = assembly.first[begun]; step < assembly.last[begun]; ++step) require(assembly.kind[step] == write);
                }
            }
        }
        if (is_ours) require(event.operation == begun);
        completed[begun] = time_of(event);
        require(completed[begun] >= invoked[begun]);
        if (event.outcome == ok) {
            outputs[begun] = span_of(event.answered);
            // The response must have as many steps as the request.
            require(requested_[begun] == assembly.last[begun] - assembly.first[begun]);
        }
        // Jepsen's value repeats the request, or is an error keyword.
        Text why = event.error;
        if (event.outcome != ok && event.output && event.answered != (is_edn ? "nil" : "null")) {
            if (*event.output == '[') {
                steps_at(event.output);
            } else {
                require(is_edn && *event.output == ':' && why.empty());
                why = event.answered;
            }
        }
        error[begun] = texts_.number(why);
        texts_.number(event.node);
    }

    // Without timestamps, event positions are used. Either all events have one, or none does.
    int64_t time_of(const Event& event) const { return has_times ? event.time : position_; }

    int32_t position_of_event() { return position_of_events_++; }

    // Completes the pending transaction of the event's process, and returns its number.
    int32_t complete(const Event& event) {
        int32_t& open = open_of(event.process);
        require(open >= 0);
        const int32_t t = open;
        assembly.outcome[t] = event.outcome;
        const int32_t position = position_of_event();
        if (event.outcome != info) assembly.ret[t] = position;
        open = event.outcome == info ? gone_ : free_;
        return t;
    }

    int32_t& open_of(int64_t process) {
        if (process >= 0 && process < 1 << 22) {
            const auto place = static_cast<size_t>(process);
            if (place >= open_.size()) open_.resize(2 * place + 64, free_);
            return open_[place];
        }
        return others_.try_emplace(process, free_).first->second;
    }

    void read_later(int32_t t, const char* steps) {
        const char* here = at_;
        read_steps(t, steps - data_.data());
        at_ = here;
    }

    // Adds the steps at the offset `begin`. Unless the transaction is ok, only its writes are added.
    void read_steps(int32_t t, int64_t begin) {
        at_ = data_.data() + begin;
        assembly.open(t);
        const bool answered = assembly.outcome[t] == ok;
        take('[');
        for (bool first = true; more(']', first);) {
            take('[');
            const Text f = name();
            if (!is_edn) take(',');
            const Text key = atom();
            if (!is_edn) take(',');
            if (f == "append") {
                assembly.append(assembly.key_of(key), atom());
            } else if (f == "w" || f == "write") {
                assembly.write_value(assembly.key_of(key), atom());
            } else {
                require(f == "r" || f == "read");
                answered ? read_found(assembly.key_of(key)) : skip();
            }
            take(']');
        }
        assembly.close();
        assembly.steps[t] = {begin, at_ - data_.data()};
    }

    void read_found(int32_t k) {
        if (peek() == '[') {
            at_ = assembly.read_list(k, at_ + 1, end_, [this](const char* from, bool longer, std::vector<Text>& found) {
                at_ = from;
                for (bool first = !longer; more(']', first);) found.push_back(atom());
                return at_ - 1;
            });
            ++at_;
        } else if (is_nothing()) {
            assembly.read_value(k, {});
        } else {
            assembly.read_value(k, atom());
        }
    }

    static constexpr int64_t no_time_ = INT64_MIN;
    Interned texts_;

    // The pending transaction of each process, or free_, or gone_ after an unknown outcome.
    static constexpr int32_t free_ = -1, gone_ = -2;
    std::vector<int32_t> open_;
    std::unordered_map<int64_t, int32_t> others_;

    // The number of steps in the request of each transaction.
    std::vector<int32_t> requested_;

    Text data_;
    bool listed_ = false;
    const char *at_, *end_;
    int64_t position_ = 0, index_ = -1, time_ = no_time_;
    int32_t position_of_events_ = 0, has_indices_ = -1;
};

}  // namespace splitbrain
