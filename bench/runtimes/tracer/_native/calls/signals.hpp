// The kernel delivers signals. The tracer checks for pending ones, because they must interrupt simulated waits.
#pragma once
#include "../points.hpp"
#include "../waits.hpp"

namespace tracer {

inline Word signal_bit(int signal) { return Word{1} << (signal - 1); }

// Translate the sender's id if the kernel filled it in. In other signals, the field holds data from the sender.
inline siginfo_t with_virtual_sender(siginfo_t signal) {
    // A positive code, such as CLD_EXITED, comes from the kernel.
    bool is_from_child = signal.si_signo == SIGCHLD && signal.si_code > 0;
    if (is_from_child || signal.si_code == SI_USER || signal.si_code == SI_TKILL)
        signal.si_pid = isolation->virtual_id(signal.si_pid);
    return signal;
}

// Visit the first 32 pending signals of the thread or, with `process_wide`, of its process.
template <class Visit>
void visit_pending(const Thread& thread, bool process_wide, Visit visit) {
    siginfo_t signals[32];
    __ptrace_peeksiginfo_args range{0, process_wide ? uint32_t(PTRACE_PEEKSIGINFO_SHARED) : 0,
                                    int32_t(std::size(signals))};
    long count = checked_ptrace(PTRACE_PEEKSIGINFO, thread.id, &range, signals);
    std::for_each(signals, signals + count, visit);
}

inline Word pending_signals(const Thread& thread, bool process_wide) {
    Word pending = 0;
    visit_pending(thread, process_wide, [&](const siginfo_t& signal) { pending |= signal_bit(signal.si_signo); });
    return pending;
}

inline Word pending_signals(const Thread& thread) {
    return pending_signals(thread, false) | pending_signals(thread, true);
}

struct Dispositions {
    Word caught, ignored;
};

// The kernel discards an ignored signal when it is sent, but not for a process that is traced.
inline Dispositions dispositions(const Thread& thread) {
    std::string status = read_file("/proc/" + std::to_string(thread.id) + "/status");
    auto field = [&](std::string name) {
        size_t at = status.find("\n" + name);
        if (at == std::string::npos) throw Killed{};
        return Word(std::strtoull(&status[at + 1 + name.size()], nullptr, 16));
    };
    Word caught = field("SigCgt:");
    Word ignored_by_default = signal_bit(SIGCHLD) | signal_bit(SIGCONT) | signal_bit(SIGURG) | signal_bit(SIGWINCH);
    return {caught, field("SigIgn:") | (ignored_by_default & ~caught)};
}

// The signals that do not end the thread's wait.
inline Word blocked_signals(const Thread& thread) {
    Word blocked = 0;
    try {
        if (thread.wait && thread.wait->signal_mask) return load<Word>(thread, thread.wait->signal_mask);
    } catch (SyscallError) {
        return 0;  // the kernel refuses the call when it gets it
    }
    checked_ptrace(PTRACE_GETSIGMASK, thread.id, sizeof blocked, &blocked);
    return thread.wait ? (blocked | thread.wait->ignored_signals) & ~thread.wait->awaited_signals : blocked;
}

// kill and related calls. After SIGKILL, the target must be gone before any thread continues. A process-directed signal
// must be offered to the main thread before the sender can take it.
inline void on_kill(Thread& thread) {
    thread.node().has_signals = true;
    bool has_tgid = thread.call() == SYS_tgkill || thread.call() == SYS_rt_tgsigqueueinfo;
    bool is_for_thread = has_tgid || thread.call() == SYS_tkill;
    // tgkill(process, thread, signal); kill(process, signal). Signal 0 only tests whether the target exists.
    int signal = thread.argument(has_tgid ? 2 : 1);
    if (signal == SIGABRT) thread.process.has_sent_abort = true;
    if (signal != SIGKILL && (!signal || is_for_thread || thread.id == thread.process.id)) return;
    execute(thread, thread.call());
    thread.wait.emplace().is_woken = true;  // Return to the scheduler, but stay runnable.
}

// pause() and sigsuspend(mask).
inline void on_pause(Thread& thread) {
    Wait& wait = block(thread);
    wait.restart = Restart::if_no_handler;
    if (thread.call() == SYS_rt_sigsuspend) wait.signal_mask = thread.argument(0);
}

// sigtimedwait(signals, info, timeout)
inline void on_sigtimedwait(Thread& thread) {
    Word awaited = load<Word>(thread, thread.argument(0));
    Time timeout = load_time(thread, thread.argument(2));
    if (timeout == 0) return;
    Wait& wait = block(thread, deadline_after(timeout));
    wait.awaited_signals = awaited;
    wait.on_timeout = returning(-EAGAIN);
    if (timeout == never) wait.restart = Restart::if_no_handler;
    wait.on_signal = [](Thread& thread, Wait& wait) {
        if (!(pending_signals(thread) & wait.awaited_signals)) interrupt(thread, wait);  // or else the kernel takes it
    };
}

// Ask the bench whether to stop a thread for good, for a debugger, before a signal ends its process with a core dump.
inline bool stops_at_fatal_signal(Thread& thread, int signal) {
    static const std::set<int> fatal = {SIGSEGV, SIGILL, SIGFPE, SIGBUS, SIGABRT, SIGTRAP};
    if (!enabled_queries.count("signal") || !fatal.count(signal)) return false;
    if (Dispositions set = dispositions(thread); (set.caught | set.ignored) & signal_bit(signal)) return false;
    std::string details = std::to_string(signal) + ' ' + std::to_string(isolation->virtual_id(thread.id));
    if (ask_bench(std::string("signal") + '\0' + details).empty()) return false;
    thread.node().is_at_fault_point = true;
    thread.wait.emplace().restart = Restart::uninterruptible;
    return true;
}

// The signal to deliver when the kernel offers this one. Stopping a process would need job control.
inline int signal_to_deliver(Thread& thread, int signal) {
    if (stops_at_fatal_signal(thread, signal)) return 0;
    if (signal != SIGSTOP) return signal;
    thread.node().warnings.insert("sent SIGSTOP, which is not simulated, and had no effect");
    return 0;
}

}  // namespace tracer
