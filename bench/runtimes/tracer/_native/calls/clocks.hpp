// Sleeps, and clock reads that bypass the vDSO.
#pragma once
#include "../go_runtime.hpp"

namespace tracer {

constexpr Time short_sleep_limit = 2 * timer_slack;  // The slack is the 50 microseconds that Linux adds to a timeout.

// Consecutive very short sleeps are a form of polling, so they get longer and longer (../waits.hpp).
inline Wait& short_sleep(Thread& thread, Deadline deadline) {
    Polling polling = std::move(thread.polling);
    Time duration = std::max(deadline.remaining(), pause_after(++polling.short_sleeps));
    Wait& wait = block(thread, deadline_after(duration));
    thread.polling = {/* spins */ 0, polling.short_sleeps, polling.paused};  // `block` has reset these counts.
    note_pause(thread, duration - deadline.remaining(), "slept for a few microseconds");
    return wait;
}

// `remainder` is the address that receives the remaining time if a signal interrupts the sleep.
inline void sleep_until(Thread& thread, Deadline deadline, Word remainder) {
    bool is_short = deadline.time > now() && deadline.remaining() < short_sleep_limit;
    // Go's monitor thread (sysmon) may sleep longer than it asks, which saves ptrace stops.
    Wait& wait = is_sysmon_sleep(thread, deadline) ? park_sysmon(thread)
                 : is_short                     ? short_sleep(thread, deadline)
                                              : block(thread, deadline);
    wait.restart = Restart::with_time_left;
    wait.on_timeout = returning(0);
    wait.on_signal = [=](Thread& thread, Wait& wait) {
        store(thread, remainder, to_timespec(deadline.remaining()));
        interrupt(thread, wait);
    };
}

// nanosleep(duration, remainder)
inline void on_nanosleep(Thread& thread) {
    if (!thread.argument(0)) throw SyscallError{EFAULT};
    sleep_until(thread, deadline_after(load_time(thread, thread.argument(0))), thread.argument(1));
}

// clock_nanosleep(clock, flags, time, remainder)
inline void on_clock_nanosleep(Thread& thread) {
    if (!thread.argument(2)) throw SyscallError{EFAULT};
    Time time = load_time(thread, thread.argument(2));
    if (thread.argument(1) & TIMER_ABSTIME)
        sleep_until(thread, deadline_at(thread.argument(0), time), 0);
    else
        sleep_until(thread, deadline_after(time), thread.argument(3));
}

inline void on_sched_yield(Thread& thread) {
    // The tracer's injected code yields after very many lock calls (../spinning/counters.hpp). Such a yield counts as
    // enough polls to double the thread's pause.
    bool is_from_spin_counter = shared_page->locks_left < 0;
    thread.polling.spins += is_from_spin_counter ? spins_per_doubling : 1;
    // The text names the activity in a warning about long pauses.
    yield_thread(thread, is_from_spin_counter ? "took locks" : "yielded or read the clock").on_timeout = returning(0);
}

// clock_gettime(clock, result)
inline void on_clock_gettime(Thread& thread) {
    store(thread, thread.argument(1), to_timespec(virtual_time_ns(thread.argument(0))));
    set_result(thread, 0);
}

inline void on_gettimeofday(Thread& thread) {
    store(thread, thread.argument(0), to_timeval(virtual_time_ns(CLOCK_REALTIME)));
    store(thread, thread.argument(1), Word{0});  // the time zone: UTC
    set_result(thread, 0);
}

inline void on_time(Thread& thread) {
    time_t seconds = virtual_time_ns(CLOCK_REALTIME) / second;
    store(thread, thread.argument(0), seconds);
    set_result(thread, seconds);
}

}  // namespace tracer
