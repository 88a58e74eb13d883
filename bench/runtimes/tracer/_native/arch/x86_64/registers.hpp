// The registers of a stopped thread. `read` and `write` return -1 and set errno on failure, as ptrace does.
#pragma once
#include <sys/ptrace.h>
#include <sys/user.h>

#include "../common.hpp"

namespace tracer::arch {

struct Registers {
    user_regs_struct raw{};

    long read(pid_t thread) { return ptrace(PTRACE_GETREGS, thread, nullptr, &raw); }
    long write(pid_t thread) const { return ptrace(PTRACE_SETREGS, thread, nullptr, &raw); }
    bool is_64_bit() const { return raw.cs == code_segment_of_64_bits; }

    // The program counter and the stack pointer.
    auto& pc() { return raw.rip; }
    auto& sp() { return raw.rsp; }
    Word pc() const { return raw.rip; }
    Word sp() const { return raw.rsp; }

    // The system call that the thread is in.
    Word call() const { return raw.orig_rax; }
    Word argument(int index) const { return raw.*argument_registers[index]; }
    int64_t result() const { return raw.rax; }
    void set_call(Word number) { raw.orig_rax = number; }
    void set_argument(int index, Word value) { raw.*argument_registers[index] = value; }
    void set_result(int64_t value) { raw.rax = value; }

    // Skip the current call, and set the number for the next system call instruction.
    void set_next_call(Word number) {
        set_call(no_call);
        raw.rax = number;
    }

    // Keep `write` from undoing a change to the address of thread-local storage.
    void copy_thread_pointer(const Registers& from) {
        raw.fs_base = from.raw.fs_base;
        raw.gs_base = from.raw.gs_base;
    }

private:
    static constexpr Word code_segment_of_64_bits = 0x33;
    static constexpr decltype(&user_regs_struct::rdi) argument_registers[] = {
        &user_regs_struct::rdi, &user_regs_struct::rsi, &user_regs_struct::rdx,
        &user_regs_struct::r10, &user_regs_struct::r8,  &user_regs_struct::r9,
    };
};

struct VectorRegisters {
    user_fpregs_struct raw{};

    long read(pid_t thread) { return ptrace(PTRACE_GETFPREGS, thread, nullptr, &raw); }
    long write(pid_t thread) const { return ptrace(PTRACE_SETFPREGS, thread, nullptr, &raw); }

    // The bytes of the data registers, without status and padding.
    std::string values() const {
        std::string x87(reinterpret_cast<const char*>(raw.st_space), sizeof raw.st_space);
        std::string sse(reinterpret_cast<const char*>(raw.xmm_space), sizeof raw.xmm_space);
        return x87 + sse;
    }
};

}  // namespace tracer::arch
