// Reads the events of Splitbrain's own format, after the header. Operations must be numbered consecutively from 0, and
// process numbers must be small. Otherwise `require` throws, and Python reads the file instead.
#pragma once

#include "rows.hpp"

namespace splitbrain {

class SplitbrainReader {
public:
    InternTable texts;  // the distinct JSON values, to which the rows refer by id
    Rows rows;
    // The start and end offsets of the lines that are neither invocations nor completions.
    std::vector<int64_t> other_lines;

    void read(Text data, size_t begin, const std::function<void()>& check_signals) {
        for_each_line(data, begin, /*number=*/1, check_signals, [&](Text line, size_t offset, int64_t) {
            if (read_event(line)) return;
            other_lines.push_back(static_cast<int64_t>(offset));
            other_lines.push_back(static_cast<int64_t>(offset + line.size()));
        });
    }

private:
    enum Field { type, operation, process, time, f, key, input, node, output, error, field_count };

    // False if the line holds a field that no invocation and no completion has.
    bool read_event(Text line) {
        static constexpr Text field_names[field_count] = {"type", "operation", "process", "time",   "f",
                                                          "key",  "input",     "node",    "output", "error"};
        Text values[field_count];  // raw JSON, so strings keep their quotes; empty for a missing field
        if (!extract_fields(line, field_names, values)) return false;
        const int64_t operation_id = parse_integer(values[operation]), process_id = parse_integer(values[process]),
                      timestamp = parse_integer(values[time]);
        if (values[type] == "\"invoke\"") {
            require(operation_id == rows.size());
            require(!values[f].empty() && values[output].empty() && values[error].empty());
            uint8_t& busy = busy_flag(process_id);
            require(!busy);
            busy = 1;
            rows.invoke(process_id, timestamp, texts.intern(values[f]), texts.intern(values[key]),
                        texts.intern(values[input]), texts.intern(values[node]));
        } else {
            const Outcome outcome = outcome_of(values[type]);
            require(values[f].empty() && values[key].empty() && values[input].empty() && values[node].empty());
            rows.complete(operation_id, timestamp, outcome, texts.intern(values[output]), texts.intern(values[error]));
            require(rows.process[static_cast<size_t>(operation_id)] == process_id);
            if (outcome != info) busy_flag(process_id) = 0;  // After an unknown outcome, the process must not continue.
        }
        return true;
    }

    uint8_t& busy_flag(int64_t process) {
        constexpr int64_t max_processes = 1 << 24;  // bounds the size of `busy_`
        require(process >= 0 && process < max_processes);
        const auto index = static_cast<size_t>(process);
        if (index >= busy_.size()) busy_.resize(2 * index + 1);
        return busy_[index];
    }

    // For each process, whether its operation is open, or ended with unknown outcome.
    std::vector<uint8_t> busy_;
};

}  // namespace splitbrain
