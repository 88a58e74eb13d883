// Splits a history into one columnar register per key. engines/registers.py builds the lookup tables.
#pragma once

#include <vector>

#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain {

// A history's columns, followed by lookup tables that are indexed by value number.
struct HistoryColumns {
    int32_t size;
    // `f` (the operation name), `key`, `input` and `output` are value numbers. `call` and `ret` are event positions.
    const int32_t *f, *key, *input, *output, *call, *ret;
    const uint8_t* outcome;

    // For an operation name: read, write or cas; or an out-of-range value if registers do not support it.
    const uint8_t* kind;
    // A canonical number that equal values share. The initial value is 0.
    const int32_t* canonical;
    // For a pair: the canonical numbers of its two parts. -1 for other values.
    const int32_t *first, *second;
    // Whether the value is false (0), true (1), or neither.
    const uint8_t* truth;
    int32_t values;  // the size of each table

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
    std::vector<int32_t> ends, values, first_rows, sizes;
    // Per operation: its history row, the values that it read and wrote, its event positions, and its kind.
    std::vector<int32_t> rows, expected, written, call, ret;
    std::vector<uint8_t> kind;
    // False if an operation is malformed.
    bool well_formed = true;

    Registers(const HistoryColumns& history, int32_t canonical_count, Meter& meter)
        : history_(history), local_number_(static_cast<size_t>(canonical_count), -1),
          numbered_in_(static_cast<size_t>(canonical_count), -1) {
        const auto size = static_cast<size_t>(history.size);
        constexpr uint64_t bytes_per_row = 64, bytes_per_value = 12;  // estimates of the peak
        meter.check_memory(bytes_per_row * size + bytes_per_value * static_cast<uint64_t>(canonical_count));
        // First distribute the rows to their registers in one pass, so that reads and writes of memory stay sequential.
        const std::vector<int32_t> register_of_key = assign_registers(meter);
        std::vector<int32_t> begin{0};
        for (const int32_t row_count : sizes) begin.push_back(begin.back() + row_count);
        std::vector<Access> accesses(size);
        std::vector<int32_t> end(begin);
        for (int32_t row = 0; row < history.size; ++row) {
            meter.poll_limits();
            const auto key = static_cast<size_t>(history.canonical[history.key[row]]);
            int32_t& next = end[static_cast<size_t>(register_of_key[key])];
            if (decode(row, accesses[static_cast<size_t>(next)])) ++next;
        }
        rows.reserve(size);
        expected.reserve(size);
        written.reserve(size);
        call.reserve(size);
        ret.reserve(size);
        kind.reserve(size);
        // Then fill the columns, and number the values of each register from 0.
        for (size_t register_index = 0; register_index < sizes.size(); ++register_index) {
            values.push_back(0);
            local_value(0, register_index);  // The initial value gets number 0 in every register.
            for (int32_t i = begin[register_index]; i < end[register_index]; ++i) {
                meter.poll_limits();
                const Access& access = accesses[static_cast<size_t>(i)];
                rows.push_back(access.row);
                call.push_back(access.call);
                ret.push_back(access.ret);
                kind.push_back(access.kind);
                expected.push_back(local_value(access.expected, register_index));
                written.push_back(local_value(access.written, register_index));
            }
            ends.push_back(static_cast<int32_t>(rows.size()));
        }
    }

private:
    enum Outcome : uint8_t { ok = 0, fail = 1 };  // Any other outcome is unknown (pending).

    // `expected` is the value read and `written` the value written, or -1 for none.
    struct Access {
        int32_t row, expected, written, call, ret;
        Kind kind;
    };

    // Returns each key's register, numbered in order of first use. Also fills `sizes` and `first_rows`.
    std::vector<int32_t> assign_registers(Meter& meter) {
        std::vector<int32_t> register_of_key(local_number_.size(), -1);
        for (int32_t row = 0; row < history_.size; ++row) {
            meter.poll_limits();
            int32_t& register_index = register_of_key[static_cast<size_t>(history_.canonical[history_.key[row]])];
            if (register_index < 0) {
                register_index = static_cast<int32_t>(sizes.size());
                sizes.push_back(0);
                first_rows.push_back(row);
            }
            ++sizes[static_cast<size_t>(register_index)];
        }
        return register_of_key;
    }

    // Maps a canonical value number to its number within register `register_index`.
    int32_t local_value(int32_t canonical, size_t register_index) {
        if (canonical < 0) return -1;
        const auto i = static_cast<size_t>(canonical);
        if (numbered_in_[i] != static_cast<int32_t>(register_index)) {
            numbered_in_[i] = static_cast<int32_t>(register_index);
            local_number_[i] = values.back()++;
        }
        return local_number_[i];
    }

    // Decodes a row into `access`. Returns false if the operation is irrelevant or malformed.
    bool decode(int32_t row, Access& access) {
        const uint8_t access_kind = history_.kind[history_.f[row]], outcome = history_.outcome[row];
        const int32_t input = history_.input[row], output = history_.output[row];
        // A compare-and-set takes a pair, and returns true or false.
        if (access_kind == cas && (history_.first[input] < 0 || (outcome == ok && history_.truth[output] > 1))) {
            well_formed = false;
            return false;
        }
        if (outcome == fail || (access_kind == read && outcome != ok)) return false;
        access = {row, -1, -1, history_.call[row], history_.ret[row], static_cast<Kind>(access_kind)};
        if (access_kind == read) {
            access.expected = history_.canonical[output];
        } else if (access_kind == write) {
            access.written = history_.canonical[input];
        } else if (access_kind == cas) {
            access.expected = history_.first[input];
            if (outcome == ok && !history_.truth[output])
                access.kind = failed_cas;  // It returned false, so it saw any value but the expected one.
            else
                access.written = history_.second[input];
        } else {
            well_formed = false;
            return false;
        }
        return true;
    }

    const HistoryColumns& history_;
    // Per canonical value: its latest local number, and the register that this number belongs to.
    std::vector<int32_t> local_number_, numbered_in_;
};

}  // namespace splitbrain
