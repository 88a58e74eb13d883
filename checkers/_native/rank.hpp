// Converts timestamps to event positions. For example, operations during [10, 30] and [30, 45] get the positions (0, 2)
// and (1, 3).
#pragma once

#include <algorithm>
#include <array>
#include <stdexcept>
#include <vector>

#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain {

// The return time of a pending operation.
constexpr int64_t no_time = std::numeric_limits<int64_t>::max();

// Sorts operations by call, and numbers all calls and returns in time order. At equal times, calls come before returns,
// so intervals that only touch are concurrent.
class RankedOperations {
public:
    // For each operation in call order: its original index, and its positions. `ret` is `never` if it is pending.
    std::vector<int32_t> order, call, ret;

    RankedOperations(const int64_t* calls, const int64_t* returns, int32_t size, Meter& meter) : meter_(meter) {
        constexpr uint64_t bytes_per_operation = 3 * sizeof(Entry);  // two lists, and the sort buffer
        meter.check_memory(bytes_per_operation * static_cast<uint64_t>(size));
        std::vector<Entry> by_call, by_return;
        by_call.reserve(size);
        for (int32_t i = 0; i < size; ++i) {
            meter.poll_limits();
            if (returns[i] < calls[i]) throw std::invalid_argument("an operation returns before its call");
            by_call.push_back({calls[i], i});
        }
        sort(by_call);
        order.reserve(size);
        call.reserve(size);
        ret = filled_vector<int32_t>(size, never, meter);
        by_return.reserve(size);
        for (int32_t i = 0; i < size; ++i) {
            meter.poll_limits();
            order.push_back(by_call[i].operation);
            if (returns[order[i]] != no_time) by_return.push_back({returns[order[i]], i});
        }
        sort(by_return);
        // Merge the two sorted lists, and number the events.
        int32_t position = 0;
        auto next_return = by_return.begin();
        for (const Entry& entry : by_call) {
            meter.poll_limits();
            for (; next_return != by_return.end() && next_return->time < entry.time; ++next_return)
                ret[next_return->operation] = position++;
            call.push_back(position++);
        }
        for (; next_return != by_return.end(); ++next_return) {
            meter.poll_limits();
            ret[next_return->operation] = position++;
        }
    }

private:
    struct Entry {
        int64_t time;
        int32_t operation;
    };

    // A stable LSD radix sort by time.
    void sort(std::vector<Entry>& entries) {
        const auto earlier = [this](const Entry& x, const Entry& y) {
            meter_.poll_limits();
            return x.time < y.time;
        };
        if (std::is_sorted(entries.begin(), entries.end(), earlier)) return;
        const auto [first, last] = std::minmax_element(entries.begin(), entries.end(), earlier);
        const auto min_time = static_cast<uint64_t>(first->time);
        const uint64_t range = static_cast<uint64_t>(last->time) - min_time;
        std::vector<Entry> sorted = filled_vector<Entry>(entries.size(), {}, meter_);
        // Each pass is a counting sort by one digit of `time - min_time`. Digits above the range are 0, and need none.
        constexpr int digit_bits = 11;
        for (int shift = 0; shift < 64 && range >> shift; shift += digit_bits) {
            const auto digit = [=](const Entry& entry) {
                return (static_cast<uint64_t>(entry.time) - min_time) >> shift & ((1 << digit_bits) - 1);
            };
            std::array<uint32_t, (1 << digit_bits) + 1> offsets{};
            for (const Entry& entry : entries) {
                meter_.poll_limits();
                ++offsets[digit(entry) + 1];
            }
            for (size_t i = 1; i < offsets.size(); ++i) offsets[i] += offsets[i - 1];
            for (const Entry& entry : entries) {
                meter_.poll_limits();
                sorted[offsets[digit(entry)]++] = entry;
            }
            entries.swap(sorted);
        }
    }

    Meter& meter_;
};

}  // namespace splitbrain
