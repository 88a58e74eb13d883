// System V semaphores. The kernel implements them, and an operation that would block is retried later.
#pragma once
#include <sys/sem.h>

#include "../waits.hpp"
#include "hosts.hpp"

namespace tracer {

// Waiters also retry periodically, because two changes wake nobody: SEM_UNDO at a process's exit, and an operation by
// another node.
constexpr Time semop_retry_interval = 100 * millisecond;

// semget, shmget and msgget. All machines share the IPC namespace that holds the clock page, so keys are remapped for
// each server and boot.
inline void on_ipc_key(Thread& thread) {
    uint32_t host = mount_owner(thread.process.host), key = thread.argument(0);
    // `host` is 0 for clients, which keep their keys. `Random` serves as a hash of the boot count and the host.
    if (!host || key == IPC_PRIVATE) return;
    uint32_t private_key = key ^ Random{hosts[host].boots << 32 | host}.next();
    execute(thread, thread.call(), {{0, private_key}});
}

// Wake the threads that wait on the semaphore set in the call's first argument.
inline void wake_semaphore_waiters(Thread& thread) {
    for (Thread& other : thread.node().threads)
        if (other.wait && other.wait->semaphores == int(thread.argument(0))) other.wait->is_woken = true;
}

// `result` comes from a non-blocking attempt: semtimedop(set, operations, count, timeout) with a zero timeout.
inline void finish_semop(Thread& thread, int64_t result, Time deadline) {
    if (result == 0) wake_semaphore_waiters(thread);
    if (result != -EAGAIN || now() >= deadline) return set_result(thread, result);
    Wait& wait = block(thread, {std::min(deadline, now() + semop_retry_interval)});
    wait.semaphores = thread.argument(0);
    wait.restart = Restart::if_no_handler;
    wait.on_ready = wait.on_timeout = [deadline](Thread& thread, Wait&) {
        auto arguments = {thread.argument(0), thread.argument(1), thread.argument(2),
                          shared_address(&shared_page->zero_timeout)};
        int64_t result = inject_after_call(thread, SYS_semtimedop, arguments);
        // The id was valid before the wait, so EINVAL means that the set has been removed.
        finish_semop(thread, result == -EINVAL ? -EIDRM : result, deadline);
    };
}

// semop and semtimedop.
inline void on_semop(Thread& thread) {
    Time timeout = thread.call() == SYS_semop ? never : load_time(thread, thread.argument(3));
    // Only a decrement or a wait for zero can block, so IPC_NOWAIT matters only there.
    for (sembuf each : load_array<sembuf>(thread, thread.argument(1), unsigned(thread.argument(2))))
        if (each.sem_op <= 0 && each.sem_flg & IPC_NOWAIT) timeout = 0;
    finish_semop(thread, execute(thread, SYS_semtimedop, {{3, shared_address(&shared_page->zero_timeout)}}),
                 deadline_after(timeout).time);
}

}  // namespace tracer
