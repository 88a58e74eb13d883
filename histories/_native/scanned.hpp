// Pairs and orders scanned records, as formats/mapping/layout.py and formats/rows/numbering.py do.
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
    EventPairs(const int32_t* owners, const uint8_t* invokes, const int64_t* times, size_t size) {
        struct Owner {
            int32_t open = -1, last = -1;
        };
        std::vector<Owner> states(size ? static_cast<size_t>(*std::max_element(owners, owners + size)) + 1 : 0);
        std::vector<std::pair<int32_t, int32_t>> pairs;
        pairs.reserve(size / 2 + 1024);
        for (int32_t event = 0; static_cast<size_t>(event) < size; ++event) {
            Owner& owner = states.at(static_cast<size_t>(owners[event]));
            require(times[event] != no_time && (owner.last < 0 || times[owner.last] <= times[event]));
            owner.last = event;
            is_sorted &= !event || times[event - 1] <= times[event];
            if (invokes[event]) {
                has_abandoned |= owner.open >= 0;
                owner.open = static_cast<int32_t>(pairs.size());
                pairs.emplace_back(event, -1);
            } else {
                require(owner.open >= 0);
                pairs[static_cast<size_t>(owner.open)].second = event;
                owner.open = -1;
            }
        }
        const auto is_earlier = [&](const auto& x, const auto& y) { return times[x.first] < times[y.first]; };
        if (!is_sorted) std::stable_sort(pairs.begin(), pairs.end(), is_earlier);
        invocations.reserve(pairs.size());
        completions.reserve(pairs.size());
        for (const auto& [invocation, completion] : pairs) invocations.push_back(invocation), completions.push_back(completion);
    }
};

// Columns of operations. `keeps_process` is true where the client continues as the same process.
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
    Processes processes;
    bool coarse;

    explicit OrderedOperations(const Intervals& given) : rows(given.size()), call(rows), ret(given.size(), never), process(given.size()) {
        for (size_t row = 0; row < given.size(); ++row) {
            require(given.calls[row] != no_time && (given.returns[row] == no_time || given.returns[row] >= given.calls[row]));
            processes.see(given.clients[row]);
        }
        const TimeOrder order(given);
        coarse = order.coarse;
        std::vector<int32_t> operation_of(given.size());
        int32_t position = 0, invoked = 0;
        for (const auto& [time, is_return, row] : order.moments) {
            const int64_t client = given.clients[row];
            const int32_t operation = is_return ? operation_of[row] : operation_of[row] = invoked++;
            if (!is_return) {
                rows[operation] = row;
                call[operation] = position;
                process[operation] = processes.take(client, given.lines[row]);
            } else if (given.outcomes[row] != info) {
                ret[operation] = position;
            }
            if (is_return || given.returns[row] == no_time)
                given.keeps_process[row] ? processes.give_back(client, process[operation]) : processes.retire(client);
            ++position;
        }
        for (int64_t& each : process) each = processes.number_of(each);
    }
};

}  // namespace splitbrain
