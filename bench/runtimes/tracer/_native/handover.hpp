// Hands connections and datagrams over to the bench, which carries them between machines in virtual time.
// They travel over the request socket, which is the tracer's standard input. ../relay.py is the other side.
#pragma once
#include <sys/socket.h>

#include "waits.hpp"

namespace tracer {

// An IPv4 address and port, in network byte order.
struct [[gnu::packed]] IpPort {
    uint32_t address = 0;
    uint16_t port = 0;
};

struct [[gnu::packed]] Handover {
    enum Kind : char {
        connection = 'C',  // with the two sockets that the bench joins
        datagram = 'D',    // followed by an IP packet
        options = 'O',     // followed by changed socket options, per connection end
        port_query = 'Q',  // asks whether a connection still uses `source_port`; with a pipe for the reply
    } kind;
    uint32_t host = 0;  // the machine from which it comes
    uint16_t source_port = 0;
    IpPort to;
    uint32_t end = 0;   // the number of a connection's client end; the server end has the next number
    uint32_t size = 0;  // the bytes that follow, or the dummy bytes that keep a connecting socket unwritable
};

// The kernel's usual default, in bytes. It is set explicitly, because it varies by host and would change runs.
constexpr int send_buffer_size = 208 << 10;

inline void set_default_send_buffer(int socket) {
    int half = send_buffer_size / 2;  // the kernel doubles it
    setsockopt(socket, SOL_SOCKET, SO_SNDBUF, &half, sizeof half);
}

constexpr size_t buffer_overhead = 1024;  // roughly what the kernel charges per write, in addition to its data

// Record a socket write, including its buffer overhead.
inline void note_sent(Node& node, size_t bytes) { node.sent += bytes + buffer_overhead; }

// Whether the node may have filled a socket since the last call. A Unix socket is unwritable once its buffer is a
// quarter full. The bench drains the sockets when the node stops running, so it must run again to notice.
// The threshold is half of that, because `sent` is only an estimate.
inline bool may_have_filled_socket(Node& node) { return std::exchange(node.sent, 0) > send_buffer_size / 8; }

// If the socket to the bench is full, make the thread wait and retry its call, and return true.
inline bool wait_if_bench_socket_full(Thread& thread) {
    if (is_ready(STDIN_FILENO, POLLOUT)) return false;
    Wait& wait = block(thread);
    wait.watches.push_back({Descriptor(check(dup(STDIN_FILENO), "a descriptor cannot be copied")), POLLOUT});
    wait.restart = Restart::uninterruptible;
    wait.on_ready = [](Thread& thread, Wait&) { retry_call(thread); };
    return true;
}

// Send the header and `bytes` to the bench as one message, with up to two descriptors attached.
inline void hand_over(Node& node, Handover handover, std::vector<int> descriptors, std::string bytes = "") {
    size_t size = descriptors.size() * sizeof(int);
    if (!bytes.empty()) handover.size = bytes.size();
    alignas(cmsghdr) char control[CMSG_SPACE(2 * sizeof(int))]{};
    iovec parts[] = {{&handover, sizeof handover}, {bytes.data(), bytes.size()}};
    msghdr message{nullptr, 0, parts, std::size(parts), control, CMSG_SPACE(size)};
    *CMSG_FIRSTHDR(&message) = {CMSG_LEN(size), SOL_SOCKET, SCM_RIGHTS};
    std::copy(descriptors.begin(), descriptors.end(), reinterpret_cast<int*>(CMSG_DATA(CMSG_FIRSTHDR(&message))));
    check(sendmsg(STDIN_FILENO, &message, MSG_DONTWAIT), "a connection or datagram cannot be passed to Splitbrain");
    note_sent(node, bytes.size());
}

}  // namespace tracer
