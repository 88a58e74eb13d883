// The part of interning that needs no table, and can therefore run on any thread.
#pragma once

#include <vector>

#include "scan.hpp"

namespace splitbrain {

// A missing field has an empty text.
inline bool is_null_text(Text text) { return text.empty() || text == "null"; }

// A nonempty text, prepared for lookup in an `InternTable`.
class HashedText {
public:
    static constexpr uint64_t no_integer = UINT64_MAX;

    Text text;
    uint64_t bytes;    // a text of up to eight bytes itself, or the hash of a longer one
    uint64_t integer;  // its value, if it is a plain non-negative integer

    explicit HashedText(Text source) : text(source), bytes(hash_of(source)), integer(integer_of(source)) {}

    // The table index uses the low bits, but consecutive numbers differ in their last digits, which are in the high
    // bytes. These are therefore folded down before and after the multiplication.
    static uint64_t mix(uint64_t hash, uint64_t word) {
        hash = hash * 0x9e3779b97f4a7c15 ^ word;
        hash = (hash ^ hash >> 32) * 0xff51afd7ed558ccd;
        return hash ^ hash >> 32;
    }

private:
    static constexpr size_t max_integer_digits = 18;  // These always fit into 64 bits.

    static uint64_t integer_of(Text text) {
        if (text.size() > max_integer_digits || (text[0] == '0' && text.size() > 1)) return no_integer;
        uint64_t value = 0;
        for (const char digit : text) {
            if (digit < '0' || digit > '9') return no_integer;
            value = 10 * value + static_cast<uint64_t>(digit - '0');
        }
        return value;
    }

    static uint64_t hash_of(Text text) {
        if (text.size() <= 8) return pack(text.data(), text.size());
        uint64_t hash = text.size();
        const char* at = text.data();
        size_t left = text.size();
        for (; left > 8; at += 8, left -= 8) hash = mix(hash, pack(at, 8));
        return mix(hash, pack(at, left));
    }

    // Packs one to eight bytes without loss, from the start and the end, which may overlap.
    static uint64_t pack(const char* at, size_t size) {
        if (size >= 4) return load_four_bytes(at) | load_four_bytes(at + size - 4) << 32;
        const auto byte = [at](size_t i) { return uint64_t{static_cast<uint8_t>(at[i])}; };
        return byte(0) | byte(size / 2) << 8 | byte(size - 1) << 16;
    }

    static uint64_t load_four_bytes(const char* at) {
        uint32_t word;
        std::memcpy(&word, at, sizeof word);
        return word;
    }
};

// Stands in for an `InternTable` while a chunk is parsed. `InternTable::intern_all` later finds the duplicates.
struct TextList {
    static constexpr size_t usual_size = 3072;
    std::vector<HashedText> entries;

    TextList() { entries.reserve(usual_size); }

    // Returns the text's index, counted from 1, or 0 for null.
    int32_t intern(Text text) {
        if (is_null_text(text)) return 0;
        entries.emplace_back(text);
        return static_cast<int32_t>(entries.size());
    }
};

// The id for each index of a `TextList`.
using TextIds = std::vector<int32_t>;

}  // namespace splitbrain
