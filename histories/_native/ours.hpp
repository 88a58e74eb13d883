// Reads the events of Splitbrain's own format, after the header. Operations must be numbered consecutively from 0, and
// process numbers must be small. Otherwise `require` throws, and Python reads the file instead.
#pragma once

#include "chunks.hpp"
#include "rows.hpp"

namespace splitbrain {

class SplitbrainReader {
public:
    InternTable texts;  // the distinct JSON values, to which the rows refer by id
    Rows rows;
    // The start and end offsets of the lines that are neither invocations nor completions.
    std::vector<int64_t> other_lines;

    void read(Text data, size_t begin, const Threads& threads) {
        const auto add_line = [&](const std::optional<Event>& event, Line line, const TextIds& ids) {
            if (event)
                add_event(*event, line.number, ids);
            else
                other_lines.insert(other_lines.end(), {line.begin, line.end});
        };
        for_each_line<Parser>(data, begin, threads, texts, add_line);
    }

private:
    enum Field { type, operation, process, time, f, key, input, node, output, error, field_count };
    static constexpr Text field_names[field_count] = {"type", "operation", "process", "time",   "f",
                                                      "key",  "input",     "node",    "output", "error"};

    struct Event {
        int64_t operation, process, time;
        int32_t f, key, input, node, output, error;  // indices in the chunk's texts
        bool is_invocation;
        Outcome outcome;
    };

    struct Parser {
        // Empty if the line holds a field that no invocation and no completion has.
        using Result = std::optional<Event>;

        static Result parse(Text line, TextList& texts) {
            Text values[field_count];  // raw JSON, so strings keep their quotes; empty for a missing field
            if (!extract_fields(line, field_names, values)) return std::nullopt;
            Event event{};
            event.operation = parse_integer(values[operation]);
            event.process = parse_integer(values[process]);
            event.time = parse_integer(values[time]);
            event.is_invocation = values[type] == "\"invoke\"";
            if (event.is_invocation) {
                require(!values[f].empty() && values[output].empty() && values[error].empty());
                event.f = texts.intern(values[f]);
                event.key = texts.intern(values[key]);
                event.input = texts.intern(values[input]);
                event.node = texts.intern(values[node]);
            } else {
                require(values[f].empty() && values[key].empty() && values[input].empty() && values[node].empty());
                event.outcome = outcome_of(values[type]);
                event.output = texts.intern(values[output]);
                event.error = texts.intern(values[error]);
            }
            return event;
        }
    };

    void add_event(const Event& event, int64_t line, const TextIds& ids) {
        uint8_t& busy = busy_flag(event.process);
        if (event.is_invocation) {
            require(event.operation == rows.size() && !busy);
            busy = 1;
            rows.invoke(line, event.process, event.time, ids[event.f], ids[event.key], ids[event.input],
                        ids[event.node]);
        } else {
            rows.complete(line, event.operation, event.time, event.outcome, ids[event.output], ids[event.error]);
            require(rows.process[static_cast<size_t>(event.operation)] == event.process);
            if (event.outcome != info) busy = 0;  // After an unknown outcome, the process must not continue.
        }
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
