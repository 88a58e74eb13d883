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
    int32_t with(int32_t list, int32_t element) {
        meter_.tick();
        size_t at = place_of(list, element);
        if (slots_[at]) return slots_[at];
        if (other_) return other_;
        if (nodes_.size() * 2 > slots_.size()) {
            grow();
            at = place_of(list, element);
        }
        if (nodes_.size() >= never) throw Spent{Reason::memory};
        slots_[at] = static_cast<int32_t>(nodes_.size());
        nodes_.push_back({list, element, list ? nodes_[list].first : element, list ? not_yet : 0});
        return slots_[at];
    }

    // From now on all new lists share one number. If lists only grow, none of them will equal a list that exists now.
    void close() { other_ = with(0, -1); }

    // Returns the list without its first element. The result is derived from the list's ancestors, and cached.
    int32_t rest(int32_t list) {
        const size_t begin = above_.size();
        for (; nodes_[list].rest == not_yet; list = nodes_[list].before) above_.push_back(list);
        int32_t rest = nodes_[list].rest;
        for (; above_.size() > begin; above_.pop_back()) {
            rest = with(rest, nodes_[above_.back()].last);
            nodes_[above_.back()].rest = rest;
        }
        return rest;
    }

    int32_t first(int32_t list) const { return nodes_[list].first; }

    uint64_t bytes() const { return nodes_.capacity() * sizeof(Node) + slots_.capacity() * sizeof(int32_t); }

private:
    static constexpr int32_t not_yet = -1;

    struct Node {
        int32_t before;  // the list without the last element
        int32_t last, first;
        int32_t rest;
    };

    size_t place_of(int32_t list, int32_t element) const {
        const uint64_t key = static_cast<uint64_t>(static_cast<uint32_t>(list)) << 32 | static_cast<uint32_t>(element);
        const uint64_t hash = key * 0x9e3779b97f4a7c15;
        size_t at = (hash ^ hash >> 32) & (slots_.size() - 1);
        for (; slots_[at]; at = (at + 1) & (slots_.size() - 1))
            if (nodes_[slots_[at]].before == list && nodes_[slots_[at]].last == element) break;
        return at;
    }

    void grow() {
        const size_t size = slots_.size() * 2;
        slots_ = {};
        slots_ = filled<int32_t>(size, 0, meter_);
        for (size_t i = 1; i < nodes_.size(); ++i) {
            meter_.tick();
            slots_[place_of(nodes_[i].before, nodes_[i].last)] = static_cast<int32_t>(i);
        }
    }

    Meter& meter_;
    int32_t other_ = 0;
    std::vector<Node> nodes_;
    std::vector<int32_t> slots_;  // hash table of list numbers, keyed by (parent, last element)
    std::vector<int32_t> above_;
};

}  // namespace splitbrain
