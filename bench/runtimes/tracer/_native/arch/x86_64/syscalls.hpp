// The system call ABI, and the calls at a program's start.
#pragma once
#include <asm/prctl.h>
#include <linux/audit.h>
#include <sys/syscall.h>

#include "../common.hpp"

#ifndef SYS_io_pgetevents
#define SYS_io_pgetevents 333
#endif

namespace tracer::arch {

constexpr uint32_t audit_arch = AUDIT_ARCH_X86_64;  // identifies the ABI in a seccomp filter
constexpr int clone_child_tid_argument = 3;         // clone(flags, stack, parent_tid, child_tid, tls)
constexpr bool result_replaces_first_argument = false;  // They have separate registers, rax and rdi.

// The system calls behind the C library's poll() and epoll_wait().
constexpr Word libc_poll = SYS_poll, libc_epoll_wait = SYS_epoll_wait;

// Whether PR_SET_TSC, which makes reads of the cycle counter raise SIGSEGV, stays in effect after exec.
constexpr bool counter_trap_survives_exec = true;

// The tracer injects these into each new program. They fail harmlessly where the feature is missing.
constexpr Word arch_set_cpuid = 0x1012;  // With 0, `cpuid` raises SIGSEGV.
constexpr SetupCall calls_after_exec[] = {{SYS_arch_prctl, arch_set_cpuid, 0}};

// At the first of these calls, a program's libraries are mapped, but it has not been relocated and none of its own code
// has run. Here, that call sets up thread-local storage.
constexpr bool is_startup_call(Word number) { return number == SYS_arch_prctl; }

// The startup call that would otherwise not be traced: arch_prctl with ARCH_SET_FS in argument 0.
constexpr CallPattern loader_call{SYS_arch_prctl, 0, ARCH_SET_FS};

}  // namespace tracer::arch
