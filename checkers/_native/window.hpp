// The states and moves of the linearizability search (search.hpp), and the rules that prune it.
#pragma once

#include <algorithm>
#include <vector>

#include "layout.hpp"

namespace splitbrain {

// The search goes through the events in order, and branches only at the return of an operation that is not yet
// linearized, the target. For example, `write 1` and `write 2` are open (called, but not returned) when `read -> 2`
// returns. `choices` offers the writes. Applying `write 2` makes the read legal, and leaves `write 1` for later. This
// is just-in-time linearization (Lowe, "Testing for linearizability", Concurrency and Computation 2017).
//
// A configuration consists of a state, a mask of the linearized open operations, and the number of pending operations
// used from each class. An operation owns its mask slot only from its call to its return, so the mask is as wide as the
// concurrency.
//
// A pending operation has an unknown outcome. It never returns, and does not count as open. Identical ones form a
// class, and `layout.slot` is `~c` for a member of class c. `model.step` returns the next state, or -1 if illegal.
//
// `rules` is a bit mask of the enabled pruning rules. No rule changes a verdict, and these functions say why:
//
//   GREEDY     `linearize_if_legal_read`
//   SYMMETRY   `is_first_of_identical`
//   DEAD       `linearize_dead_writes`
//   LIVE       `loses_needed_value`
//   DOMINANCE  `is_observable`, and `ConfigurationSet` in configurations.hpp
//
// For each register value, `model.lookahead` tells where the history last reads or writes it, and whether a pending
// operation does. tests/helpers/kernel_mutants.py breaks each rule on purpose.
template <class Model>
class Window {
public:
    // The number of an open operation, or `~c` for the pending class c.
    using Choice = int32_t;

    Window(Model& model, const Events& events, const Layout& layout, unsigned rules)
        : model(model), events(events), layout(layout), rules(rules), state(model.initial()), mask(layout.words()),
          used(layout.class_members.size()), words_(layout.words()), slot_owner_(layout.slots), available_(used.size()),
          open_(words()), open_reads_(words()) {}

    int words() const { return words_; }
    int classes() const { return static_cast<int>(used.size()); }

    // --- the window ---

    void enter(int32_t operation) {
        const int32_t slot = layout.slot[operation];
        if (slot == Layout::ignored) return;  // a pending read, which has no effect
        if (slot < 0) {
            ++available_[~slot];
            return;
        }
        slot_owner_[slot] = operation;
        set_bit(open_, slot);
        if (model.is_read_only(operation)) set_bit(open_reads_, slot);
    }

    void leave(int32_t operation) {
        clear_bit(open_, layout.slot[operation]);
        clear_bit(open_reads_, layout.slot[operation]);
    }

    // Reverts an event: `n` for the call of operation n, or `~n` for its return.
    void undo(int32_t event) {
        if (event < 0) {
            enter(~event);
        } else if (layout.slot[event] >= 0) {
            leave(event);
        } else if (layout.slot[event] != Layout::ignored) {
            --available_[~layout.slot[event]];
        }
    }

    // --- the configuration ---

    bool is_linearized(int32_t operation) const { return is_linearized_in(mask.data(), operation); }
    bool is_linearized_in(const uint64_t* bits, int32_t operation) const {
        return bits[layout.slot[operation] >> 6] >> (layout.slot[operation] & 63) & 1;
    }

    void clear_linearized(int32_t operation) { clear_linearized_in(mask.data(), operation); }
    void clear_linearized_in(uint64_t* bits, int32_t operation) const {
        bits[layout.slot[operation] >> 6] &= ~(uint64_t{1} << (layout.slot[operation] & 63));
    }

    // Rule GREEDY: linearize a read-only operation as soon as it is legal. Waiting gains nothing: it changes no state,
    // and all operations that returned before its call are already linearized.
    void linearize_if_legal_read(int32_t operation) {
        if (!(rules & greedy) || layout.slot[operation] < 0 || !model.is_read_only(operation)) return;
        if (model.step(state, operation) == state) linearize(operation);
    }

    // Appends the possible next operations on the way to `target`, the most promising last. Returns the number of
    // unlikely choices, all pending, at the start of the appended range.
    size_t choices(int32_t position, int32_t target, std::vector<Choice>& result) {
        candidates_.clear();
        const bool skips_reads = model.reads_keep_state && (rules & greedy);  // Legal reads are already linearized.
        // Visit each open, unlinearized operation: `ctz` finds the lowest set bit, and `x &= x - 1` clears it.
        for (int i = 0; i < words(); ++i) {
            for (uint64_t remaining = open_[i] & ~mask[i] & ~(skips_reads ? open_reads_[i] : 0); remaining;
                 remaining &= remaining - 1)
                add_candidate(position, target, slot_owner_[64 * i + __builtin_ctzll(remaining)]);
        }
        std::sort(candidates_.begin(), candidates_.end(), std::greater<>());
        const size_t first = result.size();
        for (int32_t c = 0; c < classes(); ++c)
            if (used[c] < available_[c] && is_useful(position, c)) result.push_back(~c);
        const size_t first_open = result.size();
        for (size_t i = 0; i < candidates_.size(); ++i)
            if (!(rules & symmetry) || is_first_of_identical(i)) result.push_back(candidates_[i].operation);
        // A pending operation that helps the target comes before an open one that does not.
        const bool has_open_enabler = candidates_.empty() || candidates_.back().enables_target;
        const size_t pending_choices = first_open - first;
        const bool is_promoted = first_open > first && !has_open_enabler && promote(target, result, first);
        return pending_choices - is_promoted;
    }

    // Applies the choice, and appends the linearized operations to `order`.
    void apply(int32_t position, Choice choice) {
        const int32_t operation = choice < 0 ? layout.class_members[~choice][used[~choice]] : choice;
        const int32_t next = model.step(state, operation);
        if constexpr (Model::is_register) {
            // A failed compare-and-set can observe any value, so no write is dead in a history that has one.
            if ((rules & dead) && !model.lookahead.has_failed_cas && model.columns.kind[operation] == write)
                linearize_dead_writes(position, operation);
        }
        state = next;
        if (choice < 0) {
            ++used[~choice];
            order.push_back(operation);
        } else {
            linearize(operation);
        }
        linearize_legal_reads();
    }

    Model& model;
    const Events& events;
    const Layout& layout;
    const unsigned rules;
    int32_t state;
    std::vector<uint64_t> mask;
    std::vector<uint16_t> used;
    std::vector<int32_t> order;

private:
    struct Candidate {
        bool enables_target;  // whether it is the target, or makes the target legal
        int32_t return_position;
        int32_t operation;

        // Greater means less promising: it does not enable the target, or else it returns later.
        bool operator>(const Candidate& other) const {
            return enables_target != other.enables_target ? other.enables_target
                                                          : return_position > other.return_position;
        }
    };

    static void set_bit(std::vector<uint64_t>& bits, int32_t slot) { bits[slot >> 6] |= uint64_t{1} << (slot & 63); }
    static void clear_bit(std::vector<uint64_t>& bits, int32_t slot) {
        bits[slot >> 6] &= ~(uint64_t{1} << (slot & 63));
    }

    void linearize(int32_t operation) {
        set_bit(mask, layout.slot[operation]);
        order.push_back(operation);
    }

    void linearize_legal_reads() {
        if (!(rules & greedy)) return;
        for (int i = 0; i < words(); ++i)
            for (uint64_t remaining = open_reads_[i] & ~mask[i]; remaining; remaining &= remaining - 1) {
                const int32_t operation = slot_owner_[64 * i + __builtin_ctzll(remaining)];
                if (model.step(state, operation) == state) linearize(operation);
            }
    }

    template <class Predicate>
    bool any_unlinearized(Predicate matches) const {
        for (int i = 0; i < words(); ++i)
            for (uint64_t remaining = open_[i] & ~mask[i]; remaining; remaining &= remaining - 1)
                if (matches(slot_owner_[64 * i + __builtin_ctzll(remaining)])) return true;
        return false;
    }

    void add_candidate(int32_t position, int32_t target, int32_t operation) {
        const int32_t next = model.step(state, operation);
        if (next < 0 || ((rules & live) && loses_needed_value(position, operation, next))) return;
        const bool enables_target = operation == target || (Model::is_register && model.step(next, target) >= 0);
        // Position -1 makes the target itself the most promising candidate.
        candidates_.push_back(
            {enables_target, operation == target ? -1 : layout.return_position[operation], operation});
    }

    // Rule SYMMETRY: among identical operations, try only the one that returns first. An order that takes another one
    // here stays legal if the two swap places: both are open, and the other one may be linearized at least as late.
    bool is_first_of_identical(size_t i) const {
        for (size_t j = 0; j < candidates_.size(); ++j) {
            const int32_t x = candidates_[i].operation, y = candidates_[j].operation;
            if (layout.return_position[y] < layout.return_position[x] && model.identity(x) == model.identity(y))
                return false;
        }
        return true;
    }

    // Whether the next pending operation of class `c` is legal, changes the state, and is not pruned.
    bool is_useful(int32_t position, int32_t c) {
        const int32_t operation = layout.class_members[c][used[c]];
        const int32_t next = model.step(state, operation);
        if (next < 0 || next == state) return false;
        if constexpr (Model::is_register) {
            // Rule DOMINANCE: do not use up a pending operation without need.
            if ((rules & dominance) && !is_observable(next)) return false;
        }
        return !(rules & live) || !loses_needed_value(position, operation, next);
    }

    // Whether any operation can observe the value before the target returns. If not, a pending write of it would be
    // overwritten blindly, or can be postponed together with its observer.
    bool is_observable(int32_t value) const {
        const Lookahead& lookahead = model.lookahead;
        if (lookahead.has_failed_cas || lookahead.has_pending_cas[value]) return true;
        return any_unlinearized([&](int32_t operation) {
            const uint8_t kind = model.columns.kind[operation];
            return (kind == read || kind == cas) && model.columns.expected[operation] == value;
        });
    }

    // Rule LIVE: whether the operation overwrites a value that must still be observed and cannot be restored.
    // Every continuation then fails at that observer. The search thus stops before the event that really fails, so the
    // rule must be off to find the shortest non-linearizable prefix.
    bool loses_needed_value(int32_t position, int32_t operation, int32_t next) const {
        if constexpr (Model::is_register) {
            if (next == state) return false;
            const Lookahead& lookahead = model.lookahead;
            // A pending, future or open writer can restore the value.
            if (lookahead.has_pending_writer[state] || lookahead.last_writer_call[state] >= position) return false;
            const Register& columns = model.columns;
            bool has_observer = lookahead.last_observer_call[state] >= position, has_writer = false;
            any_unlinearized([&](int32_t other) {
                if (other == operation) return false;
                const uint8_t kind = columns.kind[other];
                if (kind == cas || kind == read) has_observer |= columns.expected[other] == state;
                if (kind == cas || kind == write) has_writer |= columns.written[other] == state;
                return has_writer;  // Stop at the first writer.
            });
            return has_observer && !has_writer;
        }
        return false;
    }

    // Rule DEAD: before a blind write, linearize the open writes that only open reads can observe, with those reads.
    // No open, pending or later compare-and-set expects the value of such a dead write. So in any order, it and its
    // reads come last or are followed by a blind write, and no other operation notices if they move here. A failed
    // compare-and-set could notice, so `apply` skips the rule in a history that has one.
    void linearize_dead_writes(int32_t position, int32_t write_operation) {
        if constexpr (Model::is_register) {
            const Register& columns = model.columns;
            const Lookahead& lookahead = model.lookahead;
            for (int i = 0; i < words(); ++i)
                for (uint64_t remaining = open_[i] & ~mask[i]; remaining; remaining &= remaining - 1) {
                    const int32_t operation = slot_owner_[64 * i + __builtin_ctzll(remaining)];
                    if (operation == write_operation || columns.kind[operation] != write) continue;
                    const int32_t value = columns.written[operation];
                    if (lookahead.has_pending_cas[value] || lookahead.last_cas_return[value] >= position) continue;
                    if (lookahead.last_read_call[value] >= position) continue;
                    linearize(operation);
                    linearize_reads_of(value);
                }
        }
    }

    void linearize_reads_of(int32_t value) {
        for (int i = 0; i < words(); ++i)
            for (uint64_t remaining = open_reads_[i] & ~mask[i]; remaining; remaining &= remaining - 1) {
                const int32_t operation = slot_owner_[64 * i + __builtin_ctzll(remaining)];
                if (model.step(value, operation) == value) linearize(operation);
            }
    }

    // Moves a pending choice that enables the target to the end, where it is tried first. Returns whether one exists.
    bool promote(int32_t target, std::vector<Choice>& result, size_t first) {
        if constexpr (Model::is_register) {
            for (size_t i = result.size(); i-- > first;) {
                if (result[i] >= 0) continue;
                const int32_t c = ~result[i];
                if (model.step(model.step(state, layout.class_members[c][used[c]]), target) < 0) continue;
                const Choice choice = result[i];
                result.erase(result.begin() + static_cast<std::ptrdiff_t>(i));
                result.push_back(choice);
                return true;
            }
        }
        return false;
    }

    const int words_;
    std::vector<int32_t> slot_owner_;  // per slot: its operation
    std::vector<uint16_t> available_;  // per class: the number of operations called so far
    std::vector<uint64_t> open_, open_reads_;
    std::vector<Candidate> candidates_;
};

}  // namespace splitbrain
