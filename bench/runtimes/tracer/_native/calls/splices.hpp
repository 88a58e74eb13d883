// splice, tee and sendfile, which move data from one descriptor to another. The kernel moves what fits at once.
//
//   splice(input, input offset, output, output offset, count, flags)
//   tee(input, output, count, flags)
//   sendfile(output, input, input offset, count)
#pragma once
#include "writes.hpp"

namespace tracer {

struct SpliceEnds {
    int input, output;  // argument indices
};

inline SpliceEnds ends_of(const Thread& thread) {
    if (thread.call() == SYS_sendfile) return {1, 0};
    return {0, thread.call() == SYS_splice ? 2 : 1};
}

inline bool has_nonblock_flag(const Thread& thread) {
    return thread.call() != SYS_sendfile && thread.argument(thread.call() == SYS_splice ? 5 : 3) & SPLICE_F_NONBLOCK;
}

inline void on_splice(Thread& thread) {
    OpenFile input(thread, ends_of(thread).input), output(thread, ends_of(thread).output);
    // If either end is not ready, wait for it and retry the call, or fail if the call must not block.
    for (auto [file, events] : {std::pair<OpenFile*, short>{&input, POLLIN}, {&output, POLLOUT}}) {
        if (file->fd.is_ready(events)) continue;
        bool is_pipe = S_ISFIFO(file->status.st_mode);
        if (is_pipe && has_nonblock_flag(thread)) throw SyscallError{EAGAIN};
        await_ready(thread, *file, events);
        if (!thread.wait) throw SyscallError{EAGAIN};
        thread.wait->on_ready = [](Thread& thread, Wait&) { retry_call(thread); };
        if (!thread.wait->on_timeout) thread.wait->on_timeout = returning(-EAGAIN);
        return;
    }
    note_progress(thread);
    if (input.is_file_or_dir()) data_flow.note_read(thread, input.fd);
    bool writes_file = output.is_file_or_dir() && thread.call() != SYS_tee;
    // The simulated disk records the write first. If it delays the thread, the call is retried later.
    if (writes_file && !prepare_copy_to_file(thread, output, range_of_copy(thread, input, output))) return;
    int64_t count = without_blocking(output.fd, [&] { return execute(thread, thread.call()); });
    if (count > 0 && output.is_socket()) note_sent(thread.node(), count);
}

}  // namespace tracer
