// The virtual time of a run, which jumps from one event to the next.
#pragma once
#include <memory>
#include <tuple>

#include "functions.hpp"

namespace bench {

class Timers {
public:
    Time now() const { return now_; }

    // Simultaneous events run in the order in which they were scheduled.
    template <class Action>
    void schedule(Time delay, Action action) {
        if (is_closed_) return;
        auto event = std::make_unique<EventOf<Action>>(std::move(action));
        heap_.push_back({saturate(__int128(now_) + delay), next_sequence_++, std::move(event)});
        std::push_heap(heap_.begin(), heap_.end(), is_later);
    }

    // Advance to the next event and run it. If there is none up to `until`, advance to that time and return false.
    bool step(Time until) {
        if (heap_.empty() || heap_[0].time > until) {
            if (until != never) now_ = std::max(now_, until);
            return false;
        }
        std::pop_heap(heap_.begin(), heap_.end(), is_later);
        Entry next = std::move(heap_.back());
        heap_.pop_back();
        now_ = std::max(now_, next.time);
        next.event->run();
        return true;
    }

    // Drop all pending events, and ignore new ones.
    void close() {
        is_closed_ = true;
        std::exchange(heap_, {});
    }

private:
    // Unlike std::function, this can hold move-only Python references.
    struct Event {
        virtual ~Event() = default;
        virtual void run() = 0;
    };

    template <class Action>
    struct EventOf : Event {
        Action action;
        explicit EventOf(Action callback) : action(std::move(callback)) {}
        void run() override { action(); }
    };

    struct Entry {
        Time time;
        uint64_t sequence;
        std::unique_ptr<Event> event;
    };

    std::vector<Entry> heap_;
    Time now_ = 0;
    uint64_t next_sequence_ = 0;
    bool is_closed_ = false;

    static bool is_later(const Entry& one, const Entry& other) {
        return std::tie(one.time, one.sequence) > std::tie(other.time, other.sequence);
    }
};

}  // namespace bench
