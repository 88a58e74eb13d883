// Pairs and orders scanned records, as formats/mapping/layout.py and formats/rows/numbering.py do.
// For unsupported input `require` throws, and Python reads the file instead.
#pragma once

#include "time_order.hpp"
#include "processes.hpp"

namespace splitbrain {

// For each operation, the indices of its invocation and of its completion (-1 for none) among the events.
struct EventPairs {
    std::vector<int32_t> invocations, completions;
    bool is_sorted = true;       // The times never decrease.
    bool has_abandoned = false;  // A client invoked an operation while its last one was open.

    // `owners` numbers the clients or the operation ids from 0.
    EventPairs(const int32_t* owners, const uint8_t* is_invocation, const int64_t* times, size_t size) {
        struct Owner {
            int32_t pending_pair = -1, last_event = -1;
        };
        std::vector<Owner> states(size ? static_cast<size_t>(*std::max_element(owners, owners + size)) + 1 : 0);
        std::vector<std::pair<int32_t, int32_t>> pairs;
        pairs.reserve(size / 2 + 1024);  // with a margin for operations that never complete
        for (int32_t event = 0; static_cast<size_t>(event) < size; ++event) {
            Owner& owner = states.at(static_cast<size_t>(owners[event]));
            // Each event needs a time, and one owner's times must not decrease.
            require(times[event] != no_time && (owner.last_event < 0 || times[owner.last_event] <= times[event]));
            owner.last_event = event;
            is_sorted &= !event || times[event - 1] <= times[event];
            if (is_invocation[event]) {
                has_abandoned |= owner.pending_pair >= 0;
                owner.pending_pair = static_cast<int32_t>(pairs.size());
                pairs.emplace_back(event, -1);
            } else {
                require(owner.pending_pair >= 0);
                pairs[static_cast<size_t>(owner.pending_pair)].second = event;
                owner.pending_pair = -1;
            }
        }
        const auto is_earlier = [&](const auto& x, const auto& y) { return times[x.first] < times[y.first]; };
        if (!is_sorted) std::stable_sort(pairs.begin(), pairs.end(), is_earlier);
        invocations.reserve(pairs.size());
        completions.reserve(pairs.size());
        for (const auto& [invocation, completion] : pairs) {
            invocations.push_back(invocation);
            completions.push_back(completion);
        }
    }
};

// Columns of operations. `calls` and `returns` are timestamps, or `no_time` if missing.
// `keeps_process` is true where the client continues as the same process.
struct Intervals {
    const int64_t *clients, *calls, *returns;
    const int32_t* lines;
    const uint8_t *outcomes, *keeps_process;
    size_t count;

    struct Interval {
        int64_t client, call, ret;
    };

    size_t size() const { return count; }
    Interval operator[](size_t row) const { return {clients[row], calls[row], returns[row]}; }
};

// The operations in the order of their calls: their rows, their processes, and the positions of their events.
struct OrderedOperations {
    std::vector<int32_t> rows, call, ret;
    std::vector<int64_t> process;
    ProcessNumbering processes;  // gives each operation an idle process of its client, or a fresh one
    bool is_order_ambiguous;  // Equal timestamps left the order of some events open.

    OrderedOperations(const Intervals& intervals, const Threads& threads)
        : rows(intervals.size()), call(rows), ret(intervals.size(), never), process(intervals.size()) {
        for (size_t row = 0; row < intervals.size(); ++row) {
            require(intervals.calls[row] != no_time &&
                    (intervals.returns[row] == no_time || intervals.returns[row] >= intervals.calls[row]));
            processes.register_client(intervals.clients[row]);
        }
        const TimeOrder order(intervals, threads);  // all calls and returns, sorted by time
        is_order_ambiguous = order.is_order_ambiguous;
        std::vector<int32_t> operation_of(intervals.size());
        int32_t position = 0, next_operation = 0;
        for (const auto& [time, is_return, row] : order.events) {
            const int64_t client = intervals.clients[row];
            if (!is_return) operation_of[row] = next_operation++;
            const int32_t operation = operation_of[row];
            if (!is_return) {
                rows[operation] = row;
                call[operation] = position;
                process[operation] = processes.acquire(client, intervals.lines[row]);
            } else if (intervals.outcomes[row] != info) {  // An unknown outcome (info) never returns.
                ret[operation] = position;
            }
            // After the operation's last event, the client either reuses its process number or gets a fresh one.
            if (is_return || intervals.returns[row] == no_time)
                intervals.keeps_process[row] ? processes.release(client, process[operation]) : processes.retire(client);
            ++position;
        }
        // Fresh processes have had provisional numbers. Their final ones follow the highest client.
        for (int64_t& number : process) number = processes.final_number(number);
    }
};

}  // namespace splitbrain
