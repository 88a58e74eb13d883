// A local search that builds one order and repairs it when stuck.
#pragma once

#include <algorithm>
#include <random>
#include <vector>

#include "models.hpp"

namespace splitbrain {

// Suits registers with repeated values and high concurrency. There, backtracking revises the latest choice, although
// the mistake may be a hundred choices back: for example, the only write of a value was used before the call of its
// reader.
//
// This search takes (linearizes) an update only when a returning operation, the target, needs it. If no suitable update
// is left, it finds the earlier choices that block the target, changes one, and resumes from there. Each operation has
// a plan: to wait until some position, or to hurry. Random changes to plans prevent cycles.
//
// It can find a linearization, but cannot prove that none exists. An event is `n` for the call of operation n, or `~n`
// for its return.
// `columns_.step(value, operation)` returns the register's next value, or -1 if the operation is illegal.
class RepairSearch {
public:
    RepairSearch(const RegisterModel& model, const Events& events, Meter& meter)
        : model_(model), columns_(model.columns), events_(events), meter_(meter), head_(columns_.times.size),
          plans_(filled_vector(head_, Plan{}, meter)), next_(filled_vector(head_ + 1, 0, meter)),
          previous_(filled_vector(head_ + 1, 0, meter)), taken_before_(filled_vector(events.size(), size_t{0}, meter)) {
        next_[head_] = previous_[head_] = head_;
        for (size_t position = 0; position < events.size(); ++position) {
            meter.poll_limits();
            const int32_t event = events[position];
            (event < 0 ? plans_[~event].return_position : plans_[event].call_position) = static_cast<int32_t>(position);
        }
    }

    // Starts or resumes the search. Returns true on success, or false after `limit` configurations in total.
    // Each return of an operation that is not yet taken counts as one configuration.
    bool run(uint64_t limit) {
        const auto end = static_cast<int32_t>(events_.size());
        while (position_ < end) {
            meter_.poll_limits();
            taken_before_[position_] = taken_.size();
            const int32_t event = events_[position_];
            if (event >= 0) {
                open(event);
                if (can_take_eagerly(event)) take(event);
            } else {
                if (!is_taken(~event)) {
                    if (configurations_ >= limit) return false;
                    ++configurations_;
                    if (!take_target(~event)) {
                        unblock(~event);
                        continue;
                    }
                }
                close(~event);
            }
            ++position_;
        }
        return true;
    }

    std::vector<int32_t> order() const {
        std::vector<int32_t> order;
        for (const Step& step : taken_) order.push_back(step.operation);
        return order;
    }

    uint64_t configurations() const { return configurations_; }
    uint64_t bytes() const {
        return plans_.size() * (sizeof(Plan) + 2 * sizeof(int32_t)) + taken_before_.size() * sizeof(size_t) +
               taken_.capacity() * sizeof(Step);
    }

private:
    // Tuning choices, which cannot change a verdict. Odds of n mean a probability of 1/n.
    static constexpr unsigned random_plan_odds = 5, hurry_odds = 5, wait_odds = 4;
    // A random rewind goes back by at most 2^k events, for a random k below `rewind_scales`.
    static constexpr unsigned rewind_scales = 7, max_wait_events = 50;

    struct Plan {
        int32_t call_position = 0, return_position = never;  // An operation of unknown outcome never returns.
        int32_t wait_until = 0;  // the earliest position at which it may help a target
        bool hurries = false;    // whether it is taken at the first harmless opportunity
        size_t step = 0;         // its index in `taken_`, if it is taken
    };

    struct Step {
        int32_t operation, value, position;  // `value` is the register's value after the operation.
    };

    // Rewind to `position` and reschedule the steps [first, last). If that range is empty, the target hurries instead.
    struct Change {
        int32_t position;
        size_t first, last;
    };

    // --- the open operations: a circular linked list with the sentinel `head_`, restored when events are undone ---

    void open(int32_t operation) {
        previous_[operation] = previous_[head_];
        next_[operation] = head_;
        reopen(operation);
    }

    void reopen(int32_t operation) { next_[previous_[operation]] = previous_[next_[operation]] = operation; }

    void close(int32_t operation) {
        next_[previous_[operation]] = next_[operation];
        previous_[next_[operation]] = previous_[operation];
    }

    template <class Visit>
    void for_each_open(Visit visit) const {
        for (int32_t operation = next_[head_]; operation != head_; operation = next_[operation]) visit(operation);
    }

    // Returns the first open, untaken operation that matches, or `head_`.
    template <class Wanted>
    int32_t first_untaken(Wanted is_wanted) const {
        int32_t operation = next_[head_];
        while (operation != head_ && (is_taken(operation) || !is_wanted(operation))) operation = next_[operation];
        return operation;
    }

    // --- the order so far ---

    size_t index_of(std::vector<Step>::const_iterator step) const {
        return static_cast<size_t>(step - taken_.cbegin());
    }
    int32_t value() const { return taken_.empty() ? columns_.initial : taken_.back().value; }
    bool is_legal(int32_t operation) const { return columns_.step(value(), operation) >= 0; }
    bool is_taken(int32_t operation) const {
        const size_t step = plans_[operation].step;
        return step < taken_.size() && taken_[step].operation == operation;  // A rewind leaves `step` outdated.
    }

    bool can_take_eagerly(int32_t operation) const {
        const bool hurries = columns_.kind[operation] == cas && plans_[operation].hurries;
        return (model_.is_read_only(operation) || hurries) && is_legal(operation);
    }

    // Takes the operation, followed by the reads and hurrying compare-and-sets that it enables.
    void take(int32_t operation) {
        while (operation != head_) {
            add(operation);
            if (model_.is_read_only(operation)) return;
            for_each_open([this](int32_t other) {
                if (model_.is_read_only(other) && !is_taken(other) && is_legal(other)) add(other);
            });
            operation = first_untaken([this](int32_t other) { return can_take_eagerly(other); });
        }
    }

    void add(int32_t operation) {
        plans_[operation].step = taken_.size();
        taken_.push_back({operation, columns_.step(value(), operation), position_});
    }

    // Takes the target, after any updates that it needs. Returns whether that succeeded.
    bool take_target(int32_t target) {
        while (!is_taken(target)) {
            int32_t next = target;
            // If the value is about to change anyway, hurrying writes are harmless and go first.
            if (columns_.kind[target] == write || !is_legal(target)) {
                next = first_untaken([&](int32_t other) {
                    return other != target && columns_.kind[other] == write && plans_[other].hurries;
                });
                if (next == head_) next = first_towards(target);
                if (next == head_) return false;
            }
            take(next);
        }
        return true;
    }

    // Returns the first operation of the shortest legal sequence that ends with the target, or `head_`. Sets
    // `enablers_` to the target and the updates that would lead to it if they were legal.
    int32_t first_towards(int32_t target) {
        enablers_.assign(1, target);
        if (is_legal(target)) return target;
        candidates_.clear();
        for_each_open([&](int32_t other) {
            if (other != target && !model_.is_read_only(other) && !is_taken(other) &&
                plans_[other].wait_until <= position_)
                candidates_.push_back(other);
        });
        // Prefer the update that returns first: the others stay available for longer.
        std::sort(candidates_.begin(), candidates_.end(),
                  [this](int32_t x, int32_t y) { return plans_[x].return_position < plans_[y].return_position; });
        // Search breadth first, backwards from the target. `enablers_` is the queue.
        for (size_t i = 0; i < enablers_.size(); ++i)
            for (int32_t& other : candidates_) {
                if (other == head_ || !enables(other, enablers_[i])) continue;
                if (is_legal(other)) return other;
                enablers_.push_back(other);
                other = head_;  // Mark it as visited.
            }
        return head_;
    }

    bool enables(int32_t operation, int32_t next) const {
        return columns_.step(columns_.written[operation], next) >= 0;
    }

    // --- repairing a stuck order ---

    // Changes the plan of an operation that blocks the target, and rewinds to where the change takes effect.
    void unblock(int32_t target) {
        const int32_t call_position = plans_[target].call_position;
        changes_.clear();
        // Any operation that overlaps the target may be delayed, whether it is open or has returned.
        for_each_open([&](int32_t other) { propose_delay(other, call_position); });
        for (int32_t position = position_ - 1; position > call_position; --position) {
            meter_.poll_limits();
            if (events_[position] < 0) propose_delay(~events_[position], call_position);
        }
        // A compare-and-set that returned false needs any value but its expected one, so restoring that cannot help.
        if (columns_.kind[target] != failed_cas) propose_earlier_value(target);
        // Sometimes ignore the proposals, because they may undo each other.
        if (changes_.empty() || random_() % random_plan_odds == 0) {
            plan_at_random();
            return;
        }
        const Change change = changes_[random_() % changes_.size()];
        if (change.first == change.last) plans_[target].hurries = true;
        for (size_t step = change.first; step < change.last; ++step) {
            Plan& plan = plans_[taken_[step].operation];
            // An operation can wait for the target's call only if it is still open then.
            if (plan.return_position > call_position)
                plan.wait_until = call_position;
            else
                plan.hurries = true;
        }
        rewind(change.position);
    }

    // Proposes delaying the operation if it would help the target, but was taken before the target's call.
    void propose_delay(int32_t operation, int32_t call_position) {
        if (model_.is_read_only(operation) || !is_taken(operation)) return;
        const size_t step = plans_[operation].step;
        if (taken_[step].position > call_position) return;
        const auto needs = [&](int32_t enabler) { return enabler != operation && enables(operation, enabler); };
        if (std::any_of(enablers_.begin(), enablers_.end(), needs))
            changes_.push_back({taken_[step].position, step, step + 1});
    }

    // Proposes a change if the register held the target's expected value earlier. If it did so after the target's call,
    // a compare-and-set can hurry. Otherwise, the operations that overwrote the value can wait or move earlier.
    void propose_earlier_value(int32_t target) {
        const int32_t call_position = plans_[target].call_position, expected = columns_.expected[target];
        const auto has_expected = [expected](const Step& step) { return step.value == expected; };
        const auto step_at_call = taken_.cbegin() + static_cast<std::ptrdiff_t>(taken_before_[call_position]);
        const int32_t value = step_at_call == taken_.cbegin() ? columns_.initial : (step_at_call - 1)->value;
        if (value == expected || std::any_of(step_at_call, taken_.cend(), has_expected)) {
            if (!plans_[target].hurries) changes_.push_back({call_position, 0, 0});
            return;
        }
        // Walk back to the step that overwrote the value. For example, the order is write 1, write 2, and the target
        // reads 1. If write 2 is open at the target's call, it can wait. Otherwise it must hurry, and precede write 1.
        auto held_until = step_at_call;
        int32_t earliest_rewind = 0;  // the latest call among the writes that must hurry, which cannot move before it
        for (; held_until != taken_.cbegin() && !has_expected(*(held_until - 1)); --held_until) {
            const int32_t operation = (held_until - 1)->operation;
            const Plan& plan = plans_[operation];
            if (model_.is_read_only(operation) || plan.return_position > call_position) continue;
            // This update returned before the target's call, so it cannot wait. Give up unless it can move earlier.
            earliest_rewind = std::max(earliest_rewind, plan.call_position);
            if (columns_.kind[operation] != write || plan.hurries || (held_until - 1)->position < earliest_rewind)
                return;
        }
        // Rewind to the step that produced the value, provided that the hurrying writes can go before it.
        auto first = held_until;
        while (first != taken_.cbegin() && has_expected(*(first - 1))) --first;
        if (first != held_until && first->position >= earliest_rewind)
            changes_.push_back({first->position, index_of(held_until), index_of(step_at_call)});
    }

    // Rewinds by a random, usually short distance, and randomizes the plans of the operations open there.
    // A larger change can undo an older mistake, but discards more correct work.
    void plan_at_random() {
        const uint32_t max_distance = 1u << random_() % rewind_scales;
        rewind(std::max<int32_t>(0, position_ - 1 - static_cast<int32_t>(random_() % max_distance)));
        for_each_open([this](int32_t operation) {
            Plan& plan = plans_[operation];
            plan.hurries = random_() % hurry_odds == 0;
            const int32_t later = position_ + static_cast<int32_t>(random_() % max_wait_events);
            plan.wait_until = random_() % wait_odds == 0 ? std::min(plan.return_position, later) : 0;
        });
    }

    void rewind(int32_t position) {
        while (position_ > position) {
            meter_.poll_limits();
            const int32_t event = events_[--position_];
            if (event < 0)
                reopen(~event);
            else
                close(event);
        }
        taken_.resize(taken_before_[position]);
    }

    const RegisterModel& model_;
    const Register& columns_;
    const Events& events_;
    Meter& meter_;
    const int32_t head_;  // the number of operations; also stands for "no operation"
    std::vector<Plan> plans_;
    std::vector<int32_t> next_, previous_;
    std::vector<size_t> taken_before_;  // per event: the number of operations taken before it
    std::vector<Step> taken_;
    std::vector<int32_t> candidates_, enablers_;
    std::vector<Change> changes_;
    int32_t position_ = 0;
    uint64_t configurations_ = 0;
    std::minstd_rand random_{1};
};

}  // namespace splitbrain
