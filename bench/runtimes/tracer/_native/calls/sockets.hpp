// Kernel sockets, for processes without an address. They share one loopback interface, and the tracer removes their
// dependence on randomness and real time.
#pragma once
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "other_sockets.hpp"
#include "transfers.hpp"

namespace tracer {

constexpr int first_port = 32768, port_count = 28000;  // roughly Linux's ephemeral port range

inline bool is_internet(const Channel& socket) {
    int family = socket.option<int>(SO_DOMAIN);
    return family == AF_INET || family == AF_INET6;
}

// Allocate ports sequentially, instead of randomly like the kernel. The result is in network byte order.
inline uint16_t next_port(uint32_t host) {
    static std::map<uint32_t, Word> turns;
    return htons(first_port + turns[host]++ % port_count);
}

// Bind to the next free port. Return 0 or a negative errno.
inline int bind_in_turn(const Thread& thread, const Channel& socket, Address address) {
    for (int tries = 0; tries < port_count; tries++) {
        address.four.sin_port = next_port(thread.process.host);
        if (bind(*socket.copy, &address.any, sizeof address) == 0) return 0;
        if (errno != EADDRINUSE) break;
    }
    return -errno;
}

// Nagle's algorithm would keep data back until a timer in real time expires.
inline void send_without_delay(const Channel& socket) {
    int yes = 1;
    setsockopt(*socket.copy, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
}

inline void bind_socket(Thread& thread, Channel& socket) {
    socklen_t size = thread.argument(2);
    if (!is_internet(socket) || size < sizeof(sockaddr_in)) return;
    send_without_delay(socket);  // accepted connections inherit this
    Address address{};
    copy_memory(process_vm_readv, thread, thread.argument(1), &address, std::min<size_t>(size, sizeof address));
    if (address.four.sin_port == 0) answer(thread, bind_in_turn(thread, socket, address));
}

// Whether a Unix socket has connected two nodes, as when an adapter uses a server's admin socket. The bench cannot see
// that traffic, so the tracer must report which nodes it wakes.
inline bool nodes_share_sockets = false;

inline void connect_local_socket(Thread& thread, const Channel& socket) {
    if (execute(thread, SYS_connect) < 0) return;
    remark_if_socket_is_outside(thread, thread.argument(1), thread.argument(2));
    pid_t listener = socket.option<ucred>(SO_PEERCRED).pid;
    note_unix_connection(thread, listener);
    auto& own = thread.node().processes;
    auto is_listener = [&](const Process& process) { return process.id == listener; };
    bool is_in_run = isolation->virtual_id(listener);
    if (is_in_run && std::none_of(own.begin(), own.end(), is_listener)) nodes_share_sockets = true;
}

inline void connect_socket(Thread& thread, Channel& socket) {
    if (socket.option<int>(SO_DOMAIN) == AF_UNIX) return connect_local_socket(thread, socket);
    if (!is_internet(socket)) return;
    send_without_delay(socket);
    Address own{};
    socklen_t size = sizeof own;
    if (getsockname(*socket.copy, &own.any, &size) == 0 && own.four.sin_port == 0) bind_in_turn(thread, socket, own);
}

inline void accept_at_socket(Thread& thread, Channel& socket) {
    if (socket.option<int>(SO_ACCEPTCONN)) await_channel(thread, socket, POLLIN);
}

}  // namespace tracer
