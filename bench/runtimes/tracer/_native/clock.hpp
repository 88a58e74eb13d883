// Virtual time. It is kept in a page that the tracer shares with all programs, of which only one runs at a time.
#pragma once
#include <sys/time.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <ctime>

namespace tracer {

using Time = int64_t;  // nanoseconds
using Word = uint64_t;

constexpr Time microsecond = 1000, millisecond = 1000 * microsecond, second = 1000 * millisecond, never = INT64_MAX;
constexpr Time uptime = 1000 * second;  // the monotonic clock at time 0
constexpr unsigned clock_count = 16;

// The kernel's `struct sigaction`.
struct SignalAction {
    Word handler, flags, restorer, mask;
};

// The vDSO's assembly code in arch/ depends on the offsets of the first seven fields.
struct SharedPage {
    Time now;                   // the running node's time
    int64_t clock_reads_left;   // clock reads until the thread yields
    Time clock_read_cost;       // the duration of a clock read
    Time looped_read_cost;      // its duration in a loop: after 16 reads without a system call
    int64_t clock_reads;        // reads since the last system call
    Word stack_pointer;         // the stack pointer at the latest read
    Time origins[clock_count];  // the value of each clock at time 0
    int64_t locks_left;         // lock calls until the thread yields (spinning/counters.hpp)
    timespec zero_timeout;      // zeros, for calls that must not wait
    Word signals;               // a signal set, as the argument of a call that the tracer injects
    SignalAction action;        // a signal action, for the same purpose
    char path[64];              // a substitute path for a call
};

inline SharedPage* shared_page;

inline Time now() { return shared_page->now; }

inline bool is_wall_clock(clockid_t clock) {
    return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_REALTIME_ALARM ||
           clock == CLOCK_TAI;
}

// A clock's value at time 0. Ids outside the table are CPU-time clocks.
inline Time clock_origin(clockid_t clock) {
    return shared_page->origins[Word(clock) < clock_count ? clock : CLOCK_THREAD_CPUTIME_ID];
}

inline Time virtual_time_ns(clockid_t clock) { return now() + clock_origin(clock); }

// Switch to a node's clocks. `wall_origin` is its wall clock's value at time 0.
inline void set_clocks(Time time, Time wall_origin) {
    shared_page->now = time;
    for (clockid_t clock = 0; clock < clockid_t(clock_count); clock++)
        shared_page->origins[clock] = is_wall_clock(clock) ? wall_origin : uptime;
}

// Resume the CPU-time clocks from these values.
inline void set_cpu_clocks(Time process_time, Time thread_time) {
    shared_page->origins[CLOCK_PROCESS_CPUTIME_ID] = process_time - now();
    shared_page->origins[CLOCK_THREAD_CPUTIME_ID] = thread_time - now();
}

// A point in node time. A deadline set on the wall clock moves when that clock jumps.
struct Deadline {
    Time time = never;
    bool by_wall_clock = false;

    Time remaining() const { return std::max<Time>(0, time - now()); }
};

inline Deadline deadline_after(Time duration) { return {duration == never ? never : now() + duration}; }

// The deadline at which `clock` reads this value.
inline Deadline deadline_at(clockid_t clock, Time clock_value) {
    return clock_value == never ? Deadline{} : Deadline{clock_value - clock_origin(clock), is_wall_clock(clock)};
}

// Convert to nanoseconds, or return -1 for an invalid time. Times after the year 2160 become `never`, to avoid
// overflow.
inline Time from_parts(int64_t seconds, int64_t fraction, Time unit) {
    if (seconds < 0 || fraction < 0 || fraction >= second / unit) return -1;
    return seconds > 6'000'000'000 ? never : seconds * second + fraction * unit;
}

inline Time nanoseconds(timespec time) { return from_parts(time.tv_sec, time.tv_nsec, 1); }
inline Time nanoseconds(timeval time) { return from_parts(time.tv_sec, time.tv_usec, microsecond); }
inline timespec to_timespec(Time time) { return {time / second, time % second}; }
inline timeval to_timeval(Time time) { return {time / second, time % second / microsecond}; }

}  // namespace tracer
