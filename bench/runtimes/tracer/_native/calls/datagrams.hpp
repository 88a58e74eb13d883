// UDP has no timers, so programs use real kernel sockets. The bench receives each datagram as an IP packet, and either
// drops it or has the tracer deliver it later.
#pragma once
#include <netinet/ip.h>
#include <netinet/udp.h>

#include "shared_ports.hpp"

namespace tracer {

inline std::set<ino_t> datagram_sockets;

inline bool is_udp_socket(const OpenFile& socket) {
    return socket.is_socket() && datagram_sockets.count(socket.status.st_ino);
}

inline void make_datagram_socket(Thread& thread) {
    int descriptor = execute(thread, SYS_socket);
    if (descriptor >= 0) datagram_sockets.insert(inode_of(copy_fd(thread, descriptor)));
}

// Return the socket's local (`getsockname`) or peer (`getpeername`) address; zeros if it has none.
inline IpPort to_ip_port(const OpenFile& socket, decltype(getsockname) get_address) {
    SocketAddress address{};
    socklen_t size = sizeof address;
    get_address(*socket.fd, &address.any, &size);
    return to_ip_port(address);
}

// Bind an unbound socket on first use, as the kernel would. Return its local address.
inline IpPort bind_if_unbound(const Thread& thread, const OpenFile& socket) {
    if (!to_ip_port(socket, getsockname).port)
        bind_ephemeral(thread, socket, to_sockaddr({}, socket.option<int>(SO_DOMAIN)));
    return to_ip_port(socket, getsockname);
}

// The tracer performs the bind, because an unprivileged program may not bind low ports.
inline void bind_datagram_socket(Thread& thread, OpenFile& socket) {
    SocketAddress address = load_address(thread, socket.option<int>(SO_DOMAIN));
    if (!address.v4.sin_port) {
        if (int result = bind_ephemeral(thread, socket, address)) throw SyscallError{-result};
    } else if (bind(*socket.fd, &address.any, sizeof address) < 0) {
        throw SyscallError{errno};
    }
    IpPort bound = to_ip_port(socket, getsockname);
    if (address.v4.sin_port) note_udp_binding(thread, bound);
    Port port{thread.process.host, uint16_t(bound.port)};
    // The kernel would choose among the port's sockets at random.
    if (socket.option<int>(SO_REUSEPORT)) attach_reuseport_filter(socket, port);
    set_result(thread, 0);
}

inline void connect_datagram_socket(Thread& thread, OpenFile& socket) { bind_if_unbound(thread, socket); }

// Checksums are left unset: the kernel fills in the IP checksum, and the UDP checksum is optional.
inline std::string build_packet(IpPort from, IpPort to, const std::string& data) {
    struct {
        iphdr ip;
        udphdr udp;
    } headers{};
    if (sizeof headers + data.size() > IP_MAXPACKET) throw SyscallError{EMSGSIZE};
    headers.ip.version = IPVERSION;
    headers.ip.ihl = sizeof headers.ip / sizeof(uint32_t);
    headers.ip.ttl = IPDEFTTL;
    headers.ip.protocol = IPPROTO_UDP;
    headers.ip.saddr = from.address;
    headers.ip.daddr = to.address;
    headers.udp.source = from.port;
    headers.udp.dest = to.port;
    headers.udp.len = htons(sizeof headers.udp + data.size());
    return std::string(reinterpret_cast<char*>(&headers), sizeof headers) + data;
}

inline Descriptor raw_socket(int family, int protocol) {
    return Descriptor(check(socket(family, SOCK_RAW | SOCK_CLOEXEC, protocol),
                            "this machine or container forbids raw sockets in a namespace"));
}

// Send a datagram, which includes its UDP header, from ::1 to ::1. The kernel reports a closed port to the sender.
inline void deliver_by_ipv6(uint32_t host, IpPort from, IpPort to, const std::string& datagram) {
    Descriptor raw = raw_socket(AF_INET6, IPPROTO_UDP);
    int checksum = offsetof(udphdr, check);
    setsockopt(*raw, IPPROTO_IPV6, IPV6_CHECKSUM, &checksum, sizeof checksum);
    select_reuseport_receiver(raw, host, from, to);
    SocketAddress address = to_sockaddr({ipv6_loopback_alias}, AF_INET6);
    sendto(*raw, datagram.data(), datagram.size(), MSG_DONTWAIT, &address.any, sizeof address);
}

// Inject an IP packet into a machine's network. Return false instead for an IPv4 datagram to a closed port.
inline bool deliver(uint32_t host, const std::string& packet) {
    isolation->require_namespaces(host_name(host) + " was sent a UDP datagram");
    enter_network(host);
    auto ip = value_at<iphdr>(packet, 0);
    auto udp = value_at<udphdr>(packet, sizeof ip);
    IpPort from{ip.saddr, udp.source}, to{ip.daddr, udp.dest};
    if (to.address == ipv6_loopback_alias) {
        deliver_by_ipv6(host, from, to, packet.substr(sizeof ip));
        return true;
    }
    SocketAddress address = to_sockaddr(to, AF_INET);
    // If the port can be bound, no program is receiving on it.
    Descriptor probe(ip.protocol == IPPROTO_UDP ? socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1);
    if (probe && bind(*probe, &address.any, sizeof address) == 0) return false;
    Descriptor& raw = hosts[host].raw_socket;
    if (!raw) raw = raw_socket(AF_INET, IPPROTO_RAW);
    select_reuseport_receiver(raw, host, from, to);
    sendto(*raw, packet.data(), packet.size(), MSG_DONTWAIT, &address.any, sizeof address);  // best effort
    return true;
}

// 198.19.255.255 is the broadcast address of the simulated subnet.
inline bool is_multicast_or_broadcast(uint32_t address) {
    return IN_MULTICAST(ntohl(address)) || address == INADDR_BROADCAST || address == inet_addr("198.19.255.255");
}

// An IPv6 socket also accepts an IPv4 address.
inline IpPort load_destination(const Thread& thread, const OpenFile& socket, Word pointer) {
    int family = load<sa_family_t>(thread, pointer) == AF_INET ? AF_INET : socket.option<int>(SO_DOMAIN);
    int is_v6_only = false;
    socklen_t size = sizeof is_v6_only;
    getsockopt(*socket.fd, IPPROTO_IPV6, IPV6_V6ONLY, &is_v6_only, &size);
    return destination_address(load_address(thread, family, pointer, sizeof(SocketAddress)), is_v6_only);
}

// `receiver` is the address of a `sockaddr`, or 0 for the socket's peer. Returns the size of the datagram.
inline size_t send_datagram(Thread& thread, const OpenFile& socket, Word receiver, const std::vector<iovec>& buffers) {
    IpPort to = receiver ? load_destination(thread, socket, receiver) : to_ip_port(socket, getpeername);
    if (!to.port) throw SyscallError{receiver ? EINVAL : EDESTADDRREQ};
    if (int error = socket.option<int>(SO_ERROR)) throw SyscallError{error};  // an earlier datagram hit a closed port
    if (is_multicast_or_broadcast(to.address))
        thread.node().warnings.insert("sent a datagram by multicast or broadcast, which is not simulated and is lost");
    IpPort from = source_address(thread.process.host, bind_if_unbound(thread, socket), to);
    std::string data = load_bytes(thread, buffers);
    Handover datagram{Handover::datagram, thread.process.host, from.port, to};
    hand_over(thread.node(), datagram, {}, build_packet(from, to, data));
    return data.size();
}

inline size_t send_message(Thread& thread, const OpenFile& socket, Word address) {
    auto message = load<msghdr>(thread, address);
    auto buffers = load_array<iovec>(thread, Word(message.msg_iov), message.msg_iovlen);
    return send_datagram(thread, socket, Word(message.msg_name), buffers);
}

// sendmmsg may send only some messages, and does so here when the socket to the bench is full.
// Its arguments are (socket, messages, count, flags). The socket to the bench is the tracer's standard input.
inline int send_messages(Thread& thread, const OpenFile& socket) {
    unsigned count = 0;
    for (; count < unsigned(thread.argument(2)) && is_ready(STDIN_FILENO, POLLOUT); count++) {
        Word address = thread.argument(1) + count * sizeof(mmsghdr);
        store(thread, address + offsetof(mmsghdr, msg_len), unsigned(send_message(thread, socket, address)));
    }
    return count;
}

inline void write_datagram_socket(Thread& thread, OpenFile& socket) {
    if (wait_if_bench_socket_full(thread)) return;
    note_progress(thread);
    if (thread.call() == SYS_sendmmsg) return set_result(thread, send_messages(thread, socket));
    if (thread.call() == SYS_sendmsg) return set_result(thread, send_message(thread, socket, thread.argument(1)));
    // sendto(socket, buffer, size, flags, address, address size)
    Word receiver = thread.call() == SYS_sendto ? thread.argument(4) : 0;
    set_result(thread, send_datagram(thread, socket, receiver, buffers_of(thread)));
}

// recvmmsg returns the datagrams that have come, as with MSG_WAITFORONE. So it never needs its timeout.
// recvmmsg(socket, messages, count, flags, timeout)
inline void on_recvmmsg(Thread& thread) {
    auto receive_now = [](Thread& thread) {
        execute(thread, SYS_recvmmsg, {{3, thread.argument(3) | MSG_DONTWAIT}, {4, 0}});
    };
    OpenFile socket(thread);
    data_flow.note_input(thread.node());
    bool wants_several = thread.argument(2) > 1 && !(message_flags(thread) & MSG_WAITFORONE);
    if (wants_several && may_block(thread, socket))
        return fail_unsupported(thread, "recvmmsg to wait for several messages");
    await_ready(thread, socket, POLLIN);
    if (!thread.wait) return receive_now(thread);
    thread.wait->on_ready = [=](Thread& thread, Wait&) { receive_now(thread); };
}

}  // namespace tracer
