// Breakpoints, single steps, and the emulation of trapped instructions. Every instruction has four bytes.
#pragma once
#include <csignal>

#include "registers.hpp"

namespace tracer::arch {

constexpr Elf64_Half elf_machine = EM_AARCH64;

using Opcode = uint32_t;
constexpr Opcode breakpoint = 0xd4200000;  // brk #0
constexpr int breakpoint_si_code = TRAP_BRKPT;
constexpr Word breakpoint_pc_offset = 0;  // The program counter stays at the breakpoint.

constexpr Word pause_length = 4;  // of the hint instruction in a spin loop
constexpr uint32_t syscall_instruction = 0xd4000001;  // svc #0

inline bool is_syscall(uint32_t code) { return code == syscall_instruction; }

// Each step clears the exclusive monitor. A store-exclusive would always fail, and its retries would look like an idle
// loop.
inline bool can_single_step(uint32_t code) {
    bool raises_exception = code >> 24 == 0xd4;                        // svc, brk
    bool is_store_exclusive = (code & 0x3fe00000) == 0x08000000;       // stxr, stlxr
    bool is_store_exclusive_pair = (code & 0xbfe00000) == 0x88200000;  // stxp, stlxp
    return !raises_exception && !is_store_exclusive && !is_store_exclusive_pair;
}

// Emulates `mrs Xt, REGISTER` for the generic timer's count and frequency.
inline Emulated emulate(Registers& registers, uint32_t code, Word cycles) {
    constexpr uint32_t cntfrq_el0 = 0xd53be000, cntvct_el0 = 0xd53be040, cntvctss_el0 = 0xd53be0c0;
    constexpr uint32_t target_bits = 0b11111, xzr = 31;
    uint32_t target = code & target_bits, source = code & ~target_bits;
    bool is_count = source == cntvct_el0 || source == cntvctss_el0;
    if (!is_count && source != cntfrq_el0) return Emulated::nothing;
    // The counter runs at 1 GHz, so its frequency is the number of nanoseconds in a second.
    if (target != xzr) registers.raw.regs[target] = is_count ? cycles : second;
    registers.pc() += sizeof code;
    return is_count ? Emulated::cycle_counter : Emulated::processor_query;
}

}  // namespace tracer::arch
