// Sleeps, and clock reads that bypass the vDSO.
#pragma once
#include "../go_runtime.hpp"

namespace tracer {

constexpr Time longest_nap = 2 * timer_slack;

// A nap is a very short sleep. Consecutive naps count as polling, and lengthen like polling pauses (waits.hpp).
inline Wait& nap(Thread& thread, Deadline deadline) {
    Polling polling = std::move(thread.polling);
    Time span = std::max(deadline.left(), pause_after(++polling.naps));
    Wait& wait = block(thread, after(span));
    thread.polling = {0, polling.naps, polling.paused};
    note_pause(thread, span - deadline.left(), "slept for a few microseconds");
    return wait;
}

// `remainder` is the address that receives the remaining time if a signal interrupts the sleep.
inline void sleep_until(Thread& thread, Deadline deadline, Word remainder) {
    bool is_nap = deadline.time > now() && deadline.left() < longest_nap;
    Wait& wait = is_monitor(thread, deadline) ? rest_monitor(thread)
                 : is_nap                     ? nap(thread, deadline)
                                              : block(thread, deadline);
    wait.restart = Restart::with_time_left;
    wait.expired = answering(0);
    wait.interrupted = [=](Thread& thread, Wait& wait) {
        store(thread, remainder, to_timespec(deadline.left()));
        interrupt(thread, wait);
    };
}

inline void on_nanosleep(Thread& thread) {
    if (!thread.argument(0)) throw Refusal{EFAULT};
    sleep_until(thread, after(load_time(thread, thread.argument(0))), thread.argument(1));
}

inline void on_clock_nanosleep(Thread& thread) {
    if (!thread.argument(2)) throw Refusal{EFAULT};
    Time time = load_time(thread, thread.argument(2));
    if (thread.argument(1) & TIMER_ABSTIME)
        sleep_until(thread, when(thread.argument(0), time), 0);
    else
        sleep_until(thread, after(time), thread.argument(3));
}

inline void on_sched_yield(Thread& thread) {
    bool is_counted = page->locks_left < 0;  // spinning/counters.hpp
    thread.polling.spins += is_counted ? spins_per_doubling : 1;
    give_way(thread, is_counted ? "took locks" : "yielded or read the clock").expired = answering(0);
}

inline void on_clock_gettime(Thread& thread) {
    store(thread, thread.argument(1), to_timespec(shown_by(thread.argument(0))));
    answer(thread, 0);
}

inline void on_gettimeofday(Thread& thread) {
    store(thread, thread.argument(0), to_timeval(shown_by(CLOCK_REALTIME)));
    store(thread, thread.argument(1), Word{0});
    answer(thread, 0);
}

inline void on_time(Thread& thread) {
    time_t seconds = shown_by(CLOCK_REALTIME) / second;
    store(thread, thread.argument(0), seconds);
    answer(thread, seconds);
}

}  // namespace tracer
