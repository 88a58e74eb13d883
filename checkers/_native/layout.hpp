// Assigns each operation its bit or counter in a configuration.
#pragma once

#include <map>
#include <vector>

#include "models.hpp"

namespace splitbrain {

// Each completed operation owns a mask slot from its call to its return, so the number of slots is the maximum
// concurrency. Each pending mutator belongs to a class of identical operations, which share a counter.
struct Layout {
    static constexpr int32_t ignored = std::numeric_limits<int32_t>::min();

    template <class Model>
    Layout(const Model& model, const Times& times, const Events& events, unsigned rules, Meter& meter) {
        meter.hold(2 * sizeof(int32_t) * static_cast<uint64_t>(times.size));
        slot = filled<int32_t>(times.size, 0, meter);
        returns = filled<int32_t>(times.size, never, meter);
        std::map<decltype(model.identity(0)), int32_t> classes;
        std::vector<int32_t> free;
        for (size_t i = 0; i < events.size(); ++i) {
            meter.tick();
            const int32_t event = events[i];
            if (event < 0) {
                free.push_back(slot[~event]);
                returns[~event] = static_cast<int32_t>(i);
            } else if (!times.pending(event)) {
                if (free.empty()) free.push_back(slots++);
                slot[event] = free.back();
                free.pop_back();
            } else {
                slot[event] = model.is_pure(event) ? ignored : ~class_of(model, event, classes, rules);
            }
        }
    }

    int words() const { return slots <= 64 ? 1 : (slots + 63) / 64; }
    uint64_t bytes() const { return (slot.capacity() + returns.capacity()) * sizeof(int32_t); }

    int32_t slots = 0;
    std::vector<int32_t> slot;                  // per operation: its slot, ~class if pending, or `ignored`
    std::vector<int32_t> returns;               // per operation: the index of its return event
    std::vector<std::vector<int32_t>> members;  // per class: its operations in call order

private:
    template <class Model, class Classes>
    int32_t class_of(const Model& model, int32_t operation, Classes& classes, unsigned rules) {
        auto [found, is_new] = classes.try_emplace(model.identity(operation), 0);
        // Without SYMMETRY, each operation gets its own class. Also start a new class before a 16-bit count overflows.
        if (is_new || !(rules & symmetry) || members[found->second].size() == UINT16_MAX) {
            found->second = static_cast<int32_t>(members.size());
            members.emplace_back();
        }
        members[found->second].push_back(operation);
        return found->second;
    }
};

}  // namespace splitbrain
