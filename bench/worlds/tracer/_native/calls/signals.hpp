// Signals are the kernel's. The tracer looks for pending ones, because they end waits that the kernel does not see.
#pragma once
#include "../waits.hpp"

namespace tracer {

inline Word bit_of(int signal) { return Word{1} << (signal - 1); }

// The signals that were sent to the thread or to its process, and not yet delivered.
inline Word pending_signals(const Thread& thread) {
    Word pending = 0;
    for (uint32_t queue : {0u, uint32_t(PTRACE_PEEKSIGINFO_SHARED)}) {
        siginfo_t signals[32];
        __ptrace_peeksiginfo_args range{0, queue, int32_t(std::size(signals))};
        long count = trace(PTRACE_PEEKSIGINFO, thread.id, &range, signals);
        for (long place = 0; place < count; place++) pending |= bit_of(signals[place].si_signo);
    }
    return pending;
}

// The signals that do not end the thread's wait.
inline Word blocked_signals(const Thread& thread) {
    Word blocked = 0;
    try {
        if (thread.wait->signal_mask) return load<Word>(thread, thread.wait->signal_mask);
    } catch (Refusal) {
        return 0;  // the kernel refuses the call when it gets it
    }
    trace(PTRACE_GETSIGMASK, thread.id, sizeof blocked, &blocked);
    return blocked & ~thread.wait->signals_taken;
}

// kill and its relatives. A process that gets SIGKILL must be gone before anybody runs on.
inline void on_kill(Thread& thread) {
    thread.node().has_signals = true;
    bool names_group = thread.call() == SYS_tgkill || thread.call() == SYS_rt_tgsigqueueinfo;
    if (int(thread.argument(names_group ? 2 : 1)) != SIGKILL) return;
    execute(thread, thread.call());
    thread.wait.emplace().is_over = true;
}

// pause and sigsuspend.
inline void on_pause(Thread& thread) {
    Wait& wait = block(thread);
    wait.restart = Restart::if_no_handler;
    if (thread.call() == SYS_rt_sigsuspend) wait.signal_mask = thread.argument(0);
}

inline void on_sigtimedwait(Thread& thread) {
    Word taken = load<Word>(thread, thread.argument(0));
    Time timeout = load_time(thread, thread.argument(2));
    if (timeout == 0) return;
    Wait& wait = block(thread, after(timeout));
    wait.signals_taken = taken;
    wait.expired = answering(-EAGAIN);
    wait.interrupted = [](Thread&, Wait&) {};  // the kernel takes the signal, or says EINTR
}

// The signal to deliver when the kernel offers this one. Stopping a process would need job control.
inline int deliverable(Thread& thread, int signal) {
    if (signal != SIGSTOP) return signal;
    thread.node().remarks.insert("sent SIGSTOP, which is not simulated, and had no effect");
    return 0;
}

}  // namespace tracer
