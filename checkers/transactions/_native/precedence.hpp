// Orders and cycles of the precedence graph.
//
// A cycle violates an isolation level. For a real-time level, so does a path back in time. For example, with A -> B,
// A called at 5 and B returned at 3, B cannot commit before 5: `schedule` reports it as late, and `real_time_violation`
// finds the path [A, B]. All times here are positions in the history's event order.
#pragma once

#include <algorithm>
#include <numeric>

#include "../../../histories/transactions/_native/columns.hpp"

namespace splitbrain {

// Adjacency lists in compressed sparse row format.
class Adjacency {
public:
    // `for_each_edge(add)` must call `add(from, to)` for every edge. It is called twice, and must use the same order.
    template <class ForEachEdge>
    Adjacency(int32_t nodes, ForEachEdge for_each_edge) : offsets_(static_cast<size_t>(nodes) + 2) {
        // The counts are shifted by 2, so that `offsets_[from + 1]` serves as a cursor and ends as the next offset.
        for_each_edge([&](int32_t from, int32_t) { ++offsets_[from + 2]; });
        std::partial_sum(offsets_.begin(), offsets_.end(), offsets_.begin());
        targets_.resize(offsets_.back());
        for_each_edge([&](int32_t from, int32_t to) { targets_[offsets_[from + 1]++] = to; });
    }

    int32_t size() const { return static_cast<int32_t>(offsets_.size()) - 2; }
    const int32_t* begin(int32_t node) const { return targets_.data() + offsets_[node]; }
    const int32_t* end(int32_t node) const { return targets_.data() + offsets_[node + 1]; }

    struct Range {
        const int32_t *first, *last;
        const int32_t* begin() const { return first; }
        const int32_t* end() const { return last; }
    };
    Range of(int32_t node) const { return {begin(node), end(node)}; }

    Adjacency reversed() const {
        return Adjacency(size(), [this](auto add) {
            for (int32_t node = 0; node < size(); ++node)
                for (const int32_t other : of(node)) add(other, node);
        });
    }

private:
    std::vector<uint32_t> offsets_;
    std::vector<int32_t> targets_;
};

struct EdgesView {
    ArrayView<int32_t> source, target;
};

// Nodes are the transactions, followed by hubs: auxiliary nodes that join many readers to many writers.
//
// For snapshot isolation the graph is `split`: transaction t starts at node t and commits at node `nodes + t`. A
// dependency then leads from a commit to a start, and an rw edge from a reader's start to the commit that it missed.
struct Graph {
    static constexpr int32_t max_nodes = 1 << 29;  // so that node numbers fit into 32 bits after splitting

    int32_t transactions = 0, nodes = 0;
    bool split = false;
    std::vector<EdgesView> dependencies;  // write-write, write-read and session edges
    EdgesView rw_edges;                   // anti-dependencies
    ArrayView<int32_t> call, ret;         // event positions; empty if the level ignores real time

    int32_t size() const { return nodes + (split ? transactions : 0); }

    bool is_valid() const {
        if (transactions < 0 || nodes < transactions || nodes > max_nodes) return false;
        for (const ArrayView<int32_t>* times : {&call, &ret})
            if (times->size && times->size != static_cast<size_t>(transactions)) return false;
        const auto are_in_range = [](const EdgesView& edges, int32_t limit) {
            if (edges.source.size != edges.target.size) return false;
            for (size_t i = 0; i < edges.source.size; ++i)
                if (edges.source[i] < 0 || edges.source[i] >= limit || edges.target[i] < 0 || edges.target[i] >= limit)
                    return false;
            return true;
        };
        for (const EdgesView& edges : dependencies)
            if (!are_in_range(edges, transactions)) return false;
        return are_in_range(rw_edges, nodes);
    }

    // The direct successors of each node.
    Adjacency successors() const {
        return Adjacency(size(), [this](auto add) {
            const int32_t commit_offset = split ? nodes : 0;
            for (const EdgesView& edges : dependencies)
                for (size_t i = 0; i < edges.source.size; ++i) add(commit_offset + edges.source[i], edges.target[i]);
            for (size_t i = 0; i < rw_edges.source.size; ++i) {
                const int32_t to = rw_edges.target[i];
                add(rw_edges.source[i], to < transactions ? commit_offset + to : to);  // Hubs are not split.
            }
            for (int32_t t = 0; split && t < transactions; ++t) add(t, nodes + t);  // A start precedes its commit.
        });
    }
};

// Appends to `late` the commit nodes that are forced past their transaction's return. Returns false on a cycle.
//
// This is a topological sort (Kahn 1962): a node is ready once all its predecessors are, which never happens on a
// cycle. It also gives each node its earliest time, the latest call among the node and its ancestors. Only start nodes
// have a call. No order lets a node happen earlier, and these times respect every edge. So a valid order exists if and
// only if there is no cycle and no commit is late.
inline bool schedule(const Graph& graph, std::vector<int32_t>& late) {
    const Adjacency successors = graph.successors();
    const int32_t size = successors.size();
    std::vector<int32_t> in_degree(size), ready, time;
    for (int32_t node = 0; node < size; ++node)
        for (const int32_t other : successors.of(node)) ++in_degree[other];
    ready.reserve(size);
    for (int32_t node = 0; node < size; ++node)
        if (!in_degree[node]) ready.push_back(node);
    time.assign(size, -1);
    std::copy(graph.call.begin(), graph.call.end(), time.begin());
    for (size_t next = 0; next < ready.size(); ++next) {
        const int32_t node = ready[next], now = time[node];
        for (const int32_t other : successors.of(node)) {
            if (time[other] < now) time[other] = now;
            if (!--in_degree[other]) ready.push_back(other);
        }
    }
    if (ready.size() < static_cast<size_t>(size)) return false;
    const int32_t commit_offset = graph.split ? graph.nodes : 0;
    for (size_t t = 0; t < graph.ret.size; ++t)
        if (time[commit_offset + t] > graph.ret[t]) late.push_back(commit_offset + static_cast<int32_t>(t));
    return true;
}

// The strongly connected component of each node, or -1 if the component has only that node (Tarjan 1972).
inline std::vector<int32_t> components(const Adjacency& successors) {
    const int32_t size = successors.size();
    std::vector<int32_t> index(size), low(size), component_of(size, -1), stack, path;
    std::vector<const int32_t*> next(size);
    std::vector<uint8_t> done(size);
    int32_t count = 0, component = 0;
    const auto enter = [&](int32_t node) {
        index[node] = low[node] = ++count;
        next[node] = successors.begin(node);
        stack.push_back(node);
        path.push_back(node);
    };
    for (int32_t root = 0; root < size; ++root) {
        if (index[root]) continue;
        enter(root);
        while (!path.empty()) {
            const int32_t node = path.back();
            if (next[node] != successors.end(node)) {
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
            const bool is_singleton = stack.back() == node;
            for (int32_t other = -1; other != node;) {
                other = stack.back();
                stack.pop_back();
                done[other] = 1;
                if (!is_singleton) component_of[other] = component;
            }
            component += !is_singleton;
        }
    }
    return component_of;
}

// A short cycle: the shortest, unless finding it takes more steps than allowed. Empty if there is none.
// It runs a breadth-first search from each node, within that node's component. No edge may lead from a node to itself.
inline std::vector<int32_t> short_cycle(const Graph& graph, int64_t max_steps) {
    const Adjacency successors = graph.successors();
    const std::vector<int32_t> component = components(successors);
    std::vector<int32_t> seen(successors.size(), -1), parent(successors.size()), best, layer, next_layer;
    int64_t steps = 0;
    for (int32_t start = 0; start < successors.size(); ++start) {
        if (component[start] < 0) continue;
        layer.assign(1, start);
        seen[start] = start;  // Each search marks nodes with its own start, so `seen` needs no reset.
        // Search only as deep as a shorter cycle is possible.
        for (size_t depth = 1; !layer.empty() && (best.empty() || depth < best.size()); ++depth) {
            next_layer.clear();
            bool is_found = false;
            for (size_t i = 0; i < layer.size() && !is_found; ++i)
                for (const int32_t other : successors.of(layer[i])) {
                    ++steps;
                    if (other == start) {
                        best.assign(1, layer[i]);
                        while (best.back() != start) best.push_back(parent[best.back()]);
                        std::reverse(best.begin(), best.end());
                        next_layer.clear();
                        is_found = true;
                        break;
                    }
                    if (seen[other] != start && component[other] == component[start]) {
                        seen[other] = start;
                        parent[other] = layer[i];
                        next_layer.push_back(other);
                    }
                }
            layer.swap(next_layer);
        }
        if (!best.empty() && (best.size() == 2 || steps > max_steps)) break;  // No cycle has fewer than 2 nodes.
    }
    return best;
}

// A short path that contradicts real time: its last transaction returned before its first was called.
// It searches backwards from each late node of `schedule`, breadth first. The path is the shortest, unless finding it
// takes more steps than allowed.
inline std::vector<int32_t> real_time_violation(const Graph& graph, const ArrayView<int32_t>& late, int64_t max_steps) {
    const Adjacency predecessors = graph.successors().reversed();
    std::vector<int32_t> seen(predecessors.size(), -1), next_on_path(predecessors.size()), best, layer, next_layer;
    int64_t steps = 0;
    for (const int32_t end : late) {
        const int32_t limit = graph.ret[graph.split ? end - graph.nodes : end];
        layer.assign(1, end);
        seen[end] = end;  // Each search marks nodes with its own end, so `seen` needs no reset.
        for (size_t depth = 1; !layer.empty() && (best.empty() || depth + 1 < best.size()); ++depth) {
            next_layer.clear();
            bool is_found = false;
            for (size_t i = 0; i < layer.size() && !is_found; ++i)
                for (const int32_t other : predecessors.of(layer[i])) {
                    ++steps;
                    if (seen[other] == end) continue;
                    seen[other] = end;
                    next_on_path[other] = layer[i];
                    if (other < graph.transactions && graph.call[other] > limit) {
                        best.assign(1, other);
                        while (best.back() != end) best.push_back(next_on_path[best.back()]);
                        next_layer.clear();
                        is_found = true;
                        break;
                    }
                    next_layer.push_back(other);
                }
            layer.swap(next_layer);
        }
        if (!best.empty() && (best.size() == 2 || steps > max_steps)) break;  // No path has fewer than 2 nodes.
    }
    return best;
}

// Sorts the transactions topologically by the acyclic `dependencies`, staying close to return order.
inline std::vector<int32_t> topological_order(const Graph& graph, const ArrayView<int32_t>& ret) {
    const Adjacency predecessors(graph.transactions, [&](auto add) {
        for (const EdgesView& edges : graph.dependencies)
            for (size_t i = 0; i < edges.source.size; ++i) add(edges.target[i], edges.source[i]);
    });
    std::vector<int32_t> roots(graph.transactions), order, stack;
    std::iota(roots.begin(), roots.end(), 0);
    std::stable_sort(roots.begin(), roots.end(), [&](int32_t a, int32_t b) { return ret[a] < ret[b]; });
    enum : uint8_t { unvisited, expanded, emitted };
    std::vector<uint8_t> seen(graph.transactions);
    order.reserve(roots.size());
    // A depth-first search emits each transaction after its predecessors.
    for (const int32_t root : roots) {
        stack.push_back(root);
        while (!stack.empty()) {
            const int32_t node = stack.back();
            if (!seen[node]) {
                seen[node] = expanded;
                for (const int32_t other : predecessors.of(node))
                    if (!seen[other]) stack.push_back(other);
                continue;
            }
            stack.pop_back();
            if (seen[node] == expanded) {
                seen[node] = emitted;
                order.push_back(node);
            }
        }
    }
    return order;
}

}  // namespace splitbrain
