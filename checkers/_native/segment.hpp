// Extracts a segment of a history for a separate check.
#pragma once

#include <algorithm>
#include <vector>

#include "layout.hpp"

namespace splitbrain {

// The events around the point where a search is stuck. If the history is linearizable, so is the segment from some
// state: take the part of the linearization between the segment's boundaries. Operations that are open at a boundary
// may fall outside that part. They are therefore pending in the segment if they are mutators, and omitted otherwise.
class Segment {
public:
    // Takes up to `width` events before `stuck`, and half as many after. Begins where the fewest mutators are open.
    template <class Model>
    Segment(const Model& model, const Events& events, const Layout& layout, int32_t stuck, int32_t width, Meter& meter) {
        const auto changes = [&](int32_t operation) { return !model.is_pure(operation); };
        const auto size = static_cast<int32_t>(events.size());
        const auto to = static_cast<int32_t>(std::min<int64_t>(size, int64_t{stuck} + 1 + width / 2));
        int32_t open = 0, fewest = never;
        for (int32_t i = 0, last = std::max(0, stuck - width / 2); i <= last; ++i) {
            meter.tick();
            if (i >= stuck - width && open <= fewest) begin = i, fewest = open;
            const int32_t operation = events[i] < 0 ? ~events[i] : events[i];
            if (changes(operation) && layout.returns[operation] != never) open += events[i] < 0 ? -1 : 1;
        }
        for (int32_t i = 0; i < begin; ++i) {
            meter.tick();
            const int32_t event = events[i];
            if (event >= 0 && layout.returns[event] >= begin && changes(event)) add(event, 0, never);
        }
        for (int32_t i = begin; i < to; ++i) {
            meter.tick();
            const int32_t event = events[i];
            if (event < 0) continue;
            const bool returns = layout.returns[event] < to;
            if (returns || changes(event)) add(event, place_of(i), returns ? place_of(layout.returns[event]) : never);
        }
    }

    Times times() const { return {static_cast<int32_t>(numbers.size()), call_.data(), ret_.data()}; }

    int32_t begin = 0;             // the position of its first event
    std::vector<int32_t> numbers;  // of its operations, in the whole history

private:
    int32_t place_of(int32_t event) const { return event - begin + 1; }

    void add(int32_t operation, int32_t call, int32_t ret) {
        numbers.push_back(operation);
        call_.push_back(call), ret_.push_back(ret);
    }

    std::vector<int32_t> call_, ret_;
};

}  // namespace splitbrain
