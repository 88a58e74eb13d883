// The WGL search. Depth-first, repair and breadth-first strategies take turns, so it is never much slower than the best
// of them. engines/python/wgl.py is the Python equivalent, and defines the terms.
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
enum class Way : int { all = 0, depth = 1, breadth = 2, segment = 3, repair = 4 };

struct Answer {
    Outcome outcome = Outcome::unknown;
    Way way = Way::all;
    Reason reason = Reason::none;  // why it is unknown
    std::vector<int32_t> order;    // a linearization; if invalid, perhaps a partial one up to `operation`
    int32_t operation = -1;        // the operation at whose event the search stopped or failed
    int32_t since = -1;            // segment: the operation whose event begins the failing segment
    std::vector<int32_t> states;   // breadth, invalid: the possible states just before the failure
    uint64_t configurations = 0;
};

template <class Model>
class Search {
public:
    // `patience` is the number of configurations without progress before the first segment check.
    Search(Model& model, const Events& events, const Layout& layout, unsigned rules, Way way, uint64_t patience,
           Meter& meter)
        : model_(model), events_(events), layout_(layout), rules_(rules), way_(way), share_(10'000 + events.size()),
          patience_(std::max<uint64_t>(1, patience)), meter_(meter), depth_(model, events, layout, rules, meter),
          breadth_(model, events, layout, {model.initial()}, rules, meter) {
        meter.watch([this] { return bytes(); });
    }

    Search(const Search&) = delete;
    ~Search() { meter_.watch(nullptr); }

    Answer run(uint64_t configurations) {
        limit_ = configurations;
        try {
            meter_.look();
            run_by_turns();
        } catch (const Spent& spent) {
            answer_.outcome = Outcome::unknown;
            answer_.reason = spent.reason;
            reach(std::max(depth_.deepest(), breadth_.position()));
        }
        answer_.configurations = used();
        return std::move(answer_);
    }

private:
    static constexpr int32_t narrowest = 16;  // the width of the first segment, in events

    // Each strategy's budget doubles every round, within the overall limit.
    void run_by_turns() {
        for (uint64_t share = share_; used() < limit_; share *= 2) {
            if (tries(Way::depth) && run_deep(std::min(share, limit_ - used() + depth_.configurations()))) return;
            if (way_ == Way::repair && run_repair(std::min(share, limit_))) return;
            if (tries(Way::breadth) && run_broad(std::min(share, limit_ - used() + breadth_.configurations()))) return;
        }
        throw Spent{Reason::configurations};
    }

    bool tries(Way way) const { return way_ == Way::all || way_ == way; }

    bool run_deep(uint64_t limit) {
        for (;; patience_ *= 2) {
            const Outcome outcome = depth_.run(limit, way_ == Way::all ? patience_ : limit);
            if (outcome == Outcome::valid) answer_.order = std::move(depth_.order());
            if (outcome == Outcome::invalid) reach(depth_.deepest());
            if (outcome != Outcome::unknown) return is_answer(outcome, Way::depth);
            if (depth_.configurations() >= limit) return false;
            if (is_refuted()) return is_answer(Outcome::invalid, Way::segment);
            // Repair may take only as many steps as the depth-first search has taken so far.
            if (run_repair(std::min(depth_.configurations(), limit_ - used() + repaired()))) return true;
        }
    }

    bool run_repair(uint64_t limit) {
        if constexpr (Model::is_register) {
            if (!repair_) repair_.emplace(model_, events_, meter_);
            if (!repair_->run(limit)) return false;
            answer_.order = repair_->order();
            return is_answer(Outcome::valid, Way::repair);
        }
        return false;
    }

    bool run_broad(uint64_t limit) {
        const Outcome outcome = breadth_.run(limit);
        if (outcome == Outcome::unknown) return false;
        reach(breadth_.position());
        if (outcome == Outcome::valid) answer_.order = breadth_.order();
        if (outcome == Outcome::invalid) answer_.states = breadth_.states();
        return is_answer(outcome, Way::breadth);
    }

    int32_t operation_of(int32_t place) const { return std::max(events_[place], ~events_[place]); }

    void reach(int32_t place) {
        if (place < static_cast<int32_t>(events_.size())) answer_.operation = operation_of(place);
    }

    bool is_answer(Outcome outcome, Way way) {
        answer_.outcome = outcome;
        answer_.way = way;
        // The search of a register looks ahead, so it may stop before the longest partial linearization ends.
        if (outcome == Outcome::invalid && !Model::is_register && answer_.operation == operation_of(depth_.deepest()))
            answer_.order = depth_.deepest_order();
        return true;
    }

    // Whether the events around the stall are non-linearizable from every state. The segment doubles in width as long
    // as it is found linearizable. The budget grows with `patience_`, so these checks cost no more than the main
    // search.
    bool is_refuted() {
        if constexpr (Model::has_parts) {
            const uint64_t most = std::min(in_segments_ + 500 + patience_, in_segments_ + limit_ - used());
            for (int64_t width = narrowest; in_segments_ < most; width *= 2) {
                const Outcome outcome = look_at(static_cast<int32_t>(width), most - in_segments_);
                if (outcome != Outcome::valid) return outcome == Outcome::invalid;
                if (width >= static_cast<int64_t>(events_.size())) return false;
            }
        }
        return false;
    }

    // Checks one segment around the stall. Also returns `unknown` if the first failing event is needed, and the
    // segment's failure may not be the first.
    Outcome look_at(int32_t width, uint64_t configurations) {
        const int32_t stuck = depth_.deepest();
        const Segment segment(model_, events_, layout_, stuck, width, meter_);
        const Events events = events_of(segment.times(), meter_);
        PartOf<Model> part(model_, segment.numbers, segment.times(), segment.begin == 0, events, meter_);
        const Layout layout(part.model, segment.times(), events, rules_, meter_);
        BreadthFirst<decltype(part.model)> search(part.model, events, layout, part.starts, rules_, meter_);
        in_segment_ = [&] { return search.bytes() + part.model.bytes(); };
        const Outcome outcome = search.run(configurations);
        in_segment_ = nullptr;
        in_segments_ += search.configurations();
        if (outcome != Outcome::invalid) return outcome;
        const int32_t operation = segment.numbers[~events[search.position()]];
        // Without lookahead, the events before the stall are linearizable, so a failure at the stall is the first one.
        if (!(rules_ & live) && layout_.returns[operation] != stuck) return Outcome::unknown;
        answer_.operation = operation;
        answer_.since = operation_of(segment.begin);
        return outcome;
    }

    uint64_t repaired() const { return repair_ ? repair_->configurations() : 0; }
    uint64_t used() const { return depth_.configurations() + breadth_.configurations() + repaired() + in_segments_; }

    uint64_t bytes() const {
        return events_.capacity() * sizeof(int32_t) + layout_.bytes() + model_.bytes() + depth_.bytes() +
               breadth_.bytes() + (repair_ ? repair_->bytes() : 0) + (in_segment_ ? in_segment_() : 0);
    }

    Model& model_;
    const Events& events_;
    const Layout& layout_;
    const unsigned rules_;
    const Way way_;
    const uint64_t share_;
    uint64_t patience_, limit_ = 0, in_segments_ = 0;
    std::function<uint64_t()> in_segment_;  // reports the memory use of the running segment search
    Meter& meter_;
    DepthFirst<Model> depth_;
    BreadthFirst<Model> breadth_;
    std::optional<Repair> repair_;
    Answer answer_;
};

struct Options {
    unsigned rules = 0;
    int way = 0;
    unsigned long long patience = 0, configurations = 0;
};

// Runs the search. `make` builds the model from the events.
template <class MakeModel>
void search_events(const Times& times, MakeModel make, const Options& options, Meter& meter, Answer& answer) {
    const Events events = events_of(times, meter);
    auto model = make(events);
    using Model = decltype(model);
    const Layout layout(model, times, events, options.rules, meter);
    const auto way = static_cast<Way>(options.way);
    Search<Model> search(model, events, layout, options.rules, way, options.patience, meter);
    answer = search.run(options.configurations);
}

}  // namespace splitbrain
