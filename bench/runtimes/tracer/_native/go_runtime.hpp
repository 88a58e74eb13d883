// Go's runtime makes two kinds of calls that seldom find anything to do, and that would be half of all its stops.
#pragma once
#include "waits.hpp"

namespace tracer {

// Its scheduler calls epoll_pwait for so many events and without a timeout before each wait. These calls do not stop.
// It also reads the clock, so a loop of them is noticed all the same.
constexpr uint32_t go_poll_size = 128;

// Its monitor sleeps for so long, again and again. It looks for a thread that is blocked in a call, and lets another
// one run the goroutines. It needs two looks for that, and is left asleep while there is no such thread.
constexpr Time monitor_nap = 20 * microsecond;
constexpr int monitor_looks = 3;
// It also interrupts a goroutine that never waits. While all threads wait, only chores are left for it, such as a
// collection every two minutes.
constexpr Time monitor_rest = 500 * millisecond;

// Go's linker puts a note near the start of the file.
inline bool is_written_in_go(const Process& process) {
    constexpr std::string_view note("\4\0\0\0Go\0\0", 8);
    Descriptor file(open(("/proc/" + std::to_string(process.id) + "/exe").c_str(), O_RDONLY | O_CLOEXEC));
    std::string start(8192, 0);
    return read(*file, start.data(), start.size()) > 0 && start.find(note) != std::string::npos;
}

// Whether the thread waits in a call of the program, and not in one of the runtime.
inline bool needs_monitor(const Thread& thread) {
    static const std::set<Word> of_runtime = {SYS_futex, SYS_epoll_pwait, SYS_nanosleep, SYS_sched_yield};
    return thread.process.is_go && thread.wait && (thread.wait->stall || !of_runtime.count(thread.call()));
}

// How long the monitor may sleep for the sake of this thread, if it has no call to look at.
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

// The thread has begun to wait.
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
