// epoll, poll and select. The tracer waits on copies of the descriptors, and the kernel then produces the result.
#pragma once
#include "../vdso.hpp"
#include "../waits.hpp"

namespace tracer {

inline Time from_milliseconds(int timeout) { return timeout < 0 ? never : timeout * millisecond; }

// Whether the call can go to the kernel unchanged. A thread that polls in a busy loop must yield first.
inline bool returns_at_once(Thread& thread, Time timeout) { return timeout == 0 && !is_spinning(thread); }

// `finish` performs the call without blocking. `signal_mask` is the address of the mask that applies during the wait.
// With a null `finish`, the kernel performs the original call.
inline Wait& await_events(Thread& thread, std::vector<Watch> watches, Time timeout, Word signal_mask,
                          Wait::Callback finish) {
    Wait& wait = timeout ? block(thread, deadline_after(timeout)) : yield_thread(thread);
    wait.watches = std::move(watches);
    if (timeout) {
        wait.restart = timeout == never ? Restart::if_no_handler : Restart::with_time_left;
        wait.signal_mask = signal_mask;
        wait.on_ready = wait.on_timeout = finish;
    }
    return wait;
}

// Like `await_events`, where argument number `index` points to a timeout that receives the remaining time.
template <class Value>
void await_with_time_left(Thread& thread, std::vector<Watch> watches, Word signal_mask, int index,
                          Value (*convert)(Time)) {
    Word address = thread.argument(index);
    Time timeout = load_time<Value>(thread, address);
    auto store_time_left = [=](Thread& thread, Wait& wait) {
        // `block` has added the timer slack to the deadline.
        store(thread, address, convert(std::max<Time>(0, wait.deadline.remaining() - timer_slack)));
    };
    Wait& wait = await_events(thread, std::move(watches), timeout, signal_mask, [=](Thread& thread, Wait& wait) {
        if (!address) return;
        execute(thread, thread.call(), {{index, shared_address(&shared_page->zero_timeout)}});
        store_time_left(thread, wait);
    });
    if (!timeout) return;
    wait.on_signal = [=](Thread& thread, Wait& wait) {
        store_time_left(thread, wait);
        // The program's timeout now holds the remaining time, so a plain restart is correct.
        if (wait.restart == Restart::with_time_left) wait.restart = Restart::if_no_handler;
        interrupt(thread, wait);
    };
}

// epoll_wait(epoll, events, max events, timeout). epoll_pwait and epoll_pwait2 add a signal mask.
inline void on_epoll_wait(Thread& thread) {
    Word timeout_argument = thread.argument(3);
    Time timeout =
        thread.call() == SYS_epoll_pwait2 ? load_time(thread, timeout_argument) : from_milliseconds(timeout_argument);
    if (returns_at_once(thread, timeout)) return;
    if (int(thread.argument(2)) <= 0) throw SyscallError{EINVAL};
    std::vector<Watch> watches;
    watches.push_back({copy_fd(thread, thread.argument(0)), POLLIN});
    Word signal_mask = thread.call() == SYS_epoll_wait ? 0 : thread.argument(4);
    await_events(thread, std::move(watches), timeout, signal_mask, nullptr).on_timeout = returning(0);
}

// poll(descriptors, count, milliseconds) and ppoll(descriptors, count, timeout, signal mask).
inline void on_poll(Thread& thread) {
    bool is_poll = thread.call() == SYS_poll;
    Time timeout = is_poll ? from_milliseconds(thread.argument(2)) : load_time(thread, thread.argument(2));
    if (returns_at_once(thread, timeout)) return;
    std::vector<Watch> watches;
    for (pollfd each : load_array<pollfd>(thread, thread.argument(0), uint32_t(thread.argument(1)))) {
        try {
            if (each.fd >= 0) watches.push_back({copy_fd(thread, each.fd), each.events});
        } catch (SyscallError) {
            return;  // the kernel reports POLLNVAL at once
        }
    }
    if (is_poll)
        await_events(thread, std::move(watches), timeout, 0, nullptr).on_timeout = [](Thread& thread, Wait&) {
            execute(thread, SYS_poll, {{2, 0}});  // with a zero timeout
        };
    else
        await_with_time_left(thread, std::move(watches), thread.argument(3), 2, to_timespec);
}

// The descriptors in the three bit sets of select(count, readable, writable, exceptional, timeout).
inline std::vector<Watch> select_watches(const Thread& thread) {
    int count = thread.argument(0);
    if (count < 0) throw SyscallError{EINVAL};
    std::vector<Watch> watches;
    for (auto [index, events] : {std::pair<int, short>{1, POLLIN}, {2, POLLOUT}, {3, POLLPRI}}) {
        if (!thread.argument(index)) continue;
        auto set = load_array<uint8_t>(thread, thread.argument(index), (size_t(count) + 7) / 8);
        for (int descriptor = 0; descriptor < count; descriptor++)
            if (set[descriptor / 8] >> descriptor % 8 & 1) watches.push_back({copy_fd(thread, descriptor), events});
    }
    return watches;
}

inline void on_select(Thread& thread) {
    Time timeout = load_time<timeval>(thread, thread.argument(4));
    if (!returns_at_once(thread, timeout)) await_with_time_left(thread, select_watches(thread), 0, 4, to_timeval);
}

// Like select, with a sixth argument that points to the address of a signal mask.
inline void on_pselect6(Thread& thread) {
    Time timeout = load_time(thread, thread.argument(4));
    if (returns_at_once(thread, timeout)) return;
    Word signal_mask = thread.argument(5) ? load<Word>(thread, thread.argument(5)) : 0;
    await_with_time_left(thread, select_watches(thread), signal_mask, 4, to_timespec);
}

}  // namespace tracer
