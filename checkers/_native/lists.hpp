// Interned lists that support appending at the end and removing from the front.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain {

// A trie in which a list's parent is the list without its last element. Lists share their prefixes, appending takes
// constant time, and equal lists have equal numbers. The empty list is 0.
class Lists {
public:
    explicit Lists(Meter& meter) : meter_(meter), nodes_{{0, 0, 0, 0}}, slots_(64, 0) {}

    // Returns the list with `element` appended.
    int32_t appended(int32_t list, int32_t element) {
        meter_.poll_limits();
        size_t slot = find_slot(list, element);
        if (slots_[slot]) return slots_[slot];
        if (merged_list_) return merged_list_;
        if (nodes_.size() * 2 > slots_.size()) {  // Keep the load factor near 1/2 at most.
            grow();
            slot = find_slot(list, element);
        }
        if (nodes_.size() >= never) throw LimitReached{StopReason::memory};  // `never` is INT32_MAX.
        slots_[slot] = static_cast<int32_t>(nodes_.size());
        // The tail of a list with one element is the empty list.
        nodes_.push_back({list, element, list ? nodes_[list].first : element, list ? not_computed : 0});
        return slots_[slot];
    }

    // From now on all new lists share one number. If lists only grow, none of them will equal a list that exists now.
    // That number belongs to the placeholder list [-1].
    void merge_new_lists() { merged_list_ = appended(0, -1); }

    // Returns the list without its first element. The result is derived from the list's ancestors, and cached.
    // For example, the tail of [1, 2, 3] is the tail of its parent [1, 2], with 3 appended.
    int32_t tail(int32_t list) {
        const size_t begin = path_.size();
        for (; nodes_[list].tail == not_computed; list = nodes_[list].parent) path_.push_back(list);
        int32_t tail = nodes_[list].tail;
        for (; path_.size() > begin; path_.pop_back()) {
            tail = appended(tail, nodes_[path_.back()].last);
            nodes_[path_.back()].tail = tail;
        }
        return tail;
    }

    int32_t first(int32_t list) const { return nodes_[list].first; }

    uint64_t bytes() const { return nodes_.capacity() * sizeof(Node) + slots_.capacity() * sizeof(int32_t); }

private:
    static constexpr int32_t not_computed = -1;

    struct Node {
        int32_t parent;  // the list without the last element
        int32_t last, first;
        int32_t tail;  // the list without the first element, or `not_computed`
    };

    // Fibonacci hashing with linear probing. Returns the list's slot, or the empty slot where it belongs.
    size_t find_slot(int32_t list, int32_t element) const {
        const uint64_t key = static_cast<uint64_t>(static_cast<uint32_t>(list)) << 32 | static_cast<uint32_t>(element);
        const uint64_t hash = key * 0x9e3779b97f4a7c15;
        size_t slot = (hash ^ hash >> 32) & (slots_.size() - 1);
        for (; slots_[slot]; slot = (slot + 1) & (slots_.size() - 1))
            if (nodes_[slots_[slot]].parent == list && nodes_[slots_[slot]].last == element) break;
        return slot;
    }

    void grow() {
        const size_t size = slots_.size() * 2;
        slots_ = {};
        slots_ = filled_vector<int32_t>(size, 0, meter_);
        for (size_t i = 1; i < nodes_.size(); ++i) {
            meter_.poll_limits();
            slots_[find_slot(nodes_[i].parent, nodes_[i].last)] = static_cast<int32_t>(i);
        }
    }

    Meter& meter_;
    int32_t merged_list_ = 0;  // the number that all new lists share, or 0 before `merge_new_lists`
    std::vector<Node> nodes_;
    std::vector<int32_t> slots_;  // hash table of list numbers, keyed by (parent, last element)
    std::vector<int32_t> path_;   // scratch space of `tail`
};

}  // namespace splitbrain
