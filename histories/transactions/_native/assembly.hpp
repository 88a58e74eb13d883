// Builds the transaction columns while a file is read. This is the native equivalent of assembly.py.
//
// `t` is a transaction and `k` a key; columns.hpp describes the columns. A step's version counts from 1, with 0 for the
// initial state. For a list, it is the length that a read saw, or the position of an append in the longest read. Until
// `finish`, the `version` column holds the value's id instead, except for reads of lists.
//
// For unsupported input `require` throws, and Python reads the file instead.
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
inline size_t common_prefix(const char* one, const char* other, size_t size) {
    size_t at = 0;
    for (uint64_t a, b; at + 8 <= size; at += 8) {
        std::memcpy(&a, one + at, 8);
        std::memcpy(&b, other + at, 8);
        if (a != b) break;
    }
    while (at < size && one[at] == other[at]) ++at;
    return at;
}

class ColumnBuilder {
public:
    explicit ColumnBuilder(Text data) : data_(data) {}

    std::vector<int64_t> process;
    std::vector<uint8_t> outcome;
    // `storage_order` lists the transactions in the order in which their steps were added.
    std::vector<int32_t> call, ret, steps_begin, steps_end, storage_order;
    std::vector<uint8_t> kind;
    // Version v of key k was written by the transaction `writers[version_offsets[k] + v - 1]`.
    std::vector<int32_t> key, version, version_offsets, writers;
    std::vector<uint8_t> key_type;
    std::vector<int32_t> anomalies;  // flat (Problem, transaction, step or key) triples
    // The byte ranges of each transaction's steps, each key's name, each list's elements, and each register value.
    std::vector<Span> steps, names, elements, values;

    int32_t add_transaction(int64_t process_id, int32_t position, Span input) {
        require(process.size() < max_transactions);
        process.push_back(process_id);
        outcome.push_back(info);  // unknown until it completes
        call.push_back(position);
        ret.push_back(never);
        steps_begin.push_back(0);
        steps_end.push_back(0);
        steps.push_back(input);
        return static_cast<int32_t>(process.size()) - 1;
    }

    // Starts transaction `t`. The steps added until `close` belong to it.
    void open(int32_t t) {
        steps_begin[t] = static_cast<int32_t>(kind.size());
        storage_order.push_back(t);
        current_ = t;
    }
    void close() { steps_end[current_] = static_cast<int32_t>(kind.size()); }

    int32_t key_of(Text name) {
        const auto number = static_cast<size_t>(key_texts_.intern(name));
        if (number >= key_of_id_.size()) key_of_id_.resize(number + 1, -1);
        if (key_of_id_[number] < 0) {
            key_of_id_[number] = static_cast<int32_t>(key_states_.size());
            key_states_.emplace_back();
            names.push_back(span_of(name));
        }
        return key_of_id_[number];
    }

    void append(int32_t k, Text value) {
        key_states_[k].appended = true;
        add_step(write, k, values_.intern(value));
    }

    void write_value(int32_t k, Text value) {
        key_states_[k].written = true;
        add_step(write, k, values_.intern(value));
    }

    // Adds a read of a register. A nil (empty) value may also be a read of a list.
    void read_value(int32_t k, Text value) {
        key_states_[k].read_as_value = key_states_[k].read_as_value || !value.empty();
        add_step(read, k, value.empty() ? 0 : values_.intern(value));
    }

    // Adds a read of the list whose elements start at `at`. Returns the position of the closing bracket.
    // Most reads repeat a prefix of the longest read so far, so their bytes are only compared.
    // `parse_elements(from, is_continued, texts)` collects the elements from there on, and returns the closing bracket.
    template <class ParseElements>
    const char* read_list(int32_t k, const char* at, const char* end, ParseElements parse_elements) {
        KeyState& longest = key_states_[k];
        longest.read_as_list = true;
        const size_t size = common_prefix(at, longest.text, std::min(longest.size, static_cast<size_t>(end - at)));
        require(at + size < end);
        if (at[size] == ']') {
            const int32_t length = longest.length_at(size);
            if (length >= 0) {
                add_step(read, k, length);
                return at + size;
            }
        }
        // The text is not a prefix of the longest known list, so it has to be parsed.
        element_texts_.clear();
        // If it continues that list, as [1 2 3] continues [1 2], only the new elements are parsed.
        const bool extends_longest = size == longest.size && size > 0 && (at[size] == ',' || at[size] == ' ');
        const char* closing_bracket = parse_elements(extends_longest ? at + size : at, extends_longest, element_texts_);
        const size_t skipped = extends_longest ? longest.elements.size() : 0;
        element_ids_.clear();
        for (const Text each : element_texts_) element_ids_.push_back(values_.intern(each));
        // One list must be a prefix of the other. Otherwise the read is an anomaly, and its version is unknown (-1).
        const size_t overlap = std::min(longest.elements.size() - skipped, element_ids_.size());
        if (!std::equal(element_ids_.begin(), element_ids_.begin() + static_cast<ptrdiff_t>(overlap),
                        longest.elements.begin() + static_cast<ptrdiff_t>(skipped))) {
            for (const int32_t number : {int32_t{incompatible}, current_, static_cast<int32_t>(kind.size())})
                anomalies.push_back(number);
            add_step(read, k, -1);
            return closing_bracket;
        }
        if (element_ids_.size() + skipped > longest.elements.size()) {  // This is the new longest read.
            if (!extends_longest) {
                longest.ends.clear();
                longest.elements.clear();
            }
            longest.elements.insert(longest.elements.end(), element_ids_.begin(), element_ids_.end());
            for (const Text each : element_texts_)
                longest.ends.push_back(static_cast<uint32_t>(each.data() + each.size() - at));
            longest.text = at;
            longest.size = longest.ends.back();
            add_step(read, k, static_cast<int32_t>(longest.elements.size()));
        } else {
            add_step(read, k, static_cast<int32_t>(element_ids_.size() + skipped));
        }
        return closing_bracket;
    }

    // Whether no value is written to a key twice, apart from failed transactions. Call this before `finish`.
    bool are_writes_unique() const {
        std::vector<std::pair<int32_t, int32_t>> writes;  // (value id, key)
        for (const int32_t t : storage_order)
            for (int32_t step = steps_begin[t]; step < steps_end[t]; ++step)
                if (kind[step] == write && outcome[t] != fail) writes.emplace_back(version[step], key[step]);
        std::sort(writes.begin(), writes.end());
        return std::adjacent_find(writes.begin(), writes.end()) == writes.end();
    }

    // Determines the writer of each version. Call this after adding all steps.
    void finish() {
        const auto keys = static_cast<int32_t>(key_states_.size());
        // Group the steps by key, with a counting sort.
        std::vector<int32_t> ends(key_states_.size() + 1), by_key(kind.size());
        for (const int32_t k : key) ++ends[k + 1];
        for (int32_t k = 0; k < keys; ++k) ends[k + 1] += ends[k];
        std::vector<int32_t> next(ends.begin(), ends.end() - 1);
        for (size_t step = 0; step < key.size(); ++step) by_key[next[key[step]]++] = static_cast<int32_t>(step);
        find_owners();
        version_of_value_.assign(values_.size(), 0);
        key_of_value_.assign(values_.size(), -1);
        version_offsets.push_back(0);
        for (int32_t k = 0; k < keys; ++k) {
            KeyState& state = key_states_[k];
            // Leave rare cases to Python: a register that holds lists, or a key that has values but no writes.
            require(!(state.written && (state.appended || state.read_as_list)) &&
                    !(state.read_as_value && !state.written));
            key_type.push_back(state.written ? register_key : list_key);
            const int32_t* key_steps = by_key.data() + ends[k];
            const int32_t* key_steps_end = by_key.data() + ends[k + 1];
            if (state.written)
                number_register_versions(k, key_steps, key_steps_end);
            else
                number_list_versions(k, state, key_steps, key_steps_end);
            version_offsets.push_back(static_cast<int32_t>(writers.size()));
            elements.push_back(state.text ? Span{state.text - data_.data(), state.text + state.size - data_.data()}
                                          : Span{});
        }
    }

private:
    static constexpr size_t max_transactions = 1 << 29, max_steps = 1 << 30;  // Indices have 32 bits.

    // The longest list read from a key so far, with each element's interned id and end offset.
    struct KeyState {
        const char* text = nullptr;
        size_t size = 0;
        std::vector<int32_t> elements;
        std::vector<uint32_t> ends;
        bool appended = false, read_as_list = false, written = false, read_as_value = false;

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

    void add_step(Kind step_kind, int32_t k, int32_t version_or_value) {
        require(kind.size() < max_steps);
        kind.push_back(step_kind);
        key.push_back(k);
        version.push_back(version_or_value);
    }

    void find_owners() {
        transaction_of_step_.resize(kind.size());
        for (const int32_t t : storage_order)
            std::fill(transaction_of_step_.begin() + steps_begin[t], transaction_of_step_.begin() + steps_end[t], t);
    }

    // Gives each append the position of its value in the longest read, or 0 if it was never read.
    void number_list_versions(int32_t k, const KeyState& state, const int32_t* step, const int32_t* end) {
        const size_t base = writers.size();
        writers.resize(base + state.elements.size(), no_writer);
        size_t distinct = 0;
        for (size_t i = 0; i < state.elements.size(); ++i) {
            const int32_t value = state.elements[i];
            distinct += key_of_value_[value] != k;
            key_of_value_[value] = k;
            version_of_value_[value] = static_cast<int32_t>(i) + 1;
        }
        for (; step < end; ++step) {
            if (kind[*step] != write) continue;
            const int32_t value = version[*step];
            version[*step] = key_of_value_[value] == k ? version_of_value_[value] : 0;
            if (version[*step]) record_writer(base + static_cast<size_t>(version[*step]) - 1, *step);
        }
        // An element that occurs twice is an anomaly if it was appended only once.
        for (size_t i = 0; distinct < state.elements.size() && i < state.elements.size(); ++i) {
            const auto last_occurrence = static_cast<size_t>(version_of_value_[state.elements[i]]) - 1;
            if (last_occurrence == i) continue;
            if (writers[base + last_occurrence] >= 0)
                for (const int32_t number : {int32_t{duplicate}, writers[base + last_occurrence], k})
                    anomalies.push_back(number);
            // The append was credited to the last occurrence, so an earlier one has no definite writer.
            writers[base + i] = writers[base + last_occurrence] == no_writer ? no_writer : ambiguous_writer;
        }
    }

    // Numbers a register's values in order of first appearance.
    void number_register_versions(int32_t k, const int32_t* step, const int32_t* end) {
        const size_t base = writers.size();
        for (; step < end; ++step) {
            const int32_t value = version[*step];
            if (!value) continue;  // a read of the initial value
            if (key_of_value_[value] != k) {
                key_of_value_[value] = k;
                writers.push_back(no_writer);
                version_of_value_[value] = static_cast<int32_t>(writers.size() - base);
                values.push_back(span_of(values_[static_cast<size_t>(value)]));
            }
            version[*step] = version_of_value_[value];
            if (kind[*step] == write) record_writer(base + static_cast<size_t>(version_of_value_[value]) - 1, *step);
        }
    }

    // Records a version's writer. It is ambiguous if more than one of its writes did not fail.
    void record_writer(size_t index, int32_t step) {
        const int32_t t = transaction_of_step_[step], previous = writers[index];
        if (previous == no_writer || (previous >= 0 && outcome[previous] == fail)) {
            writers[index] = t;
        } else if (outcome[t] != fail) {
            writers[index] = ambiguous_writer;
            for (const int32_t number : {int32_t{ambiguous}, t, step}) anomalies.push_back(number);
        }
    }

    Text data_;
    InternTable key_texts_, values_;
    std::vector<int32_t> key_of_id_;
    std::vector<KeyState> key_states_;
    // An entry of `version_of_value_` is valid only for the key in `key_of_value_`, so no reset is needed between keys.
    std::vector<int32_t> transaction_of_step_, version_of_value_, key_of_value_, element_ids_;
    std::vector<Text> element_texts_;
    int32_t current_ = -1;
};

}  // namespace splitbrain
