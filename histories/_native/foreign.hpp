// Readers for the JSON Lines formats `events` and `paired`. Processes must be numbers, and each completion must match
// exactly one pending operation of its process. Otherwise `require` throws, and Python reads the file instead.
#pragma once

#include <algorithm>

#include "chunks.hpp"
#include "time_order.hpp"
#include "processes.hpp"
#include "rows.hpp"

namespace splitbrain {

// The result of both readers. Outputs are interpreted later, in Python.
class ThirdPartyReader {
public:
    InternTable texts;
    Rows rows;
    // Gives each operation an idle process of its client, or a fresh one. The numbers are provisional until `finish`.
    ProcessNumbering processes;
    std::vector<int64_t> other_lines;  // the start and end offset of each nemesis line
    int64_t connect_errors = 0;
    // Whether equal timestamps left the order of some events open.
    bool is_order_ambiguous = false;
    // The `Role` flags of each interned text, up to the last text that has any.
    std::vector<uint8_t> roles;

protected:
    enum Role : uint8_t { as_name = 1, as_node = 2, as_error = 4, as_field = 8 };

    class FieldParser {
    protected:
        // Extracts a line's known fields. Returns the names of the others as indices in `texts`, for Python to examine.
        template <size_t FieldCount>
        std::vector<int32_t> read_fields(Text line, const Text (&field_names)[FieldCount], Text (&values)[FieldCount],
                                         TextList& texts) {
            static_assert(FieldCount < std::extent_v<decltype(predictions_)>);
            std::vector<int32_t> unknown_fields;
            extract_fields(line, field_names, values, texts, predictions_,
                           [&](Text name) { unknown_fields.push_back(texts.intern(name)); });
            return unknown_fields;
        }

    private:
        // For each known field, the field that followed it the last time. That one is tried first.
        FieldPrediction predictions_[16];
    };

    // Records a text's role for Python, and returns its id.
    int32_t used(int32_t id, Role role) {
        if (static_cast<size_t>(id) >= roles.size()) roles.resize(static_cast<size_t>(id) + 1);
        roles[static_cast<size_t>(id)] |= role;
        return id;
    }

    void finish() {
        for (int64_t& process : rows.process) process = processes.final_number(process);
    }
};

// One line per invocation or completion.
class EventsReader : public ThirdPartyReader {
public:
    void read(Text data, size_t begin, const Threads& threads) {
        for_each_line<Parser>(data, begin, threads, texts, [&](const Event& event, Line line, const TextIds& ids) {
            for (const int32_t name : event.unknown_fields) used(ids[name], as_field);
            if (event.kind == Event::nemesis)
                other_lines.insert(other_lines.end(), {line.begin, line.end});
            else
                add_event(event, line.number, ids);
        });
        finish();
    }

private:
    enum Field { process, type, time, f, key, value, node, error, index, field_count };
    static constexpr Text field_names[field_count] = {"process", "type", "t",     "f",    "key",
                                                      "value",   "node", "error", "index"};

    struct Event {
        enum Kind : uint8_t { nemesis, connect_error, invocation, completion } kind;
        Outcome outcome;
        int32_t f, key, value, node, error;  // indices in the chunk's texts
        int64_t client, time;
        std::optional<int64_t> index;
        std::vector<int32_t> unknown_fields;
    };

    struct Parser : FieldParser {
        using Result = Event;

        Event parse(Text line, TextList& texts) {
            Text values[field_count];
            Event event{};
            event.unknown_fields = read_fields(line, field_names, values, texts);
            event.kind = kind_of(values);
            if (event.kind == Event::nemesis) return event;
            event.client = parse_integer(values[process]);
            event.time = parse_integer(values[time]);
            event.f = texts.intern(values[f]);
            event.key = texts.intern(values[key]);
            event.value = texts.intern(values[value]);
            event.node = texts.intern(values[node]);
            event.error = texts.intern(values[error]);
            if (event.kind == Event::connect_error) return event;
            if (!values[index].empty()) event.index = parse_integer(values[index]);
            if (event.kind == Event::completion) event.outcome = outcome_of(values[type]);
            return event;
        }
    };

    static Event::Kind kind_of(const Text (&values)[field_count]) {
        if (values[process] == "\"nemesis\"") return Event::nemesis;
        if (values[type] == "\"connect-error\"") return Event::connect_error;
        return values[type] == "\"invoke\"" ? Event::invocation : Event::completion;
    }

    void add_event(const Event& event, int64_t line, const TextIds& ids) {
        const int64_t client = event.client, timestamp = event.time;
        processes.register_client(client);
        const int32_t f_id = used(ids[event.f], as_name), key_id = ids[event.key], value_id = ids[event.value];
        const int32_t node_id = used(ids[event.node], as_node), error_id = used(ids[event.error], as_error);
        // A failed connection attempt is not an operation, so it is only counted.
        if (event.kind == Event::connect_error) {
            ++connect_errors;
            return;
        }
        const int64_t event_index = event.index ? *event.index : last_index_ + 1;
        require(timestamp >= last_time_ && event_index > last_index_);  // Out-of-order events are sorted in Python.
        last_time_ = timestamp;
        last_index_ = event_index;
        std::vector<int64_t>& pending = pending_[client];
        if (event.kind == Event::invocation) {
            require(f_id != 0 && pending.size() < max_pending);
            pending.push_back(rows.size());
            rows.invoke(processes.acquire(client, line), timestamp, f_id, key_id, value_id, node_id);
            return;
        }
        const auto completed = find_invocation(pending, f_id, key_id);
        const auto row = static_cast<size_t>(*completed);
        rows.complete(*completed, timestamp, event.outcome, event.outcome == ok ? value_id : 0, error_id);
        // After an unknown outcome the operation may still be running, so its process number is never reused.
        if (event.outcome == info)
            processes.retire(client);
        else
            processes.release(client, rows.process[row]);
        pending.erase(completed);
    }

    // Finds the pending operation that matches the completion's function and key, where it has them.
    std::vector<int64_t>::iterator find_invocation(std::vector<int64_t>& pending, int32_t f_id, int32_t key_id) const {
        const auto matches = [&](int64_t operation) {
            const auto row = static_cast<size_t>(operation);
            return !f_id || (rows.f[row] == f_id && (!key_id || rows.key[row] == key_id));
        };
        const auto found = std::find_if(pending.begin(), pending.end(), matches);
        // If several match, Python compares their values.
        require(found != pending.end() && std::none_of(found + 1, pending.end(), matches));
        return found;
    }

    // Time and index of the last event.
    int64_t last_time_ = INT64_MIN, last_index_ = INT64_MIN;
    // The pending operations of each process. formats/mapping/layout.py reports an error above this limit.
    static constexpr size_t max_pending = 1000;
    std::unordered_map<int64_t, std::vector<int64_t>> pending_;
};

// One line per operation, with its call and return time.
class PairedReader : public ThirdPartyReader {
public:
    void read(Text data, size_t begin, const Threads& threads) {
        constexpr size_t short_line_bytes = 80;  // to estimate the number of lines
        records_.reserve(data.size() / short_line_bytes);
        for_each_line<Parser>(data, begin, threads, texts, [&](const ParsedRow& parsed, Line line, const TextIds& ids) {
            for (const int32_t name : parsed.unknown_fields) used(ids[name], as_field);
            add_record(parsed.record, line.number, ids);
        });
        rows.reserve(records_.size());
        const TimeOrder order(records_, threads);  // all calls and returns, sorted by time
        is_order_ambiguous = order.is_order_ambiguous;
        int64_t done = 0;
        for (const TimedEvent& event : order.events) {
            if (++done % signal_check_interval == 0) threads.poll();
            add_event(event);
        }
        records_ = std::vector<Record>();
        finish();
    }

private:
    enum Field { client, op, call, ret, key, in, out, node, field_count };
    static constexpr Text field_names[field_count] = {"client", "op", "call", "return", "key", "in", "out", "node"};

    struct Record {
        int64_t client, call, ret, line;
        int32_t operation, f, key, input, output, node;
    };

    struct ParsedRow {
        Record record;  // with indices in the chunk's texts instead of ids
        std::vector<int32_t> unknown_fields;
    };

    struct Parser : FieldParser {
        using Result = ParsedRow;

        ParsedRow parse(Text line, TextList& texts) {
            Text values[field_count];
            std::vector<int32_t> unknown_fields = read_fields(line, field_names, values, texts);
            // Without a return time, an unknown field may hold the duration.
            require(unknown_fields.empty() || !values[ret].empty());
            Record row{};
            row.client = parse_integer(values[client]);
            row.call = parse_integer(values[call]);
            row.ret = return_time(values[ret], row.call);
            require(!values[op].empty() && (row.ret == no_time || row.ret >= row.call));
            row.f = texts.intern(values[op]);
            row.key = texts.intern(values[key]);
            row.node = texts.intern(values[node]);
            row.input = texts.intern(values[in]);
            row.output = texts.intern(values[out]);
            return {row, std::move(unknown_fields)};
        }
    };

    void add_record(Record row, int64_t line, const TextIds& ids) {
        require(records_.size() < max_rows);
        row.line = line;
        row.f = used(ids[row.f], as_name);
        row.key = ids[row.key];
        row.node = used(ids[row.node], as_node);
        row.input = ids[row.input];
        row.output = ids[row.output];
        processes.register_client(row.client);
        records_.push_back(row);
    }

    // Returns the end time, or no_time for null and for placeholders (see `is_missing_time` in times.py).
    static int64_t return_time(Text field, int64_t call) {
        const int64_t end = field.empty() || field == "null" ? no_time : parse_integer(field);
        return end == -1 || end == INT64_MAX || (end == 0 && call > 0) ? no_time : end;
    }

    void add_event(const TimedEvent& event) {
        Record& row = records_[static_cast<size_t>(event.row)];
        if (event.is_return) {
            rows.complete(row.operation, row.ret, ok, row.output, /*error_id=*/0);
            processes.release(row.client, rows.process[static_cast<size_t>(row.operation)]);
            return;
        }
        row.operation = static_cast<int32_t>(rows.size());
        rows.invoke(processes.acquire(row.client, row.line), row.call, row.f, row.key, row.input, row.node);
        if (row.ret == no_time) processes.retire(row.client);  // Its outcome is unknown.
    }

    std::vector<Record> records_;
};

}  // namespace splitbrain
