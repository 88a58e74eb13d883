// Suspends a goroutine. GOMAXPROCS is 1, so suspending its thread would stop all goroutines. Instead, a call to
// time.Sleep is injected through the runtime's debugger protocol (debugCallV2 in asm_amd64.s).
#pragma once
#include <array>

#include "breakpoints.hpp"

namespace tracer {

constexpr Time longest_sleep = 50 * millisecond;  // Sleep in steps, because a suspension may end early.

inline void push(Thread& thread, user_regs_struct& registers, Word value) {
    store(thread, registers.rsp -= sizeof value, value);
}

inline Word goroutine_of(Thread& thread, const user_regs_struct& registers) {
    return load<Word>(thread, registers.fs_base - sizeof(Word));
}

// A goroutine's record begins with the bounds of its stack, which must have room for the call. A goroutine that has
// pinned itself to its processor, as pools do, must not sleep, and the runtime does not check that.
inline bool can_call_runtime(Thread& thread, const user_regs_struct& registers, const Code& go) {
    constexpr Word room = 768, its_thread = 48;
    try {
        Word goroutine = goroutine_of(thread, registers);
        auto [low, high] = load<std::array<Word, 2>>(thread, goroutine);
        if (registers.rsp <= low + room || registers.rsp > high) return false;
        return !go.head.pins || !load<int32_t>(thread, load<Word>(thread, goroutine + its_thread) + go.head.pins);
    } catch (Refusal) {
        return false;
    }
}

inline void stall_goroutine(Thread& thread, user_regs_struct registers, const CodeMapping& go, int64_t unit, Time time) {
    constexpr Word size_of_arguments = 64;
    auto& all = thread.process.stalls.goroutines;
    thread.process.stalls.sleepers.push_front({unit, now() + time});
    all.push_front({goroutine_of(thread, registers), registers});
    trace(PTRACE_GETFPREGS, thread.id, 0, &all.front().vectors);
    push(thread, registers, registers.rip);
    store(thread, registers.rsp - 16, size_of_arguments);
    registers.rip = go.origin + go.code->head.debug_call;
    set_registers(thread, registers);
}

// The linker drops time.Sleep if the program does not use it. Then `poll` sleeps, without descriptors.
// The arguments are given both in registers and on the stack, which suits each version of Go.
inline void call_sleep(Thread& thread, user_regs_struct registers, const CodeMapping& go, const Sleeper& sleeper) {
    Time time = std::min(sleeper.until - now(), longest_sleep);
    Word sleep = go.code->head.sleep;
    registers.rax = sleep ? time : SYS_poll;
    registers.rbx = registers.rcx = 0;
    registers.rdi = (time + millisecond - 1) / millisecond;
    store(thread, registers.rsp, std::array<Word, 4>{registers.rax, 0, 0, registers.rdi});
    push(thread, registers, sleeper.after_sleep);
    registers.rip = go.origin + (sleep ? sleep : go.code->head.system_call);
    set_registers(thread, registers);
}

// The goroutine may have moved to another thread, so keep the current thread's own registers.
inline void restore_goroutine(Thread& thread, const user_regs_struct& present, StandingGoroutine& standing) {
    user_regs_struct registers = standing.registers;
    registers.rip = present.rip;
    registers.rsp = present.rsp;
    registers.fs_base = present.fs_base;
    registers.gs_base = present.gs_base;
    set_registers(thread, registers);
    trace(PTRACE_SETFPREGS, thread.id, 0, &standing.vectors);
    standing.is_returning = true;
    write_code(thread.process, standing.registers.rip, int3);
}

// The runtime's final instructions clobber the flags, which after an atomic instruction record whether the lock was
// acquired. The goroutine therefore stops at its point again to restore them. Return whether this hit is that stop.
inline bool restore_flags(Thread& thread, user_regs_struct& registers) {
    auto& all = thread.process.stalls.goroutines;
    auto standing = std::find_if(all.begin(), all.end(), [&](const StandingGoroutine& each) {
        return each.is_returning && each.registers.rip == registers.rip;
    });
    if (standing == all.end()) return false;
    registers.eflags = standing->registers.eflags;
    all.erase(standing);
    return true;
}

// The runtime signals each protocol step with a trap. Handle the step, and return whether this trap was one.
inline bool follow_debug_call(Thread& thread, const user_regs_struct& registers) {
    enum Step : Word { is_ready = 0, has_returned = 1, is_refused = 8, has_ended = 16 };
    auto& all = thread.process.stalls.goroutines;
    auto& mappings = thread.process.stalls.mappings;
    auto go = std::find_if(mappings.begin(), mappings.end(), [](auto& each) { return each.code->head.debug_call; });
    if (all.empty() || go == mappings.end()) return false;
    Word step = go->code->head.has_register_arguments ? registers.r12 : registers.rax;
    Word running = goroutine_of(thread, registers);
    auto find = [](auto& list, Word goroutine) {
        return std::find_if(list.begin(), list.end(), [&](auto& each) { return each.goroutine == goroutine; });
    };
    if (step == has_ended) {
        auto standing = find(all, running);
        if (standing != all.end()) restore_goroutine(thread, registers, *standing);
        return standing != all.end();
    }
    auto& sleepers = thread.process.stalls.sleepers;
    auto sleeper = find(sleepers, step == has_returned ? running : 0);
    if (sleeper == sleepers.end()) return false;
    if (step == is_ready) *sleeper = {sleeper->unit, sleeper->until, running, registers.rip};
    if (step == is_refused) thread.node().remarks.insert("skipped a thread suspension, because the Go runtime refused it");
    if (step != is_refused && now() < sleeper->until)
        call_sleep(thread, registers, *go, *sleeper);
    else if (step != is_ready)
        sleepers.erase(sleeper);
    return true;
}

}  // namespace tracer
