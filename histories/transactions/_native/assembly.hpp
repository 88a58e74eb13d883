// Builds the transaction columns while a file is read. This is the native equivalent of assembly.py.
#pragma once

#include <algorithm>

#include "../../_native/interned.hpp"
#include "columns.hpp"

namespace splitbrain {

// A byte range in the file.
struct Span {
    int64_t begin = 0, end = 0;
};

// Returns the length of the common prefix, up to `size`.
inline size_t common(const char* one, const char* other, size_t size) {
    size_t at = 0;
    for (uint64_t a, b; at + 8 <= size; at += 8) {
        std::memcpy(&a, one + at, 8);
        std::memcpy(&b, other + at, 8);
        if (a != b) break;
    }
    while (at < size && one[at] == other[at]) ++at;
    return at;
}

class Assembly {
public:
    explicit Assembly(Text data) : data_(data) {}

    std::vector<int64_t> process;
    std::vector<uint8_t> outcome;
    std::vector<int32_t> call, ret, first, last, standing;
    std::vector<uint8_t> kind;
    std::vector<int32_t> key, place, versions, writers;
    std::vector<uint8_t> ordered;
    std::vector<int32_t> odd;
    // The byte ranges of each transaction's steps, each key's name, each list's elements, and each register value.
    std::vector<Span> steps, names, elements, values;

    int32_t begin(int64_t by, int32_t position, Span input) {
        require(process.size() < 1 << 29);
        process.push_back(by);
        outcome.push_back(info);
        call.push_back(position);
        ret.push_back(never);
        first.push_back(0);
        last.push_back(0);
        steps.push_back(input);
        return static_cast<int32_t>(process.size()) - 1;
    }

    // Starts transaction `t`. The steps added until `close` belong to it.
    void open(int32_t t) {
        first[t] = static_cast<int32_t>(kind.size());
        standing.push_back(t);
        owner_ = t;
    }
    void close() { last[owner_] = static_cast<int32_t>(kind.size()); }

    int32_t key_of(Text name) {
        const auto number = static_cast<size_t>(key_texts_.number(name));
        if (number >= keys_.size()) keys_.resize(number + 1, -1);
        if (keys_[number] < 0) {
            keys_[number] = static_cast<int32_t>(lists_.size());
            lists_.emplace_back();
            names.push_back(span_of(name));
        }
        return keys_[number];
    }

    void append(int32_t k, Text value) {
        lists_[k].appended = true;
        add(write, k, values_.number(value));
    }

    void write_value(int32_t k, Text value) {
        lists_[k].written = true;
        add(write, k, values_.number(value));
    }

    // Adds a read of a register. A nil (empty) value may also be a read of a list.
    void read_value(int32_t k, Text value) {
        lists_[k].found = lists_[k].found || !value.empty();
        add(read, k, value.empty() ? 0 : values_.number(value));
    }

    // Adds a read of the list whose elements start at `at`. Returns the position of the closing bracket.
    template <class Elements>
    const char* read_list(int32_t k, const char* at, const char* end, Elements next) {
        List& known = lists_[k];
        known.listed = true;
        const size_t size = common(at, known.text, std::min(known.size, static_cast<size_t>(end - at)));
        require(at + size < end);
        if (at[size] == ']') {
            const int32_t length = known.length_at(size);
            if (length >= 0) {
                add(read, k, length);
                return at + size;
            }
        }
        // The text is not a prefix of the longest known list, so it has to be parsed.
        texts_.clear();
        const bool longer = size == known.size && size > 0 && (at[size] == ',' || at[size] == ' ');
        const char* stop = next(longer ? at + size : at, longer, texts_);
        const size_t skipped = longer ? known.elements.size() : 0;
        numbers_.clear();
        for (const Text each : texts_) numbers_.push_back(values_.number(each));
        const size_t both = std::min(known.elements.size() - skipped, numbers_.size());
        if (!std::equal(numbers_.begin(), numbers_.begin() + static_cast<ptrdiff_t>(both), known.elements.begin() + static_cast<ptrdiff_t>(skipped))) {
            for (const int32_t number : {int32_t{incompatible}, owner_, static_cast<int32_t>(kind.size())}) odd.push_back(number);
            add(read, k, -1);
            return stop;
        }
        if (numbers_.size() + skipped > known.elements.size()) {
            if (!longer) known.ends.clear(), known.elements.clear();
            known.elements.insert(known.elements.end(), numbers_.begin(), numbers_.end());
            for (const Text each : texts_) known.ends.push_back(static_cast<uint32_t>(each.data() + each.size() - at));
            known.text = at;
            known.size = known.ends.back();
            add(read, k, static_cast<int32_t>(known.elements.size()));
        } else {
            add(read, k, static_cast<int32_t>(numbers_.size() + skipped));
        }
        return stop;
    }

    // Determines the writer of each version. Call this after adding all steps.
    void finish() {
        const auto keys = static_cast<int32_t>(lists_.size());
        std::vector<int32_t> ends(lists_.size() + 1), by_key(kind.size());
        for (const int32_t k : key) ++ends[k + 1];
        for (int32_t k = 0; k < keys; ++k) ends[k + 1] += ends[k];
        std::vector<int32_t> next(ends.begin(), ends.end() - 1);
        for (size_t step = 0; step < key.size(); ++step) by_key[next[key[step]]++] = static_cast<int32_t>(step);
        find_owners();
        where_.assign(values_.size(), 0);
        owner_of_where_.assign(values_.size(), -1);
        versions.push_back(0);
        for (int32_t k = 0; k < keys; ++k) {
            List& each = lists_[k];
            // Leave rare cases to Python: a register that holds lists, or a key that has values but no writes.
            require(!(each.written && (each.appended || each.listed)) && !(each.found && !each.written));
            ordered.push_back(each.written ? unordered : list);
            const int32_t* steps_begin = by_key.data() + ends[k];
            const int32_t* steps_end = by_key.data() + ends[k + 1];
            if (each.written)
                place_values(k, steps_begin, steps_end);
            else
                place_appends(k, each, steps_begin, steps_end);
            versions.push_back(static_cast<int32_t>(writers.size()));
            elements.push_back(each.text ? Span{each.text - data_.data(), each.text + each.size - data_.data()} : Span{});
        }
    }

private:
    // The longest list read from a key so far, with each element's interned id and end offset.
    struct List {
        const char* text = nullptr;
        size_t size = 0;
        std::vector<int32_t> elements;
        std::vector<uint32_t> ends;
        bool appended = false, listed = false, written = false, found = false;

        // Returns the number of elements in the first `end` bytes, or -1 if no element ends there.
        int32_t length_at(size_t end) const {
            if (!end) return 0;
            const auto found = std::lower_bound(ends.begin(), ends.end(), end);
            return found != ends.end() && *found == end ? static_cast<int32_t>(found - ends.begin()) + 1 : -1;
        }
    };

    Span span_of(Text text) const {
        const int64_t begin = text.data() - data_.data();
        return {begin, begin + static_cast<int64_t>(text.size())};
    }

    void add(Kind what, int32_t k, int32_t at) {
        require(kind.size() < 1 << 30);
        kind.push_back(what);
        key.push_back(k);
        place.push_back(at);
    }

    void find_owners() {
        owners_.resize(kind.size());
        for (const int32_t t : standing) std::fill(owners_.begin() + first[t], owners_.begin() + last[t], t);
    }

    void place_appends(int32_t k, const List& each, const int32_t* step, const int32_t* end) {
        const size_t base = writers.size();
        writers.resize(base + each.elements.size(), nobody);
        size_t distinct = 0;
        for (size_t i = 0; i < each.elements.size(); ++i) {
            const int32_t value = each.elements[i];
            distinct += owner_of_where_[value] != k;
            owner_of_where_[value] = k;
            where_[value] = static_cast<int32_t>(i) + 1;
        }
        for (; step < end; ++step) {
            if (kind[*step] != write) continue;
            const int32_t value = place[*step];
            place[*step] = owner_of_where_[value] == k ? where_[value] : 0;
            if (place[*step]) wrote(base + static_cast<size_t>(place[*step]) - 1, *step);
        }
        for (size_t i = 0; distinct < each.elements.size() && i < each.elements.size(); ++i) {
            const auto other = static_cast<size_t>(where_[each.elements[i]]) - 1;
            if (other == i) continue;
            if (writers[base + other] >= 0)
                for (const int32_t number : {int32_t{duplicate}, writers[base + other], k}) odd.push_back(number);
            writers[base + i] = writers[base + other] == nobody ? nobody : several;
        }
    }

    void place_values(int32_t k, const int32_t* step, const int32_t* end) {
        const size_t base = writers.size();
        for (; step < end; ++step) {
            const int32_t value = place[*step];
            if (!value) continue;  // a read of the initial value
            if (owner_of_where_[value] != k) {
                owner_of_where_[value] = k;
                writers.push_back(nobody);
                where_[value] = static_cast<int32_t>(writers.size() - base);
                values.push_back(span_of(values_[static_cast<size_t>(value)]));
            }
            place[*step] = where_[value];
            if (kind[*step] == write) wrote(base + static_cast<size_t>(where_[value]) - 1, *step);
        }
    }

    // Records a version's writer. It is ambiguous if more than one of its writes did not fail.
    void wrote(size_t version, int32_t step) {
        const int32_t t = owners_[step], before = writers[version];
        if (before == nobody || (before >= 0 && outcome[before] == fail)) {
            writers[version] = t;
        } else if (outcome[t] != fail) {
            writers[version] = several;
            for (const int32_t number : {int32_t{ambiguous}, t, step}) odd.push_back(number);
        }
    }

    Text data_;
    Interned key_texts_, values_;
    std::vector<int32_t> keys_;
    std::vector<List> lists_;
    std::vector<int32_t> owners_, where_, owner_of_where_, numbers_;
    std::vector<Text> texts_;
    int32_t owner_ = -1;
};

}  // namespace splitbrain
