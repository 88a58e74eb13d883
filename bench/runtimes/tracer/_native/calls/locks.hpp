// File locks. A blocking request is retried periodically while another process holds the lock.
#pragma once
#include <sys/file.h>

#include "../waits.hpp"

namespace tracer {

constexpr Time lock_retry_interval = 2 * millisecond;

inline void try_again_later(Thread& thread) {
    Wait& wait = block(thread);
    wait.deadline = deadline_after(lock_retry_interval);
    wait.on_timeout = [](Thread& thread, Wait&) { retry_call(thread); };
}

// flock(descriptor, operation)
inline void on_flock(Thread& thread) {
    Word operation = thread.argument(1);
    if (operation & LOCK_NB) return;
    if (execute(thread, SYS_flock, {{1, operation | LOCK_NB}}) == -EWOULDBLOCK) try_again_later(thread);
}

// fcntl(descriptor, command, lock) with F_SETLKW or F_OFD_SETLKW.
inline void on_record_lock(Thread& thread) {
    Word nonblocking_command = int(thread.argument(1)) == F_SETLKW ? F_SETLK : F_OFD_SETLK;
    if (execute(thread, SYS_fcntl, {{1, nonblocking_command}}) == -EAGAIN) try_again_later(thread);
}

}  // namespace tracer
