// alarm, setitimer, timerfd and POSIX timers. A timerfd is emulated with an eventfd.
#pragma once
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include "signals.hpp"

namespace tracer {

inline pid_t target_thread(const sigevent& event) { return isolation->real_id(event._sigev_un._tid); }

// The time until the timer expires: 0 if it is disarmed, and otherwise at least `minimum`.
inline Time time_left(const Timer& timer, Time minimum) {
    return timer.due.time == never ? 0 : std::max(minimum, timer.due.remaining());
}

// Return the number of new expirations, and re-arm a periodic timer.
inline Word take_expirations(Timer& timer) {
    if (timer.due.time > now()) return 0;
    bool repeats = timer.interval && timer.interval != never;
    Word count = repeats ? (now() - timer.due.time) / timer.interval + 1 : 1;
    timer.due.time = repeats ? timer.due.time + count * timer.interval : never;
    return count;
}

inline void send_timer_signal(Process& process, int id, const sigevent& event) {
    siginfo_t signal{};
    signal.si_signo = event.sigev_signo;
    signal.si_code = SI_TIMER;
    signal.si_timerid = id;
    signal.si_value = event.sigev_value;
    if (event.sigev_notify == SIGEV_THREAD_ID)
        syscall(SYS_rt_tgsigqueueinfo, process.id, target_thread(event), signal.si_signo, &signal);
    else if (event.sigev_notify != SIGEV_NONE)
        syscall(SYS_rt_sigqueueinfo, process.id, signal.si_signo, &signal);
    process.node.has_signals = true;
}

inline bool has_pending_signal(const Process& process, int id, const sigevent& event) {
    bool is_for_thread = event.sigev_notify == SIGEV_THREAD_ID, found = false;
    auto& threads = process.node.threads;
    auto receiver = std::find_if(threads.begin(), threads.end(), [&](const Thread& thread) {
        return &thread.process == &process && (!is_for_thread || thread.id == target_thread(event));
    });
    if (receiver == threads.end()) return false;
    try {
        visit_pending(*receiver, !is_for_thread,
                      [&](const siginfo_t& signal) { found |= signal.si_code == SI_TIMER && signal.si_timerid == id; });
    } catch (Killed) {  // the scheduler is about to notice it
    }
    return found;
}

// A timer has at most one signal pending.
inline void fire_timer(Process& process, int id, Timer& timer, Word expirations) {
    if (has_pending_signal(process, id, timer.event)) {
        timer.overruns += expirations;
        return;
    }
    timer.overruns = expirations - 1;
    send_timer_signal(process, id, timer.event);
}

// Fire the timers that are due, and return the next expiry time.
inline Time fire_timers(Node& node) {
    Time next = never;
    for (Process& process : node.processes) {
        for (auto& [id, timer] : process.timers) {
            if (Word count = take_expirations(timer)) fire_timer(process, id, timer, count);
            next = std::min(next, timer.due.time);
        }
        for (auto& [descriptor, timer] : process.timerfds) {
            if (Word count = take_expirations(*timer))
                check(eventfd_write(*timer->event_fd, count), "a timer cannot be signaled");
            next = std::min(next, timer->due.time);
        }
    }
    return next;
}

inline sigevent alarm_event(int value) {
    sigevent event{};
    event.sigev_notify = SIGEV_SIGNAL;
    event.sigev_signo = SIGALRM;
    event.sigev_value.sival_int = value;
    return event;
}

// Sets a timer, or switches it off if `initial` is 0. A timerfd loses its unread expirations.
inline void set_timer(Timer& timer, Time initial, Time interval, bool is_absolute = false) {
    if (initial < 0 || interval < 0) throw SyscallError{EINVAL};
    if (eventfd_t unread; timer.event_fd && timer.event_fd.is_ready(POLLIN)) eventfd_read(*timer.event_fd, &unread);
    timer.due = !initial ? Deadline{} : is_absolute ? deadline_at(timer.clock, initial) : deadline_after(initial);
    timer.interval = interval;
}

inline Timer& alarm_of(Process& process) {
    Timer& alarm = process.timers[alarm_id];
    alarm.event = alarm_event(0);
    return alarm;
}

inline void on_alarm(Thread& thread) {
    Timer& alarm = alarm_of(thread.process);
    // As on Linux, round to the nearest second, but never report 0 for a pending alarm.
    set_result(thread, (time_left(alarm, second) + second / 2) / second);
    set_timer(alarm, uint32_t(thread.argument(0)) * second, 0);
}

// Computing takes no virtual time, so a timer for processor time keeps its value.
// setitimer(kind, new value, old value); getitimer(kind, value)
inline void on_cpu_timer(Thread& thread) {
    int kind = thread.argument(0);
    if (kind != ITIMER_VIRTUAL && kind != ITIMER_PROF) throw SyscallError{EINVAL};
    itimerval &timer = thread.process.cpu_timers[kind], old = timer;
    bool is_set_call = thread.call() == SYS_setitimer;
    if (is_set_call) timer = thread.argument(1) ? load<itimerval>(thread, thread.argument(1)) : itimerval{};
    store(thread, thread.argument(is_set_call ? 2 : 1), old);
    set_result(thread, 0);
}

inline void on_itimer(Thread& thread) {
    if (int(thread.argument(0)) != ITIMER_REAL) return on_cpu_timer(thread);
    Timer& alarm = alarm_of(thread.process);
    itimerval old{to_timeval(alarm.interval), to_timeval(time_left(alarm, microsecond))};
    bool is_set_call = thread.call() == SYS_setitimer;
    if (is_set_call) {
        auto requested = thread.argument(1) ? load<itimerval>(thread, thread.argument(1)) : itimerval{};
        set_timer(alarm, nanoseconds(requested.it_value), nanoseconds(requested.it_interval));
    }
    store(thread, thread.argument(is_set_call ? 2 : 1), old);
    set_result(thread, 0);
}

// timerfd_create(clock, flags) becomes eventfd2(0, flags).
inline void on_timerfd_create(Thread& thread) {
    static_assert(int(TFD_NONBLOCK) == EFD_NONBLOCK && int(TFD_CLOEXEC) == EFD_CLOEXEC);
    int descriptor = execute(thread, SYS_eventfd2, {{0, 0}});
    if (descriptor < 0) return;
    clockid_t clock = thread.argument(0);
    thread.process.timerfds[descriptor] = std::make_shared<Timer>(Timer{{}, 0, clock, copy_fd(thread, descriptor)});
}

// timer_create(clock, event or null, pointer to the new id)
inline void on_timer_create(Thread& thread) {
    auto& timers = thread.process.timers;
    int id = 0;
    while (timers.count(id)) id++;
    sigevent event = thread.argument(1) ? load<sigevent>(thread, thread.argument(1)) : alarm_event(id);
    store(thread, thread.argument(2), id);
    timers[id] = {{}, 0, clockid_t(thread.argument(0)), Descriptor(), event};
    set_result(thread, 0);
}

// Sets or reads a timerfd or a POSIX timer, whose calls have the same arguments:
// settime(timer, flags, new value, old value); gettime(timer, value)
inline void set_or_get(Thread& thread, Timer& timer) {
    static_assert(TFD_TIMER_ABSTIME == TIMER_ABSTIME);
    itimerspec old{to_timespec(timer.interval), to_timespec(time_left(timer, 1))};
    bool is_set_call = thread.call() == SYS_timerfd_settime || thread.call() == SYS_timer_settime;
    if (is_set_call) {
        auto requested = load<itimerspec>(thread, thread.argument(2));
        bool is_absolute = thread.argument(1) & TIMER_ABSTIME;
        set_timer(timer, nanoseconds(requested.it_value), nanoseconds(requested.it_interval), is_absolute);
    }
    store(thread, thread.argument(is_set_call ? 3 : 1), old);
    set_result(thread, 0);
}

inline void on_timerfd_time(Thread& thread) {
    auto found = thread.process.timerfds.find(thread.argument(0));
    if (found == thread.process.timerfds.end())
        return fail_unsupported(thread, "timerfd_settime on a foreign descriptor");
    set_or_get(thread, *found->second);
}

// The POSIX timer that the first argument names.
inline Timer& timer_of(Thread& thread) {
    auto found = thread.process.timers.find(thread.argument(0));
    if (found == thread.process.timers.end() || found->first == alarm_id) throw SyscallError{EINVAL};
    return found->second;
}

inline void on_timer_time(Thread& thread) { set_or_get(thread, timer_of(thread)); }

inline void on_timer_getoverrun(Thread& thread) {
    set_result(thread, std::min<Word>(timer_of(thread).overruns, INT_MAX));
}

inline void on_timer_delete(Thread& thread) {
    timer_of(thread);  // validates the id
    thread.process.timers.erase(thread.argument(0));
    set_result(thread, 0);
}

}  // namespace tracer
