// The engines' input: the operations of one object, as columns.
#pragma once

#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

namespace splitbrain {

// The return position of an operation of unknown outcome: it may take effect at any time after its call, or never.
constexpr int32_t never = std::numeric_limits<int32_t>::max();

// The call and return positions of the operations. No return shares its position with a call.
struct Times {
    int32_t size;
    const int32_t* call;
    const int32_t* ret;

    bool pending(int32_t operation) const { return ret[operation] == never; }
};

// `read` requires the value `a`, `write` stores `b`, `cas` does both, and `differs` requires a value other than `a`.
// Values are numbered from 0. An `a` of -1 matches no value.
enum Kind : uint8_t { read = 0, write = 1, cas = 2, differs = 3 };

// Operations on a register.
struct Register {
    Times times;
    const uint8_t* kind;
    const int32_t* a;
    const int32_t* b;
    int32_t values;
    int32_t initial;

    // Returns the next value, or -1 if the operation is illegal.
    int32_t step(int32_t value, int32_t operation) const {
        switch (kind[operation]) {
            case read: return value == a[operation] ? value : -1;
            case write: return b[operation];
            case cas: return value == a[operation] ? b[operation] : -1;
            default: return value != a[operation] ? value : -1;
        }
    }

    // Whether the operation's kind and values are in range.
    bool is_valid(int32_t operation) const {
        if (kind[operation] > differs) return false;
        const bool reads = kind[operation] == read || kind[operation] == cas;
        const bool writes = kind[operation] == write || kind[operation] == cas;
        if (reads && (a[operation] < 0 || a[operation] >= values)) return false;
        return !writes || (b[operation] >= 0 && b[operation] < values);
    }
};

// Operations on an initially empty string. `found` has a null data pointer if the operation returned no string.
struct StringColumns {
    enum Does : uint8_t { get, put, append };

    Times times;
    std::vector<uint8_t> does;
    std::vector<std::string_view> written, found;
};

}  // namespace splitbrain
