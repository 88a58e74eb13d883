// The machine code that the tracer copies into programs, which therefore must not refer to anything outside itself.
//
// The instruction cache does not see stores. The kernel synchronizes it after PTRACE_POKETEXT and after a write to
// /proc/PID/mem, but not after process_vm_writev. So never write code with `store`.
#pragma once
#include "../common.hpp"

// The functions of ../../vdso.hpp. They use no stack, and keep their return address in x15.
// The tracer shares a page with the program, 2048 bytes after the code. Offsets from x10 are fields of `SharedPage`.
asm(R"(
    .pushsection .rodata
    .balign 8
vdso_code:
vdso_seconds:                       // takes a clock in w9; gives seconds in x12 and nanoseconds in x11
    adr x10, vdso_code + 2048       // the page
    ldr x11, [x10, 8]               // clock_reads_left
    subs x11, x11, 1
    str x11, [x10, 8]
    b.pl 1f
    mov x8, 124                     // sched_yield, because the thread waits by watching the clock
vdso_call:
    svc 0
1:  ldr x11, [x10, 16]              // clock_read_cost
    ldp x12, x13, [x10, 32]         // clock_reads, stack_pointer
    cbnz x11, 2f
    mov x14, sp                     // while Python loads, only reads from one depth of the stack count as a loop
    str x14, [x10, 40]
    cmp x13, x14
    csel x12, x12, xzr, eq
2:  add x12, x12, 1
    str x12, [x10, 32]
    sub x12, x12, 17                // after 16 reads without a call, the next 128 take longer
    cmp x12, 128
    b.hs 3f
    ldr x11, [x10, 24]              // looped_read_cost
3:  ldr x12, [x10]                  // now
    add x11, x11, x12
    str x11, [x10]
    mov w12, 3                      // numbers from 16 on are clocks of processor time
    cmp w9, 16
    csel w9, w9, w12, lo
    add x10, x10, x9, lsl 3
    ldr x12, [x10, 48]              // origins[clock]
    add x11, x11, x12
    mov x13, 0xca00
    movk x13, 0x3b9a, lsl 16        // a billion
    udiv x12, x11, x13
    msub x11, x12, x13, x11
    ret
vdso_clock_gettime:
    mov x15, x30
    mov w9, w0
    bl vdso_seconds
    stp x12, x11, [x1]
    mov x0, 0
    ret x15
vdso_gettimeofday:
    mov x15, x30
    cbz x1, 1f
    str xzr, [x1]                   // the time zone
1:  cbz x0, 2f
    mov x1, x0
    mov w9, 0                       // CLOCK_REALTIME
    bl vdso_seconds
    mov x13, 1000
    udiv x11, x11, x13
    stp x12, x11, [x1]
2:  mov x0, 0
    ret x15
vdso_end:
    .popsection
)");

// A spin counter runs before a function that busy loops call. It counts down, and yields once the count is negative.
asm(R"(
    .pushsection .rodata
    .balign 8
counter_code:                       // changes only x16 and x17, as any call may; the fields of `SpinCounter` follow it
    ldr x16, counter_code_end + 20  // count_address
    ldr x17, [x16]
    sub x17, x17, 1
    str x17, [x16]
    tbz x17, 63, counter_code_end   // not negative
    mov x16, x0
    mov x17, x8
    mov x8, 124                     // sched_yield
    svc 0
    mov x0, x16
    mov x8, x17
counter_code_end:
    .popsection
)");

asm(R"(
    .pushsection .rodata
    .balign 4
seeded_fill:                        // fills the x2 bytes at x1 from getrandom, and returns 1
    hint 34                         // bti c
    mov x9, x1
    mov x1, x2
    mov x2, 0
1:  mov x0, x9
    mov x8, 278                     // getrandom, which may fill only a part
    svc 0
    add x9, x9, x0
    subs x1, x1, x0
    b.ne 1b
    mov w0, 1
    ret
seeded_fill_end:
    .popsection
)");

#pragma GCC visibility push(hidden)
extern "C" const char seeded_fill[], seeded_fill_end[];
#pragma GCC visibility pop

namespace tracer::arch {

constexpr Word vdso_address = 0xffff'0000'0000;
constexpr VdsoVersion vdso_version{"LINUX_2.6.39", 0x75fcb89};  // the name and its ELF hash
constexpr VdsoSymbol vdso_symbols[] = {
    {"__kernel_clock_gettime", vdso_clock_gettime},
    {"__kernel_gettimeofday", vdso_gettimeofday},
};

// The end of a spin counter, which follows `counter_code` and jumps to the counted function.
struct __attribute__((packed)) SpinCounter {
    uint32_t instruction = 0xd503201f;  // nop, or the function's first instruction if a branch replaced it
    uint32_t load = 0x58000051;         // ldr x17, function
    uint32_t jump = 0xd61f0220;         // br x17, which a `bti c` landing pad accepts
    Word function = 0;
    Word count_address = 0;
};

// Plan the branch from Go's runtime.selectgo, whose first eight bytes are `first_bytes`, to its spin counter.
// The function begins with `ldr x16, [x28, 16]`. Nothing fits below the program, so the counter lies above it, near the
// end of a branch's range of 128 MB.
inline std::optional<Detour> select_detour(Word select, Word first_bytes) {
    constexpr Word load_stack_guard = 0xf9400b90, branch = 0x14000000, distance = 127 << 20;
    if (uint32_t(first_bytes) != load_stack_guard) return std::nullopt;
    Word address = (select + distance) / page_size * page_size;
    Word second_instruction = first_bytes & 0xffff'ffff'0000'0000;
    return Detour{address, second_instruction | branch | (address - select) / 4};
}

inline std::string_view random_device_patch() { return {}; }  // None is needed: libstdc++ asks the kernel.

// The replacement for OpenSSL's RAND_bytes_ex (../../openssl_random.hpp).
inline std::string_view rand_bytes_patch() { return {seeded_fill, size_t(seeded_fill_end - seeded_fill)}; }

}  // namespace tracer::arch
