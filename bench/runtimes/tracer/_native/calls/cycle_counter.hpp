// Emulates `rdtsc` and `rdtscp`, which raise SIGSEGV (launch.hpp), with a 1 GHz counter in virtual time.
#pragma once
#include "../injection.hpp"
#include "../vdso.hpp"
#include "signals.hpp"

namespace tracer {

// sigaction for SIGSEGV.
inline void on_fault_action(Thread& thread) {
    if (thread.argument(1)) thread.process.fault_action = load<SignalAction>(thread, thread.argument(1));
}

// If a thread has SIGSEGV blocked when it is raised, the kernel unblocks it and removes its handler. This undoes both.
inline void restore_fault_action(Thread& thread) {
    const SignalAction& action = thread.process.fault_action;
    bool has_lasting_handler = action.handler > Word(SIG_IGN) && !(action.flags & SA_RESETHAND);
    if (!has_lasting_handler || dispositions(thread).caught & bit_of(SIGSEGV)) return;
    page->action = action;
    inject(thread, vdso_call_address(), SYS_rt_sigaction, {SIGSEGV, shared_address(&page->action), 0, sizeof(Word)});
    Word mask;
    trace(PTRACE_GETSIGMASK, thread.id, sizeof mask, &mask);
    mask |= bit_of(SIGSEGV);
    trace(PTRACE_SETSIGMASK, thread.id, sizeof mask, &mask);
}

// After a SIGSEGV stop, return the instruction's first bytes if it caused a protection fault; otherwise "".
inline std::string refused_instruction(Thread& thread) {
    siginfo_t signal;
    trace(PTRACE_GETSIGINFO, thread.id, 0, &signal);
    if (signal.si_code != SI_KERNEL) return "";
    read_registers(thread);
    return load_text(thread, thread.registers.rip, 3);
}

// Step over an emulated instruction, whose results are in `thread.registers`.
inline void skip_instruction(Thread& thread, int length) {
    thread.registers.rip += length;
    set_registers(thread, thread.registers);
    restore_fault_action(thread);
}

// Emulate the trapped instruction if it is `rdtsc` or `rdtscp`, and return whether it was.
inline bool answer_cycle_counter(Thread& thread, const std::string& code) {
    bool is_rdtscp = code == "\x0f\x01\xf9";
    if (!is_rdtscp && code.substr(0, 2) != "\x0f\x31") return false;
    Word cycles = shown_by(CLOCK_MONOTONIC);
    thread.registers.rax = uint32_t(cycles);
    thread.registers.rdx = cycles >> 32;
    if (is_rdtscp) thread.registers.rcx = 0;
    skip_instruction(thread, is_rdtscp ? 3 : 2);
    return true;
}

}  // namespace tracer
