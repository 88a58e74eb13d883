// Readers for the JSON Lines formats `events` and `paired`. Processes must be numbers, and each completion must match
// exactly one pending operation of its process. Otherwise `require` throws, and Python reads the file instead.
#pragma once

#include <algorithm>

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
    enum Role : uint8_t { no_role = 0, as_name = 1, as_node = 2, as_error = 4, as_field = 8 };

    // Returns the text's id, which is 0 for null or a missing field. Also records the role for Python.
    int32_t intern(Text value, Role role = no_role) {
        const int32_t number = texts.intern(value);
        if (role == no_role) return number;
        if (static_cast<size_t>(number) >= roles.size()) roles.resize(static_cast<size_t>(number) + 1);
        roles[static_cast<size_t>(number)] |= role;
        return number;
    }

    // Extracts a line's known fields. Returns false if it has others, whose names are saved for Python to examine.
    template <size_t FieldCount>
    bool read_fields(Text line, const Text (&field_names)[FieldCount], Text (&values)[FieldCount]) {
        static_assert(FieldCount < std::extent_v<decltype(predictions_)>);
        bool all_known = true;
        extract_fields(line, field_names, values, texts, predictions_,
                       [&](Text name) { intern(name, as_field), all_known = false; });
        return all_known;
    }

    void finish() {
        for (int64_t& process : rows.process) process = processes.final_number(process);
    }

private:
    // For each known field, the field that followed it the last time. That one is tried first.
    FieldPrediction predictions_[16];
};

// One line per invocation or completion.
class EventsReader : public ThirdPartyReader {
public:
    void read(Text data, size_t begin, const std::function<void()>& check_signals) {
        for_each_line(data, begin, /*number=*/1, check_signals, [&](Text line, size_t offset, int64_t number) {
            Text values[field_count];
            read_fields(line, field_names, values);
            if (values[process] == "\"nemesis\"") {
                other_lines.push_back(static_cast<int64_t>(offset));
                other_lines.push_back(static_cast<int64_t>(offset + line.size()));
            } else {
                read_event(values, number);
            }
        });
        finish();
    }

private:
    enum Field { process, type, time, f, key, value, node, error, index, field_count };
    static constexpr Text field_names[field_count] = {"process", "type", "t",     "f",    "key",
                                                      "value",   "node", "error", "index"};

    void read_event(const Text (&values)[field_count], int64_t line) {
        const int64_t client = parse_integer(values[process]), timestamp = parse_integer(values[time]);
        processes.register_client(client);
        const int32_t f_id = intern(values[f], as_name), key_id = intern(values[key]), value_id = intern(values[value]);
        const int32_t node_id = intern(values[node], as_node), error_id = intern(values[error], as_error);
        // A failed connection attempt is not an operation, so it is only counted.
        if (values[type] == "\"connect-error\"") {
            ++connect_errors;
            return;
        }
        const int64_t event_index = values[index].empty() ? last_index_ + 1 : parse_integer(values[index]);
        require(timestamp >= last_time_ && event_index > last_index_);  // Out-of-order events are sorted in Python.
        last_time_ = timestamp;
        last_index_ = event_index;
        std::vector<int64_t>& pending = pending_[client];
        if (values[type] == "\"invoke\"") {
            require(f_id != 0 && pending.size() < max_pending);
            pending.push_back(rows.size());
            rows.invoke(processes.acquire(client, line), timestamp, f_id, key_id, value_id, node_id);
            return;
        }
        const auto completed = find_invocation(pending, f_id, key_id);
        const auto row = static_cast<size_t>(*completed);
        const Outcome outcome = outcome_of(values[type]);
        rows.complete(*completed, timestamp, outcome, outcome == ok ? value_id : 0, error_id);
        // After an unknown outcome the operation may still be running, so its process number is never reused.
        if (outcome == info)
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
    void read(Text data, size_t begin, const std::function<void()>& check_signals) {
        constexpr size_t short_line_bytes = 80;  // to estimate the number of lines
        records_.reserve(data.size() / short_line_bytes);
        for_each_line(data, begin, /*number=*/1, check_signals,
                      [&](Text line, size_t, int64_t number) { read_row(line, number); });
        rows.reserve(records_.size());
        const TimeOrder order(records_);  // all calls and returns, sorted by time
        is_order_ambiguous = order.is_order_ambiguous;
        int64_t done = 0;
        for (const TimedEvent& event : order.events) {
            if (++done % signal_check_interval == 0) check_signals();
            add_event(event);
        }
        records_ = std::vector<Record>();
        finish();
    }

private:
    enum Field { client, op, call, ret, key, in, out, node, field_count };

    struct Record {
        int64_t client, call, ret, line;
        int32_t operation, f, key, input, output, node;
    };

    void read_row(Text line, int64_t number) {
        static constexpr Text field_names[field_count] = {"client", "op", "call", "return", "key", "in", "out", "node"};
        Text values[field_count];
        // Without a return time, an unknown field may hold the duration.
        require(read_fields(line, field_names, values) || !values[ret].empty());
        Record row{};
        row.client = parse_integer(values[client]);
        row.call = parse_integer(values[call]);
        row.line = number;
        row.ret = return_time(values[ret], row.call);
        require(!values[op].empty() && (row.ret == no_time || row.ret >= row.call) && records_.size() < max_rows);
        row.f = intern(values[op], as_name);
        row.key = intern(values[key]);
        row.node = intern(values[node], as_node);
        row.input = intern(values[in]);
        row.output = intern(values[out]);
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
