// Splits a history into one columnar register per key. engines/registers.py has the Python equivalent.
#pragma once

#include <vector>

#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain {

// A history's columns, followed by lookup tables that are indexed by value number.
struct HistoryColumns {
    int32_t size;
    const int32_t *f, *key, *input, *output, *call, *ret;
    const uint8_t* outcome;

    // For an operation name: its Kind, or an out-of-range value if registers do not support it.
    const uint8_t* kind;
    // A canonical number that equal values share. The initial value is 0.
    const int32_t* same;
    // For a pair: the canonical numbers of its two parts. -1 for other values.
    const int32_t *first, *second;
    // Whether the value is false (0), true (1), or neither.
    const uint8_t* truth;
    int32_t values;

    bool is_valid() const {
        const auto is_number = [this](int32_t number) { return number >= 0 && number < values; };
        for (int32_t i = 0; i < size; ++i)
            if (!is_number(f[i]) || !is_number(key[i]) || !is_number(input[i]) || !is_number(output[i])) return false;
        return true;
    }
};

// The concatenated columns of all registers, without failed operations and pending reads.
class Registers {
public:
    // Per register: its end in the columns, its number of values, one history row with its key, and its row count.
    std::vector<int32_t> ends, values, examples, sizes;
    std::vector<int32_t> rows, a, b, call, ret;
    std::vector<uint8_t> kind;
    // False if an operation is malformed.
    bool well_formed = true;

    Registers(const HistoryColumns& given, int32_t numbers, Meter& meter)
        : given_(given), number_(static_cast<size_t>(numbers), -1), of_(static_cast<size_t>(numbers), -1) {
        const auto size = static_cast<size_t>(given.size);
        meter.hold(uint64_t{64} * size + uint64_t{12} * static_cast<uint64_t>(numbers));
        // First distribute the rows to their registers in one pass, so that reads and writes of memory stay sequential.
        const std::vector<int32_t> own = register_of(meter);
        std::vector<int32_t> place{0};
        for (const int32_t rows_of_one : sizes) place.push_back(place.back() + rows_of_one);
        std::vector<Access> accesses(size);
        std::vector<int32_t> end(place);
        for (int32_t row = 0; row < given.size; ++row) {
            meter.tick();
            int32_t& next = end[static_cast<size_t>(own[static_cast<size_t>(given.same[given.key[row]])])];
            if (take(row, accesses[static_cast<size_t>(next)])) ++next;
        }
        rows.reserve(size), a.reserve(size), b.reserve(size), call.reserve(size), ret.reserve(size), kind.reserve(size);
        for (size_t one = 0; one < sizes.size(); ++one) {
            values.push_back(0);
            value(0, one);
            for (int32_t at = place[one]; at < end[one]; ++at) {
                meter.tick();
                const Access& access = accesses[static_cast<size_t>(at)];
                rows.push_back(access.row), call.push_back(access.call), ret.push_back(access.ret);
                kind.push_back(access.does), a.push_back(value(access.found, one)), b.push_back(value(access.left, one));
            }
            ends.push_back(static_cast<int32_t>(rows.size()));
        }
    }

private:
    enum Outcome : uint8_t { ok = 0, fail = 1 };

    // `found` is the value read and `left` the value written, or -1 for none.
    struct Access {
        int32_t row, found, left, call, ret;
        Kind does;
    };

    // Returns each key's register, numbered in order of first use. Also fills `sizes` and `examples`.
    std::vector<int32_t> register_of(Meter& meter) {
        std::vector<int32_t> found(number_.size(), -1);
        for (int32_t row = 0; row < given_.size; ++row) {
            meter.tick();
            int32_t& own = found[static_cast<size_t>(given_.same[given_.key[row]])];
            if (own < 0) {
                own = static_cast<int32_t>(sizes.size());
                sizes.push_back(0), examples.push_back(row);
            }
            ++sizes[static_cast<size_t>(own)];
        }
        return found;
    }

    // Maps a canonical value number to its number within register `one`.
    int32_t value(int32_t same, size_t one) {
        if (same < 0) return -1;
        const auto at = static_cast<size_t>(same);
        if (of_[at] != static_cast<int32_t>(one)) {
            of_[at] = static_cast<int32_t>(one);
            number_[at] = values.back()++;
        }
        return number_[at];
    }

    // Decodes a row into `access`. Returns false if the operation is irrelevant or malformed.
    bool take(int32_t row, Access& access) {
        const uint8_t does = given_.kind[given_.f[row]], outcome = given_.outcome[row];
        const int32_t input = given_.input[row], output = given_.output[row];
        if (does == cas && (given_.first[input] < 0 || (outcome == ok && given_.truth[output] > 1))) {
            well_formed = false;
            return false;
        }
        if (outcome == fail || (does == read && outcome != ok)) return false;
        access = {row, -1, -1, given_.call[row], given_.ret[row], static_cast<Kind>(does)};
        if (does == read) {
            access.found = given_.same[output];
        } else if (does == write) {
            access.left = given_.same[input];
        } else if (does == cas) {
            access.found = given_.first[input];
            if (outcome == ok && !given_.truth[output])
                access.does = differs;
            else
                access.left = given_.second[input];
        } else {
            well_formed = false;
            return false;
        }
        return true;
    }

    const HistoryColumns& given_;
    std::vector<int32_t> number_, of_;
};

}  // namespace splitbrain
