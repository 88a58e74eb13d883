// A breadth-first search of bounded width, for registers with few values and many timeouts.
//
// For example, a register holds 1, `write 3` and `cas 1 3` time out, and a read returns 3. Either update explains the
// read, and leaves the other for later. Each possibility is a configuration, and together they are the frontier. Such
// choices multiply, so the search approximates, like the decision diagrams of combinatorial optimization:
//
// - A restricted search keeps the `width` cheapest configurations. If one reaches the end, it is a linearization.
// - A relaxed search keeps `width` configurations that differ only in the timed-out updates used, and merges further
//   ones by taking the minimum of each count. That only adds possibilities, so an empty frontier refutes the history.
//
// Timed-out updates with equal arguments form a class, and are only counted. Each increments the counter of its class,
// and shared counters such as "updates to 3". Merging the example forgets which update was used, but not that one was.
//
// Neither search tries the orders of writes that no operation reads. Applying a write satisfies all open writes,
// because they can be linearized just before it. They remain available until they are applied themselves.
//
// An open operation is satisfied once it may return, and applied once its update has set the value. `layout.slot` gives
// its bit in these masks. `columns.step(value, operation)` returns the next value, or -1 if that is illegal.
//
// An event is `n` for the call of operation n, or `~n` for its return.
#pragma once

#include <algorithm>
#include <array>
#include <queue>
#include <stdexcept>
#include <vector>

#include "layout.hpp"

namespace splitbrain {

struct FrontierResult {
    uint64_t configurations = 0;
    int32_t stuck_at = -1;         // the operation at whose return no configuration was left
    bool is_exact = true;          // No configuration was dropped or merged.
    std::vector<int32_t> updates;  // the position and the operation of each applied update, last first
};

class Frontier {
public:
    // `counters` has, for each operation, the mask of the counters that it increments. The lowest is that of its class.
    // The others are shared, such as "updates to 3", and retain information in a merge.
    Frontier(const Register& columns, const uint64_t* counters, const Events& events, const Layout& layout,
             bool is_relaxed, size_t width, Meter& meter, FrontierResult& result)
        : columns_(columns), counters_(counters), events_(events), layout_(layout), is_relaxed_(is_relaxed),
          width_(width), meter_(meter), result_(result), reads_by_value_(columns.values), visited_(columns.values),
          kept_(columns.values) {
        // Sets of open operations and of values are 64-bit masks.
        if (layout.slots > 64 || columns.values > 64) throw std::invalid_argument("too many values or open operations");
        for (const auto& members : layout.class_members)
            if (!counters[members[0]]) throw std::invalid_argument("a timed-out update has no counter");
        Configuration first;
        first.value = columns.initial;
        frontier_.push_back(first);
    }

    // Throws LimitReached.
    void run(uint64_t max_configurations) {
        max_configurations_ = max_configurations;
        for (position_ = 0; position_ < static_cast<int32_t>(events_.size()); ++position_) {
            meter_.poll_limits();
            const int32_t event = events_[position_];
            if (event >= 0)
                invoke(event);
            else
                complete(~event);
            if (frontier_.empty()) {
                result_.stuck_at = ~event;
                return;
            }
        }
        for (int32_t step = frontier_[0].trail; step >= 0; step = trail_[step].previous)
            result_.updates.insert(result_.updates.end(), {trail_[step].position, trail_[step].operation});
    }

private:
    using Counts = std::array<int16_t, 64>;

    struct Configuration {
        uint64_t satisfied = 0, applied = 0;      // masks of open operations
        int32_t value = 0, trail = -1, cost = 0;  // `trail` is the index of its last step in `trail_`.
        Counts used{};  // per counter: the timed-out updates applied so far
    };

    struct Step {
        int32_t previous, position, operation;
    };

    // A configuration to visit: `parent` after `operation`, or unchanged if that is -1.
    struct Candidate {
        int32_t cost, rank, parent, operation;
        // Reversed, so that the priority queue yields the cheapest candidate first.
        bool operator<(const Candidate& other) const {
            return std::tie(cost, rank, parent, operation) >
                   std::tie(other.cost, other.rank, other.parent, other.operation);
        }
    };

    // A configuration's masks, stored separately from its counts for fast scanning.
    struct Entry {
        uint64_t satisfied, applied;
        size_t index;
    };

    uint64_t bit_of(int32_t operation) const { return uint64_t{1} << layout_.slot[operation]; }
    bool is_update(int32_t operation) const {
        return columns_.kind[operation] == write || columns_.kind[operation] == cas;
    }

    void increment_counters(int32_t operation, Counts& counts) const {
        for (uint64_t bits = counters_[operation]; bits; bits &= bits - 1) ++counts[__builtin_ctzll(bits)];
    }

    void invoke(int32_t operation) {
        const int32_t slot = layout_.slot[operation];
        if (slot == Layout::ignored) return;  // a timed-out read
        if (slot < 0) {  // a timed-out update of the class `~slot`
            increment_counters(operation, available_);
            // The first member represents its class.
            if (layout_.class_members[~slot][0] == operation) updates_.push_back(operation);
        } else if (is_update(operation)) {
            const auto returns_later = [&](int32_t other) {
                return layout_.return_position[other] > layout_.return_position[operation];
            };
            updates_.insert(std::find_if(updates_.begin(), updates_.end(), returns_later), operation);
            if (columns_.kind[operation] == write) open_writes_ |= bit_of(operation);
        } else {
            for (int32_t value = 0; value < columns_.values; ++value)
                if (columns_.step(value, operation) >= 0) reads_by_value_[value] |= bit_of(operation);
            for (Configuration& configuration : frontier_)
                configuration.satisfied |= reads_by_value_[configuration.value];
        }
    }

    void complete(int32_t operation) {
        const uint64_t bit = bit_of(operation);
        const auto is_done = [&](const Configuration& configuration) {
            return (is_update(operation) ? configuration.applied : configuration.satisfied) & bit;
        };
        if (std::all_of(frontier_.begin(), frontier_.end(), is_done)) {
            for (Configuration& configuration : frontier_) {
                configuration.satisfied &= ~bit;
                configuration.applied &= ~bit;
            }
        } else {
            advance(bit, is_done);
        }
        open_writes_ &= ~bit;
        for (uint64_t& reads : reads_by_value_) reads &= ~bit;
        updates_.erase(std::remove(updates_.begin(), updates_.end(), operation), updates_.end());
    }

    // Replaces the frontier by the configurations in which the operation with this bit is satisfied.
    template <class IsDone>
    void advance(uint64_t bit, IsDone is_done) {
        parents_.swap(frontier_);
        frontier_.clear();
        for (auto& entries : visited_) entries.clear();
        for (auto& entries : kept_) entries.clear();
        queue_ = {};
        for (size_t index = 0; index < parents_.size(); ++index) {
            Configuration& configuration = parents_[index];
            configuration.cost = cost_of(configuration);
            queue_.push({configuration.cost, rank_of(configuration.satisfied, configuration.applied),
                         static_cast<int32_t>(index), -1});
        }
        while (!queue_.empty()) {
            if (!is_relaxed_ && frontier_.size() >= width_) {
                result_.is_exact = false;
                break;
            }
            meter_.poll_limits();
            const Candidate candidate = queue_.top();
            queue_.pop();
            Configuration next = configuration_of(candidate);
            const bool is_finished = is_done(next);
            // Keep a finished configuration. A write that is only satisfied may return as it is, but is expanded too,
            // because applying it here leaves a different value.
            if (is_finished || (candidate.operation < 0 && next.satisfied & bit)) {
                Configuration survivor = next;
                survivor.satisfied &= ~bit;
                survivor.applied &= ~bit;
                add(survivor, candidate.operation, kept_[next.value], frontier_);
            }
            if (is_finished) continue;
            const int32_t index = add(next, candidate.operation, visited_[next.value], parents_);
            if (index >= 0) expand(index);
        }
    }

    // Enqueues a candidate for each distinct update that can follow this configuration.
    void expand(int32_t index) {
        const Configuration& from = parents_[index];
        // Of the updates of one kind that lead to the same value, try only the first available one.
        uint64_t tried[2] = {};  // the values that a compare-and-set and a write lead to
        for (const int32_t operation : updates_) {
            const int32_t value = columns_.step(from.value, operation);
            uint64_t& tried_values = tried[columns_.kind[operation] == write];
            if (value < 0 || tried_values >> value & 1) continue;
            const bool is_pending = columns_.times.pending(operation);
            if (is_pending ? !is_available(from, operation) : from.applied & bit_of(operation)) continue;
            tried_values |= uint64_t{1} << value;
            const auto [satisfied, applied] = masks_after(from, operation);
            const int32_t cost =
                from.cost + (is_pending ? class_cost(from, operation, 1) - class_cost(from, operation) : 0);
            queue_.push({cost, rank_of(satisfied, applied), index, operation});
        }
    }

    bool is_available(const Configuration& from, int32_t operation) const {
        for (uint64_t bits = counters_[operation]; bits; bits &= bits - 1)
            if (from.used[__builtin_ctzll(bits)] >= available_[__builtin_ctzll(bits)]) return false;
        return true;
    }

    // Returns `satisfied` and `applied` after the update.
    std::pair<uint64_t, uint64_t> masks_after(const Configuration& from, int32_t operation) const {
        const uint64_t own_bit = columns_.times.pending(operation) ? 0 : bit_of(operation);
        const uint64_t overwritten = columns_.kind[operation] == write ? open_writes_ : 0;
        return {from.satisfied | own_bit | overwritten | reads_by_value_[columns_.written[operation]],
                from.applied | own_bit};
    }

    Configuration configuration_of(const Candidate& candidate) const {
        Configuration next = parents_[candidate.parent];
        if (candidate.operation < 0) return next;
        std::tie(next.satisfied, next.applied) = masks_after(next, candidate.operation);
        next.value = columns_.written[candidate.operation];
        next.cost = candidate.cost;
        increment_counters(candidate.operation, next.used);
        return next;
    }

    // A heuristic cost of the used updates of this operation's class, after using `extra` of them.
    // The last ones of a class cost the most, and writes more than compare-and-sets, which are legal less often. The
    // numbers are tuning choices, and cannot make a verdict wrong.
    int32_t class_cost(const Configuration& configuration, int32_t operation, int32_t extra = 0) const {
        const int counter = __builtin_ctzll(counters_[operation]);
        const int32_t remaining = available_[counter] - configuration.used[counter] - extra;
        return (columns_.kind[operation] == write ? 3 : 1) * (24 / (remaining + 1) - 4 * remaining);
    }

    int32_t cost_of(const Configuration& configuration) const {
        int32_t cost = 0;
        for (const auto& members : layout_.class_members) cost += class_cost(configuration, members[0]);
        return cost;
    }

    // Breaks ties in cost: prefer to satisfy many operations while applying few.
    static int32_t rank_of(uint64_t satisfied, uint64_t applied) {
        return __builtin_popcountll(applied) - __builtin_popcountll(satisfied);
    }

    // The total amount by which `counts` exceeds `others`, ignoring counts that are lower.
    static int32_t excess(const Counts& counts, const Counts& others) {
        int32_t sum = 0;
        for (size_t i = 0; i < counts.size(); ++i) sum += std::max<int16_t>(counts[i] - others[i], 0);
        return sum;
    }

    // Stores or merges a configuration, and returns its index; -1 if another one dominates it.
    int32_t add(Configuration& next, int32_t operation, std::vector<Entry>& entries,
                std::vector<Configuration>& stored) {
        size_t equal_masks = 0, nearest = 0;
        int32_t least_excess = never;  // INT32_MAX
        for (const Entry& entry : entries) {
            // An entry can dominate only if it has satisfied a superset of the operations, and applied a subset.
            if ((next.satisfied & ~entry.satisfied) | (entry.applied & ~next.applied)) continue;
            const int32_t entry_excess = excess(stored[entry.index].used, next.used);
            if (entry_excess == 0) return -1;
            if (entry.satisfied != next.satisfied || entry.applied != next.applied) continue;
            ++equal_masks;
            if (entry_excess < least_excess) {
                least_excess = entry_excess;
                nearest = entry.index;
            }
        }
        // A long scan counts as several configurations, so that the limit also bounds the time.
        result_.configurations =
            std::min<uint64_t>(result_.configurations + 1 + entries.size() / 64, max_configurations_);
        if (result_.configurations == max_configurations_) throw LimitReached{StopReason::configurations};
        meter_.check_memory(bytes());
        // Merge into the most similar entry. With the lower of each count, it can do all that either of the two could.
        if (is_relaxed_ && equal_masks >= width_) {
            result_.is_exact = false;
            Counts& used = stored[nearest].used;
            for (size_t i = 0; i < used.size(); ++i) used[i] = std::min(used[i], next.used[i]);
            return static_cast<int32_t>(nearest);
        }
        // Only a restricted search yields a linearization, so only it records its steps.
        if (!is_relaxed_ && operation >= 0) {
            if (trail_.size() == never) throw LimitReached{StopReason::memory};
            trail_.push_back({next.trail, position_, operation});
            next.trail = static_cast<int32_t>(trail_.size() - 1);
        }
        entries.push_back({next.satisfied, next.applied, stored.size()});
        stored.push_back(next);
        return static_cast<int32_t>(stored.size() - 1);
    }

    uint64_t bytes() const {
        const size_t stored = frontier_.capacity() + parents_.capacity();
        return stored * (sizeof(Configuration) + sizeof(Entry)) + trail_.capacity() * sizeof(Step) +
               queue_.size() * sizeof(Candidate);
    }

    const Register columns_;
    const uint64_t* counters_;
    const Events& events_;
    const Layout& layout_;
    const bool is_relaxed_;
    const size_t width_;
    Meter& meter_;
    FrontierResult& result_;
    uint64_t max_configurations_ = 0;

    int32_t position_ = 0;
    std::vector<uint64_t> reads_by_value_;  // for each value, the open reads that it satisfies
    uint64_t open_writes_ = 0;
    std::vector<int32_t> updates_;  // the open updates by their returns, then one of each class of timed-out updates
    Counts available_{};            // per counter: the timed-out updates invoked so far

    std::vector<Configuration> frontier_, parents_;
    std::vector<std::vector<Entry>> visited_, kept_;  // for each value, its entries in `parents_` and in `frontier_`
    std::priority_queue<Candidate> queue_;
    std::vector<Step> trail_;
};

}  // namespace splitbrain
