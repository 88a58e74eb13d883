// The system call ABI, and the calls at a program's start.
#pragma once
#include <linux/audit.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include "../common.hpp"

#ifndef SYS_io_pgetevents
#define SYS_io_pgetevents 292
#endif

// ARM64 has only the successors of these calls, such as openat and ppoll. They get numbers that Linux leaves unassigned
// (295 to 402), so that all architectures share the tables and handlers. Never inject one.
enum : long {
    SYS_access = 360, SYS_alarm, SYS_chmod, SYS_chown, SYS_creat, SYS_dup2, SYS_epoll_wait, SYS_futimesat, SYS_getpgrp,
    SYS_lchown, SYS_link, SYS_lstat, SYS_mkdir, SYS_mknod, SYS_open, SYS_pause, SYS_poll, SYS_readlink, SYS_rename,
    SYS_rmdir, SYS_select, SYS_signalfd, SYS_stat, SYS_symlink, SYS_time, SYS_unlink, SYS_utime, SYS_utimes,
};

namespace tracer::arch {

constexpr uint32_t audit_arch = AUDIT_ARCH_AARCH64;  // identifies the ABI in a seccomp filter
constexpr int clone_child_tid_argument = 4;          // clone(flags, stack, parent_tid, tls, child_tid)

// To restart an interrupted call, the kernel takes x0 from `orig_x0`. It saves that copy at the entry of each call,
// including injected ones, and no register set contains it.
constexpr bool result_replaces_first_argument = true;

// The system calls behind the C library's poll() and epoll_wait().
constexpr Word libc_poll = SYS_ppoll, libc_epoll_wait = SYS_epoll_pwait;

// Exec resets PR_SET_TSC, which makes reads of the cycle counter trap, so it is injected again.
constexpr bool counter_trap_survives_exec = false;

constexpr Word pr_pac_set_enabled_keys = 60, all_address_keys = 0b1111;
constexpr SetupCall calls_after_exec[] = {
    {SYS_prctl, PR_SET_TSC, PR_TSC_SIGSEGV},                 // from Linux 6.12 on
    {SYS_prctl, pr_pac_set_enabled_keys, all_address_keys},  // Disable pointer authentication, whose keys are random.
};

// At a program's first startup call, its libraries are mapped, and the tracer can patch it before its own code runs.
// Programs set the thread pointer without a system call, so each runtime has another first call:
//
//   set_tid_address     glibc from 2.34 on, and musl
//   mprotect            older glibc, when it has relocated the first library and makes its RELRO segment read-only
//   sched_getaffinity   Go without a C library
constexpr bool is_startup_call(Word number) {
    return number == SYS_set_tid_address || number == SYS_mprotect || number == SYS_sched_getaffinity;
}

// The startup call that would otherwise not be traced: mprotect with PROT_READ in argument 2.
constexpr CallPattern loader_call{SYS_mprotect, 2, PROT_READ};

}  // namespace tracer::arch
