// Operations as programs on a row of cells, in the form in which they come from Python.
#pragma once

#include <algorithm>
#include <cstdint>

namespace splitbrain {

// models/bytecode.py defines the instructions.
enum Do : int64_t { is, isnt, where, least, most, put, add, swap, append, take, drop, change, count, fail };

struct Instruction {
    int64_t what, cell, value, other;

    bool only_looks() const { return what <= most || what == fail; }
};

// A cell holds an integer or a list. List number n is encoded as `empty_list - n`.
constexpr int64_t empty_list = -(int64_t{1} << 62);

// The programs and the initial row as passed from Python. Here, a list's number is its index in `list_ends`.
struct GivenPrograms {
    const int32_t* code;  // of each operation
    const int32_t* ends;  // of each code's instructions
    int32_t codes;
    const Instruction* instructions;
    const int64_t* row;
    int32_t width;
    const int32_t* elements;   // of all lists
    const int32_t* list_ends;  // of each list's elements
    int32_t lists;

    // Whether all indices are in bounds.
    bool is_valid(int32_t operations, int64_t all_instructions, int64_t all_elements) const {
        const auto is_known = [&](int64_t value) { return value > empty_list || empty_list - value < lists; };
        // Whether the end offsets never decrease, and the final one equals `last`.
        const auto rises = [](const int32_t* ends, int32_t size, int64_t last) {
            return std::is_sorted(ends, ends + size) && (!size || ends[0] >= 0) && (size ? ends[size - 1] : 0) == last;
        };
        if (!rises(ends, codes, all_instructions) || !rises(list_ends, lists, all_elements)) return false;
        return std::all_of(code, code + operations, [&](int32_t each) { return each >= 0 && each < codes; }) &&
               std::all_of(row, row + width, is_known) &&
               std::all_of(instructions, instructions + all_instructions, [&](const Instruction& each) {
                   return each.what >= is && each.what <= fail && each.cell >= 0 && each.cell < width &&
                          each.other >= 0 && each.other < width && is_known(each.value) &&
                          (each.what != append || each.value <= empty_list);
               });
    }
};

}  // namespace splitbrain
