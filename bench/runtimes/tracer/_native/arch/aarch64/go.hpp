// Go's protocol for a function call by a debugger (debugCallV2 in the runtime's asm_arm64.s).
#pragma once
#include <array>

#include "../../tracee.hpp"

namespace tracer::arch::go {

constexpr int step_register = 20, scratch_register = 27, goroutine_register = 28, link_register = 30;

// The address of the running goroutine's `g` struct.
inline Word goroutine(Thread&, const Registers& registers) { return registers.raw.regs[goroutine_register]; }

// The step of the protocol that the runtime signals with a breakpoint.
// The flag, whether Go passes arguments in registers, matters only on x86-64.
inline Word protocol_step(const Registers& registers, bool) { return registers.raw.regs[step_register]; }

// Enter a function as a call instruction would.
inline void call(Thread&, Registers& registers, Word function, Word return_address) {
    registers.raw.regs[link_register] = return_address;
    registers.pc() = function;
}

// `call` overwrites the link register. These keep its value on the stack.
inline void push_link_register(Thread& thread, Registers& registers) {
    constexpr Word stack_alignment = 16;
    registers.sp() -= stack_alignment;
    store(thread, registers.sp(), registers.raw.regs[link_register]);
}

inline void reload_link_register(Thread& thread, Registers& registers) {
    registers.raw.regs[link_register] = load<Word>(thread, registers.sp());
}

inline void set_arguments(Thread&, Registers& registers, std::array<Word, 4> arguments) {
    std::copy(arguments.begin(), arguments.end(), registers.raw.regs);
}

// Make syscall.Syscall sleep, by polling no descriptors.
inline void set_poll_arguments(Thread& thread, Registers& registers, Time time) {
    Word timeout = registers.sp() + 48;  // in the call's frame, above the link register and the four arguments
    store(thread, timeout, to_timespec(time));
    set_arguments(thread, registers, {SYS_ppoll, 0, 0, timeout});  // ppoll(descriptors, count, timeout)
}

// The protocol returns with a jump through the scratch register.
inline void restore_clobbered(Registers& registers, const Registers& saved) {
    registers.raw.regs[scratch_register] = saved.raw.regs[scratch_register];
}

}  // namespace tracer::arch::go
