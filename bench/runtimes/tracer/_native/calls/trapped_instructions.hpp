// Emulates the instructions that the tracer makes raise SIGSEGV: reads of the cycle counter, which runs at 1 GHz in
// virtual time, and queries about the processor.
#pragma once
#include "../injection.hpp"
#include "../vdso.hpp"
#include "signals.hpp"

namespace tracer {

// Remember the action of sigaction(SIGSEGV, new action, old action, mask size).
inline void on_sigsegv_action(Thread& thread) {
    if (thread.argument(1)) thread.process.sigsegv_action = load<SignalAction>(thread, thread.argument(1));
}

// If a thread has SIGSEGV blocked when it is raised, the kernel unblocks it and removes its handler. This undoes both.
inline void restore_sigsegv_action(Thread& thread) {
    const SignalAction& action = thread.process.sigsegv_action;
    // SIG_DFL is 0 and SIG_IGN is 1, so a greater value is a function.
    bool has_persistent_handler = action.handler > Word(SIG_IGN) && !(action.flags & SA_RESETHAND);
    if (!has_persistent_handler || dispositions(thread).caught & signal_bit(SIGSEGV)) return;
    // Make the thread call sigaction, through the system call instruction in the vDSO and memory that it can read.
    shared_page->action = action;
    inject(thread, vdso_call_address(), SYS_rt_sigaction,
           {SIGSEGV, shared_address(&shared_page->action), 0, sizeof(Word)});
    Word mask;
    checked_ptrace(PTRACE_GETSIGMASK, thread.id, sizeof mask, &mask);
    mask |= signal_bit(SIGSEGV);
    checked_ptrace(PTRACE_SETSIGMASK, thread.id, sizeof mask, &mask);
}

// After a SIGSEGV stop, carry out the instruction if the tracer made it trap.
inline Emulated emulate_instruction(Thread& thread) {
    siginfo_t signal;
    checked_ptrace(PTRACE_GETSIGINFO, thread.id, 0, &signal);
    if (signal.si_code != SI_KERNEL) return Emulated::nothing;  // a page fault, or a signal from a process
    read_registers(thread);
    uint32_t code = load_code(thread, thread.registers.pc());
    Emulated kind = arch::emulate(thread.registers, code, virtual_time_ns(CLOCK_MONOTONIC));
    if (kind == Emulated::nothing) return kind;
    set_registers(thread, thread.registers);
    restore_sigsegv_action(thread);
    return kind;
}

}  // namespace tracer
