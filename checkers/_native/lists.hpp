// Lists that grow at the end and are taken from at the front, each with a number of its own.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain {

// A tree: a list hangs below the one that it has one element more than. So lists that begin alike share what they have
// in common, to add an element costs the same whatever there is, and equal lists have equal numbers. 0 is the empty one.
class Lists {
public:
    explicit Lists(Meter& meter) : meter_(meter), nodes_{{0, 0, 0, 0}}, slots_(64, 0) {}

    // The list with one more element at its end.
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

    // The list without its first element. Worked out once, from the lists above it.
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
    std::vector<int32_t> slots_;  // the numbers of lists, by what they end with
    std::vector<int32_t> above_;
};

}  // namespace splitbrain
