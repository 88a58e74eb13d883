// Gives each call on a descriptor to the handler for its kind. A process that has an address gets simulated TCP and
// UDP, and no VSOCK, which would lead out of the run. The sockets of other processes are the kernel's.
#pragma once
#include "connections.hpp"
#include "datagrams.hpp"
#include "unix_endpoints.hpp"

namespace tracer {

inline void on_socket(Thread& thread) {
    int family = thread.argument(0), type = thread.argument(1) & ~(SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (!thread.process.host) return;
    // Without the kernel's list of sockets, `ss` reads those of socket_tables.hpp.
    if (family == AF_NETLINK && int(thread.argument(2)) == NETLINK_SOCK_DIAG) throw Refusal{EPROTONOSUPPORT};
    if (family == AF_VSOCK || (family == AF_INET6 && is_former)) throw Refusal{EAFNOSUPPORT};
    if (family != AF_INET && family != AF_INET6) return;
    if (type == SOCK_STREAM) make_endpoint(thread);
    if (type == SOCK_DGRAM) make_datagram_socket(thread);
}

// The handlers of a call whose first argument is a descriptor. Without one for its kind, the kernel has the call.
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

}  // namespace tracer
