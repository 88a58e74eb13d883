// Interprets the bundled models. A state is a row of cells, and an operation is a program that tests and updates them.
//
// Identical operations share a code, the index of their program. A cell holds an integer, or the list with id n as
// `empty_list - n`. The opcodes up to `at_most` only test a cell; a false `only_if` ends the program successfully.
//
// An amount is a nonnegative number with an unknown initial value, such as a balance. Until it is first read, its cell
// holds the net change, and the `other` cell the minimum of that change. Afterwards they hold the amount and 1.
//
// Programs and list constants are stored concatenated, and `ends` and `list_ends` hold their end offsets. `empty_list`
// is below all integers, and has the list id 0.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <stdexcept>
#include <vector>

#include "lists.hpp"
#include "models.hpp"
#include "programs.hpp"

namespace splitbrain {

// Marks a cell whose value is unknown; see Cells.
constexpr int64_t unknown = std::numeric_limits<int64_t>::max();

// The programs of all operations and the initial row, with their list constants interned.
class Programs {
public:
    Programs(const Bytecode& bytecode, Meter& meter)
        : lists(meter), row(bytecode.row, bytecode.row + bytecode.width),
          elements_(bytecode.elements,
                    bytecode.elements + (bytecode.lists ? bytecode.list_ends[bytecode.lists - 1] : 0)),
          list_ends_(bytecode.list_ends, bytecode.list_ends + bytecode.lists) {
        std::vector<int32_t> list_ids;
        for (int32_t i = 0; i < bytecode.lists; ++i) {
            list_ids.push_back(extended(0, i));
            meter.check_memory(lists.bytes());
        }
        const auto interned_value = [&](int64_t value) {
            return value <= empty_list ? empty_list - list_ids[empty_list - value] : value;
        };
        for (int64_t& value : row) value = interned_value(value);
        for (int32_t i = 0, offset = 0; i < bytecode.codes; ++i) {
            bool is_read_only = true;
            for (; offset < bytecode.ends[i]; ++offset) {
                Instruction instruction = bytecode.instructions[offset];
                // `append` keeps the constant's index, because it needs the single elements.
                if (instruction.opcode != append) instruction.value = interned_value(instruction.value);
                // `read_amount` changes no amount. It only narrows the set of amounts that the row represents.
                is_read_only = is_read_only && (instruction.is_test() || instruction.opcode == read_amount);
                reads_amounts = reads_amounts || instruction.opcode == read_amount;
                instructions_.push_back(instruction);
            }
            ends_.push_back(offset);
            read_only.push_back(is_read_only);
        }
        // If lists only grow, merge all new ones, so that the search ignores the order of appends that are never read.
        const auto shortens = [](const Instruction& instruction) {
            return instruction.opcode == pop_expected || instruction.opcode == pop_any;
        };
        if (std::none_of(instructions_.begin(), instructions_.end(), shortens)) lists.merge_new_lists();
    }

    const Instruction* begin(int32_t code) const { return instructions_.data() + (code ? ends_[code - 1] : 0); }
    const Instruction* end(int32_t code) const { return instructions_.data() + ends_[code]; }

    // Returns `list` extended by the elements of a list constant.
    int32_t extended(int32_t list, int32_t constant) {
        for (int32_t i = constant ? list_ends_[constant - 1] : 0; i < list_ends_[constant]; ++i)
            list = lists.appended(list, elements_[i]);
        return list;
    }

    Lists lists;
    std::vector<int64_t> row;        // the initial state
    std::vector<uint8_t> read_only;  // per code: whether its program is read-only
    bool reads_amounts = false;      // whether any program has `read_amount`

private:
    std::vector<Instruction> instructions_;
    std::vector<int32_t> ends_, elements_, list_ends_;
};

// A model whose states are interned rows.
//
// If `partial`, cells may be `unknown`, and a row represents all rows with any values in those cells. A step
// over-approximates their successors. So if no order is legal from a partial row, none is legal from any row it covers.
template <bool partial>
class Cells {
public:
    // `supports_segments`: a part of the history can be checked alone.
    // `reads_keep_state`: a legal read never changes the state number.
    static constexpr bool is_register = false, supports_segments = true;
    const bool reads_keep_state;

    Cells(Programs& programs, const int32_t* code, const std::vector<int64_t>& initial_row, Meter& meter)
        : reads_keep_state(!partial && !programs.reads_amounts), programs_(programs), code_(code),
          width_(initial_row.size()), meter_(meter), row_(initial_row), slots_(1024, 0) {
        intern_row();
    }

    int32_t initial() const { return 0; }

    // Returns the next state, or -1 if the operation is illegal.
    int32_t step(int32_t state, int32_t operation) {
        const Instruction* instruction = programs_.begin(code_[operation]);
        const Instruction* end = programs_.end(code_[operation]);
        const int64_t* row = rows_.data() + static_cast<size_t>(state) * width_;
        // Most programs that fail do so before they change anything.
        for (; !partial && instruction != end && instruction->opcode <= at_most; ++instruction) {
            if (instruction->opcode == only_if && row[instruction->cell] != instruction->value) return state;
            if (!passes_test(*instruction, row[instruction->cell])) return -1;
        }
        // Reading an amount that is already known is also just a test.
        for (; !partial && instruction != end && instruction->opcode == read_amount && row[instruction->other] > 0;
             ++instruction)
            if (row[instruction->cell] != instruction->value) return -1;
        if (instruction == end) return state;
        // Run the rest of the program on a copy of the row.
        row_.assign(row, row + width_);
        for (; instruction != end; ++instruction) {
            const int64_t value = row_[instruction->cell];
            if (partial && (value == unknown || (instruction->opcode == swap && row_[instruction->other] == unknown))) {
                if (instruction->opcode == only_if) {
                    mark_updates_unknown(instruction + 1, end);
                    break;
                }
                if (!apply_to_unknown(*instruction)) return -1;
                continue;
            }
            if (instruction->opcode == only_if && value != instruction->value) break;
            if (instruction->opcode <= at_most ? !passes_test(*instruction, value) : !apply_update(*instruction))
                return -1;
        }
        // Partial rows skip the fast paths above, so test for an unchanged row before hashing it.
        return partial && std::equal(row_.begin(), row_.end(), rows_.data() + static_cast<size_t>(state) * width_)
                   ? state
                   : intern_row();
    }

    bool is_read_only(int32_t operation) const { return programs_.read_only[code_[operation]]; }
    // Equal for interchangeable operations.
    int32_t identity(int32_t operation) const { return code_[operation]; }

    uint64_t bytes() const {
        return rows_.capacity() * sizeof(int64_t) + slots_.capacity() * sizeof(int32_t) + programs_.lists.bytes();
    }

private:
    template <class Model>
    friend class SegmentModel;

    static bool passes_test(const Instruction& instruction, int64_t value) {
        switch (instruction.opcode) {
            case is_equal: return value == instruction.value;
            case is_unequal: return value != instruction.value;
            case at_least: return value >= instruction.value;
            case at_most: return value <= instruction.value;
            default: return true;
        }
    }

    // Applies an update to `row_`, and returns whether it is legal.
    bool apply_update(const Instruction& instruction) {
        int64_t &value = row_[instruction.cell], &other = row_[instruction.other];
        Lists& lists = programs_.lists;
        switch (instruction.opcode) {
            case put: value = instruction.value; return true;
            case add: value += instruction.value; return true;
            case swap: std::swap(value, other); return true;
            case append:
                if (value > empty_list) return false;
                value = empty_list - programs_.extended(list_id(value), list_id(instruction.value));
                return true;
            case pop_expected:
                if (value >= empty_list || lists.first(list_id(value)) != instruction.value) return false;
                value = empty_list - lists.tail(list_id(value));
                return true;
            case pop_any:
                if (value < empty_list) value = empty_list - lists.tail(list_id(value));
                return true;
            case change_amount:
                value += instruction.value;
                if (instruction.value >= 0) return true;
                if (other > 0) return value >= 0;  // The amount is known.
                other = std::min(other, value);
                return true;
            case read_amount:
                if (other > 0) return value == instruction.value;
                // The read implies the initial amount `instruction.value - value`, which must cover the lowest change.
                if (instruction.value - value + other < 0) return false;
                value = instruction.value;
                other = 1;
                return true;
            default: return false;
        }
    }

    // The same if the cell, or the one that it is swapped with, is unknown.
    // Every test may pass, and a test for equality reveals the value.
    bool apply_to_unknown(const Instruction& instruction) {
        int64_t &value = row_[instruction.cell], &other = row_[instruction.other];
        if (instruction.opcode == is_equal || instruction.opcode == put) value = instruction.value;
        if (instruction.opcode == swap) std::swap(value, other);
        if (instruction.opcode == read_amount) {
            value = instruction.value;
            other = 1;
        }
        return instruction.opcode != fail;
    }

    // These instructions may or may not run, so every cell that they update becomes unknown.
    void mark_updates_unknown(const Instruction* instruction, const Instruction* end) {
        for (; instruction != end; ++instruction) {
            if (instruction->is_test()) continue;
            row_[instruction->cell] = unknown;
            if (instruction->opcode == swap || instruction->opcode == change_amount ||
                instruction->opcode == read_amount)
                row_[instruction->other] = unknown;
        }
    }

    static int32_t list_id(int64_t value) { return static_cast<int32_t>(empty_list - value); }

    // Interns `row_` and returns its state number.
    int32_t intern_row() {
        size_t slot = find_slot();
        if (slots_[slot]) return slots_[slot] - 1;
        if (count_ * 2 > slots_.size()) {
            grow();
            slot = find_slot();
        }
        if (count_ >= never) throw LimitReached{StopReason::memory};  // `never` is INT32_MAX.
        rows_.insert(rows_.end(), row_.begin(), row_.end());
        slots_[slot] = static_cast<int32_t>(++count_);
        return slots_[slot] - 1;
    }

    size_t find_slot() const {
        size_t slot = hash_of(row_.data()) & (slots_.size() - 1);
        for (; slots_[slot]; slot = (slot + 1) & (slots_.size() - 1)) {
            const int64_t* stored = rows_.data() + static_cast<size_t>(slots_[slot] - 1) * width_;
            if (std::equal(row_.begin(), row_.end(), stored)) break;
        }
        return slot;
    }

    // A multiply-and-fold hash.
    uint64_t hash_of(const int64_t* row) const {
        uint64_t hash = 0x9e3779b97f4a7c15;
        for (size_t i = 0; i < width_; ++i) {
            const auto product =
                static_cast<unsigned __int128>(hash ^ static_cast<uint64_t>(row[i])) * 0xd6e8feb86659fd93u;
            hash = static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64) ^ hash >> 29;
        }
        return hash;
    }

    void grow() {
        const size_t size = slots_.size() * 2;
        slots_ = {};  // The table is rebuilt from the rows.
        slots_ = filled_vector<int32_t>(size, 0, meter_);
        for (size_t i = 0; i < count_; ++i) {
            meter_.poll_limits();
            size_t slot = hash_of(rows_.data() + i * width_) & (size - 1);
            while (slots_[slot]) slot = (slot + 1) & (size - 1);
            slots_[slot] = static_cast<int32_t>(i + 1);
        }
    }

    Programs& programs_;
    const int32_t* code_;
    const size_t width_;
    Meter& meter_;
    std::vector<int64_t> rows_, row_;  // all states, concatenated; the working row
    std::vector<int32_t> slots_;       // hash table of state numbers plus 1; 0 is empty
    size_t count_ = 0;
};

// The model for a segment of a history. Unless the segment starts the history, all cells are initially unknown.
template <>
class SegmentModel<Cells<false>> {
public:
    SegmentModel(const Cells<false>& whole, const std::vector<int32_t>& operations, const Times&, bool from_initial,
                 const Events&, Meter& meter)
        : code_(gather(whole.code_, operations)),
          model(whole.programs_, code_.data(), from_initial ? whole.programs_.row : unknown_row(whole), meter) {}

private:
    static std::vector<int64_t> unknown_row(const Cells<false>& whole) { return std::vector(whole.width_, unknown); }

    const std::vector<int32_t> code_;

public:
    Cells<true> model;
    const std::vector<int32_t> starts{0};  // the possible initial states: only the first row
};

}  // namespace splitbrain
