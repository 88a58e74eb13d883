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
#include "rows.hpp"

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
          rows_(initial_row, meter) {}

    int32_t initial() const { return rows_.first(); }

    // Returns the next state, or -1 if the operation is illegal.
    int32_t step(int32_t state, int32_t operation) {
        const Instruction* instruction = programs_.begin(code_[operation]);
        const Instruction* end = programs_.end(code_[operation]);
        // Most programs that fail do so before they change anything.
        for (; !partial && instruction != end && instruction->opcode <= at_most; ++instruction) {
            const int64_t value = rows_.cell(state, instruction->cell);
            if (instruction->opcode == only_if && value != instruction->value) return state;
            if (!passes_test(*instruction, value)) return -1;
        }
        // Reading an amount that is already known is also just a test.
        for (; !partial && instruction != end && instruction->opcode == read_amount; ++instruction) {
            if (rows_.cell(state, instruction->other) <= 0) break;
            if (rows_.cell(state, instruction->cell) != instruction->value) return -1;
        }
        if (instruction == end) return state;
        // Run the rest of the program on a copy of the row.
        rows_.edit(state);
        for (; instruction != end; ++instruction) {
            const int64_t value = rows_.draft_cell(instruction->cell);
            const bool swaps_unknown = instruction->opcode == swap && rows_.draft_cell(instruction->other) == unknown;
            if (partial && (value == unknown || swaps_unknown)) {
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
        return rows_.commit();
    }

    bool is_read_only(int32_t operation) const { return programs_.read_only[code_[operation]]; }
    // Equal for interchangeable operations.
    int32_t identity(int32_t operation) const { return code_[operation]; }

    uint64_t bytes() const { return rows_.bytes() + programs_.lists.bytes(); }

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

    // Applies an update to the draft, and returns whether it is legal.
    bool apply_update(const Instruction& instruction) {
        int64_t &value = rows_.draft_cell(instruction.cell), &other = rows_.draft_cell(instruction.other);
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
        int64_t &value = rows_.draft_cell(instruction.cell), &other = rows_.draft_cell(instruction.other);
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
            rows_.draft_cell(instruction->cell) = unknown;
            if (instruction->opcode == swap || instruction->opcode == change_amount ||
                instruction->opcode == read_amount)
                rows_.draft_cell(instruction->other) = unknown;
        }
    }

    static int32_t list_id(int64_t value) { return static_cast<int32_t>(empty_list - value); }

    Programs& programs_;
    const int32_t* code_;
    Rows rows_;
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
    static std::vector<int64_t> unknown_row(const Cells<false>& whole) {
        return std::vector(whole.programs_.row.size(), unknown);
    }

    const std::vector<int32_t> code_;

public:
    Cells<true> model;
    const std::vector<int32_t> starts{model.initial()};  // the possible initial states: only the first row
};

}  // namespace splitbrain
