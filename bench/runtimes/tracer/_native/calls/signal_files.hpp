// Emulates signalfd with an eventfd, because a real signalfd's readiness depends on which process polls it.
#pragma once
#include <sys/eventfd.h>
#include <sys/signalfd.h>

#include "signals.hpp"
#include "transfers.hpp"

namespace tracer {

// signalfd(descriptor, mask, mask size). signalfd4 adds flags.
inline void on_signalfd(Thread& thread) {
    static_assert(int(SFD_NONBLOCK) == EFD_NONBLOCK && int(SFD_CLOEXEC) == EFD_CLOEXEC);
    auto& files = thread.process.signalfds;
    Word mask = load<Word>(thread, thread.argument(1));
    int descriptor = thread.argument(0);
    thread.node().has_signals = true;  // makes the scheduler check for pending signals
    if (descriptor == -1) {  // Create a signalfd. Otherwise, the call changes the mask of an existing one.
        Word flags = thread.call() == SYS_signalfd4 ? thread.argument(3) : 0;
        descriptor = execute(thread, SYS_eventfd2, {{0, 0}, {1, flags}});  // eventfd2(initial count, flags)
        if (descriptor >= 0)
            files[descriptor] = std::make_shared<SignalFd>(SignalFd{copy_fd(thread, descriptor), mask});
        return;
    }
    if (!files.count(descriptor)) throw SyscallError{EINVAL};
    files[descriptor]->mask = mask;
    set_result(thread, descriptor);
}

// Make each signalfd readable if its mask contains one of these pending signals.
inline void notify_signalfds(const Process& process, Word pending) {
    for (auto& [descriptor, file] : process.signalfds)
        if (pending & file->mask && !file->event_fd.is_ready(POLLIN)) eventfd_write(*file->event_fd, 1);
}

inline signalfd_siginfo to_signalfd_siginfo(const siginfo_t& signal) {
    signalfd_siginfo record{uint32_t(signal.si_signo), signal.si_errno, signal.si_code};
    record.ssi_pid = with_virtual_sender(signal).si_pid;
    record.ssi_uid = signal.si_uid;
    if (signal.si_signo == SIGCHLD) record.ssi_status = signal.si_status;
    // A negative code marks a signal from sigqueue or a timer, which carries a value.
    if (signal.si_code < 0) record.ssi_int = record.ssi_ptr = Word(signal.si_ptr);
    return record;
}

// Dequeue one signal into the program's buffer with sigtimedwait, then convert it to the signalfd format.
inline void read_signalfd(Thread& thread, SignalFd& file) {
    static_assert(sizeof(signalfd_siginfo) == sizeof(siginfo_t));
    std::vector<iovec> buffers = buffers_of(thread);
    if (buffers.empty() || buffers[0].iov_len < sizeof(signalfd_siginfo)) throw SyscallError{EINVAL};
    // Reset the eventfd. It becomes readable again below if more signals are pending.
    if (eventfd_t count; file.event_fd.is_ready(POLLIN)) eventfd_read(*file.event_fd, &count);
    thread.node().has_signals = true;
    if (!(pending_signals(thread) & file.mask)) {
        OpenFile open_file(thread);
        await_ready(thread, open_file, POLLIN);
        if (thread.wait) thread.wait->on_ready = [](Thread& thread, Wait&) { retry_call(thread); };
        return;
    }
    // sigtimedwait(mask, info, timeout, mask size) reads its inputs from the page that the program shares with the
    // tracer.
    shared_page->signals = file.mask;
    Word address = Word(buffers[0].iov_base);
    execute(thread, SYS_rt_sigtimedwait,
            {{0, shared_address(&shared_page->signals)},
             {1, address},
             {2, shared_address(&shared_page->zero_timeout)},
             {3, sizeof(Word)}});
    store(thread, address, to_signalfd_siginfo(load<siginfo_t>(thread, address)));
    set_result(thread, sizeof(signalfd_siginfo));
    notify_signalfds(thread.process, pending_signals(thread));
}

}  // namespace tracer
