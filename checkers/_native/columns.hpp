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

// `read` requires the value `expected`, `write` stores `written`, and `cas` does both. `failed_cas`, a compare-and-set
// that returned false, requires any other value. Values are numbered from 0, and an `expected` of -1 matches none.
enum Kind : uint8_t { read = 0, write = 1, cas = 2, failed_cas = 3 };

// Operations on a register.
struct Register {
    Times times;
    const uint8_t* kind;
    const int32_t* expected;
    const int32_t* written;
    int32_t values;  // the number of distinct values
    int32_t initial;

    // Returns the next value, or -1 if the operation is illegal.
    int32_t step(int32_t value, int32_t operation) const {
        switch (kind[operation]) {
            case read: return value == expected[operation] ? value : -1;
            case write: return written[operation];
            case cas: return value == expected[operation] ? written[operation] : -1;
            default: return value != expected[operation] ? value : -1;
        }
    }

    // Whether the operation's kind and values are in range.
    bool is_valid(int32_t operation) const {
        if (kind[operation] > failed_cas) return false;
        const bool reads = kind[operation] == read || kind[operation] == cas;
        const bool writes = kind[operation] == write || kind[operation] == cas;
        if (reads && (expected[operation] < 0 || expected[operation] >= values)) return false;
        return !writes || (written[operation] >= 0 && written[operation] < values);
    }
};

// Operations on an initially empty string. `observed` has a null data pointer if the operation returned no string.
struct StringColumns {
    enum Kind : uint8_t { get, put, append };

    Times times;
    std::vector<uint8_t> kind;
    std::vector<std::string_view> written, observed;
};

}  // namespace splitbrain
