// Models for the search: a register, and a transition table for any model. cells.hpp has the bundled models.
//
// `step` returns the next state number, or -1 if the operation is illegal. Interchangeable operations have an equal
// `identity`. `reads_keep_state` means that a legal read-only operation never changes the state number. That is false
// for a table, where a number may represent a set of states that a read narrows.
//
// A segment is a part of a history that is checked alone. A pending operation has an unknown outcome. `failed_cas` is a
// compare-and-set that returned false, so it observed any value but the expected one.
#pragma once

#include <algorithm>
#include <functional>
#include <tuple>
#include <vector>

#include "columns.hpp"
#include "timeline.hpp"

namespace splitbrain {

// The pruning rules, which window.hpp proves. Each can be disabled for comparison; none changes a verdict.
enum Rule : unsigned {
    greedy = 1,      // Linearize a read as soon as it is legal.
    symmetry = 2,    // Try only one of several identical operations.
    dead = 4,        // Do not permute writes that no later operation observes.
    live = 8,        // Do not overwrite a value that is still needed.
    dominance = 16,  // Skip a configuration that only uses more pending operations than a visited one.
};

// Lookahead tables: for each register value, the position of the last event that uses it in each role, or -1.
struct Lookahead {
    std::vector<int32_t> last_read_call;      // of completed reads
    std::vector<int32_t> last_observer_call;  // of completed reads and compare-and-sets from it
    std::vector<int32_t> last_cas_return;     // of completed compare-and-sets from it
    std::vector<int32_t> last_writer_call;    // of operations that write it
    std::vector<bool> has_pending_cas, has_pending_writer;
    bool has_failed_cas = false;

    Lookahead(const Register& columns, const Events& events, Meter& meter)
        : last_read_call(columns.values, -1), last_observer_call(columns.values, -1),
          last_cas_return(columns.values, -1), last_writer_call(columns.values, -1), has_pending_cas(columns.values),
          has_pending_writer(columns.values) {
        for (size_t i = 0; i < events.size(); ++i) {
            meter.poll_limits();
            record_event(columns, events[i], static_cast<int32_t>(i));
        }
    }

private:
    // An event is `n` for the call of operation n, or `~n` for its return.
    void record_event(const Register& columns, int32_t event, int32_t position) {
        const int32_t operation = event < 0 ? ~event : event;
        const uint8_t kind = columns.kind[operation];
        const int32_t expected = columns.expected[operation], written = columns.written[operation];
        const bool pending = columns.times.pending(operation);
        if (event < 0) {
            if (kind == cas) last_cas_return[expected] = position;
            return;
        }
        if (kind == write || kind == cas) last_writer_call[written] = position;
        if (pending) {
            if (kind == write || kind == cas) has_pending_writer[written] = true;
            if (kind == cas) has_pending_cas[expected] = true;
            return;
        }
        if (kind == read) last_read_call[expected] = position;
        if (kind == read || kind == cas) last_observer_call[expected] = position;
        if (kind == failed_cas) has_failed_cas = true;
    }
};

// Returns the column's elements at the given indices.
template <class Element>
std::vector<Element> gather(const Element* column, const std::vector<int32_t>& indices) {
    std::vector<Element> elements;
    elements.reserve(indices.size());
    for (int32_t index : indices) elements.push_back(column[index]);
    return elements;
}

// A register, whose state number is its value number.
class RegisterModel {
public:
    static constexpr bool is_register = true, reads_keep_state = true, supports_segments = true;

    RegisterModel(const Register& columns, const Events& events, Meter& meter)
        : columns(columns), lookahead(columns, events, meter) {}

    int32_t initial() const { return columns.initial; }
    int32_t step(int32_t state, int32_t operation) const { return columns.step(state, operation); }
    bool is_read_only(int32_t operation) const {
        return columns.kind[operation] == read || columns.kind[operation] == failed_cas;
    }
    auto identity(int32_t operation) const {
        return std::tuple(columns.kind[operation], columns.expected[operation], columns.written[operation]);
    }

    // The size of the four lookahead tables.
    uint64_t bytes() const { return static_cast<uint64_t>(columns.values) * 4 * sizeof(int32_t); }

    const Register columns;
    const Lookahead lookahead;
};

// The model for a segment (segment.hpp) with the given operations and times. `starts` covers the initial state if
// `from_initial`, and otherwise every state.
template <class Model>
class SegmentModel;

template <>
class SegmentModel<RegisterModel> {
public:
    SegmentModel(const RegisterModel& whole, const std::vector<int32_t>& operations, const Times& times,
                 bool from_initial, const Events& events, Meter& meter)
        : kind_(gather(whole.columns.kind, operations)), expected_(gather(whole.columns.expected, operations)),
          written_(gather(whole.columns.written, operations)),
          starts(from_initial ? std::vector{whole.columns.initial} : possible_starts(whole)),
          model({times, kind_.data(), expected_.data(), written_.data(), whole.columns.values + 1, starts.front()},
                events, meter) {}

private:
    // Each value that an operation tests for, and one that represents all others.
    // That extra value gets the first unused number, so the segment's register has one value more than the whole.
    std::vector<int32_t> possible_starts(const RegisterModel& whole) const {
        const int32_t values = whole.columns.values;
        std::vector<int32_t> candidates{values};
        for (size_t i = 0; i < expected_.size(); ++i)
            if (kind_[i] != write && expected_[i] >= 0 && expected_[i] < values) candidates.push_back(expected_[i]);
        std::sort(candidates.begin(), candidates.end());
        candidates.erase(std::unique(candidates.begin(), candidates.end()), candidates.end());
        return candidates;
    }

    const std::vector<uint8_t> kind_;
    const std::vector<int32_t> expected_, written_;

public:
    const std::vector<int32_t> starts;
    RegisterModel model;
};

// Any model, as a memoized transition table. Operations with the same code share transitions; `compute_step` computes
// new ones.
class TableModel {
public:
    static constexpr bool is_register = false, reads_keep_state = false, supports_segments = false;
    using ComputeStep = std::function<int32_t(int32_t state, int32_t code)>;

    TableModel(const int32_t* codes, const uint8_t* read_only, int32_t initial, ComputeStep compute_step)
        : codes_(codes), read_only_(read_only), initial_(initial), compute_step_(std::move(compute_step)),
          slots_(1024, Slot{vacant, 0}) {}

    int32_t initial() const { return initial_; }

    int32_t step(int32_t state, int32_t operation) {
        const int32_t code = codes_[operation];
        const uint64_t key = static_cast<uint64_t>(static_cast<uint32_t>(state)) << 32 | static_cast<uint32_t>(code);
        size_t slot = find_slot(key);
        if (slots_[slot].key != key) {
            const int32_t next = compute_step_(state, code);
            if (++count_ * 4 > slots_.size() * 3) grow();  // at a load factor of 3/4
            slot = find_slot(key);
            slots_[slot] = {key, next};
        }
        return slots_[slot].next;
    }

    bool is_read_only(int32_t operation) const { return read_only_[codes_[operation]]; }
    int32_t identity(int32_t operation) const { return codes_[operation]; }
    uint64_t bytes() const { return slots_.size() * sizeof(Slot); }

private:
    struct Slot {
        uint64_t key;
        int32_t next;
    };
    static constexpr uint64_t vacant = ~uint64_t{0};

    // Fibonacci hashing with linear probing.
    size_t find_slot(uint64_t key) const {
        const uint64_t hash = key * 0x9e3779b97f4a7c15;
        size_t slot = (hash ^ hash >> 32) & (slots_.size() - 1);
        while (slots_[slot].key != key && slots_[slot].key != vacant) slot = (slot + 1) & (slots_.size() - 1);
        return slot;
    }

    void grow() {
        std::vector<Slot> old_slots(slots_.size() * 2, Slot{vacant, 0});
        old_slots.swap(slots_);
        for (const Slot& slot : old_slots)
            if (slot.key != vacant) slots_[find_slot(slot.key)] = slot;
    }

    const int32_t* codes_;
    const uint8_t* read_only_;
    int32_t initial_;
    ComputeStep compute_step_;
    std::vector<Slot> slots_;
    size_t count_ = 0;
};

}  // namespace splitbrain
