// alarm, setitimer and timerfd. A program gets an eventfd in place of a timerfd, and the tracer counts it up.
#pragma once
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include "../waits.hpp"

namespace tracer {

// The time until the timer rings: 0 if it is off, and at least `least` if it is on.
inline Time time_left(const Timer& timer, Time least) {
    return timer.due.time == never ? 0 : std::max(least, timer.due.left());
}

// Counts how often the timer has become due, and sets it for the next time.
inline Word take_expirations(Timer& timer) {
    if (timer.due.time > now()) return 0;
    bool repeats = timer.interval && timer.interval != never;
    Word count = repeats ? (now() - timer.due.time) / timer.interval + 1 : 1;
    timer.due.time = repeats ? timer.due.time + count * timer.interval : never;
    return count;
}

// Rings the timers that are due, and returns the time of the next one.
inline Time ring_timers(Node& node) {
    Time next = never;
    for (Process& process : node.processes) {
        if (take_expirations(process.alarm)) {
            kill(process.id, SIGALRM);
            node.has_signals = true;
        }
        next = std::min(next, process.alarm.due.time);
        for (auto& [descriptor, timer] : process.timers) {
            if (Word count = take_expirations(timer)) check(eventfd_write(*timer.counter, count), "a timer is lost");
            next = std::min(next, timer.due.time);
        }
    }
    return next;
}

inline void set_alarm(Process& process, Time first, Time interval) {
    if (first < 0 || interval < 0) throw Refusal{EINVAL};
    process.alarm.due = after(first ? first : never);
    process.alarm.interval = interval;
}

inline void on_alarm(Thread& thread) {
    answer(thread, (time_left(thread.process.alarm, second) + second / 2) / second);
    set_alarm(thread.process, uint32_t(thread.argument(0)) * second, 0);
}

inline void on_itimer(Thread& thread) {
    if (int(thread.argument(0)) != ITIMER_REAL) return refuse_as_absent(thread, "setitimer for processor time");
    const Timer& alarm = thread.process.alarm;
    itimerval old{to_timeval(alarm.interval), to_timeval(time_left(alarm, microsecond))};
    if (thread.call() == SYS_setitimer) {
        auto wanted = thread.argument(1) ? load<itimerval>(thread, thread.argument(1)) : itimerval{};
        set_alarm(thread.process, nanoseconds(wanted.it_value), nanoseconds(wanted.it_interval));
    }
    store(thread, thread.argument(thread.call() == SYS_setitimer ? 2 : 1), old);
    answer(thread, 0);
}

inline void on_timerfd_create(Thread& thread) {
    static_assert(int(TFD_NONBLOCK) == EFD_NONBLOCK && int(TFD_CLOEXEC) == EFD_CLOEXEC);
    int descriptor = execute(thread, SYS_eventfd2, {{0, 0}});
    if (descriptor < 0) return;
    thread.process.timers[descriptor] = {{}, 0, clockid_t(thread.argument(0)), copy_of(thread, descriptor)};
}

inline void set_timer(Timer& timer, itimerspec wanted, bool is_absolute) {
    Time first = nanoseconds(wanted.it_value), interval = nanoseconds(wanted.it_interval);
    if (first < 0 || interval < 0) throw Refusal{EINVAL};
    if (eventfd_t unread; timer.counter.is_ready(POLLIN)) eventfd_read(*timer.counter, &unread);
    timer.due = !first ? Deadline{} : is_absolute ? when(timer.clock, first) : after(first);
    timer.interval = interval;
}

inline void on_timerfd_time(Thread& thread) {
    auto found = thread.process.timers.find(thread.argument(0));
    if (found == thread.process.timers.end()) return refuse_as_absent(thread, "timerfd_settime on a copied descriptor");
    Timer& timer = found->second;
    itimerspec old{to_timespec(timer.interval), to_timespec(time_left(timer, 1))};
    bool sets = thread.call() == SYS_timerfd_settime;
    if (sets) set_timer(timer, load<itimerspec>(thread, thread.argument(2)), thread.argument(1) & TFD_TIMER_ABSTIME);
    store(thread, thread.argument(sets ? 3 : 1), old);
    answer(thread, 0);
}

inline void on_close(Thread& thread) { thread.process.timers.erase(thread.argument(0)); }

}  // namespace tracer
