// Checks read atomic and causal consistency on lists: a reader must not miss a write of a transaction that it sees.
//
// For example, T1 appends to x and y. If T2 reads T1's element in x but an empty y, the violation is the path (T1, T2).
//
// A transaction sees the writers of all elements that it read and, at levels with sessions, its predecessors in its
// session. Under causal consistency, it also sees everything that those saw. For each reader:
//
// 1. List the "suspects": the writers that it missed, although they precede it in a topological order. It cannot see
//    later ones, and an order close to real time leaves few suspects.
// 2. Search backwards through the transactions that it sees. Reaching a suspect is a violation.
//
// `t` is a transaction and `k` a key. A step's version counts from 1. It is 0 for the initial state or an unread
// append, and -1 if unknown. Version v has the writer `writers[version_offsets[k] + v - 1]`, which is negative if
// unknown.
#pragma once

#include <algorithm>
#include <utility>

#include "../../../histories/transactions/_native/columns.hpp"

namespace splitbrain {

struct StepLimitReached {};

class Visibility {
public:
    // `order` lists each transaction after the ones that it sees, and the writers of each list in the order of their
    // versions. `session_predecessor` has -1 for a session's first transaction, and is empty if the level ignores
    // sessions. `max_steps` limits the number of list elements to visit.
    Visibility(const Transactions& history, const ArrayView<uint8_t>& committed, const ArrayView<int32_t>& order,
               const ArrayView<int32_t>& session_predecessor, bool is_transitive, int64_t max_steps)
        : history_(history), committed_(committed), session_predecessor_(session_predecessor),
          is_transitive_(is_transitive), max_steps_(max_steps), rank_(history.outcome.size, -1),
          unread_writers_(history.key_type.size), next_on_path_(history.outcome.size, -1),
          suspected_(history.outcome.size, 0) {
        for (size_t i = 0; i < order.size; ++i) rank_[order[i]] = static_cast<int32_t>(i);
        for (int32_t t = 0; t < history.size(); ++t)
            for (int32_t step = history.steps_begin[t]; step < history.steps_end[t]; ++step)
                if (history.kind[step] == write && !history.version[step] && committed[t])
                    unread_writers_[history.key[step]].push_back(t);
    }

    // A path in which each transaction sees the previous one, but the last misses a write of the first. Empty if none.
    std::vector<int32_t> find_missed_write() {
        for (int32_t t = 0; t < history_.size(); ++t) {
            if (history_.outcome[t] != ok) continue;
            find_later_writers(t);
            if (suspects_.empty()) continue;
            std::vector<int32_t> path = path_to(t);
            for (const int32_t suspect : suspects_) suspected_[suspect] = 0;
            if (!path.empty()) return path;
        }
        return {};
    }

private:
    // Collects in `suspects_` the transactions that precede t in the order, but wrote a version that t missed.
    void find_later_writers(int32_t t) {
        suspects_.clear();
        const auto add_suspect = [&](int32_t writer) {
            if (!suspected_[writer]) {
                suspected_[writer] = 1;
                suspects_.push_back(writer);
            }
        };
        for (int32_t step = history_.steps_begin[t]; step < history_.steps_end[t]; ++step) {
            const int32_t k = history_.key[step], version = history_.version[step];
            if (history_.kind[step] != read || version < 0 || history_.key_type[k] == register_key) continue;
            for (int32_t index = history_.version_offsets[k] + version; index < history_.version_offsets[k + 1];
                 ++index) {
                const int32_t writer = history_.writers[index];
                if (writer < 0 || !committed_[writer] || writer == t) continue;
                if (rank_[writer] > rank_[t]) break;  // The writers of later versions rank higher still.
                add_suspect(writer);
            }
            for (const int32_t writer : unread_writers_[k])
                if (rank_[writer] < rank_[t]) add_suspect(writer);
        }
    }

    // The visibility path from a suspect to t, or an empty one if t sees no suspect.
    // It searches backwards from t, breadth first. A transaction that ranks below all suspects cannot see one.
    std::vector<int32_t> path_to(int32_t t) {
        int32_t min_rank = never;  // INT32_MAX
        for (const int32_t suspect : suspects_) min_rank = std::min(min_rank, rank_[suspect]);
        std::vector<int32_t> touched(1, t), layer(1, t), next_layer, path;
        next_on_path_[t] = t;
        while (!layer.empty() && path.empty()) {
            next_layer.clear();
            for (size_t i = 0; i < layer.size() && path.empty(); ++i) {
                find_seen(layer[i], min_rank);
                for (const int32_t other : seen_) {
                    if (next_on_path_[other] >= 0) continue;
                    next_on_path_[other] = layer[i];
                    touched.push_back(other);
                    if (suspected_[other]) {
                        path.assign(1, other);
                        while (path.back() != t) path.push_back(next_on_path_[path.back()]);
                        break;
                    }
                    next_layer.push_back(other);
                }
            }
            if (!is_transitive_) break;
            layer.swap(next_layer);
        }
        for (const int32_t each : touched) next_on_path_[each] = -1;
        return path;
    }

    // Collects in `seen_` the transactions that t sees directly and whose rank is at least `min_rank`.
    void find_seen(int32_t t, int32_t min_rank) {
        seen_.clear();
        // A transitive search reaches the rest of the session through the direct predecessor.
        int32_t predecessor = session_predecessor_.size ? session_predecessor_[t] : -1;
        while (predecessor >= 0 && rank_[predecessor] >= min_rank) {
            seen_.push_back(predecessor);
            predecessor = is_transitive_ ? -1 : session_predecessor_[predecessor];
        }
        // Only a transaction that returned ok has known reads.
        for (int32_t step = history_.steps_begin[t]; history_.outcome[t] == ok && step < history_.steps_end[t];
             ++step) {
            const int32_t k = history_.key[step], version = history_.version[step], base = history_.version_offsets[k];
            if (history_.kind[step] != read || version <= 0) continue;
            // A read of a list shows all versions up to its own, and a read of a register only one.
            const int32_t oldest = history_.key_type[k] == list_key ? base : base + version - 1;
            for (int32_t index = base + version - 1; index >= oldest; --index) {
                const int32_t writer = history_.writers[index];
                ++steps_;
                if (writer < 0 || !committed_[writer]) continue;
                if (rank_[writer] < min_rank) break;  // The writers of earlier versions rank lower still.
                if (writer != t) seen_.push_back(writer);
            }
        }
        if (steps_ > max_steps_) throw StepLimitReached();
    }

    const Transactions& history_;
    const ArrayView<uint8_t>& committed_;
    const ArrayView<int32_t>& session_predecessor_;
    const bool is_transitive_;
    const int64_t max_steps_;
    int64_t steps_ = 0;
    std::vector<int32_t> rank_;                         // per transaction: its index in the order
    std::vector<std::vector<int32_t>> unread_writers_;  // per key: the writers of its unread appends
    std::vector<int32_t> next_on_path_, suspects_, seen_;
    std::vector<uint8_t> suspected_;
};

}  // namespace splitbrain
