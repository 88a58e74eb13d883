// Makes threads wait, and slows down those that never do.
#pragma once
#include "tracee.hpp"

namespace tracer {

constexpr Time timer_slack = 50 * microsecond;  // Linux adds as much to each timeout
constexpr int free_spins = 8;                   // runtimes poll or yield a few times before they sleep
constexpr Time shortest_pause = 40 * microsecond, longest_pause = 10 * millisecond;

inline Wait::Step answering(int64_t result) {
    return [result](Thread& thread, Wait&) { answer(thread, result); };
}

// Begins the wait of a call that blocks. The caller fills in what ends it.
inline Wait& block(Thread& thread, Deadline deadline = {}) {
    thread.spins = thread.naps = 0;
    Wait& wait = thread.wait.emplace();
    if (deadline.time != never) {
        wait.deadline = {deadline.time + timer_slack, deadline.by_wall_clock};
        wait.restart = Restart::with_time_left;
    }
    return wait;
}

// Counts a call that gives up at once if there is nothing to do. Says whether the thread makes too many of them.
inline bool is_spinning(Thread& thread) { return ++thread.spins > free_spins; }

// The thread has moved data, so its next pause is short again.
inline void note_progress(Thread& thread) { thread.spins = std::min(thread.spins, free_spins); }

// Lets other threads run. Virtual time passes only while threads wait, so one that spins is paused, twice as long
// each time. The program cannot tell this from a busy machine.
inline Wait& give_way(Thread& thread) {
    int doublings = std::min(thread.spins - free_spins - 1, 16);
    Wait& wait = thread.wait.emplace();
    wait.deadline = after(doublings < 0 ? 0 : std::min(shortest_pause << doublings, longest_pause));
    wait.interrupted = [](Thread& thread, Wait& wait) {
        if (wait.expired) wait.expired(thread, wait);
    };
    return wait;
}

// Ends a call for a signal that is pending. The kernel then runs the handler, and decides whether to call again.
inline void interrupt(Thread& thread, const Wait& wait) {
    if (thread.is_entering && wait.signal_mask)
        execute(thread, SYS_rt_sigsuspend, {{0, wait.signal_mask}, {1, sizeof(Word)}});
    else if (thread.is_entering)
        execute(thread, SYS_getpid);
    if (wait.restart == Restart::with_time_left) thread.interrupted = {thread.call(), wait.deadline};
    user_regs_struct registers = thread.registers;
    registers.rax = -int(wait.restart);
    set_registers(thread, registers);
}

}  // namespace tracer
