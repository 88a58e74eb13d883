// Facts about the machine and its load. They are the same in every run.
#pragma once
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/times.h>

#include "../tracee.hpp"

namespace tracer {

// With one processor, runtimes start one worker, and a program that blocks it would hang only here.
constexpr int cpu_count = 2;
constexpr Word total_memory = Word{4} << 30, free_memory = Word{3} << 30;  // bytes
constexpr Word disk_size = Word{64} << 30;
constexpr Time clock_tick = 10 * millisecond;  // Linux's USER_HZ is 100.

// sched_getaffinity(pid, mask size, mask) returns the number of bytes stored.
inline void on_sched_getaffinity(Thread& thread) {
    if (thread.argument(1) < sizeof(Word)) throw SyscallError{EINVAL};
    store(thread, thread.argument(2), (Word{1} << cpu_count) - 1);
    set_result(thread, sizeof(Word));
}

// getcpu(processor, NUMA node)
inline void on_getcpu(Thread& thread) {
    store(thread, thread.argument(0), 0u);
    store(thread, thread.argument(1), 0u);
    set_result(thread, 0);
}

// getrusage(who, usage)
inline void on_getrusage(Thread& thread) {
    store(thread, thread.argument(1), rusage{});
    set_result(thread, 0);
}

// getrlimit, setrlimit and prlimit for the number of open files. Many servers size their tables by it, so it must not
// be the caller's. The real limit follows the simulated one as far as it can.
// getrlimit and setrlimit take (resource, limit); prlimit takes (pid, resource, new limit, old limit).
inline void on_open_files_limit(Thread& thread) {
    Word call = thread.call(), new_limit_address = 0, old_limit_address = 0;
    if (call == SYS_prlimit64) {
        if (pid_t other = thread.argument(0); other && other != thread.process.id) return;
        new_limit_address = thread.argument(2), old_limit_address = thread.argument(3);
    } else {
        (call == SYS_setrlimit ? new_limit_address : old_limit_address) = thread.argument(1);
    }
    rlimit old_limit = thread.process.open_files;
    if (new_limit_address) {
        rlimit requested = load<rlimit>(thread, new_limit_address), real;
        if (requested.rlim_cur > requested.rlim_max) throw SyscallError{EINVAL};
        if (requested.rlim_max > old_limit.rlim_max) throw SyscallError{EPERM};
        thread.process.open_files = requested;
        getrlimit(RLIMIT_NOFILE, &real);
        real.rlim_cur = std::min(requested.rlim_cur, real.rlim_max);
        prlimit(thread.id, RLIMIT_NOFILE, &real, nullptr);
    }
    store(thread, old_limit_address, old_limit);
    set_result(thread, 0);
}

// RLIMIT_AS is accepted but ignored: the tracer reserves gigabytes of address space in each program, so the limit would
// fail its first allocation.
inline void on_limit(Thread& thread) {
    bool is_prlimit = thread.call() == SYS_prlimit64;
    // The resource is argument 1 of prlimit, and argument 0 of the other calls.
    if (int(thread.argument(is_prlimit)) == RLIMIT_NOFILE) return on_open_files_limit(thread);
    if (is_prlimit) execute(thread, SYS_prlimit64, {{2, 0}});  // without the new limit
    if (thread.call() == SYS_setrlimit) set_result(thread, 0);
}

inline void on_times(Thread& thread) {
    store(thread, thread.argument(0), tms{});
    set_result(thread, virtual_time_ns(CLOCK_MONOTONIC) / clock_tick);
}

inline void on_sysinfo(Thread& thread) {
    struct sysinfo info {};
    info.uptime = virtual_time_ns(CLOCK_MONOTONIC) / second;
    info.totalram = total_memory;
    info.freeram = free_memory;
    info.mem_unit = 1;
    store(thread, thread.argument(0), info);
    set_result(thread, 0);
}

}  // namespace tracer
