// Go's protocol for a function call by a debugger (debugCallV2 in the runtime's asm_amd64.s).
#pragma once
#include <array>

#include "../../tracee.hpp"

namespace tracer::arch::go {

// The address of the running goroutine's `g` struct, which Go keeps in the word below the thread pointer.
inline Word goroutine(Thread& thread, const Registers& registers) {
    return load<Word>(thread, registers.raw.fs_base - sizeof(Word));
}

// The step of the protocol that the runtime signals with a breakpoint.
inline Word protocol_step(const Registers& registers, bool has_register_arguments) {
    return has_register_arguments ? registers.raw.r12 : registers.raw.rax;
}

// Enter a function as a call instruction would.
inline void call(Thread& thread, Registers& registers, Word function, Word return_address) {
    registers.sp() -= sizeof return_address;
    store(thread, registers.sp(), return_address);
    registers.pc() = function;
}

// `call` overwrites the link register, if there is one. These keep its value on the stack.
inline void push_link_register(Thread&, Registers&) {}
inline void reload_link_register(Thread&, Registers&) {}

// The arguments are given both in registers and on the stack, which suits each version of Go.
inline void set_arguments(Thread& thread, Registers& registers, std::array<Word, 4> arguments) {
    registers.raw.rax = arguments[0];
    registers.raw.rbx = arguments[1];
    registers.raw.rcx = arguments[2];
    registers.raw.rdi = arguments[3];
    store(thread, registers.sp(), arguments);
}

// Make syscall.Syscall sleep, by polling no descriptors.
inline void set_poll_arguments(Thread& thread, Registers& registers, Time time) {
    Word milliseconds = (time + millisecond - 1) / millisecond;
    set_arguments(thread, registers, {SYS_poll, 0, 0, milliseconds});  // poll(descriptors, count, timeout)
}

// The protocol's final instructions clobber the flags, which after an atomic instruction record whether it succeeded.
inline void restore_clobbered(Registers& registers, const Registers& saved) { registers.raw.eflags = saved.raw.eflags; }

}  // namespace tracer::arch::go
