// Extracts a segment of a history for a separate check. When a search is stuck, a non-linearizable segment quickly
// refutes the whole history. Without it, the search would have to try all orders of the earlier operations.
#pragma once

#include <algorithm>
#include <vector>

#include "layout.hpp"

namespace splitbrain {

// The events around the point where a search is stuck. If the history is linearizable, so is the segment from some
// state: take the part of the linearization between the segment's boundaries. Operations that are open at a boundary
// may fall outside that part. They are therefore pending in the segment if they are mutators, and omitted otherwise.
//
// An event is `n` for the call of operation n, or `~n` for its return. A pending operation returns at `never`.
class Segment {
public:
    // Takes up to `width` events before `stuck`, and half as many after. Begins where the fewest mutators are open.
    template <class Model>
    Segment(const Model& model, const Events& events, const Layout& layout, int32_t stuck, int32_t width,
            Meter& meter) {
        const auto is_mutator = [&](int32_t operation) { return !model.is_read_only(operation); };
        const auto size = static_cast<int32_t>(events.size());
        const auto end = static_cast<int32_t>(std::min<int64_t>(size, int64_t{stuck} + 1 + width / 2));
        // Choose `begin`, between `width` and `width / 2` events before `stuck`.
        int32_t open_mutators = 0, fewest_open = never;  // `never` is INT32_MAX.
        for (int32_t i = 0, latest_begin = std::max(0, stuck - width / 2); i <= latest_begin; ++i) {
            meter.poll_limits();
            if (i >= stuck - width && open_mutators <= fewest_open) {
                begin = i;
                fewest_open = open_mutators;
            }
            const bool is_return = events[i] < 0;
            const int32_t operation = is_return ? ~events[i] : events[i];
            // Count only the mutators that return. The others are pending wherever the segment begins.
            if (is_mutator(operation) && layout.return_position[operation] != never)
                open_mutators += is_return ? -1 : 1;
        }
        // Add the mutators that are open at `begin`.
        for (int32_t i = 0; i < begin; ++i) {
            meter.poll_limits();
            const int32_t event = events[i];
            if (event >= 0 && layout.return_position[event] >= begin && is_mutator(event)) add(event, 0, never);
        }
        // Add the operations that are called inside the segment.
        for (int32_t i = begin; i < end; ++i) {
            meter.poll_limits();
            const int32_t event = events[i];
            if (event < 0) continue;
            const bool returns_inside = layout.return_position[event] < end;
            if (returns_inside || is_mutator(event))
                add(event, local_position(i), returns_inside ? local_position(layout.return_position[event]) : never);
        }
    }

    Times times() const { return {static_cast<int32_t>(operations.size()), call_.data(), ret_.data()}; }

    int32_t begin = 0;                // the position of its first event
    std::vector<int32_t> operations;  // their indices in the whole history

private:
    // Position 0 is reserved for the calls before the segment.
    int32_t local_position(int32_t position) const { return position - begin + 1; }

    void add(int32_t operation, int32_t call, int32_t ret) {
        operations.push_back(operation);
        call_.push_back(call);
        ret_.push_back(ret);
    }

    std::vector<int32_t> call_, ret_;
};

}  // namespace splitbrain
