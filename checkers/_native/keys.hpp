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
    std::vector<int32_t> outcomes, searched, configurations, ends, rows;

    // `numbers` are the rows of the operations in the history.
    void add(const Register& given, const int32_t* numbers, const Options& options, Meter& meter) {
        Answer answer;
        const bool is_searched = !decide_by_zones(given, meter, answer);
        if (is_searched) search(given, options, meter, answer);
        if (answer.outcome == Outcome::valid && !is_linearization(given, answer.order.data(), answer.order.size(), meter))
            answer.outcome = Outcome::unknown;
        keep(answer, is_searched, numbers);
    }

    void add(const StringHistory& history, int32_t begin, int32_t size, Meter& meter) {
        Answer answer;
        StringColumns given;
        bool needs_search = false;
        if (history.read(begin, size, given, meter)) {
            Strings engine(given, meter);
            needs_search = !engine.applies();
            if (!needs_search && engine.run()) answer.outcome = Outcome::valid, answer.order = std::move(engine.order);
        }
        keep(answer, needs_search, history.rows + begin);
    }

private:
    static bool decide_by_zones(const Register& given, Meter& meter, Answer& answer) {
        Zones zones(given, meter);
        const ZonesOutcome outcome = zones.run();
        if (outcome == ZonesOutcome::inapplicable) return false;
        answer.outcome = outcome == ZonesOutcome::valid ? Outcome::valid : Outcome::invalid;
        answer.order = std::move(zones.order);
        return true;
    }

    static void search(const Register& given, const Options& options, Meter& meter, Answer& answer) {
        const Tightened tight(given, meter);
        const auto kind = picked(given.kind, tight.kept);
        const auto a = picked(given.a, tight.kept), b = picked(given.b, tight.kept);
        const Times times{static_cast<int32_t>(tight.kept.size()), tight.call.data(), tight.ret.data()};
        const Register smaller{times, kind.data(), a.data(), b.data(), given.values, given.initial};
        const auto make = [&](const Events& events) { return RegisterModel(smaller, events, meter); };
        search_events(times, make, options, meter, answer);
        answer.order = picked(tight.kept.data(), answer.order);
    }

    void keep(const Answer& answer, bool is_searched, const int32_t* numbers) {
        if (answer.outcome == Outcome::valid)
            for (const int32_t operation : answer.order) rows.push_back(numbers[operation]);
        outcomes.push_back(static_cast<int32_t>(answer.outcome));
        searched.push_back(is_searched);
        configurations.push_back(static_cast<int32_t>(std::min<uint64_t>(answer.configurations, never)));
        ends.push_back(static_cast<int32_t>(rows.size()));
    }
};

}  // namespace splitbrain
