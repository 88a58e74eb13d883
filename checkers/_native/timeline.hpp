// The events of a history in order.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain {

// An event is `n` for the call of operation n, or `~n` for its return.
using Events = std::vector<int32_t>;

// The highest position of any event. A pending operation, whose outcome is unknown, has no return event.
inline int32_t last_position(const Times& times, Meter& meter) {
    int32_t last = 0;
    for (int32_t i = 0; i < times.size; ++i) {
        meter.poll_limits();
        last = std::max(last, times.call[i]);
        if (!times.pending(i)) last = std::max(last, times.ret[i]);
    }
    return last;
}

// All calls, and the returns of completed operations, by position; at the same position calls come first.
inline Events events_of(const Times& times, Meter& meter) {
    const int64_t last = last_position(times, meter);
    size_t event_count = 0;
    for (int32_t i = 0; i < times.size; ++i) {
        meter.poll_limits();
        event_count += times.pending(i) ? 1 : 2;
    }
    // Calls `visit(sort key, event)`. The key is twice the position, plus 1 for a return.
    auto for_each_event = [&](auto visit) {
        for (int32_t i = 0; i < times.size; ++i) {
            meter.poll_limits();
            visit(2 * static_cast<int64_t>(times.call[i]), i);
            if (!times.pending(i)) visit(2 * static_cast<int64_t>(times.ret[i]) + 1, ~i);
        }
    };
    // Use a counting sort if the keys are dense: up to 16 possible keys per event, or few keys in all.
    if (2 * last < 16 * static_cast<int64_t>(event_count) + 64) {
        // The keys go up to 2 * last + 1, and each is counted at the next index.
        meter.check_memory((2 * static_cast<size_t>(last) + 3 + event_count) * sizeof(int32_t));
        Events events = filled_vector<int32_t>(event_count, 0, meter);
        std::vector<uint32_t> offsets = filled_vector<uint32_t>(2 * static_cast<size_t>(last) + 3, 0, meter);
        for_each_event([&offsets](int64_t key, int32_t) { ++offsets[key + 1]; });
        for (size_t i = 1; i < offsets.size(); ++i) {
            meter.poll_limits();
            offsets[i] += offsets[i - 1];
        }
        for_each_event([&](int64_t key, int32_t event) { events[offsets[key]++] = event; });
        return events;
    }
    // Otherwise sort by key, and then by operation.
    using Keyed = std::pair<int64_t, int32_t>;
    meter.check_memory(event_count * (sizeof(Keyed) + sizeof(int32_t)));
    std::vector<Keyed> keyed;
    keyed.reserve(event_count);
    for_each_event([&keyed](int64_t key, int32_t event) { keyed.emplace_back(key, event); });
    std::sort(keyed.begin(), keyed.end(), [&meter](const Keyed& x, const Keyed& y) {
        meter.poll_limits();
        if (x.first != y.first) return x.first < y.first;
        const auto operation_of = [](int32_t event) { return event < 0 ? ~event : event; };
        return operation_of(x.second) < operation_of(y.second);
    });
    Events events(event_count);
    std::transform(keyed.begin(), keyed.end(), events.begin(), [](auto& pair) { return pair.second; });
    return events;
}

}  // namespace splitbrain
