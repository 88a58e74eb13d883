// Columnar storage of transactions, as in columns.py. `t` is a transaction, `k` a key, and a step one read or write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <stdexcept>
#include <vector>

namespace splitbrain {

// As in Jepsen, `info` is an unknown outcome.
enum Outcome : uint8_t { ok = 0, fail = 1, info = 2 };
enum Kind : uint8_t { read = 0, write = 1 };
enum KeyType : uint8_t { register_key = 0, list_key = 1 };

// The anomalies of single steps. problems.py has the same numbers.
enum Problem : int32_t {
    ambiguous,     // a value that was written twice, which is no violation
    unwritten,     // a read of a value that was never written
    aborted,       // G1a: a read of an aborted write
    intermediate,  // G1b: a read of a write that its transaction overwrote
    incompatible,  // two reads of a list, neither of which is a prefix of the other
    duplicate,     // an element that was appended once, but occurs twice
    future,        // a read of the transaction's own later write
    internal,      // a read that contradicts the transaction's earlier steps
    misplaced,     // a transaction's appends that were read in a different order
};

// The return position of a transaction with an unknown outcome (info).
constexpr int32_t never = INT32_MAX;
// Sentinels for a version with no writer, or with several.
constexpr int32_t no_writer = -1, ambiguous_writer = -2;

// A non-owning view of an array.
template <class Element>
struct ArrayView {
    const Element* data = nullptr;
    size_t size = 0;

    const Element& operator[](size_t index) const { return data[index]; }
    const Element* begin() const { return data; }
    const Element* end() const { return data + size; }
};

struct Transactions {
    // Per transaction. `call` and `ret` are event positions.
    ArrayView<int64_t> process;
    ArrayView<uint8_t> outcome;
    ArrayView<int32_t> call, ret, steps_begin, steps_end;
    // Per step. A version counts from 1. It is 0 for the initial state or an unread append, and -1 if unknown.
    // For a list, it is the length that a read saw, or the position of an append in the longest read.
    ArrayView<uint8_t> kind;
    ArrayView<int32_t> key, version;
    // Version v of key k was written by the transaction `writers[version_offsets[k] + v - 1]`.
    ArrayView<int32_t> version_offsets, writers;
    ArrayView<uint8_t> key_type;   // per key
    ArrayView<int32_t> anomalies;  // found while reading: flat (Problem, transaction, step or key) triples

    int32_t size() const { return static_cast<int32_t>(outcome.size); }
    int32_t keys() const { return static_cast<int32_t>(key_type.size); }

    // Returns whether the column sizes agree, and the stored indices are in bounds.
    bool is_valid() const {
        const size_t rows = outcome.size, steps = kind.size;
        if (call.size != rows || ret.size != rows || steps_begin.size != rows || steps_end.size != rows ||
            process.size != rows)
            return false;
        if (key.size != steps || version.size != steps || version_offsets.size != key_type.size + 1) return false;
        if (version_offsets[0] != 0 || static_cast<size_t>(version_offsets[key_type.size]) != writers.size)
            return false;
        for (size_t k = 0; k < key_type.size; ++k)
            if (version_offsets[k + 1] < version_offsets[k]) return false;
        for (size_t t = 0; t < rows; ++t)
            if (steps_begin[t] < 0 || steps_end[t] < steps_begin[t] || static_cast<size_t>(steps_end[t]) > steps ||
                outcome[t] > info)
                return false;
        for (size_t step = 0; step < steps; ++step) {
            const int32_t k = key[step];
            if (k < 0 || static_cast<size_t>(k) >= key_type.size) return false;
            if (version[step] < -1 || version[step] > version_offsets[k + 1] - version_offsets[k]) return false;
        }
        for (const int32_t writer : writers)
            if (writer < ambiguous_writer || writer >= size()) return false;
        return true;
    }
};

// A list of directed edges.
struct Edges {
    std::vector<int32_t> source, target;

    void add(int32_t from, int32_t to) {
        source.push_back(from);
        target.push_back(to);
    }
};

}  // namespace splitbrain
