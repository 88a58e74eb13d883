// Checks that a transaction sees all writes of the transactions that it sees. visibility.py is the equivalent in
// Python, and explains the algorithm.
#pragma once

#include <algorithm>
#include <utility>

#include "../../../histories/transactions/_native/columns.hpp"

namespace splitbrain {

struct TooLong {};

class Visibility {
public:
    // `order` lists each transaction after the ones that it sees. `previous` is empty if the level ignores sessions.
    Visibility(const Transactions& given, const Array<uint8_t>& happened, const Array<int32_t>& order,
               const Array<int32_t>& previous, bool closed, int64_t allowed)
        : given_(given), happened_(happened), previous_(previous), closed_(closed), allowed_(allowed), rank_(given.outcome.size, -1),
          unread_(given.ordered.size), following_(given.outcome.size, -1), suspected_(given.outcome.size, 0) {
        for (size_t i = 0; i < order.size; ++i) rank_[order[i]] = static_cast<int32_t>(i);
        for (int32_t t = 0; t < given.size(); ++t)
            for (int32_t step = given.first[t]; step < given.last[t]; ++step)
                if (given.kind[step] == write && !given.place[step] && happened[t]) unread_[given.key[step]].push_back(t);
    }

    // A path in which each transaction sees the previous one, but the last misses a write of the first. Empty if none.
    std::vector<int32_t> missed() {
        for (int32_t t = 0; t < given_.size(); ++t) {
            if (given_.outcome[t] != ok) continue;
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
        const auto suspect = [&](int32_t writer) {
            if (!suspected_[writer]) suspected_[writer] = 1, suspects_.push_back(writer);
        };
        for (int32_t step = given_.first[t]; step < given_.last[t]; ++step) {
            const int32_t k = given_.key[step], at = given_.place[step];
            if (given_.kind[step] != read || at < 0 || given_.ordered[k] == unordered) continue;
            for (int32_t version = given_.versions[k] + at; version < given_.versions[k + 1]; ++version) {
                const int32_t writer = given_.writers[version];
                if (writer < 0 || !happened_[writer] || writer == t) continue;
                if (rank_[writer] > rank_[t]) break;
                suspect(writer);
            }
            for (const int32_t writer : unread_[k])
                if (rank_[writer] < rank_[t]) suspect(writer);
        }
    }

    // The visibility path from a suspect to t, or an empty one if t sees no suspect.
    std::vector<int32_t> path_to(int32_t t) {
        int32_t least = never;
        for (const int32_t suspect : suspects_) least = std::min(least, rank_[suspect]);
        std::vector<int32_t> touched(1, t), layer(1, t), reached, path;
        following_[t] = t;
        while (!layer.empty() && path.empty()) {
            reached.clear();
            for (size_t i = 0; i < layer.size() && path.empty(); ++i) {
                find_seen(layer[i], least);
                for (const int32_t other : seen_) {
                    if (following_[other] >= 0) continue;
                    following_[other] = layer[i];
                    touched.push_back(other);
                    if (suspected_[other]) {
                        path.assign(1, other);
                        while (path.back() != t) path.push_back(following_[path.back()]);
                        break;
                    }
                    reached.push_back(other);
                }
            }
            if (!closed_) break;
            layer.swap(reached);
        }
        for (const int32_t each : touched) following_[each] = -1;
        return path;
    }

    // Collects in `seen_` the transactions that t sees directly and whose rank is at least `least`.
    void find_seen(int32_t t, int32_t least) {
        seen_.clear();
        int32_t before = previous_.size ? previous_[t] : -1;
        for (; before >= 0 && rank_[before] >= least; before = closed_ ? -1 : previous_[before]) seen_.push_back(before);
        for (int32_t step = given_.first[t]; given_.outcome[t] == ok && step < given_.last[t]; ++step) {
            const int32_t k = given_.key[step], at = given_.place[step], base = given_.versions[k];
            if (given_.kind[step] != read || at <= 0) continue;
            const int32_t end = given_.ordered[k] == list ? base : base + at - 1;
            for (int32_t version = base + at - 1; version >= end; --version) {
                const int32_t writer = given_.writers[version];
                ++steps_;
                if (writer < 0 || !happened_[writer]) continue;
                if (rank_[writer] < least) break;
                if (writer != t) seen_.push_back(writer);
            }
        }
        if (steps_ > allowed_) throw TooLong();
    }

    const Transactions& given_;
    const Array<uint8_t>& happened_;
    const Array<int32_t>& previous_;
    const bool closed_;
    const int64_t allowed_;
    int64_t steps_ = 0;
    std::vector<int32_t> rank_;
    std::vector<std::vector<int32_t>> unread_;
    std::vector<int32_t> following_, suspects_, seen_;
    std::vector<uint8_t> suspected_;
};

}  // namespace splitbrain
