// Copies descriptors where pidfd_getfd is refused: the program sends them over a socket that it has inherited.
#pragma once
#include "../launch.hpp"
#include "rewriting.hpp"

namespace tracer {

class DescriptorChannel {
public:
    // Where pidfd_getfd is allowed, this invalid call fails with EBADF.
    static bool is_needed() { return syscall(SYS_pidfd_getfd, -1, 0, 0) < 0 && errno != EBADF; }

    DescriptorChannel() {
        int ends[2];
        check(socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, ends), "a socket cannot be created");
        receiver_ = Descriptor(ends[0]);
        sender_ = Descriptor(fcntl(*Descriptor(ends[1]), F_DUPFD_CLOEXEC, above_standard_streams));
        rlimit real;
        getrlimit(RLIMIT_NOFILE, &real);
        number_ = std::min(default_open_files, real.rlim_max - 1);
    }

    // The socket's descriptor in programs. If possible, it is just beyond the limit that they are shown.
    int number() const { return number_; }

    // Runs in a new program, and closes its other descriptors, except the standard streams.
    void inherit() const {
        Descriptor kept(check(dup2(*sender_, STDERR_FILENO + 1), "dup2"));
        close_descriptors_above(*kept);
        check(dup2(*kept, number_), "dup2");
    }

    // Returns -1 and sets errno on failure.
    int copy(const Process& process, int descriptor) const {
        Thread* sender = sender_in(process);
        errno = EBADF;
        if (!sender || descriptor == number_) return -1;
        // Build an SCM_RIGHTS message in memory that the program shares with the tracer, and make the program send it.
        static_assert(sizeof(Message) <= sizeof call_buffers->message);
        Message& message = *new (call_buffers->message) Message{};
        auto* rights = new (message.control) cmsghdr{CMSG_LEN(sizeof descriptor), SOL_SOCKET, SCM_RIGHTS};
        std::memcpy(CMSG_DATA(rights), &descriptor, sizeof descriptor);
        message.header.msg_control = reinterpret_cast<void*>(address_for(*sender, message.control));
        message.header.msg_controllen = sizeof message.control;
        errno = -inject_transparently(*sender, SYS_sendmsg, {Word(number_), address_for(*sender, &message), 0});
        if (errno) return -1;

        // Receive into the same message. The kernel truncates it if the tracer has no free descriptor.
        message.header.msg_control = message.control;
        if (recvmsg(*receiver_, &message.header, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) < 0) return -1;
        errno = EMFILE;
        if (message.header.msg_flags & MSG_CTRUNC) return -1;
        std::memcpy(&descriptor, CMSG_DATA(rights), sizeof descriptor);
        return descriptor;
    }

    // Keeps the call that the thread is entering from closing the socket.
    void protect(Thread& thread) const {
        const uint32_t first = thread.argument(0), second = thread.argument(1), channel_fd = number_;
        switch (thread.call()) {
            case SYS_close:
            case SYS_dup:
                if (first == channel_fd) throw SyscallError{EBADF};
                return;
            case SYS_dup2:
            case SYS_dup3:
                if (first == channel_fd || second == channel_fd) throw SyscallError{EBADF};
                return;
            case SYS_close_range:
                // Split close_range(first, last, flags) around the socket: an injected call closes the upper part.
                if (first > channel_fd || second < channel_fd) return;
                fd_cache.drop_all();
                if (second > channel_fd)
                    inject_transparently(thread, SYS_close_range, {channel_fd + 1, second, thread.argument(2)});
                if (first == channel_fd) replace_argument(thread, 0, UINT32_MAX);  // Nothing is left to close.
                return replace_argument(thread, 1, first == channel_fd ? UINT32_MAX : channel_fd - 1);
            case SYS_execve:
            case SYS_execveat:  // Some programs set close-on-exec for every possible descriptor.
                inject_transparently(thread, SYS_fcntl, {channel_fd, F_SETFD, 0});
        }
    }

private:
    static constexpr int above_standard_streams = 5;  // `exec_program` overwrites the descriptors below

    struct Message {
        msghdr header;
        alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))];
    };

    Descriptor receiver_, sender_;
    int number_;

    // Any thread can send, unless it is inside clone. One that is entering a call needs the fewest stops.
    static Thread* sender_in(const Process& process) {
        Thread* sender = nullptr;
        for (Thread& thread : process.node.threads) {
            if (&thread.process != &process || thread.translation.is_in_clone) continue;
            if (thread.is_at_entry && !thread.wait) return &thread;
            if (!sender || thread.is_at_entry) sender = &thread;
        }
        return sender;
    }
};

}  // namespace tracer
