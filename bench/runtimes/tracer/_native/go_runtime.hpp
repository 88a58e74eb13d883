// Avoids two types of mostly idle Go runtime calls, which would otherwise cause half of all its ptrace stops.
#pragma once
#include "waits.hpp"

namespace tracer {

// Before each wait, Go's scheduler calls epoll_pwait with this many events and a zero timeout. These calls are not
// traced. The scheduler also reads the clock, so a busy loop is still detected.
constexpr uint32_t go_poll_size = 128;

// Where epoll_wait() is also epoll_pwait, Boost.Asio makes the same call, and its polling loops must yield. Only the
// sixth argument differs, but Go 1.19 leaves a stale value there, which must not affect the schedule. So all these
// calls stop, and the scheduler ignores those of Go programs.
constexpr bool filter_recognizes_go_polls = arch::libc_epoll_wait != SYS_epoll_pwait;

inline bool is_go_poll_stop(Thread& thread, int status) {
    if (filter_recognizes_go_polls || !thread.process.is_go || event_of(status) != PTRACE_EVENT_SECCOMP) return false;
    Registers registers = current_registers(thread);
    uint32_t events = registers.argument(2), timeout = registers.argument(3);
    return registers.call() == SYS_epoll_pwait && events == go_poll_size && timeout == 0;
}

// Go's monitor thread (sysmon) repeatedly sleeps this long. It looks for a thread blocked in a system call, and moves
// its goroutines to another thread, which takes two rounds. The monitor is left asleep while no thread is blocked.
constexpr Time monitor_nap = 20 * microsecond;
constexpr int monitor_looks = 3;
// The monitor also preempts goroutines that never wait. While all threads wait, it has only housekeeping to do, such as
// a garbage collection every two minutes.
constexpr Time monitor_rest = 500 * millisecond;

// Go's linker puts a note near the start of the file.
inline bool is_written_in_go(const Process& process) {
    constexpr std::string_view note("\4\0\0\0Go\0\0", 8);
    Descriptor file(open(("/proc/" + std::to_string(process.id) + "/exe").c_str(), O_RDONLY | O_CLOEXEC));
    std::string start(8192, 0);
    return read(*file, start.data(), start.size()) > 0 && start.find(note) != std::string::npos;
}

// Whether a Go thread is suspended, or blocked in an application call rather than a runtime call.
inline bool needs_monitor(const Thread& thread) {
    static const std::set<Word> of_runtime = {SYS_futex, SYS_epoll_pwait, SYS_nanosleep, SYS_sched_yield};
    return thread.process.is_go && thread.wait && (thread.wait->stall || !of_runtime.count(thread.call()));
}

// The longest monitor sleep that this thread allows when no blocked call needs attention.
inline Time rest_beside(const Thread& thread) {
    bool is_busy = thread.polling.spins > free_spins || thread.node().was_forced;
    return is_busy ? longest_pause : monitor_rest;
}

inline bool is_monitor(const Thread& thread, Deadline deadline) {
    return thread.process.is_go && thread.call() == SYS_nanosleep && deadline.left() == monitor_nap;
}

inline Wait& rest_monitor(Thread& monitor) {
    int looks = monitor.polling.naps + 1;
    Time rest = monitor_rest;
    for (const Thread& other : monitor.node().threads)
        if (&other.process == &monitor.process)
            rest = std::min(rest, looks <= monitor_looks && needs_monitor(other) ? monitor_nap : rest_beside(other));
    Wait& wait = block(monitor, after(rest));
    wait.is_of_monitor = true;
    monitor.polling.naps = looks;
    return wait;
}

// Shorten the monitor's sleep, if necessary, after a thread has started to wait.
inline void call_monitor(const Thread& thread) {
    if (!thread.process.is_go) return;
    bool is_needed = needs_monitor(thread);
    Time due = now() + (is_needed ? monitor_nap : rest_beside(thread)) + timer_slack;
    for (Thread& other : thread.node().threads) {
        if (&other.process != &thread.process || !other.wait || !other.wait->is_of_monitor) continue;
        other.wait->deadline.time = std::min(other.wait->deadline.time, due);
        if (is_needed) other.polling.naps = 0;
    }
}

}  // namespace tracer
