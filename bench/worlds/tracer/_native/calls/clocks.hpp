// Sleeps, and looks at the clock that do not go through the vDSO.
#pragma once
#include "../waits.hpp"

namespace tracer {

constexpr Time longest_nap = 2 * timer_slack;
constexpr int free_naps = 3;

// `remainder` is the address at which the program wants the time that is left after a signal.
inline void sleep_until(Thread& thread, Deadline deadline, Word remainder) {
    int naps = deadline.time > now() && deadline.left() < longest_nap ? thread.naps + 1 : 0;
    // A thread that takes one nap after another polls, as the monitor of Go's runtime does 50 times after each message.
    Wait& wait = block(thread, naps > free_naps ? after(longest_pause) : deadline);
    thread.naps = naps;
    wait.restart = Restart::with_time_left;
    wait.expired = answering(0);
    wait.interrupted = [=](Thread& thread, Wait& wait) {
        store(thread, remainder, to_timespec(deadline.left()));
        interrupt(thread, wait);
    };
}

inline void on_nanosleep(Thread& thread) {
    if (!thread.argument(0)) throw Refusal{EFAULT};
    sleep_until(thread, after(load_time(thread, thread.argument(0))), thread.argument(1));
}

inline void on_clock_nanosleep(Thread& thread) {
    if (!thread.argument(2)) throw Refusal{EFAULT};
    Time time = load_time(thread, thread.argument(2));
    if (thread.argument(1) & TIMER_ABSTIME)
        sleep_until(thread, when(thread.argument(0), time), 0);
    else
        sleep_until(thread, after(time), thread.argument(3));
}

inline void on_sched_yield(Thread& thread) {
    thread.spins++;
    give_way(thread).expired = answering(0);
}

inline void on_clock_gettime(Thread& thread) {
    store(thread, thread.argument(1), to_timespec(shown_by(thread.argument(0))));
    answer(thread, 0);
}

inline void on_gettimeofday(Thread& thread) {
    store(thread, thread.argument(0), to_timeval(shown_by(CLOCK_REALTIME)));
    store(thread, thread.argument(1), Word{0});
    answer(thread, 0);
}

inline void on_time(Thread& thread) {
    time_t seconds = shown_by(CLOCK_REALTIME) / second;
    store(thread, thread.argument(0), seconds);
    answer(thread, seconds);
}

// The instructions rdtsc and rdtscp raise SIGSEGV (launch.hpp). If one of them has, it gets a counter of 1 GHz.
inline bool answer_cycle_counter(Thread& thread) {
    siginfo_t signal;
    trace(PTRACE_GETSIGINFO, thread.id, 0, &signal);
    if (signal.si_code != SI_KERNEL) return false;
    read_registers(thread);
    user_regs_struct& registers = thread.registers;
    std::string code = load_text(thread, registers.rip);
    bool is_rdtscp = code.substr(0, 3) == "\x0f\x01\xf9";
    if (!is_rdtscp && code.substr(0, 2) != "\x0f\x31") return false;
    Word cycles = shown_by(CLOCK_MONOTONIC);
    registers.rax = uint32_t(cycles);
    registers.rdx = cycles >> 32;
    registers.rip += is_rdtscp ? 3 : 2;
    if (is_rdtscp) registers.rcx = 0;
    set_registers(thread, registers);
    return true;
}

}  // namespace tracer
