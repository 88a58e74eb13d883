// Decides many keys in one call. A call from Python for each key would take longer than most decisions.
#pragma once

#include <vector>

#include "search.hpp"
#include "strings.hpp"
#include "tighten.hpp"
#include "verify.hpp"
#include "zones.hpp"

namespace splitbrain {

// The results for the keys so far, a column for each field of `Decision` in kernel.py. All orders are verified.
class Decisions {
public:
    // `searched`: whether the linear-time engine did not apply. `configurations`: the number that the search visited.
    // `rows`: all linearizations, concatenated. `ends`: the end of each key's linearization in `rows`.
    std::vector<int32_t> outcomes, searched, configurations, ends, rows;

    // Checks a register. `history_rows` maps its operations to their rows in the history.
    void add(const Register& columns, const int32_t* history_rows, const Options& options, Meter& meter) {
        SearchResult result;
        const bool is_searched = !decide_by_zones(columns, meter, result);
        if (is_searched) search(columns, options, meter, result);
        // If the order fails the independent check, the result is inconclusive.
        if (result.outcome == Outcome::valid &&
            !is_linearization(columns, result.order.data(), result.order.size(), meter))
            result.outcome = Outcome::unknown;
        record(result, is_searched, history_rows);
    }

    // Checks the string in a range of rows. The outcome is valid or unknown; Python decides the unknown ones.
    void add(const StringHistory& history, int32_t begin, int32_t size, Meter& meter) {
        SearchResult result;
        StringColumns columns;
        bool needs_search = false;
        if (history.read(begin, size, columns, meter)) {
            StringChecker engine(columns, meter);
            // The linear-time engine applies if each text is nonempty and written only once.
            needs_search = !engine.applies();
            if (!needs_search && engine.run()) {
                result.outcome = Outcome::valid;
                result.order = std::move(engine.order);
            }
        }
        record(result, needs_search, history.rows + begin);
    }

    // Appends the decisions for the following keys.
    void append(const Decisions& next) {
        const auto offset = static_cast<int32_t>(rows.size());
        for (const auto column : {&Decisions::rows, &Decisions::outcomes, &Decisions::searched,
                                  &Decisions::configurations})
            (this->*column).insert((this->*column).end(), (next.*column).begin(), (next.*column).end());
        for (const int32_t end : next.ends) ends.push_back(offset + end);
    }

private:
    // Tries Gibbons & Korach's linear-time check, which needs uniquely written values. Returns whether it applied.
    static bool decide_by_zones(const Register& columns, Meter& meter, SearchResult& result) {
        Zones zones(columns, meter);
        const ZonesOutcome outcome = zones.run();
        if (outcome == ZonesOutcome::inapplicable) return false;
        result.outcome = outcome == ZonesOutcome::valid ? Outcome::valid : Outcome::invalid;
        result.order = std::move(zones.order);
        return true;
    }

    // Runs the WGL search, after dropping unobserved operations and narrowing the intervals.
    static void search(const Register& columns, const Options& options, Meter& meter, SearchResult& result) {
        const Tightened tightened(columns, meter);
        // `kept` has the original indices of the remaining operations, and `gather` selects these from a column.
        const auto kind = gather(columns.kind, tightened.kept);
        const auto expected = gather(columns.expected, tightened.kept),
                   written = gather(columns.written, tightened.kept);
        const Times times{static_cast<int32_t>(tightened.kept.size()), tightened.call.data(), tightened.ret.data()};
        const Register simplified{times, kind.data(), expected.data(), written.data(), columns.values, columns.initial};
        const auto make_model = [&](const Events& events) { return RegisterModel(simplified, events, meter); };
        search_events(times, make_model, options, meter, result);
        result.order = gather(tightened.kept.data(), result.order);
    }

    void record(const SearchResult& result, bool is_searched, const int32_t* history_rows) {
        if (result.outcome == Outcome::valid)
            for (const int32_t operation : result.order) rows.push_back(history_rows[operation]);
        outcomes.push_back(static_cast<int32_t>(result.outcome));
        searched.push_back(is_searched);
        // The count saturates at `never`, which is INT32_MAX.
        configurations.push_back(static_cast<int32_t>(std::min<uint64_t>(result.configurations, never)));
        ends.push_back(static_cast<int32_t>(rows.size()));
    }
};

}  // namespace splitbrain
