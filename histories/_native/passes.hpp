// Bulk operations on columns. column_functions.py has the slower Python equivalents.
#pragma once

#include <algorithm>
#include <cstdint>
#include <queue>
#include <stdexcept>
#include <unordered_map>
#include <utility>
#include <vector>

namespace splitbrain {

// Calls `found` for each number when it first appears. None is negative.
template <class Found>
void distinct(const int32_t* column, size_t size, Found found) {
    std::vector<uint8_t> seen;
    for (size_t row = 0; row < size; ++row) {
        const auto number = static_cast<size_t>(column[row]);
        if (number >= seen.size()) seen.resize(2 * number + 64);
        if (seen[number]) continue;
        seen[number] = true;
        found(column[row]);
    }
}

// Numbers keys from 0, in the order of their first appearance.
class Numbering {
public:
    int32_t number(int32_t high, int32_t low) {
        const uint64_t key = uint64_t{static_cast<uint32_t>(high)} << 32 | static_cast<uint32_t>(low);
        int32_t& slot = slot_of(key);
        if (slot >= 0) return slot;
        const int32_t fresh = slot = static_cast<int32_t>(keys_.size());
        keys_.push_back(key);
        if (4 * keys_.size() > slots_.size()) grow();
        return fresh;
    }

private:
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

// A distinct pair of values from two columns, and its count. `beside` lists them in order of first appearance.
struct Beside {
    int32_t number;
    uint8_t small;
    int64_t times;
};

inline std::vector<Beside> beside(const int32_t* column, const uint8_t* small, size_t size) {
    std::vector<Beside> found;
    Numbering places;
    for (size_t row = 0; row < size; ++row) {
        const auto place = static_cast<size_t>(places.number(column[row], small[row]));
        if (place == found.size()) found.push_back({column[row], small[row], 0});
        ++found[place].times;
    }
    return found;
}

// Splits the row groups in `kinds` by one more column. Returns the first row of each new group.
template <class Element>
std::vector<int32_t> refine(std::vector<int32_t>& kinds, const Element* column) {
    std::vector<int32_t> first;
    const auto split = [&](auto number_of) {
        for (size_t row = 0; row < kinds.size(); ++row) {
            kinds[row] = number_of(kinds[row], column[row]);
            if (static_cast<size_t>(kinds[row]) == first.size()) first.push_back(static_cast<int32_t>(row));
        }
    };
    uint64_t width = 0, height = 0;
    for (size_t row = 0; row < kinds.size(); ++row) {
        width = std::max(width, uint64_t{static_cast<uint32_t>(column[row])} + 1);
        height = std::max(height, static_cast<uint64_t>(kinds[row]) + 1);
    }
    if (width * height <= 8 * kinds.size()) {  // There is room for every pair, so none needs a hash.
        std::vector<int32_t> numbers(width * height, -1);
        split([&](int32_t kind, uint32_t cell) {
            int32_t& number = numbers[cell * height + kind];
            return number < 0 ? number = static_cast<int32_t>(first.size()) : number;
        });
    } else {
        Numbering numbering;
        split([&](int32_t kind, int32_t cell) { return numbering.number(kind, cell); });
    }
    return first;
}

// The rows whose number has a byte in `wanted` that is not 0.
template <class Element>
std::vector<int32_t> rows_with(const Element* column, size_t size, const uint8_t* wanted, size_t numbers) {
    std::vector<int32_t> rows(size);
    size_t found = 0;
    for (size_t row = 0; row < size && numbers; ++row) {  // without a branch, which could not be predicted
        const auto number = static_cast<size_t>(column[row]);
        rows[found] = static_cast<int32_t>(row);
        found += (number < numbers) & (wanted[std::min(number, numbers - 1)] != 0);
    }
    rows.resize(found);
    return rows;
}

template <class Element>
void pick(const Element* column, size_t size, const int32_t* rows, size_t many, Element* picked) {
    for (size_t i = 0; i < many; ++i) {
        if (static_cast<size_t>(rows[i]) >= size) throw std::out_of_range("no such row");
        picked[i] = column[rows[i]];
    }
}

template <class Element>
void scatter(const Element* cells, const int32_t* rows, size_t many, Element* column, size_t size) {
    for (size_t i = 0; i < many; ++i) {
        if (static_cast<size_t>(rows[i]) >= size) throw std::out_of_range("no such row");
        column[rows[i]] = cells[i];
    }
}

// Counting sort: returns the rows ordered by their number, which is below `groups`, and each group's end offset.
inline std::pair<std::vector<int32_t>, std::vector<int32_t>> grouped(const int32_t* column, size_t size, size_t groups) {
    std::vector<int32_t> rows(size), ends(groups);
    for (size_t row = 0; row < size; ++row) ++ends.at(static_cast<size_t>(column[row]));
    int32_t begin = 0;
    for (int32_t& end : ends) begin += std::exchange(end, begin);
    for (size_t row = 0; row < size; ++row) rows[ends[column[row]]++] = static_cast<int32_t>(row);
    return {std::move(rows), std::move(ends)};
}

// Whether no event has an earlier time than the event before it. Calls are in order.
inline bool times_rise(const int32_t* call, const int64_t* invoked, const int32_t* returned, const int64_t* completed,
                       size_t size) {
    using Event = std::pair<int32_t, int64_t>;
    std::priority_queue<Event, std::vector<Event>, std::greater<>> open;
    int64_t now = INT64_MIN;
    const auto reach = [&](int64_t time) { return std::exchange(now, time) <= time; };
    for (size_t row = 0;; ++row) {
        for (; !open.empty() && (row == size || open.top().first < call[row]); open.pop())
            if (!reach(open.top().second)) return false;
        if (row == size) return true;
        if (!reach(invoked[row])) return false;
        if (returned[row] != INT32_MAX) open.emplace(returned[row], completed[row]);
    }
}

// Returns the first row that was invoked before the previous operation of its process returned, or -1.
inline int64_t first_overlap(const int64_t* process, const int32_t* call, const int32_t* returned, size_t size) {
    std::unordered_map<int64_t, int32_t> last;
    for (size_t row = 0; row < size; ++row) {
        const auto [at, is_new] = last.try_emplace(process[row], returned[row]);
        if (is_new) continue;
        if (at->second >= call[row]) return static_cast<int64_t>(row);
        at->second = returned[row];
    }
    return -1;
}

}  // namespace splitbrain
