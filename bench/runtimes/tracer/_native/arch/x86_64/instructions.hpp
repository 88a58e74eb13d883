// Breakpoints, single steps, and the emulation of trapped instructions. `code` is the four bytes at an instruction.
#pragma once
#include <csignal>

#include "features.hpp"
#include "registers.hpp"

namespace tracer::arch {

constexpr Elf64_Half elf_machine = EM_X86_64;

using Opcode = uint8_t;                        // as much code as a breakpoint replaces
constexpr Opcode breakpoint = 0xcc;            // int3
constexpr int breakpoint_si_code = SI_KERNEL;  // of its SIGTRAP
constexpr Word breakpoint_pc_offset = 1;       // how far the program counter has then moved past its address

constexpr Word pause_length = 2;  // of the hint in a spin loop
constexpr uint16_t syscall_instruction = 0x050f;

inline bool is_syscall(uint32_t code) { return uint16_t(code) == syscall_instruction; }

// False for the instructions that would expose the stepping or be mistaken for it.
inline bool can_single_step(uint32_t code) {
    constexpr uint8_t pushf = 0x9c, popf = 0x9d;
    uint8_t first = code;
    return !is_syscall(code) && first != breakpoint && first != pushf && first != popf;
}

// Apply an instruction to the registers, if it is one that the tracer makes trap. The counter runs at 1 GHz.
inline Emulated emulate(Registers& registers, uint32_t code, Word cycles) {
    constexpr uint32_t cpuid = 0xa20f, rdtsc = 0x310f, rdtscp = 0xf9010f;
    user_regs_struct& raw = registers.raw;
    if (uint16_t(code) == cpuid) {
        Cpuid result = masked_cpuid(raw.rax, raw.rcx);
        raw.rax = result.eax;
        raw.rbx = result.ebx;
        raw.rcx = result.ecx;
        raw.rdx = result.edx;
        raw.rip += 2;  // the instruction's length
        return Emulated::processor_query;
    }
    bool is_rdtscp = (code & 0xffffff) == rdtscp;
    if (!is_rdtscp && uint16_t(code) != rdtsc) return Emulated::nothing;
    raw.rax = uint32_t(cycles);
    raw.rdx = cycles >> 32;
    if (is_rdtscp) raw.rcx = 0;  // the core id
    raw.rip += is_rdtscp ? 3 : 2;
    return Emulated::cycle_counter;
}

}  // namespace tracer::arch
