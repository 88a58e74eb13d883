// The order of calls and returns that are known only by their times, as in formats/rows/time_order.py.
#pragma once

#include <algorithm>
#include <map>
#include <tuple>
#include <unordered_map>

#include "../../splitbrain/support/ordered_tasks.hpp"
#include "rows.hpp"

namespace splitbrain {

struct TimedEvent {
    int64_t time;
    bool is_return;
    int32_t row;

    // By time, then calls before returns, then by row.
    bool operator<(const TimedEvent& other) const {
        if (time != other.time) return time < other.time;
        return is_return != other.is_return ? other.is_return : row < other.row;
    }
};

// Each of the operations has a `client`, a `call` time, and a `ret` time, which is `no_time` if it never returned.
template <class Operations>
class TimeOrder {
public:
    std::vector<TimedEvent> events;
    bool is_order_ambiguous = false;  // Several clients returned and called again at one time.

    TimeOrder(const Operations& operations, const Threads& threads) : operations_(operations) {
        events.reserve(2 * operations_.size());
        // Sorting blocks in parallel usually leaves only the events at their borders out of order.
        const size_t blocks = (operations_.size() + rows_per_block - 1) / rows_per_block;
        run_in_order(
            blocks, threads, [&](Task task) { return presorted_block(task.index * rows_per_block); },
            [&](const std::vector<TimedEvent>& block) { events.insert(events.end(), block.begin(), block.end()); });
        if (!try_insertion_sort(events)) std::sort(events.begin(), events.end());
        for (auto tied = events.begin(), next = tied; tied != events.end(); tied = next) {
            while (next != events.end() && next->time == tied->time) ++next;
            if (next - tied > 1) break_ties(tied, next);
        }
    }

private:
    static constexpr size_t rows_per_block = 4000;

    std::vector<TimedEvent> presorted_block(size_t begin) const {
        const size_t end = std::min(begin + rows_per_block, operations_.size());
        std::vector<TimedEvent> block(2 * (end - begin));
        size_t size = 0;
        for (size_t i = begin; i < end; ++i) {
            block[size++] = {operations_[i].call, false, static_cast<int32_t>(i)};
            if (operations_[i].ret != no_time) block[size++] = {operations_[i].ret, true, static_cast<int32_t>(i)};
        }
        block.resize(size);
        try_insertion_sort(block);
        return block;
    }

    // Most files are ordered by call or by return, so the events are nearly sorted, and insertion sort is fastest.
    // Gives up and returns false if they turn out to be far from sorted.
    static bool try_insertion_sort(std::vector<TimedEvent>& events) {
        size_t moves = 0;
        for (size_t next = 1; next < events.size(); ++next) {
            const TimedEvent event = events[next];
            size_t at = next;
            for (; at && event < events[at - 1]; --at) events[at] = events[at - 1];
            events[at] = event;
            constexpr size_t max_average_moves = 64;
            if ((moves += next - at) > max_average_moves * next) return false;
        }
        return true;
    }

    // Orders events with equal times. Calls precede returns, so that touching operations are concurrent, but each
    // client's events stay sequential. The result has all leading calls, then each client's run from its first return
    // to its last call, then all trailing returns.
    //
    // For example, A returns and calls again, B calls, and C returns. The order is: B calls, A returns, A calls, C
    // returns.
    void break_ties(typename std::vector<TimedEvent>::iterator begin, typename std::vector<TimedEvent>::iterator end) {
        // Fast path: two events of different clients are already in order.
        if (end - begin == 2 && operations_[begin[0].row].client != operations_[begin[1].row].client) return;
        std::unordered_map<int64_t, std::vector<TimedEvent>> by_client;
        for (auto tied = begin; tied != end; ++tied)
            by_client[operations_[static_cast<size_t>(tied->row)].client].push_back(*tied);
        std::vector<TimedEvent> calls, returns;
        std::map<TimedEvent, std::vector<TimedEvent>> middle_runs;  // ordered by each client's earliest event
        for (auto& [client, client_events] : by_client) {
            const TimedEvent earliest = client_events.front();
            std::sort(client_events.begin(), client_events.end(), [this](const TimedEvent& x, const TimedEvent& y) {
                return client_order_key(x) < client_order_key(y);
            });
            const auto is_return = [](const TimedEvent& event) { return event.is_return; };
            const auto first_return = std::find_if(client_events.begin(), client_events.end(), is_return);
            // The position just after the client's last call.
            const auto calls_end = std::find_if_not(client_events.rbegin(), client_events.rend(), is_return).base();
            calls.insert(calls.end(), client_events.begin(), first_return);
            returns.insert(returns.end(), std::max(first_return, calls_end), client_events.end());
            if (first_return < calls_end) middle_runs[earliest].assign(first_return, calls_end);
        }
        is_order_ambiguous |= middle_runs.size() > 1;
        std::sort(calls.begin(), calls.end());
        std::sort(returns.begin(), returns.end());
        begin = std::copy(calls.begin(), calls.end(), begin);
        for (const auto& [earliest, client_events] : middle_runs)
            begin = std::copy(client_events.begin(), client_events.end(), begin);
        std::copy(returns.begin(), returns.end(), begin);
    }

    // The sort key for one client's tied events: returns of earlier calls, then instantaneous operations, then calls.
    // A call that never returns counts as instantaneous.
    std::tuple<int, int32_t, bool> client_order_key(const TimedEvent& event) const {
        const auto& row = operations_[static_cast<size_t>(event.row)];
        if (row.ret == row.call || row.ret == no_time) return {1, event.row, event.is_return};
        return {event.is_return ? 0 : 2, event.row, event.is_return};
    }

    const Operations& operations_;
};

}  // namespace splitbrain
