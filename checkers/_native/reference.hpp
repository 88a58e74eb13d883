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

// The state of an object: a row of cells, each an integer or a list. In the bytecode, list constant n is the value
// `empty_list - n`, which is below all integers.
class Object {
public:
    explicit Object(const Bytecode& bytecode) : bytecode_(&bytecode), cells_(bytecode.width) {
        for (int32_t i = 0; i < bytecode.width; ++i) set(cells_[i], bytecode.row[i]);
    }

    // Runs an operation's program, and returns whether it is legal. If not, the state is left unspecified.
    bool apply(int32_t operation) {
        // Programs are concatenated. `code` is the index of this one, and `ends` has their end offsets.
        const int32_t code = bytecode_->code[operation];
        for (int32_t i = code ? bytecode_->ends[code - 1] : 0; i < bytecode_->ends[code]; ++i) {
            const Instruction& instruction = bytecode_->instructions[i];
            // A false `only_if` ends the program successfully.
            if (instruction.opcode == only_if && !equals(cells_[instruction.cell], instruction.value)) break;
            if (!run(instruction.opcode, cells_[instruction.cell], instruction.value, cells_[instruction.other]))
                return false;
        }
        return true;
    }

    // Appends a canonical encoding of the state.
    void encode(std::string& bytes) const {
        for (const Cell& cell : cells_) {
            // An integer encodes as itself, and a list as `empty_list - length`, followed by its elements.
            const int64_t number_or_length = cell.number - static_cast<int64_t>(cell.list.size());
            bytes.append(reinterpret_cast<const char*>(&number_or_length), sizeof number_or_length);
            bytes.append(reinterpret_cast<const char*>(cell.list.data()), cell.list.size() * sizeof(int32_t));
        }
    }

private:
    struct Cell {
        int64_t number;  // `empty_list` for every list
        std::vector<int32_t> list;
    };

    bool run(int64_t opcode, Cell& cell, int64_t value, Cell& other) const {
        const bool is_amount_known = other.number > 0;
        switch (opcode) {
            case is_equal: return equals(cell, value);
            case is_unequal: return !equals(cell, value);
            case only_if: return true;
            case at_least: return cell.number >= value;
            case at_most: return cell.number <= value;
            case put: set(cell, value); return true;
            case add: cell.number += value; return true;
            case swap: std::swap(cell, other); return true;
            case append: cell.list.insert(cell.list.end(), begin(value), end(value)); return cell.number == empty_list;
            case pop_expected:
                if (cell.list.empty() || cell.list.front() != value) return false;
                [[fallthrough]];
            case pop_any:
                if (!cell.list.empty()) cell.list.erase(cell.list.begin());
                return true;
            // An amount is nonnegative, and its initial value is unknown. Until it is first read, `cell` holds the net
            // change, and `other` the minimum of that change. Afterwards they hold the amount and 1.
            case change_amount:
                cell.number += value;
                if (value < 0 && !is_amount_known) other.number = std::min(other.number, cell.number);
                return value >= 0 || !is_amount_known || cell.number >= 0;
            case read_amount: {
                const int64_t implied_initial = value - std::exchange(cell.number, value);
                const int64_t lowest = std::exchange(other.number, 1);
                return is_amount_known ? implied_initial == 0 : implied_initial + lowest >= 0;
            }
            default: return false;
        }
    }

    // The elements of a list constant, which begin where the previous constant ends. An integer has none.
    const int32_t* begin(int64_t value) const { return value < empty_list ? end(value + 1) : bytecode_->elements; }
    const int32_t* end(int64_t value) const {
        return bytecode_->elements + (value <= empty_list ? bytecode_->list_ends[empty_list - value] : 0);
    }

    // Here and in `set`, the maximum keeps an integer, and maps every list constant to `empty_list`.
    bool equals(const Cell& cell, int64_t value) const {
        if (cell.number != std::max(value, empty_list)) return false;
        // libc++ would pass the null pointer of an empty vector to memcmp, which is very slow with AVX-512.
        if (cell.list.empty()) return begin(value) == end(value);
        return std::equal(cell.list.begin(), cell.list.end(), begin(value), end(value));
    }

    void set(Cell& cell, int64_t value) const {
        cell.number = std::max(value, empty_list);
        cell.list.assign(begin(value), end(value));
    }

    const Bytecode* bytecode_;
    std::vector<Cell> cells_;
};

// Wing & Gong's search with Lowe's memoization, as in Porcupine, for at most 64 operations.
class Search {
public:
    Search(const Bytecode& bytecode, const Times& times, uint64_t configurations, Meter& meter)
        : budget_(configurations), meter_(meter), states_(times.size + 1, Object(bytecode)), predecessors_(times.size) {
        for (int32_t i = 0; i < times.size; ++i) {
            if (!times.pending(i)) completed_ |= bit(i);
            for (int32_t j = 0; j < times.size; ++j)
                if (times.ret[j] < times.call[i] || is_earlier_duplicate(bytecode, times, j, i))
                    predecessors_[i] |= bit(j);
        }
    }

    // Whether the operations outside the mask `linearized` can be linearized. Throws LimitReached.
    bool is_linearizable(uint64_t linearized = 0, size_t depth = 0) {
        if (!(completed_ & ~linearized)) return true;
        if (!is_new(linearized, states_[depth])) return false;
        // Try completed operations before pending ones.
        for (const uint64_t group : {completed_, ~completed_})
            for (int32_t i = 0; i < static_cast<int32_t>(predecessors_.size()); ++i) {
                // Take only an unlinearized member of the group whose predecessors are all linearized.
                if (!(group & ~linearized & bit(i)) || (predecessors_[i] & ~linearized)) continue;
                meter_.poll_limits();
                states_[depth + 1] = states_[depth];
                if (states_[depth + 1].apply(i) && is_linearizable(linearized | bit(i), depth + 1)) return true;
            }
        return false;
    }

private:
    static uint64_t bit(int32_t operation) { return uint64_t{1} << operation; }

    // Operations with the same program can be swapped, so the one that is called and returns first can go first.
    static bool is_earlier_duplicate(const Bytecode& bytecode, const Times& times, int32_t x, int32_t y) {
        return x < y && bytecode.code[x] == bytecode.code[y] && times.call[x] <= times.call[y] &&
               times.ret[x] <= times.ret[y];
    }

    // Records the configuration. Returns false if it was already visited with a subset of these pending operations.
    bool is_new(uint64_t linearized, const Object& state) {
        const uint64_t completed = linearized & completed_;
        key_.assign(reinterpret_cast<const char*>(&completed), sizeof completed);
        state.encode(key_);
        std::vector<uint64_t>& visits = seen_[key_];
        for (const uint64_t earlier : visits)
            if (!(earlier & ~linearized)) return false;
        if (!budget_--) throw LimitReached{StopReason::configurations};
        constexpr size_t map_entry_bytes = 128;  // an estimate
        meter_.check_memory(bytes_ += key_.size() + map_entry_bytes);
        visits.push_back(linearized);
        return true;
    }

    uint64_t budget_, completed_ = 0, bytes_ = 0;
    Meter& meter_;
    std::vector<Object> states_;          // the state at each depth of the current order
    std::vector<uint64_t> predecessors_;  // per operation: the mask of its predecessors
    std::unordered_map<std::string, std::vector<uint64_t>> seen_;
    std::string key_;
};

}  // namespace splitbrain::reference
