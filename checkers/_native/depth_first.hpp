// The depth-first strategy of the WGL search.
#pragma once

#include <algorithm>
#include <vector>

#include "configurations.hpp"
#include "window.hpp"

namespace splitbrain {

enum class Outcome : int { valid = 0, invalid = 1, unknown = 2 };

// Extends one linearization at a time, and backtracks at a dead end. Fast on linearizable histories.
//
// `window_` holds the current configuration: a model state, a mask of the linearized open operations, and the number of
// pending (indeterminate) operations used from each class of identical ones. An event is `n` for the call of operation
// n, or `~n` for its return. A choice is an open operation, or `~c` for one from the pending class c.
//
// `layout.slot` has each operation's bit in the mask, and `layout.slots` is the number of bits. With the rule
// `dominance`, `seen_` also rejects a configuration that differs from a known one only by using more pending
// operations.
template <class Model>
class DepthFirst {
public:
    DepthFirst(Model& model, const Events& events, const Layout& layout, unsigned rules, Meter& meter)
        : window_(model, events, layout, rules),
          seen_(window_.words(), window_.classes(), rules & dominance, /*never_cleared=*/true,
                /*is_small=*/Model::is_register && events.size() < small_event_count &&
                    layout.slots + window_.classes() <= small_concurrency),
          meter_(meter) {
        // Reserved memory costs nothing until it is touched, while reallocating would be slow.
        window_.order.reserve(layout.slot.size());
        frames_.reserve(layout.slot.size() + 1);
        masks_.reserve((layout.slot.size() + 1) * window_.words());
    }

    // Starts or resumes the search. Returns `unknown` after `limit` configurations in total, or after `patience`
    // configurations in this call without reaching a later event.
    Outcome run(uint64_t limit, uint64_t patience) {
        seen_at_last_progress_ = seen_.size();
        if (!started_) {
            started_ = true;
            if (advance()) return Outcome::valid;
        }
        while (!frames_.empty()) {
            if (seen_.size() >= limit || seen_.size() - seen_at_last_progress_ >= patience) return Outcome::unknown;
            meter_.poll_limits();
            backtrack();
            // Drop a frame that has no choice left.
            if (choices_.size() == frames_.back().first_choice && !restore_postponed()) {
                frames_.pop_back();
                masks_.resize(masks_.size() - window_.words());
                continue;
            }
            Frame& frame = frames_.back();
            frame.applied = choices_.back();
            choices_.pop_back();
            window_.apply(position_, frame.applied);
            if (advance()) return Outcome::valid;
        }
        return Outcome::invalid;
    }

    std::vector<int32_t>& order() { return window_.order; }
    // The partial linearization with which the search first reached its deepest event.
    std::vector<int32_t> deepest_order() const {
        std::vector<int32_t> order(window_.order.begin(),
                                   window_.order.begin() + static_cast<std::ptrdiff_t>(common_prefix_));
        order.insert(order.end(), deepest_suffix_.rbegin(), deepest_suffix_.rend());
        return order;
    }
    uint64_t configurations() const { return seen_.size(); }
    int32_t deepest() const { return deepest_; }
    uint64_t bytes() const {
        return seen_.bytes() + frames_.size() * sizeof(Frame) + masks_.size() * sizeof(uint64_t) +
               (choices_.capacity() + window_.order.size() + deepest_suffix_.size()) * sizeof(int32_t);
    }

private:
    using Choice = typename Window<Model>::Choice;
    static constexpr Choice no_choice = std::numeric_limits<Choice>::max();

    // A register within these bounds has few configurations, so `seen_` needs no sharding.
    static constexpr int small_event_count = 10'000, small_concurrency = 6;

    // A branch point: a configuration at the return of an unlinearized operation. Untried choices are on `choices_`.
    struct Frame {
        int32_t position, state;
        size_t order_size, first_choice;
        Choice applied;  // the choice being explored
        int32_t postponed;
    };

    // Unlikely choices are the pending classes that are tried last. To save memory, a frame with more of them than this
    // stores only their number, in `postponed`.
    static constexpr size_t max_stored_unlikely = 64;

    // Advances to the next return of an unlinearized operation, and pushes a frame if the configuration is new. Returns
    // true if the history ends first.
    bool advance() {
        const Events& events = window_.events;
        const auto end = static_cast<int32_t>(events.size());
        for (; position_ < end; ++position_) {
            meter_.poll_limits();
            const int32_t event = events[position_];
            if (event >= 0) {
                window_.enter(event);
                window_.linearize_if_legal_read(event);
            } else if (window_.is_linearized(~event)) {
                window_.clear_linearized(~event);
                window_.leave(~event);
            } else {
                break;
            }
        }
        if (position_ > deepest_) {
            deepest_ = position_;
            common_prefix_ = window_.order.size();
            deepest_suffix_.clear();
            seen_at_last_progress_ = seen_.size();
        }
        if (position_ == end) return true;
        if (seen_.add(position_, window_.state, window_.mask.data(), window_.used)) {
            frames_.push_back({position_, window_.state, window_.order.size(), choices_.size(), no_choice, 0});
            masks_.insert(masks_.end(), window_.mask.begin(), window_.mask.end());
            // This appends the choices, the unlikely ones first. They are tried from the back.
            const size_t unlikely = window_.choices(position_, ~events[position_], choices_);
            if (unlikely > max_stored_unlikely) {
                const auto first = choices_.begin() + static_cast<std::ptrdiff_t>(frames_.back().first_choice);
                choices_.erase(first, first + static_cast<std::ptrdiff_t>(unlikely));
                frames_.back().postponed = static_cast<int32_t>(unlikely);
            }
        }
        return false;
    }

    // Recomputes the top frame's postponed choices after the others have failed. Returns whether it had any.
    bool restore_postponed() {
        Frame& frame = frames_.back();
        if (!frame.postponed) return false;
        window_.choices(position_, ~window_.events[position_], choices_);
        choices_.resize(frame.first_choice + static_cast<size_t>(frame.postponed));
        frame.postponed = 0;
        return true;
    }

    // Restores the configuration of the top frame.
    void backtrack() {
        Frame& frame = frames_.back();
        while (position_ > frame.position) {
            meter_.poll_limits();
            window_.undo(window_.events[--position_]);
        }
        window_.state = frame.state;
        std::copy(masks_.end() - window_.words(), masks_.end(), window_.mask.begin());
        // Save the part of the deepest order that is about to be undone.
        while (common_prefix_ > frame.order_size) deepest_suffix_.push_back(window_.order[--common_prefix_]);
        window_.order.resize(frame.order_size);
        if (frame.applied < 0) --window_.used[~frame.applied];  // Give the pending operation back.
        frame.applied = no_choice;
    }

    Window<Model> window_;
    ConfigurationSet seen_;
    Meter& meter_;
    int32_t position_ = 0, deepest_ = 0;
    uint64_t seen_at_last_progress_ = 0;
    size_t common_prefix_ = 0;             // the length of the common prefix of the current and the deepest order
    std::vector<int32_t> deepest_suffix_;  // the rest of the deepest order, reversed
    bool started_ = false;
    std::vector<Frame> frames_;
    std::vector<uint64_t> masks_;  // the frames' masks, concatenated
    std::vector<Choice> choices_;
};

}  // namespace splitbrain
