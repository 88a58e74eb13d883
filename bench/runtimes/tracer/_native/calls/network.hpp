// Dispatches calls by descriptor type. A process with an address gets simulated TCP and UDP, and no VSOCK, which would
// lead out of the run. Other processes use the kernel's sockets.
#pragma once
#include "connections.hpp"
#include "datagrams.hpp"
#include "unix_endpoints.hpp"

namespace tracer {

inline void on_socket(Thread& thread) {
    int family = thread.argument(0), type = thread.argument(1) & ~(SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (!thread.process.host) return;
    // Without socket diagnostics, `ss` falls back to the files in socket_tables.hpp.
    if (family == AF_NETLINK && int(thread.argument(2)) == NETLINK_SOCK_DIAG) throw Refusal{EPROTONOSUPPORT};
    if (family == AF_VSOCK || (family == AF_INET6 && is_former)) throw Refusal{EAFNOSUPPORT};
    if (family != AF_INET && family != AF_INET6) return;
    if (type == SOCK_STREAM) make_endpoint(thread);
    if (type == SOCK_DGRAM) make_datagram_socket(thread);
}

// The handlers for a call whose first argument is a descriptor. A null handler leaves the call to the kernel.
struct ByKind {
    void (*tcp)(Thread&, Channel&, Endpoint&);
    void (*udp)(Thread&, Channel&) = nullptr;
    void (*other)(Thread&, Channel&) = nullptr;

    void operator()(Thread& thread) const {
        Channel channel(thread);
        if (Endpoint* end = endpoint_of(channel)) {
            end->holder = {thread.process.id, int(thread.argument(0))};
            return tcp(thread, channel, *end);
        }
        if (auto handle = is_for_datagrams(channel) ? udp : other) handle(thread, channel);
    }
};

// Whether the descriptor that a call reads carries requests or messages, and not only the node's own wake-ups.
inline bool carries_input(const Thread& thread, Channel& channel) {
    if (!thread.node().is_on_network) return int(thread.argument(0)) == STDIN_FILENO;
    if (endpoint_of(channel) || is_for_datagrams(channel)) return true;
    return nodes_share_sockets && channel.option<int>(SO_DOMAIN) == AF_UNIX;
}

}  // namespace tracer
