// Kernel sockets, for processes without an address. They share one loopback interface, and the tracer removes their
// dependence on randomness and real time.
#pragma once
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "other_sockets.hpp"
#include "transfers.hpp"

namespace tracer {

constexpr int first_port = 32768, port_count = 28000;  // roughly Linux's ephemeral port range

inline bool is_internet(const OpenFile& socket) {
    int family = socket.option<int>(SO_DOMAIN);
    return family == AF_INET || family == AF_INET6;
}

// Allocate ports sequentially, instead of randomly like the kernel. The result is in network byte order.
inline uint16_t next_port(uint32_t host) {
    static std::map<uint32_t, Word> counters;
    return htons(first_port + counters[host]++ % port_count);
}

// Bind to the next free port. Return 0 or a negative errno.
inline int bind_ephemeral(const Thread& thread, const OpenFile& socket, SocketAddress address) {
    for (int tries = 0; tries < port_count; tries++) {
        address.v4.sin_port = next_port(thread.process.host);
        if (bind(*socket.fd, &address.any, sizeof address) == 0) return 0;
        if (errno != EADDRINUSE) break;
    }
    return -errno;
}

// Nagle's algorithm would keep data back until a timer in real time expires.
inline void disable_nagle(const OpenFile& socket) {
    int enabled = 1;
    setsockopt(*socket.fd, IPPROTO_TCP, TCP_NODELAY, &enabled, sizeof enabled);
}

// bind(socket, address, size). The tracer takes over only for port 0, which asks for any free port.
inline void bind_socket(Thread& thread, OpenFile& socket) {
    socklen_t size = thread.argument(2);
    if (!is_internet(socket) || size < sizeof(sockaddr_in)) return;
    disable_nagle(socket);  // accepted connections inherit this
    SocketAddress address{};
    copy_memory(process_vm_readv, thread, thread.argument(1), &address, std::min<size_t>(size, sizeof address));
    if (address.v4.sin_port == 0) set_result(thread, bind_ephemeral(thread, socket, address));
}

// Whether a Unix socket has connected two nodes, as when an adapter uses a server's admin socket. The bench cannot see
// that traffic, so the tracer must report which nodes it wakes.
inline bool nodes_share_sockets = false;

// connect(socket, address, size)
inline void connect_unix_socket(Thread& thread, const OpenFile& socket) {
    if (execute(thread, SYS_connect) < 0) return;
    warn_if_socket_outside_run(thread, thread.argument(1), thread.argument(2));
    pid_t listener = socket.option<ucred>(SO_PEERCRED).pid;
    note_unix_connection(thread, listener);
    auto& processes = thread.node().processes;
    auto is_listener = [&](const Process& process) { return process.id == listener; };
    bool is_in_run = isolation->virtual_id(listener);  // 0 for a process outside the run
    if (is_in_run && std::none_of(processes.begin(), processes.end(), is_listener)) nodes_share_sockets = true;
}

inline void connect_socket(Thread& thread, OpenFile& socket) {
    if (socket.option<int>(SO_DOMAIN) == AF_UNIX) return connect_unix_socket(thread, socket);
    if (!is_internet(socket)) return;
    disable_nagle(socket);
    // Bind an unbound socket now, or connect would give it a random port.
    SocketAddress local{};
    socklen_t size = sizeof local;
    if (getsockname(*socket.fd, &local.any, &size) == 0 && local.v4.sin_port == 0)
        bind_ephemeral(thread, socket, local);
}

inline void accept_at_socket(Thread& thread, OpenFile& socket) {
    if (socket.option<int>(SO_ACCEPTCONN)) await_ready(thread, socket, POLLIN);
}

}  // namespace tracer
