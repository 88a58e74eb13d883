// Dispatches calls by descriptor type. A process with an address gets simulated TCP and UDP, and no VSOCK, which would
// lead out of the run. Other processes use the kernel's sockets.
#pragma once
#include "connections.hpp"
#include "datagrams.hpp"
#include "unix_endpoints.hpp"

namespace tracer {

// socket(family, type and flags, protocol)
inline void on_socket(Thread& thread) {
    int family = thread.argument(0), type = thread.argument(1) & ~(SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (!thread.process.host) return;
    // Without socket diagnostics, `ss` falls back to the files in socket_tables.hpp.
    if (family == AF_NETLINK && int(thread.argument(2)) == NETLINK_SOCK_DIAG) throw SyscallError{EPROTONOSUPPORT};
    if (family == AF_VSOCK) throw SyscallError{EAFNOSUPPORT};
    if (family != AF_INET && family != AF_INET6) return;
    if (type == SOCK_STREAM) make_endpoint(thread);
    if (type == SOCK_DGRAM) make_datagram_socket(thread);
}

// The handlers for a call whose first argument is a descriptor. A null handler leaves the call to the kernel.
struct BySocketType {
    void (*tcp)(Thread&, OpenFile&, Endpoint&);
    void (*udp)(Thread&, OpenFile&) = nullptr;
    void (*other)(Thread&, OpenFile&) = nullptr;

    void operator()(Thread& thread) const {
        OpenFile file(thread);
        if (Endpoint* endpoint = endpoint_of(file)) {
            endpoint->holder = {thread.process.id, int(thread.argument(0))};
            return tcp(thread, file, *endpoint);
        }
        if (auto handle = is_udp_socket(file) ? udp : other) handle(thread, file);
    }
};

// Whether the descriptor that a call reads carries requests or messages, and not only the node's own wake-ups.
inline bool carries_input(const Thread& thread, OpenFile& file) {
    // A node without an address, such as a Maelstrom node, gets its messages on standard input.
    if (!thread.node().is_on_network) return int(thread.argument(0)) == STDIN_FILENO;
    if (endpoint_of(file) || is_udp_socket(file)) return true;
    return nodes_share_sockets && file.option<int>(SO_DOMAIN) == AF_UNIX;
}

}  // namespace tracer
