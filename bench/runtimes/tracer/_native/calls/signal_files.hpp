// Emulates signalfd with an eventfd, because a real signalfd's readiness depends on which process polls it.
#pragma once
#include <sys/eventfd.h>
#include <sys/signalfd.h>

#include "signals.hpp"
#include "transfers.hpp"

namespace tracer {

inline void on_signalfd(Thread& thread) {
    static_assert(int(SFD_NONBLOCK) == EFD_NONBLOCK && int(SFD_CLOEXEC) == EFD_CLOEXEC);
    auto& files = thread.process.signal_files;
    Word mask = load<Word>(thread, thread.argument(1));
    int descriptor = thread.argument(0);
    thread.node().has_signals = true;
    if (descriptor == -1) {
        Word flags = thread.call() == SYS_signalfd4 ? thread.argument(3) : 0;
        descriptor = execute(thread, SYS_eventfd2, {{0, 0}, {1, flags}});
        if (descriptor >= 0)
            files[descriptor] = std::make_shared<SignalFile>(SignalFile{copy_of(thread, descriptor), mask});
        return;
    }
    if (!files.count(descriptor)) throw Refusal{EINVAL};
    files[descriptor]->mask = mask;
    answer(thread, descriptor);
}

// Make each signalfd readable if its mask contains one of these pending signals.
inline void ring_signal_files(const Process& process, Word pending) {
    for (auto& [descriptor, file] : process.signal_files)
        if (pending & file->mask && !file->counter.is_ready(POLLIN)) eventfd_write(*file->counter, 1);
}

inline signalfd_siginfo described(const siginfo_t& signal) {
    signalfd_siginfo record{uint32_t(signal.si_signo), signal.si_errno, signal.si_code};
    record.ssi_pid = with_virtual_sender(signal).si_pid;
    record.ssi_uid = signal.si_uid;
    if (signal.si_signo == SIGCHLD) record.ssi_status = signal.si_status;
    if (signal.si_code < 0) record.ssi_int = record.ssi_ptr = Word(signal.si_ptr);
    return record;
}

// Dequeue one signal into the program's buffer with sigtimedwait, then convert it to the signalfd format.
inline void read_signal_file(Thread& thread, SignalFile& file) {
    static_assert(sizeof(signalfd_siginfo) == sizeof(siginfo_t));
    std::vector<iovec> buffers = buffers_of(thread);
    if (buffers.empty() || buffers[0].iov_len < sizeof(signalfd_siginfo)) throw Refusal{EINVAL};
    if (eventfd_t count; file.counter.is_ready(POLLIN)) eventfd_read(*file.counter, &count);
    thread.node().has_signals = true;
    if (!(pending_signals(thread) & file.mask)) {
        Channel channel(thread);
        await_channel(thread, channel, POLLIN);
        if (thread.wait) thread.wait->ready = [](Thread& thread, Wait&) { repeat(thread); };
        return;
    }
    page->signals = file.mask;
    Word address = Word(buffers[0].iov_base);
    execute(
        thread, SYS_rt_sigtimedwait,
        {{0, shared_address(&page->signals)}, {1, address}, {2, shared_address(&page->no_time)}, {3, sizeof(Word)}});
    store(thread, address, described(load<siginfo_t>(thread, address)));
    answer(thread, sizeof(signalfd_siginfo));
    ring_signal_files(thread.process, pending_signals(thread));
}

}  // namespace tracer
