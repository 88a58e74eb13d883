// Bulk operations on columns. column_functions.py documents their results.
#pragma once

#include <algorithm>
#include <cstdint>
#include <queue>
#include <stdexcept>
#include <unordered_map>
#include <utility>
#include <vector>

namespace splitbrain {

// Calls `visit` for each number when it first appears. The numbers must not be negative.
template <class Visit>
void for_each_distinct(const int32_t* column, size_t size, Visit visit) {
    std::vector<uint8_t> seen;
    const auto is_new = [&](size_t number) { return number >= seen.size() || !seen[number]; };
    const int32_t* const end = column + size;
    for (const int32_t* cell = column; (cell = std::find_if(cell, end, is_new)) != end; ++cell) {
        const auto number = static_cast<size_t>(*cell);
        if (number >= seen.size()) seen.resize(2 * number + 64);  // Grow geometrically.
        seen[number] = true;
        visit(*cell);
    }
}

// Numbers pairs of integers from 0, in the order of their first appearance.
class PairNumbering {
public:
    int32_t intern(int32_t high, int32_t low) {
        const uint64_t key = uint64_t{static_cast<uint32_t>(high)} << 32 | static_cast<uint32_t>(low);
        int32_t& slot = slot_of(key);
        if (slot >= 0) return slot;
        const int32_t new_number = slot = static_cast<int32_t>(keys_.size());
        keys_.push_back(key);
        if (4 * keys_.size() > slots_.size()) grow();  // Keep the load factor at most 1/4.
        return new_number;
    }

    size_t size() const { return keys_.size(); }

private:
    // Fibonacci hashing with linear probing. An empty slot holds -1.
    int32_t& slot_of(uint64_t key) {
        const uint64_t hash = (key ^ key >> 29) * 0x9e3779b97f4a7c15;
        size_t at = hash >> 32 & (slots_.size() - 1);
        while (slots_[at] >= 0 && keys_[slots_[at]] != key) at = (at + 1) & (slots_.size() - 1);
        return slots_[at];
    }

    void grow() {
        slots_.assign(4 * slots_.size(), -1);
        for (size_t i = 0; i < keys_.size(); ++i) slot_of(keys_[i]) = static_cast<int32_t>(i);
    }

    std::vector<uint64_t> keys_;
    std::vector<int32_t> slots_ = std::vector<int32_t>(256, -1);
};

// A distinct pair of values from two columns, and its count. `count_pairs` lists them in order of first appearance.
struct PairCount {
    int32_t first;
    uint8_t second;
    int64_t count;
};

inline std::vector<PairCount> count_pairs(const int32_t* first, const uint8_t* second, size_t size) {
    std::vector<PairCount> counts;
    PairNumbering numbering;
    for (size_t row = 0; row < size; ++row) {
        const auto index = static_cast<size_t>(numbering.intern(first[row], second[row]));
        if (index == counts.size()) counts.push_back({first[row], second[row], 0});
        ++counts[index].count;
    }
    return counts;
}

// Groups the rows that are equal in several columns. The columns [0, 0, 1, 0] and [7, 8, 7, 7] give [0, 1, 2, 0].
class RowGroups {
public:
    // For each row, a number below `limit_` that is equal within a group.
    std::vector<int32_t> groups;

    explicit RowGroups(size_t size) : groups(size) {}

    size_t size() const { return groups.size(); }

    // Splits the groups by one more column. Where it fits, the cell becomes the next digit of a mixed-radix number,
    // which needs no lookup. Otherwise the pairs of group and cell are hashed.
    template <class Element>
    void split(const Element* column) {
        uint32_t least = UINT32_MAX, greatest = 0;
        for (size_t row = 0; row < size(); ++row) {
            least = std::min(least, static_cast<uint32_t>(column[row]));
            greatest = std::max(greatest, static_cast<uint32_t>(column[row]));
        }
        if (least >= greatest) return;
        const uint64_t radix = uint64_t{greatest - least} + 1;
        if (!fits(radix) && limit_ > 1) renumber();
        if (fits(radix)) {
            for (size_t row = 0; row < size(); ++row)
                groups[row] = static_cast<int32_t>(groups[row] * radix + (static_cast<uint32_t>(column[row]) - least));
            limit_ *= radix;
        } else {
            PairNumbering numbering;
            for (size_t row = 0; row < size(); ++row) groups[row] = numbering.intern(groups[row], column[row]);
            limit_ = numbering.size();
        }
    }

    // Numbers the groups from 0 in the order of their first appearance, and returns the first row of each.
    std::vector<int32_t> renumber() {
        std::vector<int32_t> numbers(limit_, -1), first_rows;
        for (size_t row = 0; row < size(); ++row) {
            int32_t& number = numbers[static_cast<size_t>(groups[row])];
            if (number < 0) {
                number = static_cast<int32_t>(first_rows.size());
                first_rows.push_back(static_cast<int32_t>(row));
            }
            groups[row] = number;
        }
        limit_ = first_rows.size();
        return first_rows;
    }

private:
    // Whether the table of `renumber` stays small enough.
    bool fits(uint64_t radix) const {
        constexpr uint64_t max_entries_per_row = 8;
        return limit_ * radix <= std::min<uint64_t>(max_entries_per_row * size(), INT32_MAX);
    }

    uint64_t limit_ = 1;
};

// Returns the first and the last row of each of the first `count` distinct numbers, which must not be negative.
inline std::vector<int32_t> outermost_rows(const int32_t* column, size_t size, size_t count) {
    std::vector<int32_t> rows;
    // For each number, whether only its first row has been found. The last entry stands for all greater numbers.
    std::vector<uint8_t> is_open(1);
    const auto is_open_at = [&](size_t row) {
        return is_open[std::min(static_cast<size_t>(static_cast<uint32_t>(column[row])), is_open.size() - 1)];
    };
    for (size_t row = 0; row < size && rows.size() < count; ++row) {
        if (is_open_at(row)) continue;
        const size_t number = static_cast<uint32_t>(column[row]);
        is_open.resize(std::max(is_open.size(), number + 2));
        is_open[number] = true;
        rows.push_back(static_cast<int32_t>(row));
    }
    for (size_t row = size, open = rows.size(); open;) {
        if (!is_open_at(--row)) continue;
        is_open[static_cast<uint32_t>(column[row])] = false;
        rows.push_back(static_cast<int32_t>(row));
        --open;
    }
    return rows;
}

// Returns the rows for which `wanted[column[row]]` exists and is nonzero.
template <class Element>
std::vector<int32_t> rows_with(const Element* column, size_t size, const uint8_t* wanted, size_t wanted_size) {
    const auto is_wanted = [&](size_t number) { return number < wanted_size && wanted[number]; };
    size_t row = static_cast<size_t>(std::find_if(column, column + size, is_wanted) - column);  // Often none matches.
    std::vector<int32_t> rows(size - row);
    size_t count = 0;
    for (; row < size; ++row) {  // branchless, because matches are unpredictable
        const auto number = static_cast<size_t>(column[row]);
        // Always store the row, but keep it only on a match. The minimum keeps the lookup in bounds.
        rows[count] = static_cast<int32_t>(row);
        count += (number < wanted_size) & (wanted[std::min(number, wanted_size - 1)] != 0);
    }
    rows.resize(count);
    return rows;
}

template <class Element>
void gather(const Element* column, size_t size, const int32_t* rows, size_t count, Element* result) {
    for (size_t i = 0; i < count; ++i) {
        if (static_cast<size_t>(rows[i]) >= size) throw std::out_of_range("no such row");
        result[i] = column[rows[i]];
    }
}

template <class Element>
void scatter(const Element* cells, const int32_t* rows, size_t count, Element* column, size_t size) {
    for (size_t i = 0; i < count; ++i) {
        if (static_cast<size_t>(rows[i]) >= size) throw std::out_of_range("no such row");
        column[rows[i]] = cells[i];
    }
}

// Counting sort: returns the rows ordered by their number, which is below `groups`, and each group's end offset.
inline std::pair<std::vector<int32_t>, std::vector<int32_t>> sort_by_group(const int32_t* column, size_t size,
                                                                           size_t groups) {
    std::vector<int32_t> rows(size), ends(groups);
    for (size_t row = 0; row < size; ++row) ++ends.at(static_cast<size_t>(column[row]));
    int32_t begin = 0;
    // Turn the counts into start offsets. Filling the groups then advances these to the end offsets.
    for (int32_t& end : ends) begin += std::exchange(end, begin);
    for (size_t row = 0; row < size; ++row) rows[ends[column[row]]++] = static_cast<int32_t>(row);
    return {std::move(rows), std::move(ends)};
}

// Whether timestamps never decrease in event order. `call` (sorted) and `returned` (INT32_MAX if pending) are event
// positions, and `invoked` and `completed` are their timestamps.
inline bool are_times_monotonic(const int32_t* call, const int64_t* invoked, const int32_t* returned,
                                const int64_t* completed, size_t size) {
    using Event = std::pair<int32_t, int64_t>;
    std::priority_queue<Event, std::vector<Event>, std::greater<>> open_returns;
    int64_t now = INT64_MIN;
    const auto advance_to = [&](int64_t time) { return std::exchange(now, time) <= time; };  // false if time goes back
    for (size_t row = 0;; ++row) {
        // Visit the returns that precede this call or, after the last call, all remaining ones.
        for (; !open_returns.empty() && (row == size || open_returns.top().first < call[row]); open_returns.pop())
            if (!advance_to(open_returns.top().second)) return false;
        if (row == size) return true;
        if (!advance_to(invoked[row])) return false;
        if (returned[row] != INT32_MAX) open_returns.emplace(returned[row], completed[row]);
    }
}

// Returns the first row that was invoked before the previous operation of its process returned, or -1.
inline int64_t first_overlap(const int64_t* process, const int32_t* call, const int32_t* returned, size_t size) {
    std::unordered_map<int64_t, int32_t> last_return;
    for (size_t row = 0; row < size; ++row) {
        const auto [entry, is_new] = last_return.try_emplace(process[row], returned[row]);
        if (is_new) continue;
        if (entry->second >= call[row]) return static_cast<int64_t>(row);
        entry->second = returned[row];
    }
    return -1;
}

}  // namespace splitbrain
