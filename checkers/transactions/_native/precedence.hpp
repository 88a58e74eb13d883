// Orders and cycles of the precedence graph. precedence.py is the equivalent in Python, and explains the algorithms.
#pragma once

#include <algorithm>
#include <numeric>

#include "../../../histories/transactions/_native/columns.hpp"

namespace splitbrain {

// Adjacency lists in compressed sparse row format.
class Neighbours {
public:
    // `each(add)` must call `add(from, to)` for every edge. It is called twice, and must use the same order.
    template <class Each>
    Neighbours(int32_t nodes, Each each) : first_(static_cast<size_t>(nodes) + 2) {
        each([&](int32_t from, int32_t) { ++first_[from + 2]; });
        std::partial_sum(first_.begin(), first_.end(), first_.begin());
        to_.resize(first_.back());
        each([&](int32_t from, int32_t to) { to_[first_[from + 1]++] = to; });
    }

    int32_t size() const { return static_cast<int32_t>(first_.size()) - 2; }
    const int32_t* begin(int32_t node) const { return to_.data() + first_[node]; }
    const int32_t* end(int32_t node) const { return to_.data() + first_[node + 1]; }

    struct Range {
        const int32_t *first, *last;
        const int32_t* begin() const { return first; }
        const int32_t* end() const { return last; }
    };
    Range of(int32_t node) const { return {begin(node), end(node)}; }

    Neighbours reversed() const {
        return Neighbours(size(), [this](auto add) {
            for (int32_t node = 0; node < size(); ++node)
                for (const int32_t other : of(node)) add(other, node);
        });
    }

private:
    std::vector<uint32_t> first_;
    std::vector<int32_t> to_;
};

struct Pairs {
    Array<int32_t> source, target;
};

struct Graph {
    int32_t transactions = 0, nodes = 0;
    bool split = false;
    std::vector<Pairs> before;
    Pairs overwrites;
    Array<int32_t> call, ret;

    int32_t size() const { return nodes + (split ? transactions : 0); }

    bool is_valid() const {
        if (transactions < 0 || nodes < transactions || nodes > (1 << 29)) return false;
        for (const Array<int32_t>* times : {&call, &ret})
            if (times->size && times->size != static_cast<size_t>(transactions)) return false;
        const auto fits = [](const Pairs& edges, int32_t limit) {
            if (edges.source.size != edges.target.size) return false;
            for (size_t i = 0; i < edges.source.size; ++i)
                if (edges.source[i] < 0 || edges.source[i] >= limit || edges.target[i] < 0 || edges.target[i] >= limit) return false;
            return true;
        };
        for (const Pairs& edges : before)
            if (!fits(edges, transactions)) return false;
        return fits(overwrites, nodes);
    }

    // The direct successors of each node.
    Neighbours successors() const {
        return Neighbours(size(), [this](auto add) {
            const int32_t commit = split ? nodes : 0;
            for (const Pairs& edges : before)
                for (size_t i = 0; i < edges.source.size; ++i) add(commit + edges.source[i], edges.target[i]);
            for (size_t i = 0; i < overwrites.source.size; ++i) {
                const int32_t to = overwrites.target[i];
                add(overwrites.source[i], to < transactions ? commit + to : to);
            }
            for (int32_t t = 0; split && t < transactions; ++t) add(t, nodes + t);
        });
    }
};

// Appends to `late` the commit nodes that are forced past their transaction's return. Returns false on a cycle.
inline bool schedule(const Graph& graph, std::vector<int32_t>& late) {
    const Neighbours after = graph.successors();
    const int32_t size = after.size();
    std::vector<int32_t> waits(size), ready, time;
    for (int32_t node = 0; node < size; ++node)
        for (const int32_t other : after.of(node)) ++waits[other];
    ready.reserve(size);
    for (int32_t node = 0; node < size; ++node)
        if (!waits[node]) ready.push_back(node);
    time.assign(size, -1);
    std::copy(graph.call.begin(), graph.call.end(), time.begin());
    for (size_t next = 0; next < ready.size(); ++next) {
        const int32_t node = ready[next], now = time[node];
        for (const int32_t other : after.of(node)) {
            if (time[other] < now) time[other] = now;
            if (!--waits[other]) ready.push_back(other);
        }
    }
    if (ready.size() < static_cast<size_t>(size)) return false;
    const int32_t begin = graph.split ? graph.nodes : 0;
    for (size_t t = 0; t < graph.ret.size; ++t)
        if (time[begin + t] > graph.ret[t]) late.push_back(begin + static_cast<int32_t>(t));
    return true;
}

// The strongly connected component of each node, or -1 if the component has only that node (Tarjan 1972).
inline std::vector<int32_t> components(const Neighbours& after) {
    const int32_t size = after.size();
    std::vector<int32_t> index(size), low(size), found(size, -1), stack, path;
    std::vector<const int32_t*> next(size);
    std::vector<uint8_t> done(size);
    int32_t count = 0, component = 0;
    const auto enter = [&](int32_t node) {
        index[node] = low[node] = ++count;
        next[node] = after.begin(node);
        stack.push_back(node);
        path.push_back(node);
    };
    for (int32_t root = 0; root < size; ++root) {
        if (index[root]) continue;
        enter(root);
        while (!path.empty()) {
            const int32_t node = path.back();
            if (next[node] != after.end(node)) {
                const int32_t other = *next[node]++;
                if (!index[other])
                    enter(other);
                else if (!done[other] && index[other] < low[node])
                    low[node] = index[other];
                continue;
            }
            path.pop_back();
            if (!path.empty()) low[path.back()] = std::min(low[path.back()], low[node]);
            if (low[node] < index[node]) continue;
            const bool alone = stack.back() == node;
            for (int32_t other = -1; other != node;) {
                other = stack.back();
                stack.pop_back();
                done[other] = 1;
                if (!alone) found[other] = component;
            }
            component += !alone;
        }
    }
    return found;
}

// A short cycle: the shortest, unless finding it takes more steps than allowed. Empty if there is none.
inline std::vector<int32_t> cycle(const Graph& graph, int64_t allowed) {
    const Neighbours after = graph.successors();
    const std::vector<int32_t> component = components(after);
    std::vector<int32_t> seen(after.size(), -1), before(after.size()), best, layer, reached;
    int64_t steps = 0;
    for (int32_t start = 0; start < after.size(); ++start) {
        if (component[start] < 0) continue;
        layer.assign(1, start);
        seen[start] = start;
        for (size_t depth = 1; !layer.empty() && (best.empty() || depth < best.size()); ++depth) {
            reached.clear();
            bool closed = false;
            for (size_t i = 0; i < layer.size() && !closed; ++i)
                for (const int32_t other : after.of(layer[i])) {
                    ++steps;
                    if (other == start) {
                        best.assign(1, layer[i]);
                        while (best.back() != start) best.push_back(before[best.back()]);
                        std::reverse(best.begin(), best.end());
                        reached.clear();
                        closed = true;
                        break;
                    }
                    if (seen[other] != start && component[other] == component[start]) {
                        seen[other] = start, before[other] = layer[i];
                        reached.push_back(other);
                    }
                }
            layer.swap(reached);
        }
        if (!best.empty() && (best.size() == 2 || steps > allowed)) break;
    }
    return best;
}

// A short path that contradicts real time: its last transaction returned before its first was called.
inline std::vector<int32_t> overtaking(const Graph& graph, const Array<int32_t>& late, int64_t allowed) {
    const Neighbours earlier = graph.successors().reversed();
    std::vector<int32_t> seen(earlier.size(), -1), following(earlier.size()), best, layer, reached;
    int64_t steps = 0;
    for (const int32_t end : late) {
        const int32_t limit = graph.ret[graph.split ? end - graph.nodes : end];
        layer.assign(1, end);
        seen[end] = end;
        for (size_t depth = 1; !layer.empty() && (best.empty() || depth + 1 < best.size()); ++depth) {
            reached.clear();
            bool closed = false;
            for (size_t i = 0; i < layer.size() && !closed; ++i)
                for (const int32_t other : earlier.of(layer[i])) {
                    ++steps;
                    if (seen[other] == end) continue;
                    seen[other] = end, following[other] = layer[i];
                    if (other < graph.transactions && graph.call[other] > limit) {
                        best.assign(1, other);
                        while (best.back() != end) best.push_back(following[best.back()]);
                        reached.clear();
                        closed = true;
                        break;
                    }
                    reached.push_back(other);
                }
            layer.swap(reached);
        }
        if (!best.empty() && (best.size() == 2 || steps > allowed)) break;
    }
    return best;
}

// Sorts the transactions topologically by the acyclic `before` edges, staying close to return order.
inline std::vector<int32_t> chronological(const Graph& graph, const Array<int32_t>& ret) {
    const Neighbours earlier(graph.transactions, [&](auto add) {
        for (const Pairs& edges : graph.before)
            for (size_t i = 0; i < edges.source.size; ++i) add(edges.target[i], edges.source[i]);
    });
    std::vector<int32_t> roots(graph.transactions), order, stack;
    std::iota(roots.begin(), roots.end(), 0);
    std::stable_sort(roots.begin(), roots.end(), [&](int32_t a, int32_t b) { return ret[a] < ret[b]; });
    std::vector<uint8_t> seen(graph.transactions);
    order.reserve(roots.size());
    for (const int32_t root : roots) {
        stack.push_back(root);
        while (!stack.empty()) {
            const int32_t node = stack.back();
            if (!seen[node]) {
                seen[node] = 1;
                for (const int32_t other : earlier.of(node))
                    if (!seen[other]) stack.push_back(other);
                continue;
            }
            stack.pop_back();
            if (seen[node] == 1) seen[node] = 2, order.push_back(node);
        }
    }
    return order;
}

}  // namespace splitbrain
