// Reads transactions in the layouts that Splitbrain, Jepsen and elle-cli write. For other input `require` throws, and
// Python's general readers take over and report any errors. All input is validated here, except for errors, nodes and
// nemesis events, which envelopes.py decodes.
//
//     {"type":"ok","operation":7,"process":3,"time":12,"output":[["r","x",[1,2]],["append","x",3]]}
//     {:type :ok, :process 3, :f :txn, :value [[:r x [1 2]] [:append x 3]], :time 12, :index 15}
//     {"type":"ok","process":3,"f":"txn","value":[["r","x",[1,2]],["append","x",3]],"index":15}
#pragma once

#include <functional>
#include <optional>
#include <unordered_map>
#include <utility>

#include "assembly.hpp"

namespace splitbrain {

enum class Notation { splitbrain, edn, json };

template <Notation notation>
class Reader {
public:
    explicit Reader(Text data) : builder(data), data_(data), cursor_(data.data()), end_(data.data() + data.size()) {}

    ColumnBuilder builder;
    // Per-operation data for reports: times, interned texts, and the byte ranges of the input and output.
    std::vector<int64_t> invoked, completed;
    std::vector<int32_t> node, error;
    std::vector<Span> inputs, outputs;
    // The byte ranges of the nemesis events.
    std::vector<Span> nemesis_events;
    bool has_times = false;

    // Returns the byte ranges of the node and error texts. Entry 0 is null.
    std::vector<Span> texts() const {
        std::vector<Span> result(1);
        for (size_t number = 1; number < texts_.size(); ++number) result.push_back(span_of(texts_[number]));
        return result;
    }

    void read(size_t begin, const std::function<void()>& check_signals) {
        cursor_ += begin;
        skip_space();
        // Jepsen's and elle-cli's events may be wrapped in one list.
        is_list_ =
            notation != Notation::splitbrain && cursor_ < end_ && (*cursor_ == '[' || (is_edn && *cursor_ == '('));
        const char closing = is_list_ ? (*cursor_++ == '[' ? ']' : ')') : '\0';
        for (skip_space(); cursor_ < end_ && *cursor_ != closing; skip_space()) {
            if (is_edn && *cursor_ == '#') {  // a tag, as in #jepsen.history.Op{...}
                require(++cursor_ < end_ && is_letter(*cursor_));
                while (cursor_ < end_ && is_name_char(*cursor_)) ++cursor_;
            }
            read_event();
            if (++event_count_ % events_per_signal_check == 0) check_signals();
            if (is_edn) continue;
            // JSON events are separated by a comma in a list, and otherwise by a newline.
            while (cursor_ < end_ && (*cursor_ == ' ' || *cursor_ == '\r')) ++cursor_;
            if (!is_list_) {
                require(cursor_ == end_ || *cursor_ == '\n');
            } else {
                skip_space();
                require(cursor_ < end_);
                if (*cursor_ != ',') {
                    require(*cursor_ == closing);
                } else {
                    ++cursor_;
                    skip_space();
                    require(cursor_ < end_ && *cursor_ == '{');
                }
            }
        }
        if (closing) {
            require(cursor_ < end_);
            ++cursor_;
            skip_space();
        }
        // The whole file must be consumed, and at least one transaction must have a step.
        const auto has_steps = [](uint64_t request) { return request != Digest().hash; };
        require(cursor_ == end_ && std::any_of(requests_.begin(), requests_.end(), has_steps));
        // Transactions that are not ok have unknown reads, so add only their writes.
        for (int32_t t = 0; t < static_cast<int32_t>(builder.outcome.size()); ++t)
            if (builder.outcome[t] != ok) read_steps(t, builder.steps[t].begin);
        builder.finish();
    }

    // Reads only the steps of a history that was loaded in another way, in this order of transactions. `starts` has the
    // offset of each transaction's steps, and `requests` that of its request. The caller has the processes and the
    // positions of the events.
    void read_step_lists(ArrayView<int64_t> starts, ArrayView<int64_t> requests, ArrayView<uint8_t> outcomes,
                         ArrayView<int32_t> order, const std::function<void()>& check_signals) {
        for (const uint8_t outcome : outcomes) builder.outcome[builder.add_transaction(0, 0, {})] = outcome;
        for (const int32_t t : order) {
            require(static_cast<size_t>(t) < std::min({starts.size, requests.size, outcomes.size}) &&
                    static_cast<uint64_t>(starts[t]) < data_.size() &&
                    static_cast<uint64_t>(requests[t]) < data_.size());
            const uint64_t response = read_steps(t, starts[t]);
            require(starts[t] == requests[t] || response == digest_at(data_.data() + requests[t]));
            if (++event_count_ % events_per_signal_check == 0) check_signals();
        }
        require(builder.are_writes_unique());
        builder.finish();
    }

private:
    static constexpr bool is_edn = notation == Notation::edn, is_splitbrain = notation == Notation::splitbrain;
    static constexpr int events_per_signal_check = 100000;
    static constexpr int max_dense_process = 1 << 22;  // Higher process numbers go into a hash map.

    enum class Type { none, invoke, completed };

    // A bit for each field that an event of a client may have.
    enum Field {
        type_field = 1,
        process_field = 2,
        id_field = 4,
        time_field = 8,
        f_field = 16,
        input_field = 32,
        output_field = 64,
        error_field = 128,
        node_field = 256,
        key_field = 512,
        unsupported_field = 1024
    };

    // A hash of the functions, keys and written values of a transaction's steps (64-bit FNV-1a). A response must have
    // the same one as its request.
    struct Digest {
        uint64_t hash = 14695981039346656037u;

        void add(Text part) {
            for (const char c : part) mix(static_cast<uint8_t>(c));
            mix(0);  // No part contains a zero byte.
        }
        void add_step(Text f, Text key, Text written) {
            mix(static_cast<uint8_t>(f[0]));  // The first letter identifies "r", "read", "w", "write" and "append".
            add(key);
            add(written);
        }
        void mix(uint8_t byte) { hash = (hash ^ byte) * 1099511628211u; }
    };

    struct Event {
        int fields = 0;
        // The digests of the request and the response, once their steps are checked.
        std::optional<uint64_t> request, response;
        Type type = Type::none;
        Outcome outcome = info;
        int64_t process = 0, operation = -1, index = -1, time = no_time;
        const char *input = nullptr, *output = nullptr;
        bool by_nemesis = false;
        Text input_text, output_text, error, node;

        bool has(int mask) const { return fields & mask; }
        // A repeated field is unsupported.
        void add(Field field) { fields |= has(field) ? unsupported_field : field; }
    };

    Span span_of(Text text) const {
        const int64_t begin = text.data() - data_.data();
        return text.empty() ? Span{} : Span{begin, begin + static_cast<int64_t>(text.size())};
    }

    // Consumes any value and returns its text, which is empty for null.
    Text read_any() {
        if (consume_null()) return {};
        const char* begin = cursor_;
        skip_value();
        return {begin, static_cast<size_t>(cursor_ - begin)};
    }

    // Skips the steps of a request. Returns their digest.
    uint64_t skip_steps() {
        Digest digest;
        expect('[');
        for (bool first = true; has_next(']', first);) {
            expect('[');
            const Text f = read_name();
            const bool reads = f == "r" || f == "read";
            require(reads || f == "append" || f == "w" || f == "write");
            if (!is_edn) expect(',');
            const Text key = read_atom();
            if (!is_edn) expect(',');
            digest.add_step(f, key, reads ? Text() : read_atom());
            if (reads && peek() == '[') {
                ++cursor_;
                for (bool first_element = true; has_next(']', first_element);) read_atom();
            } else if (reads && !consume_null()) {
                read_atom();
            }
            expect(']');
        }
        return digest.hash;
    }

    void skip_space() {
        while (cursor_ < end_ && (*cursor_ == ' ' || *cursor_ == '\n' || *cursor_ == '\t' || *cursor_ == '\r' ||
                                  (is_edn && *cursor_ == ',')))
            ++cursor_;
    }

    char peek() {
        skip_space();
        require(cursor_ < end_);
        return *cursor_;
    }

    void expect(char wanted) {
        require(peek() == wanted);
        ++cursor_;
    }

    // Consumes a keyword, a symbol, or a string without escapes or separators, and returns the name. It must not look
    // like a number.
    Text read_name() {
        const char first = peek();
        const bool quoted = first == '"';
        if (quoted || (is_edn && first == ':')) ++cursor_;
        const char* begin = cursor_;
        if (quoted) {
            while (cursor_ < end_ && *cursor_ != '"' && *cursor_ != '\\' && *cursor_ > ' ' && *cursor_ <= '~' &&
                   *cursor_ != '[' && !is_delimiter(*cursor_))
                ++cursor_;
            require(cursor_ < end_ && *cursor_ == '"');
        } else {
            require(is_edn);
            while (cursor_ < end_ && is_name_char(*cursor_)) ++cursor_;
        }
        const Text result(begin, static_cast<size_t>(cursor_ - begin));
        require(quoted || (cursor_ < end_ && is_delimiter(*cursor_)));
        require(!result.empty() && is_letter(result[0]) && result != "null" && result != "nil" && result != "true" &&
                result != "false");
        cursor_ += quoted;
        return result;
    }

    static bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; }
    static bool is_name_char(char c) { return is_letter(c) || (c >= '0' && c <= '9') || c == '-' || c == '.'; }

    // Consumes a canonical decimal integer, or a name.
    Text read_atom() {
        const char first = peek();
        if (first != '-' && (first < '0' || first > '9')) return read_name();
        const char* begin = cursor_++;
        while (cursor_ < end_ && *cursor_ >= '0' && *cursor_ <= '9') ++cursor_;
        const auto size = static_cast<size_t>(cursor_ - begin);
        const size_t digits = size - (first == '-');
        // Up to 18 digits always fit into 64 bits.
        // Only 0 itself may begin with a zero, so that equal numbers have equal texts.
        require(digits > 0 && digits < 19 && (begin[size - digits] != '0' || size == 1) && cursor_ < end_ &&
                is_delimiter(*cursor_));
        return {begin, size};
    }

    static bool is_delimiter(char c) {
        return c == ',' || c == ' ' || c == ']' || c == '}' || c == '\n' || c == '\r' || c == '\t';
    }

    // Consumes null or nil if it is next, and returns whether it did.
    bool consume_null() {
        const Text null_text = is_edn ? "nil" : "null";
        if (peek() != 'n' || static_cast<size_t>(end_ - cursor_) <= null_text.size() ||
            Text(cursor_, null_text.size()) != null_text || !is_delimiter(cursor_[null_text.size()]))
            return false;
        cursor_ += null_text.size();
        return true;
    }

    int64_t read_integer() {
        const Text text = read_atom();
        return parse_integer(text);
    }

    // Finds the end of any value. It does not check the value.
    void skip_value() {
        int depth = 0;
        do {
            const char first = peek();
            if (first == '"') {
                for (++cursor_; cursor_ < end_ && *cursor_ != '"'; ++cursor_)
                    if (*cursor_ == '\\') ++cursor_;
                require(cursor_ < end_);
                ++cursor_;
            } else if (first == '[' || first == '{' || (is_edn && first == '(')) {
                ++depth;
                ++cursor_;
            } else if (first == ']' || first == '}' || (is_edn && first == ')')) {
                require(--depth >= 0);
                ++cursor_;
            } else {
                require(first != ';' && first != '#' && first != '\\');  // EDN comments, tags, sets and characters
                const char* begin = cursor_;
                while (cursor_ < end_ && !is_delimiter(*cursor_) && *cursor_ != '[' && *cursor_ != '{' &&
                       *cursor_ != '"' && *cursor_ != '(' && *cursor_ != ')')
                    ++cursor_;
                cursor_ += cursor_ == begin;  // Step over a lone delimiter, such as JSON's comma.
            }
        } while (depth > 0);
    }

    // Whether a keyword follows, or in JSON a string.
    bool is_at_keyword() { return peek() == (is_edn ? ':' : '"'); }

    // Returns whether the list or map has another element. If not, consumes `closing`.
    bool has_next(char closing, bool& first) {
        if (peek() == closing) {
            ++cursor_;
            return false;
        }
        if (!is_edn && !first) {
            expect(',');
            require(peek() != closing);
        }
        first = false;
        return true;
    }

    void read_event() {
        skip_space();
        const char* begin = cursor_;
        expect('{');
        Event event;
        int32_t transaction = -1;  // set if the response is parsed inside the loop
        for (bool first = true; has_next('}', first);) {
            require(is_at_keyword());
            const Text field = read_name();
            if (!is_edn) expect(':');
            if (field == "type") {
                event.add(type_field);
                require(is_at_keyword());
                const Text type = read_name();
                event.type = type == "invoke" ? Type::invoke : Type::completed;
                event.outcome = type == "ok" ? ok : type == "fail" ? fail : info;
                if (is_splitbrain && type == "nemesis") event.by_nemesis = true;
                require(event.type == Type::invoke || event.outcome != info || type == "info" || event.by_nemesis);
            } else if (field == "process") {
                event.add(process_field);
                if (peek() == '-' || (*cursor_ >= '0' && *cursor_ <= '9')) {
                    event.process = read_integer();
                } else {
                    require(!is_splitbrain && is_at_keyword() && read_name() == "nemesis");
                    event.by_nemesis = true;
                }
            } else if (field == "operation" && is_splitbrain) {
                event.add(id_field);
                event.operation = read_integer();
            } else if (field == "index" && !is_splitbrain) {
                event.add(id_field);
                event.index = read_integer();
                require(event.index >= 0);
            } else if (field == "time") {
                event.add(time_field);
                event.time = read_integer();
            } else if (field == (is_splitbrain ? "output" : "value")) {
                event.add(output_field);
                peek();
                event.output = cursor_;  // `peek` has skipped the whitespace.
                // Parse the value now if it is known to be a response. Otherwise, skip it.
                const bool by_client = event.has(process_field) && !event.by_nemesis;
                const bool is_ok = event.type == Type::completed && event.outcome == ok;
                if (by_client && is_ok && *cursor_ == '[' && transaction < 0) {
                    transaction = complete(event);
                    event.response = read_steps(transaction, cursor_ - data_.data());
                } else if (by_client && !is_splitbrain && event.type == Type::invoke) {
                    event.request = skip_steps();
                } else {
                    skip_value();
                }
                event.output_text = Text(event.output, static_cast<size_t>(cursor_ - event.output));
            } else if (field == "input" && is_splitbrain) {
                event.add(input_field);
                peek();
                event.input = cursor_;
                event.request = skip_steps();
                event.input_text = Text(event.input, static_cast<size_t>(cursor_ - event.input));
            } else if (field == "error") {
                event.add(error_field);
                event.error = read_any();
            } else if (field == "node") {
                event.add(node_field);
                event.node = read_any();
            } else if (field == "f") {
                event.add(read_any() == (is_edn ? ":txn" : "\"txn\"") ? f_field : unsupported_field);
            } else {
                // A null key is harmless. Any other field may change what the rest means.
                event.add(read_any().empty() && field == "key" ? key_field : unsupported_field);
            }
        }
        const Text event_text(begin, static_cast<size_t>(cursor_ - begin));
        require(is_edn || is_list_ || event_text.find('\n') == Text::npos);  // JSON Lines: one line per event
        if (event_count_ == 0) has_times = event.has(time_field);
        require(event.has(time_field) == has_times);
        if (event.by_nemesis) {
            require(transaction < 0);
            nemesis_events.push_back(span_of(event_text));
            return;
        }
        require(has_valid_fields(event));
        record_event(event, transaction);
    }

    static bool has_valid_fields(const Event& event) {
        const bool invokes = event.type == Type::invoke;
        int required = type_field | process_field, forbidden = unsupported_field;
        if (is_splitbrain) {
            required |= id_field | time_field | (invokes ? f_field : 0);
            forbidden |= invokes ? output_field | error_field : f_field | key_field | input_field | node_field;
        }
        return (event.fields & required) == required && !event.has(forbidden);
    }

    // Validates steps that were skipped earlier, and returns their digest.
    uint64_t digest_at(const char* steps) {
        const char* saved = std::exchange(cursor_, steps);
        const uint64_t digest = skip_steps();
        cursor_ = saved;
        return digest;
    }

    // Adds a client's event to the columns. `transaction` is -1 unless the response has already been added.
    void record_event(const Event& event, int32_t transaction) {
        if (!is_splitbrain) {
            // All events or none must have an index. `has_indices_` is -1 before the first event.
            require(has_indices_ == (event.index >= 0 ? 1 : 0) || has_indices_ < 0);
            has_indices_ = event.index >= 0;
            require(!has_indices_ || event.index > last_index_);
            // Events must be in index order or, without indices, in time order.
            require(has_indices_ || event.time >= last_time_);
            last_index_ = event.index;
            last_time_ = event.time;
        }
        if (event.type == Type::invoke) {
            // Jepsen uses `value` for requests and responses alike, and it was stored as the output.
            const char* input = is_splitbrain ? event.input : event.output;
            require(input && *input == '[');
            requests_.push_back(event.request ? *event.request : digest_at(input));
            const int64_t offset = input - data_.data();
            // Only the offset of the steps is stored now. They are added once the outcome is known.
            const int32_t t = builder.add_transaction(event.process, next_position(), {offset, offset});
            if (is_splitbrain) require(event.operation == t);
            int32_t& pending = pending_of(event.process);
            require(pending == idle);
            pending = t;
            invoked.push_back(time_of(event));
            completed.push_back(no_time);
            node.push_back(texts_.intern(event.node));
            error.push_back(0);
            texts_.intern(event.error);  // only so that Python validates it
            inputs.push_back(span_of(is_splitbrain ? event.input_text : event.output_text));
            outputs.emplace_back();
            return;
        }
        std::optional<uint64_t> response = event.response;
        if (transaction < 0) {
            transaction = complete(event);
            // Without an output, use the request's steps, which must then all be writes.
            if (event.outcome == ok) {
                if (event.output && *event.output == '[') {
                    response = read_steps_at(transaction, event.output);
                } else {
                    require(!event.output || event.output_text == (is_edn ? "nil" : "null"));
                    response = read_steps_at(transaction, data_.data() + builder.steps[transaction].begin);
                    for (int32_t step = builder.steps_begin[transaction]; step < builder.steps_end[transaction]; ++step)
                        require(builder.kind[step] == write);
                }
            }
        }
        if (is_splitbrain) require(event.operation == transaction);
        completed[transaction] = time_of(event);
        require(completed[transaction] >= invoked[transaction]);
        if (event.outcome == ok) {
            outputs[transaction] = span_of(event.output_text);
            require(response == requests_[transaction]);
        }
        // Jepsen's value repeats the request, or is an error keyword.
        Text error_text = event.error;
        if (event.outcome != ok && event.output && event.output_text != (is_edn ? "nil" : "null")) {
            if (*event.output == '[') {
                digest_at(event.output);  // only to validate them
            } else {
                require(is_edn && *event.output == ':' && error_text.empty());
                error_text = event.output_text;
            }
        }
        error[transaction] = texts_.intern(error_text);
        texts_.intern(event.node);  // only so that Python validates it
    }

    // Without timestamps, event positions are used. Either all events have one, or none does.
    int64_t time_of(const Event& event) const { return has_times ? event.time : event_count_; }

    int32_t next_position() { return next_position_++; }

    // Completes the pending transaction of the event's process, and returns its number.
    int32_t complete(const Event& event) {
        int32_t& pending = pending_of(event.process);
        require(pending >= 0);
        const int32_t t = pending;
        builder.outcome[t] = event.outcome;
        const int32_t position = next_position();
        if (event.outcome != info) builder.ret[t] = position;
        pending = event.outcome == info ? retired : idle;
        return t;
    }

    int32_t& pending_of(int64_t process) {
        if (process >= 0 && process < max_dense_process) {
            const auto index = static_cast<size_t>(process);
            if (index >= pending_.size()) pending_.resize(2 * index + 64, idle);
            return pending_[index];
        }
        return sparse_pending_.try_emplace(process, idle).first->second;
    }

    uint64_t read_steps_at(int32_t t, const char* steps) {
        const char* saved = cursor_;
        const uint64_t digest = read_steps(t, steps - data_.data());
        cursor_ = saved;
        return digest;
    }

    // Adds the steps at the offset `begin`, and returns their digest. Unless it is ok, only the writes are added.
    uint64_t read_steps(int32_t t, int64_t begin) {
        Digest digest;
        cursor_ = data_.data() + begin;
        builder.open(t);
        const bool is_ok = builder.outcome[t] == ok;
        expect('[');
        for (bool first = true; has_next(']', first);) {
            expect('[');
            const Text f = read_name();
            if (!is_edn) expect(',');
            const Text key = read_atom();
            if (!is_edn) expect(',');
            const bool reads = f == "r" || f == "read";
            const Text written = reads ? Text() : read_atom();
            digest.add_step(f, key, written);
            if (f == "append") {
                builder.append(builder.key_of(key), written);
            } else if (f == "w" || f == "write") {
                builder.write_value(builder.key_of(key), written);
            } else {
                require(reads);
                is_ok ? read_result(builder.key_of(key)) : skip_value();
            }
            expect(']');
        }
        builder.close();
        builder.steps[t] = {begin, cursor_ - data_.data()};
        return digest.hash;
    }

    void read_result(int32_t k) {
        if (peek() == '[') {
            // The builder calls this for the part of the list that it cannot match with an earlier read.
            const auto parse_elements = [this](const char* from, bool is_continued, std::vector<Text>& elements) {
                cursor_ = from;
                for (bool first = !is_continued; has_next(']', first);) elements.push_back(read_atom());
                return cursor_ - 1;
            };
            cursor_ = builder.read_list(k, cursor_ + 1, end_, parse_elements);
            ++cursor_;
        } else if (consume_null()) {
            builder.read_value(k, {});
        } else {
            builder.read_value(k, read_atom());
        }
    }

    static constexpr int64_t no_time = INT64_MIN;
    InternTable texts_;

    // The pending transaction of each process, or `idle`, or `retired` after an unknown outcome.
    static constexpr int32_t idle = -1, retired = -2;
    std::vector<int32_t> pending_;
    std::unordered_map<int64_t, int32_t> sparse_pending_;

    // The digest of each transaction's request.
    std::vector<uint64_t> requests_;

    Text data_;
    bool is_list_ = false;
    const char *cursor_, *end_;
    int64_t event_count_ = 0, last_index_ = -1, last_time_ = no_time;
    int32_t next_position_ = 0, has_indices_ = -1;
};

}  // namespace splitbrain
