// Avoids two types of mostly idle Go runtime calls, which would otherwise cause half of all its ptrace stops.
#pragma once
#include "waits.hpp"

namespace tracer {

// Before each wait, Go's scheduler calls epoll_pwait with this many events and a zero timeout. These calls are not
// traced. The scheduler also reads the clock, so a busy loop is still detected.
constexpr uint32_t go_poll_size = 128;

// Whether the seccomp filter can tell these polls from other programs' calls. On ARM64 it cannot: libc's epoll_wait()
// also uses epoll_pwait, so Boost.Asio makes the same call, and its polling loops must yield. (The sixth argument is no
// help, because Go 1.19 leaves a stale value there.) All these calls then stop, and the tracer ignores those of Go.
constexpr bool filter_recognizes_go_polls = arch::libc_epoll_wait != SYS_epoll_pwait;

inline bool is_go_poll_stop(Thread& thread, int status) {
    if (filter_recognizes_go_polls || !thread.process.is_go || ptrace_event(status) != PTRACE_EVENT_SECCOMP)
        return false;
    Registers registers = current_registers(thread);
    uint32_t events = registers.argument(2), timeout = registers.argument(3);
    return registers.call() == SYS_epoll_pwait && events == go_poll_size && timeout == 0;
}

// Go's monitor thread (sysmon) repeatedly sleeps this long. It looks for a thread blocked in a system call, and moves
// its goroutines to another thread, which takes two rounds. The monitor is left asleep while no thread is blocked.
constexpr Time sysmon_period = 20 * microsecond;
constexpr int sysmon_rounds = 3;  // short sleeps after a thread blocks
// The monitor also preempts goroutines that never wait. While all threads wait, it has only housekeeping to do, such as
// a garbage collection every two minutes.
constexpr Time sysmon_idle_sleep = 500 * millisecond;

// Go's linker puts a note near the start of the file.
inline bool is_written_in_go(const Process& process) {
    constexpr std::string_view note("\4\0\0\0Go\0\0", 8);  // the build ID note's type and name
    Descriptor file(open(("/proc/" + std::to_string(process.id) + "/exe").c_str(), O_RDONLY | O_CLOEXEC));
    std::string start(8192, 0);
    return read(*file, start.data(), start.size()) > 0 && start.find(note) != std::string::npos;
}

// Whether a Go thread is suspended, or blocked in an application call rather than a runtime call.
inline bool needs_sysmon(const Thread& thread) {
    static const std::set<Word> runtime_calls = {SYS_futex, SYS_epoll_pwait, SYS_nanosleep, SYS_sched_yield};
    return thread.process.is_go && thread.wait && (thread.wait->suspension_id || !runtime_calls.count(thread.call()));
}

// The longest monitor sleep that this thread allows when no blocked call needs attention.
inline Time max_sysmon_sleep(const Thread& thread) {
    // A thread that keeps polling or computing may run a goroutine that the monitor must preempt. The monitor then
    // sleeps no longer than the tracer delays a polling thread (`longest_pause`).
    bool is_busy = thread.polling.spins > max_undelayed_spins || thread.node().was_preempted;
    return is_busy ? longest_pause : sysmon_idle_sleep;
}

inline bool is_sysmon_sleep(const Thread& thread, Deadline deadline) {
    return thread.process.is_go && thread.call() == SYS_nanosleep && deadline.remaining() == sysmon_period;
}

// Replace the monitor's short sleep with the longest one that all threads of its process allow.
inline Wait& park_sysmon(Thread& sysmon) {
    int rounds = sysmon.polling.short_sleeps + 1;
    Time sleep_time = sysmon_idle_sleep;
    for (const Thread& other : sysmon.node().threads) {
        if (&other.process != &sysmon.process) continue;
        bool is_needed = rounds <= sysmon_rounds && needs_sysmon(other);
        sleep_time = std::min(sleep_time, is_needed ? sysmon_period : max_sysmon_sleep(other));
    }
    Wait& wait = block(sysmon, deadline_after(sleep_time));
    wait.is_sysmon = true;
    sysmon.polling.short_sleeps = rounds;  // `block` has reset the count.
    return wait;
}

// Shorten the monitor's sleep, if necessary, after a thread has started to wait.
inline void wake_sysmon(const Thread& thread) {
    if (!thread.process.is_go) return;
    bool is_needed = needs_sysmon(thread);
    Time due = now() + (is_needed ? sysmon_period : max_sysmon_sleep(thread)) + timer_slack;
    for (Thread& other : thread.node().threads) {
        if (&other.process != &thread.process || !other.wait || !other.wait->is_sysmon) continue;
        other.wait->deadline.time = std::min(other.wait->deadline.time, due);
        if (is_needed) other.polling.short_sleeps = 0;
    }
}

}  // namespace tracer
