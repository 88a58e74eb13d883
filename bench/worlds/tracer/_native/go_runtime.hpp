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
    return thread.process.is_go && thread.wait && !of_runtime.count(thread.call());
}

inline bool is_monitor(const Thread& thread, Deadline deadline) {
    return thread.process.is_go && thread.call() == SYS_nanosleep && deadline.left() == monitor_nap;
}

inline Wait& rest_monitor(Thread& monitor) {
    auto& threads = monitor.node().threads;
    auto needs_it = [&](const Thread& other) { return &other.process == &monitor.process && needs_monitor(other); };
    int looks = monitor.polling.naps + 1;
    bool has_work = looks <= monitor_looks && std::any_of(threads.begin(), threads.end(), needs_it);
    Wait& wait = block(monitor, after(has_work ? monitor_nap : longest_pause));
    wait.is_of_monitor = true;
    monitor.polling.naps = looks;
    return wait;
}

// The thread has begun to wait.
inline void call_monitor(const Thread& thread) {
    if (!needs_monitor(thread)) return;
    for (Thread& other : thread.node().threads) {
        if (&other.process != &thread.process || !other.wait || !other.wait->is_of_monitor) continue;
        other.wait->deadline.time = std::min(other.wait->deadline.time, now() + monitor_nap + timer_slack);
        other.polling.naps = 0;
    }
}

}  // namespace tracer
