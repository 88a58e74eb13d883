// The order of calls and returns that are known only by their times, as in formats/rows/time_order.py.
#pragma once

#include <algorithm>
#include <map>
#include <tuple>
#include <unordered_map>

#include "rows.hpp"

namespace splitbrain {

struct Moment {
    int64_t time;
    bool is_return;
    int32_t row;

    bool operator<(const Moment& other) const {
        if (time != other.time) return time < other.time;
        return is_return != other.is_return ? other.is_return : row < other.row;
    }
};

// Each of the operations has a `client`, a `call` and a `ret`.
template <class Operations>
class TimeOrder {
public:
    std::vector<Moment> moments;
    bool coarse = false;

    explicit TimeOrder(const Operations& given) : given_(given) {
        moments.reserve(2 * given_.size());
        for (size_t i = 0; i < given_.size(); ++i) {
            moments.push_back({given_[i].call, false, static_cast<int32_t>(i)});
            if (given_[i].ret != no_time) moments.push_back({given_[i].ret, true, static_cast<int32_t>(i)});
        }
        sort(moments);
        for (auto tied = moments.begin(), next = tied; tied != moments.end(); tied = next) {
            while (next != moments.end() && next->time == tied->time) ++next;
            if (next - tied > 1) untie(tied, next);
        }
    }

private:
    // Most files are ordered by call or by return, so the events are nearly sorted, and insertion sort is fastest.
    static void sort(std::vector<Moment>& moments) {
        size_t moves = 0;
        for (size_t next = 1; next < moments.size(); ++next) {
            const Moment moment = moments[next];
            size_t at = next;
            for (; at && moment < moments[at - 1]; --at) moments[at] = moments[at - 1];
            moments[at] = moment;
            if ((moves += next - at) > 64 * next) return std::sort(moments.begin(), moments.end());
        }
    }

    // Orders events with equal times, as time_order.py does.
    void untie(typename std::vector<Moment>::iterator begin, typename std::vector<Moment>::iterator end) {
        if (end - begin == 2 && given_[begin[0].row].client != given_[begin[1].row].client) return;
        std::unordered_map<int64_t, std::vector<Moment>> by_client;
        for (auto tied = begin; tied != end; ++tied) by_client[given_[static_cast<size_t>(tied->row)].client].push_back(*tied);
        std::vector<Moment> calls, returns;
        std::map<Moment, std::vector<Moment>> again;
        for (auto& [client, own] : by_client) {
            const Moment earliest = own.front();
            std::sort(own.begin(), own.end(), [this](const Moment& x, const Moment& y) { return step(x) < step(y); });
            const auto is_return = [](const Moment& moment) { return moment.is_return; };
            const auto first = std::find_if(own.begin(), own.end(), is_return);
            const auto last = std::find_if_not(own.rbegin(), own.rend(), is_return).base();
            calls.insert(calls.end(), own.begin(), first);
            returns.insert(returns.end(), std::max(first, last), own.end());
            if (first < last) again[earliest].assign(first, last);
        }
        coarse |= again.size() > 1;
        std::sort(calls.begin(), calls.end());
        std::sort(returns.begin(), returns.end());
        begin = std::copy(calls.begin(), calls.end(), begin);
        for (const auto& [earliest, own] : again) begin = std::copy(own.begin(), own.end(), begin);
        std::copy(returns.begin(), returns.end(), begin);
    }

    // The sort key for one client's tied events: returns of earlier calls, then instantaneous operations, then calls.
    std::tuple<int, int32_t, bool> step(const Moment& moment) const {
        const auto& row = given_[static_cast<size_t>(moment.row)];
        if (row.ret == row.call || row.ret == no_time) return {1, moment.row, moment.is_return};
        return {moment.is_return ? 0 : 2, moment.row, moment.is_return};
    }

    const Operations& given_;
};

}  // namespace splitbrain
