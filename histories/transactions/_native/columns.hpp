// Columnar storage of transactions. See columns.py for the meaning of each column.
#pragma once

#include <cstddef>
#include <cstdint>
#include <stdexcept>
#include <vector>

namespace splitbrain {

enum Outcome : uint8_t { ok = 0, fail = 1, info = 2 };
enum Kind : uint8_t { read = 0, write = 1 };
enum Order : uint8_t { unordered = 0, list = 1 };
enum Problem : int32_t { ambiguous, unwritten, aborted, intermediate, incompatible, duplicate, future, internal, misplaced };

constexpr int32_t never = INT32_MAX;
// Sentinels for a version with no writer, or with several.
constexpr int32_t nobody = -1, several = -2;

// A non-owning view of an array.
template <class Element>
struct Array {
    const Element* data = nullptr;
    size_t size = 0;

    const Element& operator[](size_t place) const { return data[place]; }
    const Element* begin() const { return data; }
    const Element* end() const { return data + size; }
};

struct Transactions {
    Array<int64_t> process;
    Array<uint8_t> outcome;
    Array<int32_t> call, ret, first, last;
    Array<uint8_t> kind;
    Array<int32_t> key, place, versions, writers;
    Array<uint8_t> ordered;
    Array<int32_t> odd;

    int32_t size() const { return static_cast<int32_t>(outcome.size); }
    int32_t keys() const { return static_cast<int32_t>(ordered.size); }

    // Returns whether the column sizes agree, and the stored indices are in bounds.
    bool is_valid() const {
        const size_t rows = outcome.size, steps = kind.size;
        if (call.size != rows || ret.size != rows || first.size != rows || last.size != rows || process.size != rows) return false;
        if (key.size != steps || place.size != steps || versions.size != ordered.size + 1) return false;
        if (versions[0] != 0 || static_cast<size_t>(versions[ordered.size]) != writers.size) return false;
        for (size_t k = 0; k < ordered.size; ++k)
            if (versions[k + 1] < versions[k]) return false;
        for (size_t t = 0; t < rows; ++t)
            if (first[t] < 0 || last[t] < first[t] || static_cast<size_t>(last[t]) > steps || outcome[t] > info) return false;
        for (size_t step = 0; step < steps; ++step) {
            const int32_t k = key[step];
            if (k < 0 || static_cast<size_t>(k) >= ordered.size) return false;
            if (place[step] < -1 || place[step] > versions[k + 1] - versions[k]) return false;
        }
        for (const int32_t writer : writers)
            if (writer < several || writer >= size()) return false;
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
