// splice, tee and sendfile, which move data from one descriptor to another. The kernel moves what fits at once.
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

inline bool is_told_not_to_block(const Thread& thread) {
    return thread.call() != SYS_sendfile && thread.argument(thread.call() == SYS_splice ? 5 : 3) & SPLICE_F_NONBLOCK;
}

inline void on_splice(Thread& thread) {
    Channel input(thread, ends_of(thread).input), output(thread, ends_of(thread).output);
    for (auto [channel, events] : {std::pair<Channel*, short>{&input, POLLIN}, {&output, POLLOUT}}) {
        if (channel->copy.is_ready(events)) continue;
        bool is_pipe = S_ISFIFO(channel->status.st_mode);
        if (is_pipe && is_told_not_to_block(thread)) throw Refusal{EAGAIN};
        await_channel(thread, *channel, events);
        if (!thread.wait) throw Refusal{EAGAIN};
        thread.wait->ready = [](Thread& thread, Wait&) { repeat(thread); };
        if (!thread.wait->expired) thread.wait->expired = answering(-EAGAIN);
        return;
    }
    note_progress(thread);
    if (input.is_file()) data_flow.note_read(thread, input.copy);
    bool writes_file = output.is_file() && thread.call() != SYS_tee;
    if (writes_file && !copy_to_file(thread, output, range_of_copy(thread, input, output))) return;
    int64_t count = without_blocking(output.copy, [&] { return execute(thread, thread.call()); });
    if (count > 0 && output.is_socket()) note_sent(thread.node(), count);
}

}  // namespace tracer
