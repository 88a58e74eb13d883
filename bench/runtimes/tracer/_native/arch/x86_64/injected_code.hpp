// The machine code that the tracer copies into programs, which therefore must not refer to anything outside itself.
#pragma once
#include "../common.hpp"

// The functions of ../../vdso.hpp. The offsets from r8 are the fields of `SharedPage`, which the tracer shares with
// the program, 2048 bytes after the code. Each clock read advances the virtual time `now` by its cost.
asm(R"(
    .pushsection .rodata
vdso_code:
vdso_read_clock:                    # takes a clock in edi, and gives its time in rax
    lea vdso_code + 2048(%rip), %r8 # the page
    decq 8(%r8)                     # clock_reads_left
    jns 1f
    mov $24, %eax                   # sched_yield, because the thread waits by watching the clock
vdso_call:
    syscall
1:  mov 16(%r8), %rax               # clock_read_cost
    test %rax, %rax
    jnz 4f
    cmp %rsp, 40(%r8)               # while Python loads, only reads from one depth of the stack count as a loop
    je 4f
    mov %rsp, 40(%r8)
    movq $0, 32(%r8)
4:  incq 32(%r8)                    # clock_reads
    cmpq $16, 32(%r8)
    jle 3f
    cmpq $144, 32(%r8)
    jg 3f
    mov 24(%r8), %rax               # after 16 reads without a call, the next 128 take longer
3:  add (%r8), %rax                 # now
    mov %rax, (%r8)
    cmp $16, %edi
    jb 2f
    mov $3, %edi                    # other numbers are clocks of processor time
2:  mov %edi, %edi
    add 48(%r8, %rdi, 8), %rax      # origins[clock]
    ret
vdso_seconds:                       # the same, as seconds in rax and nanoseconds in rdx
    call vdso_read_clock
    mov $1000000000, %ecx
    xor %edx, %edx
    div %rcx
    ret
vdso_clock_gettime:
    call vdso_seconds
    mov %rax, (%rsi)
    mov %rdx, 8(%rsi)
    xor %eax, %eax
    ret
vdso_gettimeofday:
    test %rsi, %rsi
    jz 1f
    movq $0, (%rsi)
1:  mov %rdi, %rsi
    test %rsi, %rsi
    jz 2f
    xor %edi, %edi
    call vdso_seconds
    mov %rax, (%rsi)
    mov %edx, %eax
    mov $1000, %ecx
    xor %edx, %edx
    div %rcx
    mov %rax, 8(%rsi)
2:  xor %eax, %eax
    ret
vdso_time:
    mov %rdi, %rsi
    xor %edi, %edi
    call vdso_seconds
    test %rsi, %rsi
    jz 1f
    mov %rax, (%rsi)
1:  ret
vdso_getcpu:
    test %rdi, %rdi
    jz 1f
    movl $0, (%rdi)
1:  test %rsi, %rsi
    jz 2f
    movl $0, (%rsi)
2:  xor %eax, %eax
    ret
vdso_end:
    .popsection
)");

// A spin counter runs before a function that busy loops call. It counts down, and yields once the count is negative.
asm(R"(
    .pushsection .rodata
counter_code:                       # changes no register; the fields of `SpinCounter` follow it
    push %rax
    mov counter_code_end+22(%rip), %rax  # count_address
    decq (%rax)
    jns 1f
    push %rcx
    push %r11
    mov $24, %eax                   # sched_yield
    syscall
    pop %r11
    pop %rcx
1:  pop %rax
counter_code_end:
    .popsection
)");

asm(R"(
    .pushsection .rodata
seeded_draw:                        # returns four bytes of getrandom in eax
    push %rax
    mov %rsp, %rdi
    mov $4, %esi
    xor %edx, %edx
    mov $318, %eax                  # getrandom
    syscall
    pop %rax
    ret
seeded_draw_end:

seeded_fill:                        # fills the rdx bytes at rsi from getrandom, and returns 1
    mov %rsi, %rdi
    mov %rdx, %rsi
    xor %edx, %edx
1:  mov $318, %eax                  # getrandom, which may fill only a part
    syscall
    add %rax, %rdi
    sub %rax, %rsi
    jnz 1b
    mov $1, %eax
    ret
seeded_fill_end:
    .popsection
)");

#pragma GCC visibility push(hidden)
extern "C" const char vdso_time[], vdso_getcpu[], seeded_draw[], seeded_draw_end[], seeded_fill[], seeded_fill_end[];
#pragma GCC visibility pop

namespace tracer::arch {

constexpr Word vdso_address = 0x7f00'0000'0000;  // in each program; the sanitizers allow mappings here
constexpr VdsoVersion vdso_version{"LINUX_2.6", 0x3ae75f6};  // the name and its ELF hash
constexpr VdsoSymbol vdso_symbols[] = {
    {"__vdso_clock_gettime", vdso_clock_gettime},
    {"__vdso_gettimeofday", vdso_gettimeofday},
    {"__vdso_time", vdso_time},
    {"__vdso_getcpu", vdso_getcpu},
};

// The end of a spin counter (../../spinning/counters.hpp), which follows `counter_code`.
struct __attribute__((packed)) SpinCounter {
    Word instruction = 0x9090909090909090;  // nops, or the function's first instruction if a jump replaced it
    uint8_t jump[6] = {0xff, 0x25};         // to `function`
    Word function = 0;
    Word count_address = 0;
};

// Plan the detour of Go's runtime.selectgo, whose first eight bytes are `first_bytes`. It must begin with the expected
// instruction, which can run anywhere: `lea N(%rsp), %r12`.
inline std::optional<Detour> select_detour(Word select, Word first_bytes) {
    // The counter goes on a free page below the program, within reach of a 32-bit relative jump.
    constexpr Word below_program = 0x1f0000, lea = 0x24a48d4c, jump = 0xe9, size_of_jump = 5;
    if (uint32_t(first_bytes) != lea) return std::nullopt;
    return Detour{below_program, jump | (below_program - select - size_of_jump) << 8};
}

// The replacement for std::random_device's use of rdseed and rdrand (../../random_device.hpp).
inline std::string_view random_device_patch() { return {seeded_draw, size_t(seeded_draw_end - seeded_draw)}; }

// The replacement for OpenSSL's RAND_bytes_ex (../../openssl_random.hpp).
inline std::string_view rand_bytes_patch() { return {seeded_fill, size_t(seeded_fill_end - seeded_fill)}; }

}  // namespace tracer::arch
