// Finds Adya's write-write (ww), write-read (wr) and read-write (rw) dependencies, and the anomalies of single steps. A
// register has no known version order, so it yields only wr edges.
//
// An append that was never read comes after all elements that were read, because every read shows a prefix of the list.
// Failed transactions are left out, and so are transactions of unknown outcome whose writes were never read.
//
// For example, A appends 1, B appends 2, C reads [1] and D reads [1, 2]. The edges are A -> B (ww), A -> C and B -> D
// (wr), and C -> B (rw). A "problem" is an anomaly in one step, such as an aborted read.
//
// `t` is a transaction and `k` a key. A step's version counts from 1. It is 0 for the initial state or an unread
// append, and -1 if unknown. Version v has the writer `writers[version_offsets[k] + v - 1]`, which is negative if there
// is none or it is ambiguous.
#pragma once

#include <algorithm>
#include <array>

#include "../../../histories/transactions/_native/columns.hpp"

namespace splitbrain {

class Dependencies {
public:
    explicit Dependencies(const Transactions& history) : history_(history), nodes(history.size()) {
        problems.assign(history.anomalies.begin(), history.anomalies.end());  // found while reading the file
        find_committed();
        is_intermediate_.assign(history.writers.size, 0);
        clean_versions_.assign(history.key_type.size, never);  // INT32_MAX: all versions are clean so far.
        unread_of_.assign(history.key_type.size, -1);
        order_writes();
        check_own_writes();
        follow_reads();
        for (UnreadAppends& appends : unread) link_unread(appends);
        sort_problems();
    }

private:
    const Transactions& history_;

public:
    // For one list: the writers of appends that were never read, and the readers of its longest observed version.
    struct UnreadAppends {
        int32_t key;
        std::vector<int32_t> writers, readers;
    };

    int32_t nodes;  // the number of transactions plus hubs (see `link_unread`)
    std::vector<uint8_t> committed;
    Edges ww_edges, wr_edges, rw_edges;
    std::vector<int32_t> problems;  // flat (Problem, transaction, step) triples, sorted
    std::vector<UnreadAppends> unread;

private:
    void add_problem(Problem problem, int32_t t, int32_t step) { problems.insert(problems.end(), {problem, t, step}); }

    // A transaction committed if it returned ok, or if its outcome is unknown (info) and one of its writes was read.
    void find_committed() {
        committed.resize(history_.outcome.size);
        bool has_indeterminate = false;
        for (size_t t = 0; t < committed.size(); ++t) {
            committed[t] = history_.outcome[t] == ok;
            has_indeterminate = has_indeterminate || history_.outcome[t] == info;
        }
        if (!has_indeterminate) return;
        for (int32_t k = 0; k < history_.keys(); ++k) {
            if (history_.key_type[k] != list_key) continue;  // A list has only versions that were read.
            for (int32_t i = history_.version_offsets[k]; i < history_.version_offsets[k + 1]; ++i)
                mark_observed(history_.writers[i]);
        }
        for (size_t step = 0; step < history_.kind.size; ++step) {
            const int32_t k = history_.key[step], version = history_.version[step];
            if (history_.kind[step] == read && version > 0 && history_.key_type[k] != list_key)
                mark_observed(history_.writers[history_.version_offsets[k] + version - 1]);
        }
    }

    void mark_observed(int32_t writer) {
        if (writer >= 0 && history_.outcome[writer] == info) committed[writer] = 1;
    }

    // Adds a ww edge between the committed writers of consecutive versions of each list.
    void order_writes() {
        for (int32_t k = 0; k < history_.keys(); ++k) {
            if (history_.key_type[k] == register_key) continue;
            bool found_dirty = false;
            int32_t previous = -1;
            for (int32_t i = history_.version_offsets[k]; i < history_.version_offsets[k + 1]; ++i) {
                const int32_t writer = history_.writers[i];
                if (writer < 0 || !committed[writer]) {
                    // A version is dirty if it was aborted or never written. One with several writers may be neither.
                    if (writer != ambiguous_writer && !found_dirty) {
                        clean_versions_[k] = i - history_.version_offsets[k];
                        found_dirty = true;
                    }
                    continue;
                }
                if (previous != writer && previous >= 0) ww_edges.add(previous, writer);
                previous = writer;
            }
        }
    }

    // Finds intermediate versions and misordered appends, and orders unread appends after each list's last writer.
    void check_own_writes() {
        // Per key: the transaction and the version of the last write visited.
        std::vector<int32_t> writer(history_.key_type.size, -1), latest(history_.key_type.size, 0);
        for (int32_t t = 0; t < history_.size(); ++t)
            for (int32_t step = history_.steps_begin[t]; step < history_.steps_end[t]; ++step) {
                if (history_.kind[step] == read) continue;
                const int32_t k = history_.key[step], version = history_.version[step];
                if (writer[k] == t) {
                    const int32_t previous = latest[k];
                    if (previous > 0 && committed[t]) is_intermediate_[history_.version_offsets[k] + previous - 1] = 1;
                    // This append was read, but the transaction's previous one is missing or comes later in the list.
                    const bool is_out_of_order = version && (!previous || version <= previous);
                    if (is_out_of_order && committed[t] && history_.key_type[k] != register_key)
                        add_problem(misplaced, t, step);
                }
                writer[k] = t;
                latest[k] = version;
                if (!version && committed[t]) {  // an append that was never read
                    if (unread_of_[k] < 0) {
                        unread_of_[k] = static_cast<int32_t>(unread.size());
                        unread.push_back({k, {}, {}});
                    }
                    std::vector<int32_t>& writers = unread[unread_of_[k]].writers;
                    if (writers.empty() || writers.back() != t) writers.push_back(t);
                }
            }
        for (const UnreadAppends& appends : unread) {
            int32_t last_writer = -1;
            for (int32_t i = history_.version_offsets[appends.key + 1] - 1; i >= history_.version_offsets[appends.key];
                 --i) {
                if (history_.writers[i] < 0 || !committed[history_.writers[i]]) continue;
                last_writer = history_.writers[i];
                break;
            }
            for (const int32_t t : appends.writers)
                if (last_writer >= 0 && t != last_writer) ww_edges.add(last_writer, t);
        }
    }

    // One transaction's reads and writes of a key so far.
    // `external_version` is the version that it saw apart from its own writes, or -1.
    struct KeyAccess {
        int32_t transaction = -1, external_version = -1, own_writes = 0, first_written = 0, last_written = 0;
    };

    // Adds the wr and rw edges of each read in an ok transaction, and records its problems.
    void follow_reads() {
        std::vector<KeyAccess> accesses(history_.key_type.size);
        for (int32_t t = 0; t < history_.size(); ++t) {
            if (history_.outcome[t] != ok) continue;
            for (int32_t step = history_.steps_begin[t]; step < history_.steps_end[t]; ++step) {
                KeyAccess& access = accesses[history_.key[step]];
                if (access.transaction != t) access = {t, -1, 0, -1, -1};
                if (history_.kind[step] == read) {
                    if (history_.version[step] >= 0) follow_read(t, step, access);
                    continue;
                }
                if (!access.own_writes++) access.first_written = history_.version[step];
                access.last_written = history_.version[step];
            }
        }
    }

    void follow_read(int32_t t, int32_t step, KeyAccess& access) {
        const int32_t k = history_.key[step], version = history_.version[step];
        const bool is_list = history_.key_type[k] == list_key;
        // Internal consistency: the read must show the transaction's own writes, on top of one unchanging version.
        int32_t external = version;
        if (access.own_writes) {
            // For example, after two appends of its own, a read of five elements must show them as versions 4 and 5.
            external = is_list ? version - access.own_writes : access.external_version;
            if (!version || access.last_written != version || (is_list && access.first_written != external + 1))
                add_problem(internal, t, step);
        }
        if (access.external_version != -1 && access.external_version != external) add_problem(internal, t, step);
        access.external_version = external;
        const int32_t next_index = history_.version_offsets[k] + version;  // in `writers`, of the next version
        if (version) {
            const int32_t writer = history_.writers[next_index - 1];
            // A read of a list shows all versions up to its own, and a read of a register only one.
            const bool is_dirty = writer == no_writer || (writer >= 0 && !committed[writer]);
            if (version > clean_versions_[k] || (!is_list && is_dirty)) report_dirty_read(t, step);
            if (writer == t) {
                // The read must not show a write that its own transaction makes later.
                if (access.last_written != version && !wrote_before(t, step)) add_problem(future, t, step);
            } else if (writer >= 0 && committed[writer]) {
                if (is_intermediate_[next_index - 1]) add_problem(intermediate, t, step);
                wr_edges.add(writer, t);
            }
        }
        if (history_.key_type[k] == register_key) return;
        // The reader precedes the writer of the next version or, after the last one, those of the unread appends.
        if (next_index < history_.version_offsets[k + 1]) {
            const int32_t writer = history_.writers[next_index];
            if (writer >= 0 && writer != t && committed[writer]) rw_edges.add(t, writer);
        } else if (unread_of_[k] >= 0) {
            unread[unread_of_[k]].readers.push_back(t);
        }
    }

    // Whether an earlier step of the transaction wrote the version that this step read.
    bool wrote_before(int32_t t, int32_t step) const {
        for (int32_t s = history_.steps_begin[t]; s < step; ++s)
            if (history_.kind[s] != read && history_.key[s] == history_.key[step] &&
                history_.version[s] == history_.version[step])
                return true;
        return false;
    }

    void report_dirty_read(int32_t t, int32_t step) {
        const int32_t k = history_.key[step], version = history_.version[step], base = history_.version_offsets[k];
        bool has_unwritten = false, has_aborted = false;
        for (int32_t i = history_.key_type[k] == list_key ? clean_versions_[k] : version - 1; i < version; ++i) {
            const int32_t writer = history_.writers[base + i];
            has_unwritten = has_unwritten || writer == no_writer;
            has_aborted = has_aborted || (writer >= 0 && writer != t && !committed[writer]);
        }
        if (has_unwritten) add_problem(unwritten, t, step);
        if (has_aborted) add_problem(aborted, t, step);
    }

    // Adds rw edges from all readers to all writers. To avoid a quadratic number, they go through a hub: a reader that
    // is also a writer, or else a new node.
    void link_unread(UnreadAppends& appends) {
        const std::vector<int32_t>& readers = appends.readers;
        const std::vector<int32_t>& writers = appends.writers;
        if (writers.size() == 1 || readers.size() <= 1) {
            for (const int32_t reader : readers)
                for (const int32_t writer : writers)
                    if (reader != writer) rw_edges.add(reader, writer);
            return;
        }
        std::vector<int32_t> sorted(writers);
        std::sort(sorted.begin(), sorted.end());
        int32_t hub = nodes;
        for (const int32_t reader : readers)
            if (reader < hub && std::binary_search(sorted.begin(), sorted.end(), reader)) hub = reader;
        for (const int32_t reader : readers)
            if (reader != hub) rw_edges.add(reader, hub);
        for (const int32_t writer : writers)
            if (writer != hub) rw_edges.add(hub, writer);
        nodes += hub == nodes;  // Count the hub if it is a new node.
    }

    void sort_problems() {
        std::vector<std::array<int32_t, 3>> sorted(problems.size() / 3);
        for (size_t i = 0; i < sorted.size(); ++i)
            sorted[i] = {problems[3 * i], problems[3 * i + 1], problems[3 * i + 2]};
        std::sort(sorted.begin(), sorted.end());
        for (size_t i = 0; i < sorted.size(); ++i)
            std::copy(sorted[i].begin(), sorted[i].end(), problems.begin() + 3 * static_cast<ptrdiff_t>(i));
    }

    std::vector<uint8_t> is_intermediate_;  // per version: whether its writer wrote the key again
    // Per key: the number of versions before the first aborted or unwritten one; its index in `unread`, or -1.
    std::vector<int32_t> clean_versions_, unread_of_;
};

}  // namespace splitbrain
