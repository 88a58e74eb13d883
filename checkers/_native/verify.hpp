// Verifies that an order of operations is a linearization, independently of the engines.
#pragma once

#include <string>
#include <vector>

#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain {

// The order must contain each completed operation once and each pending one at most once, respect real time, and be
// legal. `apply` executes one operation, and returns whether it was legal.
template <class Apply>
bool is_linearization(const Times& times, const int32_t* order, size_t size, Meter& meter, Apply apply) {
    std::vector<bool> seen = filled_vector<bool>(times.size, false, meter);
    int32_t latest_call = -1;
    for (size_t i = 0; i < size; ++i) {
        meter.poll_limits();
        const int32_t operation = order[i];
        if (operation < 0 || operation >= times.size || seen[operation]) return false;
        seen[operation] = true;
        // Real time: it must not have returned before the call of an operation that precedes it in the order.
        if (times.ret[operation] < latest_call) return false;
        if (times.call[operation] > latest_call) latest_call = times.call[operation];
        if (!apply(operation)) return false;
    }
    for (int32_t i = 0; i < times.size; ++i) {
        meter.poll_limits();
        if (!seen[i] && !times.pending(i)) return false;
    }
    return true;
}

inline bool is_linearization(const Register& columns, const int32_t* order, size_t size, Meter& meter) {
    int32_t value = columns.initial;
    return is_linearization(columns.times, order, size, meter, [&](int32_t operation) {
        value = columns.step(value, operation);  // -1 if the operation is illegal
        return value >= 0;
    });
}

inline bool is_linearization(const StringColumns& columns, const std::vector<int32_t>& order, Meter& meter) {
    std::string string;
    return is_linearization(columns.times, order.data(), order.size(), meter, [&](int32_t operation) {
        if (columns.kind[operation] == StringColumns::put) string.clear();
        if (columns.kind[operation] != StringColumns::get) string += columns.written[operation];
        // A null view means that the operation returned no string.
        return !columns.observed[operation].data() || columns.observed[operation] == string;
    });
}

}  // namespace splitbrain
