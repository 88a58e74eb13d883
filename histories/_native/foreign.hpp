// Readers for the `events` and `paired` formats. A file is plain if its processes are numbers, and each completion
// matches exactly one pending operation of its process.
#pragma once

#include <algorithm>

#include "time_order.hpp"
#include "processes.hpp"
#include "rows.hpp"

namespace splitbrain {

// The result of both readers. Outputs are interpreted later, in Python.
class Foreign {
public:
    Interned texts;
    Rows rows;
    Processes processes;
    std::vector<int64_t> others;
    int64_t connect_errors = 0;
    // Whether the order of some events is unknown: see time_order.py.
    bool coarse = false;
    // The `Place` flags of each interned text, up to the last text that has any.
    std::vector<uint8_t> places;

protected:
    enum Place : uint8_t { elsewhere = 0, as_name = 1, as_node = 2, as_error = 4, as_field = 8 };

    int32_t text(Text value, Place place = elsewhere) {
        const int32_t number = texts.number(value);
        if (place == elsewhere) return number;
        if (static_cast<size_t>(number) >= places.size()) places.resize(static_cast<size_t>(number) + 1);
        places[static_cast<size_t>(number)] |= place;
        return number;
    }

    // Extracts a line's known fields. Returns false if it has others, whose names are saved for Python to examine.
    template <size_t Names>
    bool fields(Text line, const Text (&known)[Names], Text (&values)[Names]) {
        static_assert(Names < std::extent_v<decltype(successors_)>);
        bool all = true;
        named_fields(line, known, values, texts, successors_, [&](Text name) { text(name, as_field), all = false; });
        return all;
    }

    void finish() {
        for (int64_t& process : rows.process) process = processes.number_of(process);
    }

private:
    Successor successors_[16];
};

class Events : public Foreign {
public:
    void read(Text data, size_t begin, const std::function<void()>& pause) {
        each_line(data, begin, 1, pause, [&](Text line, size_t at, int64_t number) {
            Text values[names];
            fields(line, known, values);
            if (values[process] == "\"nemesis\"") {
                others.push_back(static_cast<int64_t>(at));
                others.push_back(static_cast<int64_t>(at + line.size()));
            } else {
                read_event(values, number);
            }
        });
        finish();
    }

private:
    enum Name { process, type, time, f, key, value, node, error, index, names };
    static constexpr Text known[names] = {"process", "type", "t", "f", "key", "value", "node", "error", "index"};

    void read_event(const Text (&values)[names], int64_t line) {
        const int64_t by = integer(values[process]), at = integer(values[time]);
        processes.see(by);
        const int32_t what = text(values[f], as_name), on = text(values[key]), said = text(values[value]);
        const int32_t through = text(values[node], as_node), why = text(values[error], as_error);
        if (values[type] == "\"connect-error\"") {
            ++connect_errors;
            return;
        }
        const int64_t place = values[index].empty() ? last_ + 1 : integer(values[index]);
        require(at >= latest_ && place > last_);  // Out-of-order events are sorted in Python.
        latest_ = at, last_ = place;
        std::vector<int64_t>& open = open_[by];
        if (values[type] == "\"invoke\"") {
            require(what != 0 && open.size() < most_open);
            open.push_back(rows.size());
            rows.invoke(processes.take(by, line), at, what, on, said, through);
            return;
        }
        const auto completed = completed_by(open, what, on);
        const auto row = static_cast<size_t>(*completed);
        const Outcome outcome = outcome_of(values[type]);
        rows.complete(*completed, at, outcome, outcome == ok ? said : 0, why);
        if (outcome == info)
            processes.retire(by);
        else
            processes.give_back(by, rows.process[row]);
        open.erase(completed);
    }

    // Finds the pending operation that matches the completion's function and key, where it has them.
    std::vector<int64_t>::iterator completed_by(std::vector<int64_t>& open, int32_t what, int32_t on) const {
        const auto fits = [&](int64_t operation) {
            const auto row = static_cast<size_t>(operation);
            return !what || (rows.f[row] == what && (!on || rows.key[row] == on));
        };
        const auto found = std::find_if(open.begin(), open.end(), fits);
        // If several match, Python compares their values.
        require(found != open.end() && std::none_of(found + 1, open.end(), fits));
        return found;
    }

    // Time and index of the last event.
    int64_t latest_ = INT64_MIN, last_ = INT64_MIN;
    // The pending operations of each process. formats/mapping/layout.py reports an error above this limit.
    static constexpr size_t most_open = 1000;
    std::unordered_map<int64_t, std::vector<int64_t>> open_;
};

class Paired : public Foreign {
public:
    void read(Text data, size_t begin, const std::function<void()>& pause) {
        given_.reserve(data.size() / 80);  // Few lines are shorter.
        each_line(data, begin, 1, pause, [&](Text line, size_t, int64_t number) { read_row(line, number); });
        rows.reserve(given_.size());
        const TimeOrder order(given_);
        coarse = order.coarse;
        int64_t done = 0;
        for (const Moment& moment : order.moments) {
            if (++done % 20000 == 0) pause();
            take_place(moment);
        }
        given_ = std::vector<Given>();
        finish();
    }

private:
    enum Name { client, op, call, ret, key, in, out, node, names };

    struct Given {
        int64_t client, call, ret, line;
        int32_t operation, f, key, input, output, node;
    };

    void read_row(Text text_of_row, int64_t number) {
        static constexpr Text known[names] = {"client", "op", "call", "return", "key", "in", "out", "node"};
        Text values[names];
        // Without a return time, an unknown field may hold the duration.
        require(fields(text_of_row, known, values) || !values[ret].empty());
        Given row{};
        row.client = integer(values[client]), row.call = integer(values[call]), row.line = number;
        row.ret = end_of(values[ret], row.call);
        require(!values[op].empty() && (row.ret == no_time || row.ret >= row.call) && given_.size() < 1u << 30);
        row.f = text(values[op], as_name), row.key = text(values[key]), row.node = text(values[node], as_node);
        row.input = text(values[in]), row.output = text(values[out]);
        processes.see(row.client);
        given_.push_back(row);
    }

    // Returns the end time, or no_time for null and for placeholders (see `is_missing_time` in times.py).
    static int64_t end_of(Text said, int64_t call) {
        const int64_t end = said.empty() || said == "null" ? no_time : integer(said);
        return end == -1 || end == INT64_MAX || (end == 0 && call > 0) ? no_time : end;
    }

    void take_place(const Moment& moment) {
        Given& row = given_[static_cast<size_t>(moment.row)];
        if (moment.is_return) {
            rows.complete(row.operation, row.ret, ok, row.output, 0);
            processes.give_back(row.client, rows.process[static_cast<size_t>(row.operation)]);
            return;
        }
        row.operation = static_cast<int32_t>(rows.size());
        rows.invoke(processes.take(row.client, row.line), row.call, row.f, row.key, row.input, row.node);
        if (row.ret == no_time) processes.retire(row.client);
    }

    std::vector<Given> given_;
};

}  // namespace splitbrain
