// Finds dependencies between transactions. dependencies.py is the equivalent in Python, and explains the algorithm.
#pragma once

#include <algorithm>
#include <array>

#include "../../../histories/transactions/_native/columns.hpp"

namespace splitbrain {

class Dependencies {
public:
    explicit Dependencies(const Transactions& given) : given_(given), nodes(given.size()) {
        problems.assign(given.odd.begin(), given.odd.end());
        find_happened();
        replaced_.assign(given.writers.size, 0);
        dirty_.assign(given.ordered.size, never);
        unread_of_.assign(given.ordered.size, -1);
        order_writes();
        look_at_own_writes();
        follow_reads();
        for (Unread& each : unread) link(each);
        sort_problems();
    }

private:
    const Transactions& given_;

public:
    // For one list: the writers of appends that were never read, and the readers of its longest observed version.
    struct Unread {
        int32_t key;
        std::vector<int32_t> writers, readers;
    };

    int32_t nodes;
    std::vector<uint8_t> happened;
    Edges writes, reads, overwrites;
    std::vector<int32_t> problems;
    std::vector<Unread> unread;

private:
    void add_problem(Problem problem, int32_t t, int32_t step) { problems.insert(problems.end(), {problem, t, step}); }

    void find_happened() {
        happened.resize(given_.outcome.size);
        bool unsure = false;
        for (size_t t = 0; t < happened.size(); ++t) {
            happened[t] = given_.outcome[t] == ok;
            unsure = unsure || given_.outcome[t] == info;
        }
        if (!unsure) return;
        for (int32_t k = 0; k < given_.keys(); ++k)
            for (int32_t at = given_.versions[k]; given_.ordered[k] == list && at < given_.versions[k + 1]; ++at) saw(given_.writers[at]);
        for (size_t step = 0; step < given_.kind.size; ++step) {
            const int32_t k = given_.key[step], at = given_.place[step];
            if (given_.kind[step] == read && at > 0 && given_.ordered[k] != list) saw(given_.writers[given_.versions[k] + at - 1]);
        }
    }

    void saw(int32_t writer) {
        if (writer >= 0 && given_.outcome[writer] == info) happened[writer] = 1;
    }

    void order_writes() {
        for (int32_t k = 0; k < given_.keys(); ++k) {
            if (given_.ordered[k] == unordered) continue;
            bool clean = false;
            int32_t before = -1;
            for (int32_t at = given_.versions[k]; at < given_.versions[k + 1]; ++at) {
                const int32_t writer = given_.writers[at];
                if (writer < 0 || !happened[writer]) {
                    if (writer != several && !clean) dirty_[k] = at - given_.versions[k], clean = true;
                    continue;
                }
                if (before != writer && before >= 0) writes.add(before, writer);
                before = writer;
            }
        }
    }

    void look_at_own_writes() {
        std::vector<int32_t> writer(given_.ordered.size, -1), latest(given_.ordered.size, 0);
        for (int32_t t = 0; t < given_.size(); ++t)
            for (int32_t step = given_.first[t]; step < given_.last[t]; ++step) {
                if (given_.kind[step] == read) continue;
                const int32_t k = given_.key[step], at = given_.place[step];
                if (writer[k] == t) {
                    const int32_t before = latest[k];
                    if (before > 0 && happened[t]) replaced_[given_.versions[k] + before - 1] = 1;
                    if (at && (!before || at <= before) && happened[t] && given_.ordered[k] != unordered) add_problem(misplaced, t, step);
                }
                writer[k] = t, latest[k] = at;
                if (!at && happened[t]) {
                    if (unread_of_[k] < 0) unread_of_[k] = static_cast<int32_t>(unread.size()), unread.push_back({k, {}, {}});
                    std::vector<int32_t>& some = unread[unread_of_[k]].writers;
                    if (some.empty() || some.back() != t) some.push_back(t);
                }
            }
        for (const Unread& each : unread) {
            int32_t end = -1;
            for (int32_t at = given_.versions[each.key + 1]; end < 0 && at-- > given_.versions[each.key];)
                if (given_.writers[at] >= 0 && happened[given_.writers[at]]) end = given_.writers[at];
            for (const int32_t t : each.writers)
                if (end >= 0 && t != end) writes.add(end, t);
        }
    }

    // One transaction's reads and writes of a key so far.
    struct Use {
        int32_t by = -1, known = -1, own = 0, own_first = 0, own_last = 0;
    };

    void follow_reads() {
        std::vector<Use> uses(given_.ordered.size);
        for (int32_t t = 0; t < given_.size(); ++t) {
            if (given_.outcome[t] != ok) continue;
            for (int32_t step = given_.first[t]; step < given_.last[t]; ++step) {
                Use& use = uses[given_.key[step]];
                if (use.by != t) use = {t, -1, 0, -1, -1};
                if (given_.kind[step] == read) {
                    if (given_.place[step] >= 0) follow_read(t, step, use);
                    continue;
                }
                if (!use.own++) use.own_first = given_.place[step];
                use.own_last = given_.place[step];
            }
        }
    }

    void follow_read(int32_t t, int32_t step, Use& use) {
        const int32_t k = given_.key[step], at = given_.place[step];
        const bool is_list = given_.ordered[k] == list;
        int32_t outside = at;
        if (use.own) {
            outside = is_list ? at - use.own : use.known;
            if (!at || use.own_last != at || (is_list && use.own_first != outside + 1)) add_problem(internal, t, step);
        }
        if (use.known != -1 && use.known != outside) add_problem(internal, t, step);
        use.known = outside;
        const int32_t version = given_.versions[k] + at;
        if (at) {
            const int32_t writer = given_.writers[version - 1];
            if (at > dirty_[k] || (!is_list && (writer == nobody || (writer >= 0 && !happened[writer])))) find_dirty(t, step);
            if (writer == t) {
                if (use.own_last != at && !wrote_before(t, step)) add_problem(future, t, step);
            } else if (writer >= 0 && happened[writer]) {
                if (replaced_[version - 1]) add_problem(intermediate, t, step);
                reads.add(writer, t);
            }
        }
        if (given_.ordered[k] == unordered) return;
        if (version < given_.versions[k + 1]) {
            const int32_t writer = given_.writers[version];
            if (writer >= 0 && writer != t && happened[writer]) overwrites.add(t, writer);
        } else if (unread_of_[k] >= 0) {
            unread[unread_of_[k]].readers.push_back(t);
        }
    }

    // Whether an earlier step of the transaction wrote the version that this step read.
    bool wrote_before(int32_t t, int32_t step) const {
        for (int32_t s = given_.first[t]; s < step; ++s)
            if (given_.kind[s] != read && given_.key[s] == given_.key[step] && given_.place[s] == given_.place[step]) return true;
        return false;
    }

    void find_dirty(int32_t t, int32_t step) {
        const int32_t k = given_.key[step], at = given_.place[step], base = given_.versions[k];
        bool by_nobody = false, by_aborted = false;
        for (int32_t place = given_.ordered[k] == list ? dirty_[k] : at - 1; place < at; ++place) {
            const int32_t writer = given_.writers[base + place];
            by_nobody = by_nobody || writer == nobody;
            by_aborted = by_aborted || (writer >= 0 && writer != t && !happened[writer]);
        }
        if (by_nobody) add_problem(unwritten, t, step);
        if (by_aborted) add_problem(aborted, t, step);
    }

    void link(Unread& each) {
        const std::vector<int32_t>&readers = each.readers, &writers = each.writers;
        if (writers.size() == 1 || readers.size() <= 1) {
            for (const int32_t reader : readers)
                for (const int32_t writer : writers)
                    if (reader != writer) overwrites.add(reader, writer);
            return;
        }
        std::vector<int32_t> sorted(writers);
        std::sort(sorted.begin(), sorted.end());
        int32_t both = nodes;
        for (const int32_t reader : readers)
            if (reader < both && std::binary_search(sorted.begin(), sorted.end(), reader)) both = reader;
        for (const int32_t reader : readers)
            if (reader != both) overwrites.add(reader, both);
        for (const int32_t writer : writers)
            if (writer != both) overwrites.add(both, writer);
        nodes += both == nodes;
    }

    void sort_problems() {
        std::vector<std::array<int32_t, 3>> sorted(problems.size() / 3);
        for (size_t i = 0; i < sorted.size(); ++i) sorted[i] = {problems[3 * i], problems[3 * i + 1], problems[3 * i + 2]};
        std::sort(sorted.begin(), sorted.end());
        for (size_t i = 0; i < sorted.size(); ++i) std::copy(sorted[i].begin(), sorted[i].end(), problems.begin() + 3 * static_cast<ptrdiff_t>(i));
    }

    std::vector<uint8_t> replaced_;
    std::vector<int32_t> dirty_, unread_of_;
};

}  // namespace splitbrain
