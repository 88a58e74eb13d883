// Hands connections and datagrams over to the bench, which carries them between machines in virtual time.
// They go to the socket from which the requests come. ../relay.py is the other side.
#pragma once
#include <sys/socket.h>

#include "waits.hpp"

namespace tracer {

// An address and a port, in the byte order of the network.
struct [[gnu::packed]] Place {
    uint32_t address = 0;
    uint16_t port = 0;
};

struct [[gnu::packed]] Handover {
    enum Kind : char {
        connection = 'C',  // with the two sockets that the bench joins
        datagram = 'D',    // followed by a packet of IP
        options = 'O',     // followed by the options of some ends of connections
        question = 'Q',    // whether a connection still uses the port `own_port`; with a pipe for the answer
    } kind;
    uint32_t host = 0;  // the machine from which it comes
    uint16_t own_port = 0;
    Place to;
    uint32_t end = 0;   // the number of a connection's dialling end; the other end has the next number
    uint32_t size = 0;  // of a connection's filler, or of the bytes that follow
};

// The kernel's default. It is set for each socket, because machines differ in it, and runs would differ with it.
constexpr int send_buffer = 208 << 10;

inline void fix_send_buffer(int socket) {
    int half = send_buffer / 2;  // the kernel doubles it
    setsockopt(socket, SOL_SOCKET, SO_SNDBUF, &half, sizeof half);
}

// Notes that the node has written to a socket. A write takes more room than its bytes.
inline void note_sent(Node& node, size_t bytes) { node.sent += bytes + 1024; }

// Whether the node may have filled a socket since this was last asked. A local socket counts as full at a quarter of
// its buffer. The bench empties the sockets after each slice, and the node has to notice that.
inline bool may_have_filled_socket(Node& node) { return std::exchange(node.sent, 0) > send_buffer / 8; }

// Whether the bench has first to take what was handed over. If so, the thread waits, and then repeats its call.
inline bool awaits_bench(Thread& thread) {
    if (is_ready(STDIN_FILENO, POLLOUT)) return false;
    Wait& wait = block(thread);
    wait.watches.push_back({Descriptor(check(dup(STDIN_FILENO), "a descriptor cannot be copied")), POLLOUT});
    wait.restart = Restart::not_interrupted;
    wait.ready = [](Thread& thread, Wait&) { repeat(thread); };
    return true;
}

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
