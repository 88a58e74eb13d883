// An independent program interpreter and a plain search, used to verify the engines' results. They share only the input
// with the engines: no interned states, window or list trie.
#pragma once

#include <algorithm>
#include <string>
#include <unordered_map>
#include <vector>

#include "programs.hpp"
#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain::reference {

// The state of an object.
class Object {
public:
    explicit Object(const GivenPrograms& given) : given_(&given), cells_(given.width) {
        for (int32_t i = 0; i < given.width; ++i) set(cells_[i], given.row[i]);
    }

    // Runs an operation's program, and returns whether it is legal. If not, the state is left unspecified.
    bool apply(int32_t operation) {
        const int32_t code = given_->code[operation];
        for (int32_t at = code ? given_->ends[code - 1] : 0; at < given_->ends[code]; ++at) {
            const Instruction& each = given_->instructions[at];
            if (each.what == where && !equals(cells_[each.cell], each.value)) break;
            if (!run(each.what, cells_[each.cell], each.value, cells_[each.other])) return false;
        }
        return true;
    }

    // Appends a canonical encoding of the state.
    void write(std::string& bytes) const {
        for (const Cell& cell : cells_) {
            const int64_t head = cell.number - static_cast<int64_t>(cell.list.size());
            bytes.append(reinterpret_cast<const char*>(&head), sizeof head);
            bytes.append(reinterpret_cast<const char*>(cell.list.data()), cell.list.size() * sizeof(int32_t));
        }
    }

private:
    struct Cell {
        int64_t number;  // `empty_list` for every list
        std::vector<int32_t> list;
    };

    bool run(int64_t what, Cell& cell, int64_t value, Cell& other) const {
        const bool counted = other.number > 0;
        switch (what) {
            case is: return equals(cell, value);
            case isnt: return !equals(cell, value);
            case where: return true;
            case least: return cell.number >= value;
            case most: return cell.number <= value;
            case put: set(cell, value); return true;
            case add: cell.number += value; return true;
            case swap: std::swap(cell, other); return true;
            case append: cell.list.insert(cell.list.end(), begin(value), end(value)); return cell.number == empty_list;
            case take:
                if (cell.list.empty() || cell.list.front() != value) return false;
                [[fallthrough]];
            case drop:
                if (!cell.list.empty()) cell.list.erase(cell.list.begin());
                return true;
            case change:
                cell.number += value;
                if (value < 0 && !counted) other.number = std::min(other.number, cell.number);
                return value >= 0 || !counted || cell.number >= 0;
            case count: {
                const int64_t at_first = value - std::exchange(cell.number, value);
                const int64_t lowest = std::exchange(other.number, 1);
                return counted ? at_first == 0 : at_first + lowest >= 0;
            }
            default: return false;
        }
    }

    // The elements of a given list. Other values have none.
    const int32_t* begin(int64_t value) const { return value < empty_list ? end(value + 1) : given_->elements; }
    const int32_t* end(int64_t value) const {
        return given_->elements + (value <= empty_list ? given_->list_ends[empty_list - value] : 0);
    }

    bool equals(const Cell& cell, int64_t value) const {
        return cell.number == std::max(value, empty_list) &&
               std::equal(cell.list.begin(), cell.list.end(), begin(value), end(value));
    }

    void set(Cell& cell, int64_t value) const {
        cell.number = std::max(value, empty_list);
        cell.list.assign(begin(value), end(value));
    }

    const GivenPrograms* given_;
    std::vector<Cell> cells_;
};

// Wing & Gong's search with Lowe's memoization, as in Porcupine, for at most 64 operations.
class Orders {
public:
    Orders(const GivenPrograms& given, const Times& times, uint64_t configurations, Meter& meter)
        : left_(configurations), meter_(meter), states_(times.size + 1, Object(given)), before_(times.size) {
        for (int32_t i = 0; i < times.size; ++i) {
            if (!times.pending(i)) required_ |= bit(i);
            for (int32_t j = 0; j < times.size; ++j)
                if (times.ret[j] < times.call[i] || is_earlier_twin(given, times, j, i)) before_[i] |= bit(j);
        }
    }

    // Whether the operations outside the mask `done` can be linearized. Throws Spent.
    bool exist(uint64_t done = 0, size_t depth = 0) {
        if (!(required_ & ~done)) return true;
        if (!is_new(done, states_[depth])) return false;
        for (const uint64_t among : {required_, ~required_})
            for (int32_t i = 0; i < static_cast<int32_t>(before_.size()); ++i) {
                if (!(among & ~done & bit(i)) || (before_[i] & ~done)) continue;
                meter_.tick();
                states_[depth + 1] = states_[depth];
                if (states_[depth + 1].apply(i) && exist(done | bit(i), depth + 1)) return true;
            }
        return false;
    }

private:
    static uint64_t bit(int32_t operation) { return uint64_t{1} << operation; }

    // Operations with the same program can be swapped, so the one that is called and returns first can go first.
    static bool is_earlier_twin(const GivenPrograms& given, const Times& times, int32_t x, int32_t y) {
        return x < y && given.code[x] == given.code[y] && times.call[x] <= times.call[y] && times.ret[x] <= times.ret[y];
    }

    // Records the configuration. Returns false if it was already visited with a subset of these pending operations.
    bool is_new(uint64_t done, const Object& state) {
        const uint64_t completed = done & required_;
        key_.assign(reinterpret_cast<const char*>(&completed), sizeof completed);
        state.write(key_);
        std::vector<uint64_t>& visits = seen_[key_];
        for (const uint64_t earlier : visits)
            if (!(earlier & ~done)) return false;
        if (!left_--) throw Spent{Reason::configurations};
        meter_.hold(bytes_ += key_.size() + 128);
        visits.push_back(done);
        return true;
    }

    uint64_t left_, required_ = 0, bytes_ = 0;
    Meter& meter_;
    std::vector<Object> states_;    // the state at each depth of the current order
    std::vector<uint64_t> before_;  // per operation: the mask of its predecessors
    std::unordered_map<std::string, std::vector<uint64_t>> seen_;
    std::string key_;
};

}  // namespace splitbrain::reference
