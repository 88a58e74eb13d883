// The breadth-first strategy of the WGL search.
#pragma once

#include <algorithm>
#include <deque>
#include <vector>

#include "depth_first.hpp"

namespace splitbrain {

// Advances all configurations together, event by event. Fast on violations, and finds the event that fails.
//
// A configuration is a model state, a mask of the linearized open operations, and the number of pending (indeterminate)
// operations used from each class of identical ones. `window_` holds one configuration at a time, and lists its moves.
// An event is `n` for the call of operation n, or `~n` for its return.
//
// `window_.order` lists the operations that were linearized since the configuration was loaded. `seen_` rejects a
// configuration that is dominated: equal to a known one, except that it uses at least as many pending operations.
template <class Model>
class BreadthFirst {
public:
    // `starts` are the possible initial states.
    BreadthFirst(Model& model, const Events& events, const Layout& layout, const std::vector<int32_t>& starts,
                 unsigned rules, Meter& meter)
        : window_(model, events, layout, rules),
          seen_(window_.words(), window_.classes(), rules & dominance, /*never_cleared=*/false),
          level_(window_.words(), window_.classes()), next_(level_), work_(level_), meter_(meter) {
        for (int32_t start : starts) {
            window_.state = start;
            level_.push(window_, /*last_step=*/-1, /*pending=*/0);
        }
    }

    // Starts or resumes the search. Returns `unknown` after `limit` configurations in total.
    Outcome run(uint64_t limit) {
        for (; position_ < static_cast<int32_t>(window_.events.size()); ++position_) {
            meter_.poll_limits();
            const int32_t event = window_.events[position_];
            if (event >= 0) {
                on_call(event);
                continue;
            }
            if (!skip_if_linearized(~event)) {
                if (!on_return(~event, limit)) return Outcome::unknown;
                if (next_.size() == 0) return Outcome::invalid;
                std::swap(level_, next_);
            }
            window_.leave(~event);
            // Compact only after the trail has doubled, which keeps the amortized cost constant.
            if (trail_.size() > 2 * trail_kept_ + min_steps_to_compact) compact_trail();
        }
        return Outcome::valid;
    }

    // A linearization of the events so far.
    std::vector<int32_t> order() const {
        std::vector<int32_t> order;
        for (int32_t step = level_.trail[0]; step >= 0; step = trail_[step].previous)
            order.push_back(trail_[step].operation);
        std::reverse(order.begin(), order.end());
        return order;
    }

    std::vector<int32_t> states() const {
        std::vector<int32_t> states(level_.state);
        std::sort(states.begin(), states.end());
        states.erase(std::unique(states.begin(), states.end()), states.end());
        return states;
    }

    int32_t position() const { return position_; }
    uint64_t configurations() const { return visited_count_; }
    uint64_t bytes() const {
        uint64_t bucket_bytes = 0;
        for (const auto& bucket : buckets_) bucket_bytes += bucket.capacity() * sizeof(size_t);
        return seen_.bytes() + level_.bytes() + next_.bytes() + work_.bytes() + trail_.size() * sizeof(Step) +
               bucket_bytes;
    }

private:
    static constexpr int min_steps_to_compact = 1 << 20;

    // A node of `trail_`, the tree of partial linearizations. A first step has -1 as `previous`.
    struct Step {
        int32_t previous, operation;
    };

    // Configurations stored as columns. `pending_count` counts the pending operations used, and `trail` indexes
    // `trail_`.
    struct Level {
        Level(int words, int classes) : words(words), classes(classes) {}

        size_t size() const { return state.size(); }
        size_t bytes() const {
            return state.capacity() * (3 * sizeof(int32_t)) + masks.capacity() * sizeof(uint64_t) +
                   used.capacity() * sizeof(uint16_t);
        }

        void clear() {
            state.clear();
            trail.clear();
            pending_count.clear();
            masks.clear();
            used.clear();
        }

        void push(const Window<Model>& window, int32_t last_step, int32_t pending) {
            state.push_back(window.state);
            trail.push_back(last_step);
            pending_count.push_back(pending);
            masks.insert(masks.end(), window.mask.begin(), window.mask.end());
            used.insert(used.end(), window.used.begin(), window.used.end());
        }

        void load(size_t i, Window<Model>& window) const {
            window.state = state[i];
            std::copy_n(masks.begin() + static_cast<std::ptrdiff_t>(i * words), words, window.mask.begin());
            std::copy_n(used.begin() + static_cast<std::ptrdiff_t>(i * classes), classes, window.used.begin());
            window.order.clear();
        }

        size_t words, classes;
        std::vector<int32_t> state, trail, pending_count;
        std::vector<uint64_t> masks;
        std::vector<uint16_t> used;
    };

    // Opens the operation. Rule GREEDY linearizes a read at once in each configuration where it is legal.
    void on_call(int32_t operation) {
        window_.enter(operation);
        if (!(window_.rules & greedy) || !window_.model.is_read_only(operation)) return;
        for (size_t i = 0; i < level_.size(); ++i) {
            meter_.poll_limits();
            level_.load(i, window_);
            window_.linearize_if_legal_read(operation);
            if (window_.order.empty()) continue;
            level_.trail[i] = extend_trail(level_.trail[i]);
            std::copy(window_.mask.begin(), window_.mask.end(),
                      level_.masks.begin() + static_cast<std::ptrdiff_t>(i * level_.words));
        }
    }

    // Fast path: if every configuration has linearized the operation, frees its bit and returns true.
    bool skip_if_linearized(int32_t operation) {
        for (size_t i = 0; i < level_.size(); ++i) {
            meter_.poll_limits();
            if (!window_.is_linearized_in(level_.masks.data() + i * level_.words, operation)) return false;
        }
        for (size_t i = 0; i < level_.size(); ++i) {
            meter_.poll_limits();
            window_.clear_linearized_in(level_.masks.data() + i * level_.words, operation);
        }
        return true;
    }

    // Fills `next_` with the configurations in which the operation is linearized. Returns false at the limit.
    bool on_return(int32_t operation, uint64_t limit) {
        next_.clear();
        work_.clear();
        seen_.clear();
        for (auto& bucket : buckets_) bucket.clear();
        for (size_t i = 0; i < level_.size(); ++i) {
            meter_.poll_limits();
            level_.load(i, window_);
            enqueue(level_.trail[i], level_.pending_count[i]);
        }
        // Expand configurations with fewer pending operations first, so that a later one never dominates an earlier
        // one.
        for (size_t pending_count = 0; pending_count < buckets_.size(); ++pending_count)
            for (size_t k = 0; k < buckets_[pending_count].size(); ++k) {
                if (visited_count_ >= limit) return false;
                meter_.poll_limits();
                const size_t i = buckets_[pending_count][k];
                work_.load(i, window_);
                if (!seen_.add(position_, window_.state, window_.mask.data(), window_.used)) continue;
                ++visited_count_;
                if (window_.is_linearized(operation)) {
                    window_.clear_linearized(operation);
                    next_.push(window_, work_.trail[i], work_.pending_count[i]);
                } else {
                    expand(i, operation);
                }
            }
        return true;
    }

    // Enqueues the successors of configuration i of `work_`. A negative choice uses a pending operation.
    void expand(size_t i, int32_t target) {
        choices_.clear();
        window_.choices(position_, target, choices_);
        while (!choices_.empty()) {
            work_.load(i, window_);
            window_.apply(position_, choices_.back());
            enqueue(extend_trail(work_.trail[i]), work_.pending_count[i] + (choices_.back() < 0));
            choices_.pop_back();
        }
    }

    void enqueue(int32_t trail, int32_t pending_count) {
        if (static_cast<size_t>(pending_count) >= buckets_.size()) buckets_.resize(pending_count + 1);
        buckets_[pending_count].push_back(work_.size());
        work_.push(window_, trail, pending_count);
    }

    // Appends the newly linearized operations after the step `trail`, and returns the last step.
    int32_t extend_trail(int32_t trail) {
        for (int32_t operation : window_.order) {
            if (trail_.size() == never) throw LimitReached{StopReason::memory};  // `never` is INT32_MAX.
            trail_.push_back({trail, operation});
            trail = static_cast<int32_t>(trail_.size() - 1);
        }
        return trail;
    }

    // Garbage-collects the trails of discarded configurations.
    void compact_trail() {
        std::vector<int32_t> new_index = filled_vector<int32_t>(trail_.size(), -1, meter_);
        // Mark the reachable steps with 0. Then move them to the front, and renumber the links.
        for (int32_t step : level_.trail)
            for (; step >= 0 && new_index[step] < 0; step = trail_[step].previous) {
                meter_.poll_limits();
                new_index[step] = 0;
            }
        int32_t kept = 0;
        for (size_t i = 0; i < trail_.size(); ++i) {
            meter_.poll_limits();
            if (new_index[i] < 0) continue;
            new_index[i] = kept;
            trail_[kept++] = {trail_[i].previous < 0 ? -1 : new_index[trail_[i].previous], trail_[i].operation};
        }
        trail_.resize(kept);
        trail_kept_ = kept;
        for (int32_t& step : level_.trail)
            if (step >= 0) step = new_index[step];
    }

    Window<Model> window_;
    ConfigurationSet seen_;
    Level level_, next_, work_;  // the configurations before a return, after it, and in between
    Meter& meter_;
    int32_t position_ = 0;
    uint64_t visited_count_ = 0;
    std::deque<Step> trail_;
    size_t trail_kept_ = 0;                     // the size after the last compaction
    std::vector<std::vector<size_t>> buckets_;  // indices into `work_`, by their `pending_count`
    std::vector<typename Window<Model>::Choice> choices_;
};

}  // namespace splitbrain
