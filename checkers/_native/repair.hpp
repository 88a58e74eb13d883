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
// It can find a linearization, but cannot prove that none exists.
class Repair {
public:
    Repair(const RegisterModel& model, const Events& events, Meter& meter)
        : model_(model), columns_(model.columns), events_(events), meter_(meter), head_(columns_.times.size),
          plans_(filled(head_, Plan{}, meter)), next_(filled(head_ + 1, 0, meter)), previous_(filled(head_ + 1, 0, meter)),
          taken_before_(filled(events.size(), size_t{0}, meter)) {
        next_[head_] = previous_[head_] = head_;
        for (size_t place = 0; place < events.size(); ++place) {
            meter.tick();
            const int32_t event = events[place];
            (event < 0 ? plans_[~event].returns : plans_[event].called) = static_cast<int32_t>(place);
        }
    }

    // Starts or resumes the search. Returns true on success, or false after `limit` configurations in total.
    bool run(uint64_t limit) {
        const auto end = static_cast<int32_t>(events_.size());
        while (position_ < end) {
            meter_.tick();
            taken_before_[position_] = taken_.size();
            const int32_t event = events_[position_];
            if (event >= 0) {
                open(event);
                if (is_welcome(event)) take(event);
            } else {
                if (!is_taken(~event)) {
                    if (configurations_ >= limit) return false;
                    ++configurations_;
                    if (!lead_to(~event)) {
                        mend(~event);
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
    struct Plan {
        int32_t called = 0, returns = never;  // the positions of its events
        int32_t waits = 0;                    // the earliest position at which it may help a target
        bool hurries = false;                 // whether it is taken at the first harmless opportunity
        size_t step = 0;                      // its index in `taken_`, if it is taken
    };

    struct Step {
        int32_t operation, value, position;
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
    void each_open(Visit visit) const {
        for (int32_t operation = next_[head_]; operation != head_; operation = next_[operation]) visit(operation);
    }

    template <class Wanted>
    int32_t first_open(Wanted is_wanted) const {
        int32_t operation = next_[head_];
        while (operation != head_ && (is_taken(operation) || !is_wanted(operation))) operation = next_[operation];
        return operation;
    }

    // --- the order so far ---

    size_t at(std::vector<Step>::const_iterator step) const { return static_cast<size_t>(step - taken_.cbegin()); }
    int32_t value() const { return taken_.empty() ? columns_.initial : taken_.back().value; }
    bool is_possible(int32_t operation) const { return columns_.step(value(), operation) >= 0; }
    bool is_taken(int32_t operation) const {
        const size_t step = plans_[operation].step;
        return step < taken_.size() && taken_[step].operation == operation;
    }

    bool is_welcome(int32_t operation) const {
        const bool hurries = columns_.kind[operation] == cas && plans_[operation].hurries;
        return (model_.is_pure(operation) || hurries) && is_possible(operation);
    }

    // Takes the operation, followed by the reads and hurrying compare-and-sets that it enables.
    void take(int32_t operation) {
        while (operation != head_) {
            add(operation);
            if (model_.is_pure(operation)) return;
            each_open([this](int32_t other) {
                if (model_.is_pure(other) && !is_taken(other) && is_possible(other)) add(other);
            });
            operation = first_open([this](int32_t other) { return is_welcome(other); });
        }
    }

    void add(int32_t operation) {
        plans_[operation].step = taken_.size();
        taken_.push_back({operation, columns_.step(value(), operation), position_});
    }

    // Takes the target, after any updates that it needs. Returns whether that succeeded.
    bool lead_to(int32_t target) {
        while (!is_taken(target)) {
            int32_t next = target;
            if (columns_.kind[target] == write || !is_possible(target)) {
                next = first_open([&](int32_t other) {
                    return other != target && columns_.kind[other] == write && plans_[other].hurries;
                });
                if (next == head_) next = first_towards(target);
                if (next == head_) return false;
            }
            take(next);
        }
        return true;
    }

    // Returns the first operation of the shortest legal sequence that ends with the target, or `head_`. Sets `helpers_`
    // to the target and the updates that would lead to it if they were legal.
    int32_t first_towards(int32_t target) {
        helpers_.assign(1, target);
        if (is_possible(target)) return target;
        free_.clear();
        each_open([&](int32_t other) {
            if (other != target && !model_.is_pure(other) && !is_taken(other) && plans_[other].waits <= position_)
                free_.push_back(other);
        });
        std::sort(free_.begin(), free_.end(),
                  [this](int32_t x, int32_t y) { return plans_[x].returns < plans_[y].returns; });
        for (size_t i = 0; i < helpers_.size(); ++i)
            for (int32_t& other : free_) {
                if (other == head_ || !leads(other, helpers_[i])) continue;
                if (is_possible(other)) return other;
                helpers_.push_back(other);
                other = head_;
            }
        return head_;
    }

    bool leads(int32_t operation, int32_t next) const { return columns_.step(columns_.b[operation], next) >= 0; }

    // --- repairing a stuck order ---

    // Changes the plan of an operation that blocks the target, and rewinds to where the change takes effect.
    void mend(int32_t target) {
        const int32_t called = plans_[target].called;
        changes_.clear();
        each_open([&](int32_t other) { blame_early(other, called); });
        for (int32_t place = position_ - 1; place > called; --place) {
            meter_.tick();
            if (events_[place] < 0) blame_early(~events_[place], called);
        }
        if (columns_.kind[target] != differs) blame_what_came_between(target);
        if (changes_.empty() || random_() % 5 == 0) {
            plan_at_random();
            return;
        }
        const Change change = changes_[random_() % changes_.size()];
        if (change.first == change.last) plans_[target].hurries = true;
        for (size_t step = change.first; step < change.last; ++step) {
            Plan& plan = plans_[taken_[step].operation];
            if (plan.returns > called)
                plan.waits = called;
            else
                plan.hurries = true;
        }
        go_back(change.position);
    }

    // Proposes delaying the operation if it would help the target, but was taken before the target's call.
    void blame_early(int32_t operation, int32_t called) {
        if (model_.is_pure(operation) || !is_taken(operation)) return;
        const size_t step = plans_[operation].step;
        if (taken_[step].position > called) return;
        const auto needs = [&](int32_t helper) { return helper != operation && leads(operation, helper); };
        if (std::any_of(helpers_.begin(), helpers_.end(), needs))
            changes_.push_back({taken_[step].position, step, step + 1});
    }

    // Proposes a change if the register held the target's expected value earlier. If it did so after the target's call,
    // a compare-and-set can hurry. Otherwise, the operations that overwrote the value can wait or move earlier.
    void blame_what_came_between(int32_t target) {
        const int32_t called = plans_[target].called, wanted = columns_.a[target];
        const auto had_it = [wanted](const Step& step) { return step.value == wanted; };
        const auto call = taken_.cbegin() + static_cast<std::ptrdiff_t>(taken_before_[called]);
        const int32_t value = call == taken_.cbegin() ? columns_.initial : (call - 1)->value;
        if (value == wanted || std::any_of(call, taken_.cend(), had_it)) {
            if (!plans_[target].hurries) changes_.push_back({called, 0, 0});
            return;
        }
        auto later = call;  // becomes the step that overwrote the value
        int32_t open_since = 0;
        for (; later != taken_.cbegin() && !had_it(*(later - 1)); --later) {
            const int32_t operation = (later - 1)->operation;
            const Plan& plan = plans_[operation];
            if (model_.is_pure(operation) || plan.returns > called) continue;
            open_since = std::max(open_since, plan.called);
            if (columns_.kind[operation] != write || plan.hurries || (later - 1)->position < open_since) return;
        }
        auto first = later;
        while (first != taken_.cbegin() && had_it(*(first - 1))) --first;
        if (first != later && first->position >= open_since) changes_.push_back({first->position, at(later), at(call)});
    }

    // Rewinds by a random, usually short distance, and randomizes the plans of the operations open there.
    void plan_at_random() {
        const uint32_t most = 1u << random_() % 7;
        go_back(std::max<int32_t>(0, position_ - 1 - static_cast<int32_t>(random_() % most)));
        each_open([this](int32_t operation) {
            Plan& plan = plans_[operation];
            plan.hurries = random_() % 5 == 0;
            const int32_t later = position_ + static_cast<int32_t>(random_() % 50);
            plan.waits = random_() % 4 == 0 ? std::min(plan.returns, later) : 0;
        });
    }

    void go_back(int32_t position) {
        while (position_ > position) {
            meter_.tick();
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
    const int32_t head_;
    std::vector<Plan> plans_;
    std::vector<int32_t> next_, previous_;
    std::vector<size_t> taken_before_;  // per event: the number of operations taken before it
    std::vector<Step> taken_;
    std::vector<int32_t> free_, helpers_;
    std::vector<Change> changes_;
    int32_t position_ = 0;
    uint64_t configurations_ = 0;
    std::minstd_rand random_{1};
};

}  // namespace splitbrain
