// System V semaphores. The kernel implements them, and an operation that would block is retried later.
#pragma once
#include <sys/sem.h>

#include "../waits.hpp"
#include "hosts.hpp"

namespace tracer {

// No call shows that a process has ended with SEM_UNDO, or that a worker of the adapter has changed a semaphore.
constexpr Time semaphore_retry = 100 * millisecond;

// semget, shmget and msgget. All machines share the IPC namespace that holds the clock page, so keys are remapped for
// each server and boot.
inline void on_ipc_key(Thread& thread) {
    uint32_t host = owner_of_folders(thread.process.host), key = thread.argument(0);
    if (!host || key == IPC_PRIVATE) return;
    uint32_t own = key ^ Random{hosts[host].boots << 32 | host}.next();
    execute(thread, thread.call(), {{0, own}});
}

inline void wake_at_semaphores(Thread& thread) {
    for (Thread& other : thread.node().threads)
        if (other.wait && other.wait->semaphores == int(thread.argument(0))) other.wait->is_over = true;
}

// `result` comes from a non-blocking attempt.
inline void finish_semop(Thread& thread, int64_t result, Time end) {
    if (result == 0) wake_at_semaphores(thread);
    if (result != -EAGAIN || now() >= end) return answer(thread, result);
    Wait& wait = block(thread, {std::min(end, now() + semaphore_retry)});
    wait.semaphores = thread.argument(0);
    wait.restart = Restart::if_no_handler;
    wait.ready = wait.expired = [end](Thread& thread, Wait&) {
        auto arguments = {thread.argument(0), thread.argument(1), thread.argument(2), shared_address(&page->no_time)};
        int64_t result = inject_after_call(thread, SYS_semtimedop, arguments);
        finish_semop(thread, result == -EINVAL ? -EIDRM : result, end);
    };
}

// semop and semtimedop.
inline void on_semop(Thread& thread) {
    Time timeout = thread.call() == SYS_semop ? never : load_time(thread, thread.argument(3));
    for (sembuf each : load_array<sembuf>(thread, thread.argument(1), unsigned(thread.argument(2))))
        if (each.sem_op <= 0 && each.sem_flg & IPC_NOWAIT) timeout = 0;
    finish_semop(thread, execute(thread, SYS_semtimedop, {{3, shared_address(&page->no_time)}}), after(timeout).time);
}

}  // namespace tracer
