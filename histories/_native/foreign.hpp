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
    std::string values_json;  // the list of distinct values, to which the rows refer by index
    Rows rows;
    // Gives each operation an idle process of its client, or a fresh one. The numbers are provisional until the end.
    ProcessNumbering processes;
    std::vector<int64_t> other_lines;  // the start and end offset of each nemesis line
    int64_t connect_errors = 0;
    // Whether equal timestamps left the order of some events open.
    bool is_order_ambiguous = false;
    // The `Role` flags of each interned text, up to the last text that has any.
    std::vector<uint8_t> roles;

protected:
    InternTable texts;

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

    void finish_texts() { values_json = std::exchange(texts, {}).json_list(); }

    void finish_processes() {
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
        finish_processes();
        finish_texts();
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
            rows.invoke(line, processes.acquire(client, line), timestamp, f_id, key_id, value_id, node_id);
            return;
        }
        const auto completed = find_invocation(pending, f_id, key_id);
        const auto row = static_cast<size_t>(*completed);
        rows.complete(line, *completed, timestamp, event.outcome, event.outcome == ok ? value_id : 0, error_id);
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
        const TimeOrder order(records_, threads);  // all calls and returns, sorted by time
        is_order_ambiguous = order.is_order_ambiguous;
        run_all(threads, {[&] { copy_fields(order.events); }, [&] { number_events(order.events); },
                          [&] { finish_texts(); }});
        records_ = std::vector<Record>();
    }

private:
    enum Field { client, op, call, ret, key, in, out, node, field_count };
    static constexpr Text field_names[field_count] = {"client", "op", "call", "return", "key", "in", "out", "node"};

    struct Record {
        int64_t client, call, ret;
        int32_t line, f, key, input, output, node;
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
        require(line < max_rows);
        row.line = static_cast<int32_t>(line);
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

    // Fills all columns except those of `number_events`, in the order of the calls.
    void copy_fields(const std::vector<TimedEvent>& events) {
        const size_t size = records_.size();
        for (auto* column : {&rows.f, &rows.key, &rows.input, &rows.output, &rows.node, &rows.error})
            column->resize(size);
        rows.invocation_lines.resize(size);
        rows.invoked.resize(size);
        rows.completed.resize(size);
        rows.outcome.resize(size);
        size_t row = 0;
        for (const TimedEvent& event : events) {
            if (event.is_return) continue;
            const Record& record = records_[static_cast<size_t>(event.row)];
            const bool has_returned = record.ret != no_time;
            rows.f[row] = record.f;
            rows.key[row] = record.key;
            rows.input[row] = record.input;
            rows.output[row] = has_returned ? record.output : 0;
            rows.node[row] = record.node;
            rows.invocation_lines[row] = record.line;
            rows.invoked[row] = record.call;
            rows.completed[row] = record.ret;
            rows.outcome[row] = has_returned ? ok : info;
            ++row;
        }
    }

    // Fills the columns `call`, `ret` and `process`.
    void number_events(const std::vector<TimedEvent>& events) {
        rows.call.resize(records_.size());
        rows.ret.resize(records_.size(), never);
        rows.process.resize(records_.size());
        std::vector<uint32_t> row_of_record(records_.size());
        uint32_t next_row = 0;
        int32_t position = 0;
        for (const TimedEvent& event : events) {
            const Record& record = records_[static_cast<size_t>(event.row)];
            uint32_t& row = row_of_record[static_cast<size_t>(event.row)];
            if (event.is_return) {
                rows.ret[row] = position++;
                processes.release(record.client, rows.process[row]);
            } else {
                row = next_row++;
                rows.call[row] = position++;
                rows.process[row] = processes.acquire(record.client, record.line);
                if (record.ret == no_time) processes.retire(record.client);  // Its outcome is unknown.
            }
        }
        finish_processes();
    }

    std::vector<Record> records_;
};

}  // namespace splitbrain
