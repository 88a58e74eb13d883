// Sorting and arithmetic on columns of times, for the charts and the event order of a report.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <numeric>
#include <utility>
#include <vector>

namespace splitbrain {

// The least and the greatest time, or zeros for an empty column.
inline std::pair<int64_t, int64_t> time_range(const int64_t* times, size_t size) {
    if (!size) return {0, 0};
    const auto [least, greatest] = std::minmax_element(times, times + size);
    return {*least, *greatest};
}

// A difference that does not fit in 64 bits becomes the nearest number that does.
inline std::vector<int64_t> time_differences(const int64_t* ends, const int64_t* starts, size_t size) {
    std::vector<int64_t> differences(size);
    std::transform(ends, ends + size, starts, differences.begin(), [](int64_t end, int64_t start) -> int64_t {
        if (start < 0 && end > INT64_MAX + start) return INT64_MAX;
        if (start > 0 && end < INT64_MIN + start) return INT64_MIN;
        return end - start;
    });
    return differences;
}

// Returns the rows stably sorted by time. This radix sort needs one pass per byte of the times' range, which is three
// or four for latencies.
inline std::vector<int32_t> rows_by_time(const int64_t* times, size_t size) {
    std::vector<int32_t> rows(size);
    std::iota(rows.begin(), rows.end(), 0);
    if (std::is_sorted(times, times + size)) return rows;

    const auto range = time_range(times, size);
    const auto offset_of = [&](int64_t time) {
        return static_cast<uint64_t>(time) - static_cast<uint64_t>(range.first);
    };
    std::vector<uint64_t> offsets(size), next_offsets(size);
    std::vector<int32_t> next_rows(size);
    std::transform(times, times + size, offsets.begin(), offset_of);
    for (int shift = 0; shift < 64 && offset_of(range.second) >> shift; shift += 8) {
        std::array<size_t, 257> starts{};  // For each byte value, the place of its next row.
        for (const uint64_t offset : offsets) ++starts[(offset >> shift & 255) + 1];
        std::partial_sum(starts.begin(), starts.end(), starts.begin());
        for (size_t from = 0; from < size; ++from) {
            const size_t to = starts[offsets[from] >> shift & 255]++;
            next_offsets[to] = offsets[from];
            next_rows[to] = rows[from];
        }
        offsets.swap(next_offsets);
        rows.swap(next_rows);
    }
    return rows;
}

}  // namespace splitbrain
