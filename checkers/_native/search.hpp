// The WGL (Wing, Gong and Lowe) search for an order of the operations that the model and real time both allow. For
// example, if `write 1` and `write 2` overlap and a later read returns 1, the order 1, 2 is a dead end, and 2, 1
// succeeds. window.hpp defines its states (configurations) and moves, and proves the pruning rules.
//
// Depth-first, repair and breadth-first strategies take turns, so the search is never much slower than the best one.
// Work is measured in visited configurations. When the depth-first search stalls, two cheaper methods run: a check of
// the segment around the stall may refute the history, and a local search (repair) may find a linearization.
// The stall is at `depth_first_.deepest()`, the furthest event reached. `rules` is a bit mask of pruning rules, and
// `layout` has each operation's return position and its bit in a configuration.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <vector>

#include "breadth_first.hpp"
#include "depth_first.hpp"
#include "repair.hpp"
#include "segment.hpp"

namespace splitbrain {

// A search strategy, as `SearchMethod` in Python. `all` alternates between the others. `repair` is for registers only.
enum class Method : int { all = 0, depth = 1, breadth = 2, segment = 3, repair = 4 };

struct SearchResult {
    Outcome outcome = Outcome::unknown;
    Method method = Method::all;
    StopReason reason = StopReason::none;  // why it is unknown
    std::vector<int32_t> order;            // a linearization; if invalid, perhaps a partial one up to `operation`
    int32_t operation = -1;                // the operation at whose event the search stopped or failed
    int32_t segment_start = -1;            // segment: the operation whose event begins the failing segment
    std::vector<int32_t> states;           // breadth, invalid: the possible states just before the failure
    uint64_t configurations = 0;
};

template <class Model>
class Search {
public:
    // `patience` is the number of configurations without progress before the first segment check.
    Search(Model& model, const Events& events, const Layout& layout, unsigned rules, Method method, uint64_t patience,
           Meter& meter)
        : model_(model), events_(events), layout_(layout), rules_(rules), method_(method),
          first_budget_(min_round_budget + events.size()), patience_(std::max<uint64_t>(1, patience)), meter_(meter),
          depth_first_(model, events, layout, rules, meter),
          breadth_first_(model, events, layout, {model.initial()}, rules, meter) {
        meter.track_memory([this] { return bytes(); });
    }

    Search(const Search&) = delete;
    ~Search() { meter_.track_memory(nullptr); }

    SearchResult run(uint64_t configurations) {
        limit_ = configurations;
        try {
            meter_.check_limits();
            run_round_robin();
        } catch (const LimitReached& reached) {
            result_.outcome = Outcome::unknown;
            result_.reason = reached.reason;
            record_stop_at(std::max(depth_first_.deepest(), breadth_first_.position()));
        }
        result_.configurations = total_configurations();
        return std::move(result_);
    }

private:
    static constexpr int32_t min_segment_width = 16;  // the width of the first segment, in events
    static constexpr uint64_t min_round_budget = 10'000, min_segment_budget = 500;  // tuning choices

    // Each strategy's budget doubles every round, within the overall limit.
    // A strategy resumes where it stopped, so its limit includes its earlier work. It returns true if it has a verdict.
    void run_round_robin() {
        for (uint64_t budget = first_budget_; total_configurations() < limit_; budget *= 2) {
            if (is_enabled(Method::depth) &&
                run_depth_first(std::min(budget, limit_ - total_configurations() + depth_first_.configurations())))
                return;
            // With `Method::all`, repair runs inside `run_depth_first` instead.
            if (method_ == Method::repair && run_repair(std::min(budget, limit_))) return;
            if (is_enabled(Method::breadth) &&
                run_breadth_first(std::min(budget, limit_ - total_configurations() + breadth_first_.configurations())))
                return;
        }
        throw LimitReached{StopReason::configurations};
    }

    bool is_enabled(Method method) const { return method_ == Method::all || method_ == method; }

    // Whenever the search stalls for `patience_` configurations, tries the two cheaper methods and resumes.
    bool run_depth_first(uint64_t limit) {
        for (;; patience_ *= 2) {
            const Outcome outcome = depth_first_.run(limit, method_ == Method::all ? patience_ : limit);
            if (outcome == Outcome::valid) result_.order = std::move(depth_first_.order());
            if (outcome == Outcome::invalid) record_stop_at(depth_first_.deepest());
            if (outcome != Outcome::unknown) return finish(outcome, Method::depth);
            if (depth_first_.configurations() >= limit) return false;
            if (is_refuted_by_segment()) return finish(Outcome::invalid, Method::segment);
            // Repair may take only as many steps as the depth-first search has taken so far.
            if (run_repair(
                    std::min(depth_first_.configurations(), limit_ - total_configurations() + repair_configurations())))
                return true;
        }
    }

    bool run_repair(uint64_t limit) {
        if constexpr (Model::is_register) {
            if (!repair_) repair_.emplace(model_, events_, meter_);
            if (!repair_->run(limit)) return false;
            result_.order = repair_->order();
            return finish(Outcome::valid, Method::repair);
        }
        return false;
    }

    bool run_breadth_first(uint64_t limit) {
        const Outcome outcome = breadth_first_.run(limit);
        if (outcome == Outcome::unknown) return false;
        record_stop_at(breadth_first_.position());
        if (outcome == Outcome::valid) result_.order = breadth_first_.order();
        if (outcome == Outcome::invalid) result_.states = breadth_first_.states();
        return finish(outcome, Method::breadth);
    }

    // An event is `n` for the call of operation n, or `~n` for its return.
    int32_t operation_at(int32_t position) const { return std::max(events_[position], ~events_[position]); }

    void record_stop_at(int32_t position) {
        if (position < static_cast<int32_t>(events_.size())) result_.operation = operation_at(position);
    }

    // Records the verdict, and returns true.
    bool finish(Outcome outcome, Method method) {
        result_.outcome = outcome;
        result_.method = method;
        // If the depth-first search reached the failing operation, report its order up to there, except for registers.
        // The search of a register looks ahead, so it may stop before the longest partial linearization ends.
        if (outcome == Outcome::invalid && !Model::is_register &&
            result_.operation == operation_at(depth_first_.deepest()))
            result_.order = depth_first_.deepest_order();
        return true;
    }

    // Whether the events around the stall are non-linearizable from every state. The segment doubles in width as long
    // as it is found linearizable. The budget grows with `patience_`, so these checks cost no more than the main
    // search.
    bool is_refuted_by_segment() {
        if constexpr (Model::supports_segments) {
            // The work of earlier segment checks plus a new budget, but no more than the overall limit leaves.
            const uint64_t limit = std::min(segment_configurations_ + min_segment_budget + patience_,
                                            segment_configurations_ + limit_ - total_configurations());
            for (int64_t width = min_segment_width; segment_configurations_ < limit; width *= 2) {
                const Outcome outcome = check_segment(static_cast<int32_t>(width), limit - segment_configurations_);
                if (outcome != Outcome::valid) return outcome == Outcome::invalid;
                if (width >= static_cast<int64_t>(events_.size())) return false;
            }
        }
        return false;
    }

    // Checks one segment around the stall. Also returns `unknown` if the first failing event is needed, and the
    // segment's failure may not be the first.
    Outcome check_segment(int32_t width, uint64_t configurations) {
        const int32_t stuck = depth_first_.deepest();
        const Segment segment(model_, events_, layout_, stuck, width, meter_);
        const Events events = events_of(segment.times(), meter_);
        // `part.starts` covers every state, or only the initial one if the segment begins the history.
        SegmentModel<Model> part(model_, segment.operations, segment.times(), segment.begin == 0, events, meter_);
        const Layout layout(part.model, segment.times(), events, rules_, meter_);
        BreadthFirst<decltype(part.model)> search(part.model, events, layout, part.starts, rules_, meter_);
        segment_bytes_ = [&] { return search.bytes() + part.model.bytes(); };
        const Outcome outcome = search.run(configurations);
        segment_bytes_ = nullptr;
        segment_configurations_ += search.configurations();
        if (outcome != Outcome::invalid) return outcome;
        const int32_t operation = segment.operations[~events[search.position()]];
        // Only the rule `live` looks ahead. Without it, the events before the stall are linearizable, so a failure at
        // the stall is the first one. A failure elsewhere may not be.
        if (!(rules_ & live) && layout_.return_position[operation] != stuck) return Outcome::unknown;
        result_.operation = operation;
        result_.segment_start = operation_at(segment.begin);
        return outcome;
    }

    uint64_t repair_configurations() const { return repair_ ? repair_->configurations() : 0; }
    uint64_t total_configurations() const {
        return depth_first_.configurations() + breadth_first_.configurations() + repair_configurations() +
               segment_configurations_;
    }

    uint64_t bytes() const {
        return events_.capacity() * sizeof(int32_t) + layout_.bytes() + model_.bytes() + depth_first_.bytes() +
               breadth_first_.bytes() + (repair_ ? repair_->bytes() : 0) + (segment_bytes_ ? segment_bytes_() : 0);
    }

    Model& model_;
    const Events& events_;
    const Layout& layout_;
    const unsigned rules_;
    const Method method_;
    const uint64_t first_budget_;
    uint64_t patience_, limit_ = 0, segment_configurations_ = 0;
    std::function<uint64_t()> segment_bytes_;  // reports the memory use of the running segment search
    Meter& meter_;
    DepthFirst<Model> depth_first_;
    BreadthFirst<Model> breadth_first_;
    std::optional<RepairSearch> repair_;
    SearchResult result_;
};

struct Options {
    unsigned rules = 0;
    int method = 0;
    unsigned long long patience = 0, configurations = 0;
};

// Runs the search. `make_model` builds the model from the events.
template <class MakeModel>
void search_events(const Times& times, MakeModel make_model, const Options& options, Meter& meter,
                   SearchResult& result) {
    const Events events = events_of(times, meter);
    auto model = make_model(events);
    using Model = decltype(model);
    const Layout layout(model, times, events, options.rules, meter);
    const auto method = static_cast<Method>(options.method);
    Search<Model> search(model, events, layout, options.rules, method, options.patience, meter);
    result = search.run(options.configurations);
}

}  // namespace splitbrain
