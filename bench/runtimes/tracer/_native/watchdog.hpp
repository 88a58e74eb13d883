// Takes control back from a thread that makes no traced call, because it spins on memory or blocks in the kernel.
// The interruption point depends on real time, so such a run is not reproducible. spinning/ avoids this for most loops.
#pragma once
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <csignal>

#include "node.hpp"

namespace tracer {

constexpr Time watchdog_period = 20 * millisecond;   // of real time
constexpr Time first_preemption_limit = 2 * second;  // until a node is interrupted for the first time
// The limit of CPU time until a node first reads input. OpenSearch's JVM computes for about 6 s while it starts, and
// for longer on a slow machine. A loop that never ends costs this only once per run.
constexpr Time startup_preemption_limit = 60 * second;

inline bool has_preempted_any_node = false;

// The thread's process has been killed while the tracer was working on it.
struct Killed {};

inline volatile sig_atomic_t has_ticked = false;
inline std::function<void()> on_watchdog_tick;  // is called once in each period in which a thread runs

inline void handle_tick() {
    if (!has_ticked) return;
    has_ticked = false;
    on_watchdog_tick();
}

// The signal interrupts `waitpid`.
inline void start_watchdog() {
    struct sigaction action{};
    action.sa_handler = [](int) { has_ticked = true; };
    itimerval period{to_timeval(watchdog_period), to_timeval(watchdog_period)};
    sigset_t alarm;
    sigemptyset(&alarm);
    sigaddset(&alarm, SIGALRM);
    sigprocmask(SIG_UNBLOCK, &alarm, nullptr);
    check(sigaction(SIGALRM, &action, nullptr), "the watchdog cannot be started");
    check(setitimer(ITIMER_REAL, &period, nullptr), "the watchdog cannot be started");
}

inline Time cpu_time(const Process& process) {
    clockid_t clock;
    timespec used{};
    if (clock_getcpuclockid(process.id, &clock) == 0) clock_gettime(clock, &used);
    return nanoseconds(used);
}

// R for a thread that runs or could, S for one that sleeps, Z for one that has ended.
inline char kernel_state(const Thread& thread) {
    std::string stat = read_file("/proc/" + std::to_string(thread.id) + "/stat");
    return stat.empty() ? 'Z' : stat[stat.rfind(')') + 2];  // "12 (name) S ..."
}

// The call in which the thread sleeps: the name of one that is known to block, or else its number.
inline std::string kernel_call(const Thread& thread) {
    static const std::map<long, std::string> names = {
        {SYS_open, "open"},       {SYS_openat, "openat"},     {SYS_connect, "connect"},   {SYS_recvfrom, "recvfrom"},
        {SYS_recvmsg, "recvmsg"}, {SYS_sendmsg, "sendmsg"},   {SYS_sendmmsg, "sendmmsg"}, {SYS_ioctl, "ioctl"},
        {SYS_msgrcv, "msgrcv"},   {SYS_msgsnd, "msgsnd"},     {SYS_vmsplice, "vmsplice"}, {SYS_preadv2, "preadv2"},
        {SYS_pwritev2, "pwritev2"},
    };
    long number = std::atol(read_file("/proc/" + std::to_string(thread.id) + "/syscall").c_str());
    return names.count(number) ? names.at(number) : std::to_string(number);
}

inline void warn_of_preemption(Node& node, const std::string& reason) {
    node.warnings.insert(reason + ", and was interrupted by force, so this run cannot be reproduced exactly");
}

inline void preempt(Thread& thread) {
    thread.is_preempted = thread.node().was_preempted = has_preempted_any_node = true;
    ptrace(PTRACE_INTERRUPT, thread.id, 0, 0);
}

// Tracks the real time that a thread has used since its last stop that counts for scheduling.
struct WatchdogState {
    Time next_idle_check = never;     // the CPU time after which to check for an idle loop (spinning/idle_loops.hpp)
    Time start_time = -1, slept = 0;  // the process's CPU time at the first tick, and the time asleep in the kernel
    bool has_fired = false;
};

// The CPU time before a thread is first checked for an idle loop, such as a spin lock. A node that has had one is
// checked sooner.
inline Time first_idle_check(const Node& node) { return node.has_idle_loops ? 5 * millisecond : 100 * millisecond; }

// Wait until the thread stops, and return its status. Only computing and sleeping count toward the limit, so host load
// does not trigger it. A forced interruption advances virtual time by about `limit`.
inline int wait_for_stop(Thread& thread, WatchdogState& watchdog) {
    // After one preemption, the run is irreproducible anyway, so later ones need not wait long.
    Time limit = thread.node().was_preempted ? watchdog_period : first_preemption_limit;
    Time cpu_limit = thread.node().has_read_input || has_preempted_any_node ? limit : startup_preemption_limit;
    auto& [next_idle_check, start_time, slept, has_fired] = watchdog;
    int status;
    while (waitpid(thread.id, &status, __WALL) < 0) {
        if (errno != EINTR) check(-1, "waiting for a thread failed");
        handle_tick();
        char state = kernel_state(thread);
        if (state == 'Z') throw Killed{};
        Time used = cpu_time(thread.process);
        if (start_time < 0) start_time = used;
        if (state == 'S') slept += watchdog_period;
        if (has_fired) continue;
        if (used - start_time + slept < cpu_limit && slept < limit) {
            if (used - start_time <= next_idle_check || state != 'R') continue;
            next_idle_check = (used - start_time) * 3 / 2;  // exponential backoff
            // Stop the thread only so that the scheduler can check it for an idle loop.
            ptrace(PTRACE_INTERRUPT, thread.id, 0, 0);
            continue;
        }
        Node& node = thread.node();
        if (state == 'S')
            warn_of_preemption(node, "blocked in system call " + kernel_call(thread) + ", which is not simulated");
        else if (!node.was_preempted)
            warn_of_preemption(node, "computed for " + std::to_string(cpu_limit / second) + " s without a system call");
        preempt(thread);
        has_fired = true;
        shared_page->now += limit + watchdog_period;
    }
    handle_tick();
    return status;
}

}  // namespace tracer
