// Futexes, on which the locks and conditions of all runtimes are built. The kernel never sees them.
//
// futex(address, operation, value, timeout or requeue limit, second address, bitset or expected value)
// `value` is the expected content for a wait, and the maximum number of threads for a wake.
#pragma once
#include <linux/futex.h>

#include "../waits.hpp"

namespace tracer {

constexpr Word wakes_per_switch = 4;  // after one in this many wakes, the woken thread may overtake the waker

// Return this futex's waiters, earliest first. Another process may map shared memory at a different address, so its
// waiters match by page offset.
inline std::vector<Thread*> waiters(const Process& process, Futex futex) {
    std::vector<Thread*> found;
    for (Thread& thread : process.node.threads) {
        if (!thread.wait || thread.wait->is_woken) continue;
        const Futex& awaited = thread.wait->futex;
        bool is_same = &thread.process == &process
                           ? awaited.address == futex.address
                           : futex.is_shared && awaited.is_shared && (awaited.address - futex.address) % page_size == 0;
        if (is_same && awaited.bits & futex.bits) found.push_back(&thread);
    }
    std::sort(found.begin(), found.end(), [](auto a, auto b) { return a->wait->futex.ticket < b->wait->futex.ticket; });
    return found;
}

// Wake all matching waiters in other processes: the memory may not really be shared, and spurious wakes are allowed.
inline int wake(const Process& process, Futex futex, int max_count) {
    int count = 0;
    for (Thread* thread : waiters(process, futex)) {
        bool is_same_process = &thread->process == &process;
        if (is_same_process && count >= max_count) continue;
        thread->wait->is_woken = true;
        count += is_same_process;
    }
    return count;
}

// The shared futexes that the running node has just woken, as (host, page offset). An adapter is a separate node on its
// server's host, and may share memory with the server, as Corosync's tools do.
inline std::set<std::pair<uint32_t, Word>> shared_wakes;

// Apply `shared_wakes` to another node, and return whether any thread was woken.
inline bool apply_shared_wakes(Node& other) {
    bool has_woken = false;
    for (Thread& thread : other.threads) {
        if (!thread.wait || !thread.wait->futex.is_shared) continue;
        if (shared_wakes.count({thread.process.host, thread.wait->futex.address % page_size}))
            has_woken = thread.wait->is_woken = true;
    }
    return has_woken;
}

// When a thread ends, the kernel marks the robust mutexes that it holds, but knows nothing of their waiters.
inline void wake_robust_waiters(Node& node) {
    for (Thread& thread : node.threads) {
        if (!thread.wait || !thread.wait->futex.is_shared) continue;
        uint32_t value = 0;
        iovec local{&value, sizeof value}, remote{reinterpret_cast<void*>(thread.wait->futex.address), sizeof value};
        process_vm_readv(thread.id, &local, 1, &remote, 1, 0);
        if (value & FUTEX_OWNER_DIED) thread.wait->is_woken = true;
    }
}

inline void require_value(const Thread& thread, Word address, uint32_t expected) {
    if (load<uint32_t>(thread, address) != expected) throw SyscallError{EAGAIN};
}

inline void futex_wait(Thread& thread, Futex futex, Deadline deadline) {
    require_value(thread, futex.address, thread.argument(2));
    Wait& wait = block(thread, deadline);
    wait.futex = futex;
    wait.futex.ticket = thread.node().next_futex_ticket++;
    wait.on_ready = returning(0);
    wait.on_timeout = returning(-ETIMEDOUT);
}

inline void futex_wake(Thread& thread, Futex futex) {
    int count = wake(thread.process, futex, std::max(1, int(thread.argument(2))));  // Linux wakes one even for 0.
    if (futex.is_shared && thread.process.host) shared_wakes.insert({thread.process.host, futex.address % page_size});
    set_result(thread, count);
    // A wait that is already woken lets the scheduler choose another thread.
    if (count && thread.node().schedule.next() % wakes_per_switch == 0) thread.wait.emplace().is_woken = true;
}

// Wake up to `value` waiters, and move others to the second address, up to the requeue limit.
inline void futex_requeue(Thread& thread, Futex futex) {
    int woken = wake(thread.process, futex, thread.argument(2)), moved = 0;
    for (Thread* waiter : waiters(thread.process, futex)) {
        if (moved == int(thread.argument(3))) break;
        if (&waiter->process != &thread.process) continue;
        waiter->wait->futex.address = thread.argument(4);
        moved++;
    }
    set_result(thread, woken + moved);
}

// A mutex with priority inheritance holds the id of its owner. Priorities mean nothing here, so it is a plain lock.
// Without a deadline, the thread does not wait.
inline void futex_lock(Thread& thread, Futex futex, std::optional<Deadline> deadline) {
    uint32_t value = load<uint32_t>(thread, futex.address), owner = value & FUTEX_TID_MASK;
    uint32_t own_id = isolation->virtual_id(thread.id);
    if (owner == own_id) return set_result(thread, -EDEADLK);
    store<uint32_t>(thread, futex.address, value | FUTEX_WAITERS | (owner ? 0 : own_id));
    if (!owner || !deadline) return set_result(thread, owner ? -EAGAIN : 0);
    Wait& wait = block(thread, *deadline);
    wait.futex = futex;
    wait.futex.ticket = thread.node().next_futex_ticket++;
    wait.restart = Restart::always;
    wait.on_ready = [futex, deadline](Thread& thread, Wait&) { futex_lock(thread, futex, deadline); };
    wait.on_timeout = returning(-ETIMEDOUT);
}

inline void futex_unlock(Thread& thread, Futex futex) {
    pid_t owner = load<uint32_t>(thread, futex.address) & FUTEX_TID_MASK;
    if (owner != isolation->virtual_id(thread.id)) throw SyscallError{EPERM};
    store<uint32_t>(thread, futex.address, 0);
    wake(thread.process, futex, INT32_MAX);  // One waiter could time out before it has marked the lock as awaited.
    set_result(thread, 0);
}

// futex(address, operation, value, timeout or requeue limit, second address, bitset or expected value)
inline void on_futex(Thread& thread) {
    int flags = thread.argument(1), operation = flags & FUTEX_CMD_MASK;
    Futex futex{thread.argument(0), FUTEX_BITSET_MATCH_ANY, !(flags & FUTEX_PRIVATE_FLAG)};
    if (operation == FUTEX_WAIT_BITSET || operation == FUTEX_WAKE_BITSET) futex.bits = thread.argument(5);
    if (!futex.bits) throw SyscallError{EINVAL};
    clockid_t clock = flags & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    switch (operation) {
        case FUTEX_WAIT:
            return futex_wait(thread, futex, deadline_after(load_time(thread, thread.argument(3))));
        case FUTEX_WAIT_BITSET:
            return futex_wait(thread, futex, deadline_at(clock, load_time(thread, thread.argument(3))));
        case FUTEX_WAKE:
        case FUTEX_WAKE_BITSET:
            return futex_wake(thread, futex);
        case FUTEX_CMP_REQUEUE:
            require_value(thread, futex.address, thread.argument(5));
            [[fallthrough]];
        case FUTEX_REQUEUE:
            return futex_requeue(thread, futex);
        case FUTEX_LOCK_PI:
            return futex_lock(thread, futex, deadline_at(CLOCK_REALTIME, load_time(thread, thread.argument(3))));
        case FUTEX_TRYLOCK_PI:
            return futex_lock(thread, futex, std::nullopt);
        case FUTEX_UNLOCK_PI:
            return futex_unlock(thread, futex);
        default:
            return fail_unsupported(thread, "futex with the operation " + std::to_string(operation));
    }
}

}  // namespace tracer
