// The bytecode of the bundled models. A state is a row of cells, and each operation is a program on that row.
#pragma once

#include <algorithm>
#include <cstdint>

namespace splitbrain {

// `Opcode` in models/bytecode.py has the same numbers, and the full definitions.
enum Opcode : int64_t {
    // Tests, which compare the cell with the value. A false `only_if` ends the program, and the others fail it.
    is_equal,
    is_unequal,
    only_if,
    at_least,
    at_most,
    // Updates of a cell.
    put,
    add,
    swap,
    // Updates of a list. Elements are popped from the front.
    append,
    pop_expected,
    pop_any,
    // Operations on a nonnegative amount whose initial value is unknown.
    change_amount,
    read_amount,
    // Always fails.
    fail,
};

struct Instruction {
    int64_t opcode, cell, value, other;  // `other` is a second cell, as for `swap`.

    bool is_test() const { return opcode <= at_most || opcode == fail; }
};

// A cell holds an integer or a list. List number n is encoded as `empty_list - n`.
constexpr int64_t empty_list = -(int64_t{1} << 62);

// The programs and the initial row as passed from Python. Here, a list's number is its index in `list_ends`.
struct Bytecode {
    const int32_t* code;  // per operation: the index of its program
    const int32_t* ends;  // per program: its end offset in `instructions`
    int32_t codes;        // the number of programs
    const Instruction* instructions;
    const int64_t* row;
    int32_t width;             // the number of cells in `row`
    const int32_t* elements;   // all lists, concatenated
    const int32_t* list_ends;  // per list: its end offset in `elements`
    int32_t lists;             // the number of lists

    // Whether all indices are in bounds.
    bool is_valid(int32_t operation_count, int64_t instruction_count, int64_t element_count) const {
        const auto is_valid_value = [&](int64_t value) { return value > empty_list || empty_list - value < lists; };
        // Whether the end offsets never decrease, and the final one equals `last`.
        const auto are_valid_ends = [](const int32_t* ends, int32_t size, int64_t last) {
            return std::is_sorted(ends, ends + size) && (!size || ends[0] >= 0) && (size ? ends[size - 1] : 0) == last;
        };
        if (!are_valid_ends(ends, codes, instruction_count) || !are_valid_ends(list_ends, lists, element_count))
            return false;
        const auto is_valid_code = [&](int32_t program) { return program >= 0 && program < codes; };
        const auto is_valid_instruction = [&](const Instruction& instruction) {
            if (instruction.opcode < is_equal || instruction.opcode > fail) return false;
            if (instruction.cell < 0 || instruction.cell >= width) return false;
            if (instruction.other < 0 || instruction.other >= width) return false;
            const bool is_list = instruction.value <= empty_list;
            return is_valid_value(instruction.value) && (instruction.opcode != append || is_list);
        };
        return std::all_of(code, code + operation_count, is_valid_code) &&
               std::all_of(row, row + width, is_valid_value) &&
               std::all_of(instructions, instructions + instruction_count, is_valid_instruction);
    }
};

}  // namespace splitbrain
