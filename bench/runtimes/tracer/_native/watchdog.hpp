// Takes control back from a thread that makes no traced call, because it spins on memory or blocks in the kernel.
// The interruption point depends on real time, so such a run is not reproducible. spinning/ avoids this for most loops.
#pragma once
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <csignal>

#include "node.hpp"

namespace tracer {

constexpr Time watchdog_period = 20 * millisecond;  // of real time
constexpr Time patience = 2 * second;               // until a node is interrupted for the first time

// The thread's process has been killed while the tracer was working on it.
struct Killed {};

inline volatile sig_atomic_t has_ticked = false;
inline std::function<void()> at_tick;  // is called once in each period in which a thread runs

inline void serve_tick() {
    if (!has_ticked) return;
    has_ticked = false;
    at_tick();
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

inline Time processor_time(const Process& process) {
    clockid_t clock;
    timespec used{};
    if (clock_getcpuclockid(process.id, &clock) == 0) clock_gettime(clock, &used);
    return nanoseconds(used);
}

// R for a thread that runs or could, S for one that sleeps, Z for one that has ended.
inline char kernel_state(const Thread& thread) {
    std::string stat = read_file("/proc/" + std::to_string(thread.id) + "/stat");
    return stat.empty() ? 'Z' : stat[stat.rfind(')') + 2];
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

inline void force(Thread& thread, const std::string& reason) {
    thread.node().remarks.insert(reason + ", and was interrupted by force, so this run cannot be reproduced exactly");
    thread.node().was_forced = true;
    ptrace(PTRACE_INTERRUPT, thread.id, 0, 0);
}

// Tracks the real time that a thread has used since its last stop that counts for scheduling.
struct Vigil {
    Time next_look = never;  // the CPU time after which to check for an idle loop (spinning/idle_loops.hpp)
    Time began = -1, slept = 0;
    bool is_forced = false;
};

inline Time first_look(const Node& node) {
    return is_former ? never : node.has_idle_loops ? 5 * millisecond : 100 * millisecond;
}

// Wait until the thread stops, and return its status. Only computing and sleeping count toward the limit, so host load
// does not trigger it. A forced interruption advances virtual time by about the limit.
inline int watch(Thread& thread, Vigil& vigil) {
    Time limit = thread.node().was_forced ? watchdog_period : patience;
    auto& [next_look, began, slept, is_forced] = vigil;
    int status;
    while (waitpid(thread.id, &status, __WALL) < 0) {
        if (errno != EINTR) check(-1, "waiting for a thread failed");
        serve_tick();
        char state = kernel_state(thread);
        if (state == 'Z') throw Killed{};
        Time used = processor_time(thread.process);
        if (began < 0) began = used;
        if (state == 'S') slept += watchdog_period;
        if (is_forced) continue;
        if (used - began + slept < limit) {
            if (used - began <= next_look || state != 'R') continue;
            next_look = (used - began) * 3 / 2;
            ptrace(PTRACE_INTERRUPT, thread.id, 0, 0);
            continue;
        }
        force(thread, state == 'S' ? "blocked in system call " + kernel_call(thread) + ", which is not simulated"
                                   : "computed for 2 s without a system call");
        is_forced = true;
        page->now += limit + watchdog_period;
    }
    serve_tick();
    return status;
}

}  // namespace tracer
