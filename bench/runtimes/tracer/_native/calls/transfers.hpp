// Reads and writes. The kernel implements pipes and sockets; the tracer lets a call proceed once it cannot block.
//
//   read, write          (descriptor, buffer, size)
//   readv, writev        (descriptor, buffers, count)
//   recvfrom, sendto     (socket, buffer, size, flags, address, address size)
//   recvmsg, sendmsg     (socket, message, flags)
//   recvmmsg, sendmmsg   (socket, messages, count, flags)
#pragma once
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>

#include <climits>
#include <memory>

#include "../data_flow.hpp"
#include "../handover.hpp"
#include "files.hpp"
#include "signals.hpp"

namespace tracer {

// The descriptor that a call reads or writes.
struct OpenFile {
    Descriptor fd;
    struct stat status;

    explicit OpenFile(const Thread& thread, int index = 0) : OpenFile(cached_fd(thread, thread.argument(index))) {}

    explicit OpenFile(const CachedFd& cached) : fd(cached.descriptor), status(cached.status) {
        if (is_file_or_dir()) check(fstat(*fd, &status), "a file of the program cannot be examined");
    }

    explicit OpenFile(Descriptor descriptor) : fd(std::move(descriptor)) {
        check(fstat(*fd, &status), "a descriptor of the program cannot be examined");
    }

    bool is_file_or_dir() const { return S_ISREG(status.st_mode) || S_ISDIR(status.st_mode); }
    bool is_socket() const { return S_ISSOCK(status.st_mode); }

    // Whether it is /dev/random or /dev/urandom.
    bool is_random() const {
        return S_ISCHR(status.st_mode) && (status.st_rdev == makedev(1, 8) || status.st_rdev == makedev(1, 9));
    }

    template <class Value>
    Value option(int name) const {
        Value value{};
        socklen_t size = sizeof value;
        if (is_socket()) getsockopt(*fd, SOL_SOCKET, name, &value, &size);
        return value;
    }

    bool is_stream() const { return S_ISFIFO(status.st_mode) || option<int>(SO_TYPE) == SOCK_STREAM; }

    // Whether the kernel refuses the call at once, as for a write to the reading end of a pipe.
    bool is_wrong_end(short events) const {
        return (fcntl(*fd, F_GETFL) & O_ACCMODE) == (events == POLLIN ? O_WRONLY : O_RDONLY);
    }

    Deadline deadline(short events) const {
        Time timeout = nanoseconds(option<timeval>(events == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO));
        return deadline_after(timeout ? timeout : never);
    }
};

inline int message_flags(const Thread& thread) {
    switch (thread.call()) {
        case SYS_recvmsg:
        case SYS_sendmsg:
            return thread.argument(2);
        case SYS_recvfrom:
        case SYS_recvmmsg:
        case SYS_sendto:
        case SYS_sendmmsg:
            return thread.argument(3);
        default:
            return 0;
    }
}

inline bool may_block(const Thread& thread, const OpenFile& file) {
    return !(message_flags(thread) & MSG_DONTWAIT) && !(fcntl(*file.fd, F_GETFL) & O_NONBLOCK);
}

// Return a call's data buffers; none for sendmmsg, recvmmsg or a message with control data.
inline std::vector<iovec> buffers_of(const Thread& thread) {
    switch (thread.call()) {
        case SYS_readv:
        case SYS_writev:
            return load_array<iovec>(thread, thread.argument(1), thread.argument(2));
        case SYS_recvmsg:
        case SYS_sendmsg: {
            auto message = load<msghdr>(thread, thread.argument(1));
            return load_array<iovec>(thread, Word(message.msg_iov), message.msg_controllen ? 0 : message.msg_iovlen);
        }
        case SYS_sendmmsg:
        case SYS_recvmmsg:
            return {};
        default:
            return {{reinterpret_cast<void*>(thread.argument(1)), thread.argument(2)}};
    }
}

inline size_t total_size(const std::vector<iovec>& buffers) {
    size_t size = 0;
    for (iovec buffer : buffers) size += buffer.iov_len;
    return size;
}

inline std::string load_bytes(const Thread& thread, const std::vector<iovec>& buffers) {
    std::string bytes;
    for (iovec buffer : buffers) {
        auto part = load_array<char>(thread, Word(buffer.iov_base), buffer.iov_len);
        bytes.append(part.begin(), part.end());
    }
    return bytes;
}

// Make the thread wait until the file is ready, if its call would block. The wait then takes over `file.fd`.
inline void await_ready(Thread& thread, OpenFile& file, short events) {
    if (file.fd.is_ready(events)) return note_progress(thread);
    if (!file.is_socket() && file.is_wrong_end(events)) return;
    if (may_block(thread, file))
        block(thread, file.deadline(events)).on_timeout = returning(-EAGAIN);
    else if (is_spinning(thread))
        yield_thread(thread);
    if (thread.wait) thread.wait->watches.push_back({std::move(file.fd), events});
}

inline void return_random_bytes(Thread& thread, const std::vector<iovec>& buffers) {
    constexpr size_t max_size = 1 << 25;  // Linux too may give less than was asked for
    size_t count = 0;
    for (iovec buffer : buffers) {
        size_t size = std::min(buffer.iov_len, max_size - count);
        store_bytes(thread, Word(buffer.iov_base), thread.node().entropy.bytes(size));
        count += size;
    }
    set_result(thread, count);
}

// getrandom(buffer, size, flags)
inline void on_getrandom(Thread& thread) {
    return_random_bytes(thread, {{reinterpret_cast<void*>(thread.argument(0)), thread.argument(1)}});
}

// A `read` of zero bytes never blocks.
inline void await_input(Thread& thread, OpenFile& file) {
    if (thread.call() != SYS_read || thread.argument(2)) await_ready(thread, file, POLLIN);
}

// A blocking stream read that needs at least `min_bytes` bytes. The tracer performs it in parts.
struct LongRead {
    std::vector<iovec> buffers;
    size_t min_bytes;
    std::string bytes;
};

// Where recvfrom or recvmsg stores the sender's address, and where its size.
inline std::pair<Word, Word> sender_buffer(const Thread& thread) {
    if (thread.call() == SYS_recvfrom) return {thread.argument(4), thread.argument(5)};
    Word message = thread.argument(1);
    return {Word(load<msghdr>(thread, message).msg_name), message + offsetof(msghdr, msg_namelen)};
}

inline void clear_sender_address(const Thread& thread) {
    if (thread.call() == SYS_recvfrom && thread.argument(4)) store(thread, thread.argument(5), socklen_t{0});
    if (thread.call() == SYS_recvmsg) store(thread, thread.argument(1) + offsetof(msghdr, msg_namelen), socklen_t{0});
}

inline void finish_read(Thread& thread, const LongRead& data) {
    std::string_view rest = data.bytes;
    for (iovec buffer : data.buffers) {
        store_bytes(thread, Word(buffer.iov_base), rest.substr(0, buffer.iov_len));
        rest.remove_prefix(std::min(rest.size(), buffer.iov_len));
    }
    clear_sender_address(thread);
    if (thread.call() == SYS_recvmsg) store(thread, thread.argument(1) + offsetof(msghdr, msg_flags), 0);
    set_result(thread, data.bytes.size());
}

// If the stream ends or fails, or a signal or the timeout comes, the call returns the bytes that it has.
inline void read_part(Thread& thread, std::shared_ptr<LongRead> data, Descriptor fd, Deadline deadline) {
    std::string part(std::min<size_t>(unread_bytes(fd), total_size(data->buffers) - data->bytes.size()), 0);
    ssize_t count = part.empty() ? 0 : recv(*fd, part.data(), part.size(), MSG_DONTWAIT);
    data->bytes.append(part, 0, std::max<ssize_t>(0, count));
    if (data->bytes.size() >= data->min_bytes || fd.is_ready(POLLRDHUP)) return finish_read(thread, *data);
    Wait& wait = block(thread, deadline);
    wait.watches.push_back({std::move(fd), POLLIN});
    wait.on_ready = [=](Thread& thread, Wait& wait) {
        read_part(thread, data, std::move(wait.watches[0].fd), deadline);
    };
    wait.on_timeout = wait.on_signal = [=](Thread& thread, Wait&) { finish_read(thread, *data); };
    wait.ignored_signals = dispositions(thread).ignored;
}

// Wait for more bytes than are already buffered, then retry the call.
inline void await_more(Thread& thread, OpenFile& file) {
    Descriptor arrivals(check(epoll_create1(EPOLL_CLOEXEC), "a socket cannot be watched"));
    epoll_event edge{EPOLLIN | EPOLLET};
    epoll_ctl(*arrivals, EPOLL_CTL_ADD, *file.fd, &edge);
    epoll_wait(*arrivals, &edge, 1, 0);  // consumes the event for the bytes that are already there
    Wait& wait = block(thread, file.deadline(POLLIN));
    wait.watches.push_back({std::move(arrivals), POLLIN});
    wait.watches.push_back({std::move(file.fd), 0});  // only for a hangup or an error
    wait.on_ready = [](Thread& thread, Wait&) { retry_call(thread); };
    wait.on_timeout = [](Thread& thread, Wait&) {
        without_blocking(copy_fd(thread, thread.argument(0)), [&] { return execute(thread, thread.call()); });
    };
}

// Take over a read that waits for several bytes because of MSG_WAITALL or SO_RCVLOWAT (`low_water`). Return false for
// other reads, and for reads that cannot block.
inline bool handle_long_read(Thread& thread, OpenFile& file, size_t low_water = 1) {
    int flags = message_flags(thread);
    if (!(flags & MSG_WAITALL) && low_water == 1) return false;
    if (!file.is_socket() || !file.is_stream() || !may_block(thread, file)) return false;
    std::vector<iovec> buffers = buffers_of(thread);
    bool has_control_data = thread.call() == SYS_recvmsg && buffers.empty();
    if (has_control_data) {
        auto message = load<msghdr>(thread, thread.argument(1));
        buffers = load_array<iovec>(thread, Word(message.msg_iov), message.msg_iovlen);
    }
    size_t min_bytes = std::min(total_size(buffers), flags & MSG_WAITALL ? SIZE_MAX : low_water);
    size_t unread = unread_bytes(file.fd);
    if (unread >= min_bytes || file.fd.is_ready(POLLRDHUP)) return false;
    if (!unread) {
        await_ready(thread, file, POLLIN);
        if (thread.wait) thread.wait->on_ready = [](Thread& thread, Wait&) { retry_call(thread); };
    } else if (flags & MSG_PEEK || has_control_data) {
        await_more(thread, file);
    } else {
        Deadline deadline = file.deadline(POLLIN);
        read_part(thread, std::make_shared<LongRead>(LongRead{buffers, min_bytes}), std::move(file.fd), deadline);
    }
    return true;
}

inline void read_generic(Thread& thread, OpenFile& file) {
    if (file.is_file_or_dir()) return data_flow.note_read(thread, file.fd);
    if (file.is_random()) return return_random_bytes(thread, buffers_of(thread));
    // On Linux, a peek at a Unix socket never waits for additional bytes.
    bool peeks_unix_socket = message_flags(thread) & MSG_PEEK && file.option<int>(SO_DOMAIN) == AF_UNIX;
    if (peeks_unix_socket || !handle_long_read(thread, file)) await_input(thread, file);
}

// A blocking write that may exceed the free buffer space of its pipe or socket. The tracer performs it in parts.
struct LongWrite {
    std::string bytes;
    size_t written = 0;
};

inline void write_part(Thread& thread, std::shared_ptr<LongWrite> data, Descriptor fd, Deadline deadline) {
    std::string_view rest = std::string_view(data->bytes).substr(data->written);
    ssize_t count = without_blocking(fd, [&] { return write(*fd, rest.data(), rest.size()); });
    bool has_failed = count < 0 && errno != EAGAIN;
    if (has_failed && !data->written) return;  // the kernel gives the error, and SIGPIPE
    data->written += std::max<ssize_t>(0, count);
    if (count > 0) note_sent(thread.node(), count);
    if (has_failed || data->written == data->bytes.size()) return set_result(thread, data->written);
    Wait& wait = block(thread, deadline);
    wait.watches.push_back({std::move(fd), POLLOUT});
    wait.on_ready = [=](Thread& thread, Wait& wait) {
        data->written ? write_part(thread, data, std::move(wait.watches[0].fd), deadline) : retry_call(thread);
    };
    wait.on_timeout = returning(data->written ? int64_t(data->written) : -EAGAIN);
    if (!data->written) return;
    // Once some bytes are written, a signal makes the call return their count.
    wait.on_signal = wait.on_timeout;
    wait.ignored_signals = dispositions(thread).ignored;
}

// Record a write for timestamps, data flow and quotas. Return the simulated disk that contains the file, if any.
// A call that changes nothing, such as a write of no bytes, passes false for `modifies`.
inline Disk* account_file_write(Thread& thread, const OpenFile& file, bool modifies) {
    thread.polling.path_accesses = 0;  // A thread that writes is not just polling for a file.
    if (modifies && (fcntl(*file.fd, F_GETFL) & O_ACCMODE) != O_RDONLY) update_mtime(file.status);
    data_flow.note_write(thread, file.fd, file.status);
    Disk* disk = disk_containing(file.fd);
    if (!disk) warn_if_outside_run(thread, "changed", file.fd);
    // The quota check needs the largest file written so far, and its writer.
    if (Word bytes = file.status.st_blocks * S_BLKSIZE; bytes > largest_written.bytes)
        largest_written = {bytes, thread.process.host ? host_name(thread.process.host) : "a node", real_path(file.fd)};
    return disk;
}

// Take over a write that could block partway through, and return whether this is one.
inline bool handle_long_write(Thread& thread, OpenFile& file) {
    std::vector<iovec> buffers = buffers_of(thread);
    if (file.is_socket()) note_sent(thread.node(), total_size(buffers));
    // A write of up to PIPE_BUF bytes fits as a whole once the descriptor is writable.
    if (total_size(buffers) <= PIPE_BUF || !file.is_stream() || !may_block(thread, file)) return false;
    auto data = std::make_shared<LongWrite>(LongWrite{load_bytes(thread, buffers)});
    note_progress(thread);
    Deadline deadline = file.deadline(POLLOUT);
    write_part(thread, data, std::move(file.fd), deadline);
    return true;
}

// Return the destination address pointer and length of a sendto or sendmsg; zeros for other calls.
inline std::pair<Word, socklen_t> destination_argument(const Thread& thread) {
    if (thread.call() == SYS_sendto) return {thread.argument(4), thread.argument(5)};
    if (thread.call() != SYS_sendmsg) return {};
    auto message = load<msghdr>(thread, thread.argument(1));
    return {Word(message.msg_name), message.msg_namelen};
}

inline void write_pipe_or_socket(Thread& thread, OpenFile& file) {
    auto [receiver, size] = destination_argument(thread);
    warn_if_socket_outside_run(thread, receiver, size);
    if (!handle_long_write(thread, file)) await_ready(thread, file, POLLOUT);
}

}  // namespace tracer
