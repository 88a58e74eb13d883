// Emulates `cpuid`, which raises SIGSEGV on processors that can trap it (address_space.hpp). This hides the current
// core and the nondeterministic instructions from programs.
#pragma once
#include <cpuid.h>

#include "cycle_counter.hpp"

namespace tracer {

struct Identity {
    uint32_t eax, ebx, ecx, edx;
};

inline Identity shown_identity(uint32_t leaf, uint32_t subleaf) {
    constexpr uint32_t core = 0xff00'0000, rdrand = 1 << 30;                                // in leaf 1
    constexpr uint32_t rdseed = 1 << 18, transactions = 1 << 4 | 1 << 11, rdpid = 1 << 22;  // in leaf 7
    Identity shown;
    __cpuid_count(leaf, subleaf, shown.eax, shown.ebx, shown.ecx, shown.edx);
    if (leaf == 1) shown.ebx &= ~core, shown.ecx &= ~rdrand;
    if (leaf == 7 && subleaf == 0) shown.ebx &= ~(rdseed | transactions), shown.ecx &= ~rdpid;
    if (leaf == 0xb || leaf == 0x1f || leaf == 0x8000'0026) shown.edx = 0;  // the core id
    if (leaf == 0x8000'001e) shown.eax = shown.ecx = 0, shown.ebx &= ~0xff;  // AMD's core id
    return shown;
}

// Emulate the trapped instruction if it is `cpuid`, and return whether it was.
inline bool answer_cpuid(Thread& thread, const std::string& code) {
    if (code.substr(0, 2) != "\x0f\xa2") return false;
    user_regs_struct& registers = thread.registers;
    Identity shown = shown_identity(registers.rax, registers.rcx);
    registers.rax = shown.eax;
    registers.rbx = shown.ebx;
    registers.rcx = shown.ecx;
    registers.rdx = shown.edx;
    skip_instruction(thread, 2);
    return true;
}

}  // namespace tracer
