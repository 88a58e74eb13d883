// The registers of a stopped thread. A call has its number in x8, its arguments in x0 to x5, and its result in x0.
#pragma once
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/user.h>

#include "../common.hpp"

namespace tracer::arch {

// Returns the number of bytes that the kernel has filled in, or -1.
template <class Set>
long get_regset(pid_t thread, long type, Set& set) {
    iovec bytes{&set, sizeof set};
    return ptrace(PTRACE_GETREGSET, thread, type, &bytes) < 0 ? -1 : long(bytes.iov_len);
}

template <class Set>
long set_regset(pid_t thread, long type, const Set& set) {
    iovec bytes{const_cast<Set*>(&set), sizeof set};
    return ptrace(PTRACE_SETREGSET, thread, type, &bytes);
}

// At the stops of PTRACE_SYSCALL, the kernel shows the direction (entry or exit) in x7, and discards changes to it.
// So never write registers from such a stop at another kind of stop.
struct Registers {
    user_regs_struct raw{};

    long read(pid_t thread) {
        size_ = get_regset(thread, NT_PRSTATUS, raw);
        return size_ < 0 ? -1 : get_regset(thread, NT_ARM_SYSTEM_CALL, call_);
    }

    long write(pid_t thread) const {
        return set_regset(thread, NT_PRSTATUS, raw) < 0 ? -1 : set_regset(thread, NT_ARM_SYSTEM_CALL, call_);
    }

    bool is_64_bit() const { return size_ == sizeof raw; }

    auto& pc() { return raw.pc; }
    auto& sp() { return raw.sp; }
    Word pc() const { return raw.pc; }
    Word sp() const { return raw.sp; }

    Word call() const { return call_; }
    Word argument(int index) const { return raw.regs[index]; }
    int64_t result() const { return raw.regs[0]; }
    void set_call(Word number) { call_ = number; }
    void set_argument(int index, Word value) { raw.regs[index] = value; }
    void set_result(int64_t value) { raw.regs[0] = value; }

    // Skip the current call, and set the number for the next system call instruction.
    void set_next_call(Word number) {
        set_call(no_call);
        raw.regs[8] = number;
    }

    void copy_thread_pointer(const Registers&) {}  // `write` does not touch TPIDR_EL0.

private:
    int call_ = 0;  // The kernel copies x8 before the first stop, and has a separate register set for the copy.
    int size_ = 0;  // of NT_PRSTATUS, which is smaller for a 32-bit program
};

struct VectorRegisters {
    user_fpsimd_struct raw{};

    long read(pid_t thread) { return get_regset(thread, NT_FPREGSET, raw); }
    long write(pid_t thread) const { return set_regset(thread, NT_FPREGSET, raw); }
    std::string values() const { return {reinterpret_cast<const char*>(raw.vregs), sizeof raw.vregs}; }
};

}  // namespace tracer::arch
