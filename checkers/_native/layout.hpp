// Assigns each operation its bit or counter in a configuration.
#pragma once

#include <map>
#include <vector>

#include "models.hpp"

namespace splitbrain {

// Each completed operation owns a mask slot from its call to its return, so the number of slots is the maximum
// concurrency. Each pending mutator belongs to a class of identical operations, which share a counter.
// A pending operation has an unknown outcome, so it has no return event, and its return position is `never`.
struct Layout {
    // The slot of a pending read, which has no effect.
    static constexpr int32_t ignored = std::numeric_limits<int32_t>::min();

    template <class Model>
    Layout(const Model& model, const Times& times, const Events& events, unsigned rules, Meter& meter) {
        meter.check_memory(2 * sizeof(int32_t) * static_cast<uint64_t>(times.size));  // for the next two vectors
        slot = filled_vector<int32_t>(times.size, 0, meter);
        return_position = filled_vector<int32_t>(times.size, never, meter);
        std::map<decltype(model.identity(0)), int32_t> classes;  // per identity: its latest class
        std::vector<int32_t> free_slots;
        for (size_t i = 0; i < events.size(); ++i) {
            meter.poll_limits();
            const int32_t event = events[i];  // `n` for the call of operation n, or `~n` for its return
            if (event < 0) {
                free_slots.push_back(slot[~event]);
                return_position[~event] = static_cast<int32_t>(i);
            } else if (!times.pending(event)) {
                if (free_slots.empty()) free_slots.push_back(slots++);
                slot[event] = free_slots.back();
                free_slots.pop_back();
            } else {
                slot[event] = model.is_read_only(event) ? ignored : ~class_of(model, event, classes, rules);
            }
        }
    }

    // The number of 64-bit words in a mask.
    int words() const { return slots <= 64 ? 1 : (slots + 63) / 64; }
    uint64_t bytes() const { return (slot.capacity() + return_position.capacity()) * sizeof(int32_t); }

    int32_t slots = 0;
    std::vector<int32_t> slot;                        // per operation: its slot, ~class if pending, or `ignored`
    std::vector<int32_t> return_position;             // per operation: the index of its return event
    std::vector<std::vector<int32_t>> class_members;  // per class: its operations in call order

private:
    // Adds the operation to its class, and returns the class. Identical operations have an equal `identity`.
    template <class Model, class Classes>
    int32_t class_of(const Model& model, int32_t operation, Classes& classes, unsigned rules) {
        auto [entry, is_new] = classes.try_emplace(model.identity(operation), 0);
        // Operations share a class only with symmetry reduction, and only as many as fit into a 16-bit count.
        if (is_new || !(rules & symmetry) || class_members[entry->second].size() == UINT16_MAX) {
            entry->second = static_cast<int32_t>(class_members.size());
            class_members.emplace_back();
        }
        class_members[entry->second].push_back(operation);
        return entry->second;
    }
};

}  // namespace splitbrain
