// Builds a history's columns from events, with one row per operation in invocation order.
// For unsupported input `require` throws, and Python reads the file instead.
#pragma once

#include <vector>

#include "interned.hpp"

namespace splitbrain {

// As in Jepsen, `info` is an unknown outcome.
enum Outcome : uint8_t { ok = 0, fail = 1, info = 2 };

// `type` is raw JSON, with its quotes.
inline Outcome outcome_of(Text type) {
    if (type == "\"ok\"") return ok;
    if (type == "\"fail\"") return fail;
    require(type == "\"info\"");
    return info;
}

// The return position and completion time of an operation that has not completed.
constexpr int32_t never = INT32_MAX;
constexpr int64_t no_time = INT64_MIN;

// Each row has two events, whose positions must fit into 32 bits.
constexpr int32_t max_rows = 1 << 30;

// `f` (the operation name), `key`, `input`, `output`, `node` and `error` are ids of interned texts, with 0 for null.
// `call` and `ret` are positions in the event order. `invoked` and `completed` are times in nanoseconds.
class Rows {
public:
    std::vector<int64_t> process, invoked, completed;
    std::vector<int32_t> f, key, input, output, node, error, call, ret;
    std::vector<uint8_t> outcome;
    // A missing completion has line 0. `completion_lines` is empty if each operation is a single record.
    std::vector<int32_t> invocation_lines, completion_lines;

    int64_t size() const { return static_cast<int64_t>(process.size()); }

    void invoke(int64_t line, int64_t process_id, int64_t time, int32_t f_id, int32_t key_id, int32_t input_id,
                int32_t node_id) {
        require(size() < max_rows && line <= INT32_MAX);
        invocation_lines.push_back(static_cast<int32_t>(line));
        completion_lines.push_back(0);
        process.push_back(process_id);
        invoked.push_back(time);
        completed.push_back(no_time);
        f.push_back(f_id);
        key.push_back(key_id);
        input.push_back(input_id);
        output.push_back(0);
        node.push_back(node_id);
        error.push_back(0);
        call.push_back(next_position_++);
        ret.push_back(never);
        outcome.push_back(info);
    }

    // Throws UnsupportedInput if the operation is already complete, or if it completes before its invocation.
    void complete(int64_t line, int64_t operation, int64_t time, Outcome result, int32_t output_id, int32_t error_id) {
        require(operation >= 0 && operation < size() && line <= INT32_MAX);
        const auto row = static_cast<size_t>(operation);
        require(completed[row] == no_time && time != no_time && time >= invoked[row]);
        completion_lines[row] = static_cast<int32_t>(line);
        completed[row] = time;
        output[row] = output_id;
        error[row] = error_id;
        outcome[row] = result;
        if (result != info) ret[row] = next_position_;  // After an unknown outcome, it may still take effect.
        ++next_position_;
    }

private:
    int32_t next_position_ = 0;
};

}  // namespace splitbrain
