// The system calls that have a path, an id or an address to translate. They stop even if ../calls/table.hpp lacks them.
#pragma once
#include <linux/sockios.h>

#include "../calls/table.hpp"
#include "ipc_objects.hpp"
#include "network_interfaces.hpp"
#include "process_calls.hpp"
#include "unix_addresses.hpp"

#ifndef SYS_fchmodat2
#define SYS_fchmodat2 452
#endif

namespace tracer {

struct TranslatedCall {
    std::vector<Word> numbers;
    std::vector<Handler> steps;
    Condition condition = {};
};

namespace steps {

inline Handler reads(PathArguments indices) {
    return [=](Thread& thread) { translate_path(thread, indices, Access::read); };
}

inline Handler writes(PathArguments indices) {
    return [=](Thread& thread) { translate_path(thread, indices, Access::write); };
}

// The call writes if the argument after the path has one of these flags.
inline Handler writes_if(Word flags, PathArguments indices) {
    return [=](Thread& thread) {
        translate_path(thread, indices, thread.argument(indices.path + 1) & flags ? Access::write : Access::read);
    };
}

inline Handler returns_path(int index) {
    return [=](Thread& thread) { translate_returned_path(thread, index); };
}

inline Handler takes_id(int index) {
    return [=](Thread& thread) { translate_id(thread, index); };
}

inline Handler takes_ipc_id(Word creator) {
    return [=](Thread& thread) { ipc_objects.translate_id(thread, creator); };
}

inline Handler takes_address(int index) {
    return [=](Thread& thread) { unix_addresses.translate_argument(thread, index); };
}

// getsockname, getpeername and accept take (socket, address, pointer to its size).
inline void returns_address(Thread& thread) {
    unix_addresses.translate_stored(thread, thread.argument(1), thread.argument(2));
}

inline void returns_sender(Thread& thread) {
    auto [sender, size_pointer] = sender_buffer(thread);
    unix_addresses.translate_stored(thread, sender, size_pointer);
}

// ioctl(descriptor, FIOSETOWN or SIOCSPGRP, pointer to an id) sets the process that receives SIGIO.
inline void takes_owner(Thread& thread) {
    pid_t owner = require_real_id(load<pid_t>(thread, thread.argument(2)));
    replace_argument(thread, 2, stage_argument(thread, bytes_of(owner)));
}

// In a container, even root may not read the memory of another user's process.
// `require_namespaces` ends the run with an error that names the action.
inline void rejects_user_switch(Thread& thread) {
    Word call = thread.call();
    int id_count = 3;  // setresuid(real, effective, saved), where -1 means "unchanged"
    if (call == SYS_setuid || call == SYS_setgid) id_count = 1;
    if (call == SYS_setreuid || call == SYS_setregid) id_count = 2;
    int current_id = is_uid_call(call) ? geteuid() : getegid();
    for (int index = 0; index < id_count; index++)
        if (int id = thread.argument(index); id != -1 && id != current_id && geteuid() == 0)
            isolation->require_namespaces(host_name(thread.process.host) + " switched from root to another user");
}

inline void rejects_chroot(Thread& thread) {
    isolation->require_namespaces(host_name(thread.process.host) + " used chroot");
}

constexpr Word open_for_writing = O_WRONLY | O_RDWR | O_TRUNC;

// Each row has the call numbers, their translation steps, and optionally the values that one argument must have. Steps
// take argument indices: {1, 0} is a path in argument 1, relative to the directory descriptor in argument 0.
inline const std::vector<TranslatedCall> translated_calls = {
    {{SYS_open}, {writes_if(open_for_writing, {0})}},
    {{SYS_openat}, {writes_if(open_for_writing, {1, 0})}},
    {{SYS_access}, {writes_if(W_OK, {0})}},
    {{SYS_faccessat, SYS_faccessat2}, {writes_if(W_OK, {1, 0})}},
    {{SYS_stat, SYS_lstat, SYS_statfs, SYS_execve, SYS_chdir}, {reads({0})}},
    {{SYS_getxattr, SYS_lgetxattr, SYS_listxattr, SYS_llistxattr}, {reads({0})}},
    {{SYS_newfstatat, SYS_statx, SYS_execveat, SYS_name_to_handle_at}, {reads({1, 0})}},
    {{SYS_inotify_add_watch}, {reads({1})}},
    {{SYS_creat, SYS_truncate, SYS_unlink, SYS_rmdir, SYS_mkdir, SYS_mknod}, {writes({0})}},
    {{SYS_chown, SYS_lchown, SYS_chmod, SYS_utime, SYS_utimes}, {writes({0})}},
    {{SYS_setxattr, SYS_lsetxattr, SYS_removexattr, SYS_lremovexattr}, {writes({0})}},
    {{SYS_unlinkat, SYS_mkdirat, SYS_mknodat, SYS_fchownat, SYS_fchmodat, SYS_fchmodat2}, {writes({1, 0})}},
    {{SYS_utimensat, SYS_futimesat}, {writes({1, 0})}},
    {{SYS_link, SYS_rename}, {writes({0}), writes({1})}},
    {{SYS_linkat, SYS_renameat, SYS_renameat2}, {writes({1, 0}), writes({3, 2})}},
    {{SYS_symlink}, {translate_link_target, writes({1})}},
    {{SYS_symlinkat}, {translate_link_target, writes({2, 1})}},
    {{SYS_readlink}, {reads({0}), returns_path(1)}},
    {{SYS_readlinkat}, {reads({1, 0}), returns_path(2)}},
    {{SYS_getcwd}, {returns_path(0)}},
    {{SYS_chroot}, {rejects_chroot}},

    {{SYS_getpid}, {[](Thread& thread) { set_result(thread, process_ids.to_virtual(thread.process.id)); }}},
    {{SYS_gettid}, {[](Thread& thread) { set_result(thread, process_ids.to_virtual(thread.id)); }}},
    {{SYS_getppid, SYS_getpgrp, SYS_setsid, SYS_set_tid_address}, {translate_returned_id}},
    {{SYS_getpgid, SYS_getsid}, {takes_id(0), translate_returned_id}},
    {{SYS_setpgid}, {takes_id(0), [](Thread& thread) { translate_group_id(thread, 1, EPERM); }}},
    {{SYS_kill}, {translate_kill}},
    {{SYS_tkill, SYS_rt_sigqueueinfo, SYS_pidfd_open, SYS_prlimit64, SYS_get_robust_list}, {takes_id(0)}},
    {{SYS_process_vm_readv, SYS_process_vm_writev, SYS_move_pages, SYS_migrate_pages}, {takes_id(0)}},
    {{SYS_sched_getparam, SYS_sched_setparam, SYS_sched_getscheduler, SYS_sched_setscheduler}, {takes_id(0)}},
    {{SYS_sched_getattr, SYS_sched_setattr, SYS_sched_rr_get_interval}, {takes_id(0)}},
    {{SYS_tgkill, SYS_rt_tgsigqueueinfo, SYS_kcmp}, {takes_id(0), takes_id(1)}},
    {{SYS_ptrace}, {takes_id(1)}},
    {{SYS_getpriority, SYS_setpriority, SYS_ioprio_get, SYS_ioprio_set}, {translate_priority_target}},
    {{SYS_capget, SYS_capset}, {[](Thread& thread) { translate_tagged_id(thread, 0); }}},
    {{SYS_wait4}, {translate_wait4}},
    {{SYS_waitid}, {translate_waitid}},
    {{SYS_rt_sigtimedwait}, {[](Thread& thread) { translate_stored_signal(thread, thread.argument(1)); }}},
    {{SYS_fcntl}, {translate_fcntl}, {1, {F_SETOWN, F_SETOWN_EX, F_GETOWN, F_GETOWN_EX, F_GETLK}}},
    {{SYS_ioctl}, {takes_owner}, {1, {FIOSETOWN, SIOCSPGRP}}},
    {{SYS_getsockopt}, {translate_peer_credentials}},
    {{SYS_setuid, SYS_setgid, SYS_setreuid, SYS_setregid, SYS_setresuid, SYS_setresgid}, {rejects_user_switch}},
    {{SYS_prctl}, {succeed}, {0, {PR_SET_DUMPABLE}}},  // The tracer could no longer read the program's memory.

    {{SYS_bind}, {takes_address(1), [](Thread& thread) { unix_addresses.note_autobind(thread); }}},
    {{SYS_connect}, {takes_address(1)}},
    {{SYS_sendto}, {takes_address(4)}},
    {{SYS_sendmsg}, {[](Thread& thread) { unix_addresses.translate_sendmsg(thread); }}},
    {{SYS_sendmmsg}, {[](Thread& thread) { unix_addresses.check_sendmmsg(thread); }}},
    {{SYS_getsockname, SYS_getpeername, SYS_accept, SYS_accept4}, {returns_address}},
    {{SYS_recvfrom, SYS_recvmsg}, {returns_sender}},

    {{SYS_shmat, SYS_shmctl}, {takes_ipc_id(SYS_shmget)}},
    {{SYS_semop, SYS_semtimedop, SYS_semctl}, {takes_ipc_id(SYS_semget)}},
    {{SYS_msgsnd, SYS_msgrcv, SYS_msgctl}, {takes_ipc_id(SYS_msgget)}},
};

}  // namespace steps

inline bool matches(const Condition& condition, const Thread& thread) {
    auto& values = condition.values;
    uint32_t value = thread.argument(condition.index) & condition.mask;
    return values.empty() || std::find(values.begin(), values.end(), value) != values.end();
}

inline void translate_call(Thread& thread) {
    static const auto by_number = [] {
        std::array<const TranslatedCall*, 512> found{};  // All these calls have lower numbers.
        for (const TranslatedCall& call : steps::translated_calls)
            for (Word number : call.numbers) found.at(number) = &call;
        return found;
    }();
    const TranslatedCall* call = thread.call() < by_number.size() ? by_number[thread.call()] : nullptr;
    if (!call || !matches(call->condition, thread)) return;
    for (const Handler& step : call->steps) step(thread);
}

}  // namespace tracer
