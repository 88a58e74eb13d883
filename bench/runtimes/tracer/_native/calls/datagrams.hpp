// UDP has no timers, so programs use real kernel sockets. The bench receives each datagram as an IP packet, and either
// drops it or has the tracer deliver it later.
#pragma once
#include <netinet/ip.h>
#include <netinet/udp.h>

#include "shared_ports.hpp"

namespace tracer {

inline std::set<ino_t> datagram_sockets;

inline bool is_for_datagrams(const Channel& socket) {
    return socket.is_socket() && datagram_sockets.count(socket.status.st_ino);
}

inline void make_datagram_socket(Thread& thread) {
    int descriptor = execute(thread, SYS_socket);
    if (descriptor >= 0) datagram_sockets.insert(inode_of(copy_of(thread, descriptor)));
}

// Return the socket's local (`getsockname`) or peer (`getpeername`) address; zeros if it has none.
inline Place place_of(const Channel& socket, decltype(getsockname) ask) {
    Address address{};
    socklen_t size = sizeof address;
    ask(*socket.copy, &address.any, &size);
    return place_of(address);
}

// Bind an unbound socket on first use, as the kernel would. Return its local address.
inline Place bind_if_unbound(const Thread& thread, const Channel& socket) {
    if (!place_of(socket, getsockname).port)
        bind_in_turn(thread, socket, address_of({}, socket.option<int>(SO_DOMAIN)));
    return place_of(socket, getsockname);
}

// The tracer performs the bind, because an unprivileged program may not bind low ports.
inline void bind_datagram_socket(Thread& thread, Channel& socket) {
    Address address = load_address(thread, socket.option<int>(SO_DOMAIN));
    if (!address.four.sin_port) {
        if (int result = bind_in_turn(thread, socket, address)) throw Refusal{-result};
    } else if (bind(*socket.copy, &address.any, sizeof address) < 0) {
        throw Refusal{errno};
    }
    Place bound = place_of(socket, getsockname);
    if (address.four.sin_port) note_udp_binding(thread, bound);
    Port port{thread.process.host, uint16_t(bound.port)};
    if (socket.option<int>(SO_REUSEPORT)) choose_by_mark(socket, port);
    answer(thread, 0);
}

inline void connect_datagram_socket(Thread& thread, Channel& socket) { bind_if_unbound(thread, socket); }

// Checksums are left unset: the kernel fills in the IP checksum, and the UDP checksum is optional.
inline std::string packet_of(Place from, Place to, const std::string& data) {
    struct {
        iphdr ip;
        udphdr udp;
    } headers{};
    if (sizeof headers + data.size() > IP_MAXPACKET) throw Refusal{EMSGSIZE};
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
inline void deliver_by_ipv6(uint32_t host, Place from, Place to, const std::string& datagram) {
    Descriptor raw = raw_socket(AF_INET6, IPPROTO_UDP);
    int checksum = offsetof(udphdr, check);
    setsockopt(*raw, IPPROTO_IPV6, IPV6_CHECKSUM, &checksum, sizeof checksum);
    mark_receiver(raw, host, from, to);
    Address address = address_of({loopback_six}, AF_INET6);
    sendto(*raw, datagram.data(), datagram.size(), MSG_DONTWAIT, &address.any, sizeof address);
}

// Inject an IP packet into a machine's network. Return false instead for an IPv4 datagram to a closed port.
inline bool deliver(uint32_t host, const std::string& packet) {
    isolation->require_namespaces(name_of(host) + " was sent a UDP datagram");
    enter_network(host);
    auto ip = value_at<iphdr>(packet, 0);
    auto udp = value_at<udphdr>(packet, sizeof ip);
    Place from{ip.saddr, udp.source}, to{ip.daddr, udp.dest};
    if (to.address == loopback_six) {
        deliver_by_ipv6(host, from, to, packet.substr(sizeof ip));
        return true;
    }
    Address address = address_of(to, AF_INET);
    Descriptor rival(ip.protocol == IPPROTO_UDP ? socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1);
    if (rival && bind(*rival, &address.any, sizeof address) == 0) return false;
    Descriptor& raw = hosts[host].raw_socket;
    if (!raw) raw = raw_socket(AF_INET, IPPROTO_RAW);
    mark_receiver(raw, host, from, to);
    sendto(*raw, packet.data(), packet.size(), MSG_DONTWAIT, &address.any, sizeof address);  // best effort
    return true;
}

inline bool is_for_many(uint32_t address) {
    return IN_MULTICAST(ntohl(address)) || address == INADDR_BROADCAST || address == inet_addr("198.19.255.255");
}

// An IPv6 socket also accepts an IPv4 address.
inline Place load_receiver(const Thread& thread, const Channel& socket, Word pointer) {
    int family = load<sa_family_t>(thread, pointer) == AF_INET ? AF_INET : socket.option<int>(SO_DOMAIN);
    int is_only_six = false;
    socklen_t size = sizeof is_only_six;
    getsockopt(*socket.copy, IPPROTO_IPV6, IPV6_V6ONLY, &is_only_six, &size);
    return destination(load_address(thread, family, pointer, sizeof(Address)), is_only_six);
}

// `receiver` is the address of a `sockaddr`, or 0 for the socket's peer. Returns the size of the datagram.
inline size_t send_datagram(Thread& thread, const Channel& socket, Word receiver, const std::vector<iovec>& buffers) {
    Place to = receiver ? load_receiver(thread, socket, receiver) : place_of(socket, getpeername);
    if (!to.port) throw Refusal{receiver ? EINVAL : EDESTADDRREQ};
    if (int error = socket.option<int>(SO_ERROR)) throw Refusal{error};  // an earlier datagram hit a closed port
    if (is_for_many(to.address))
        thread.node().remarks.insert("sent a datagram by multicast or broadcast, which is not simulated and is lost");
    Place from = source(thread.process.host, bind_if_unbound(thread, socket), to);
    std::string data = load_bytes(thread, buffers);
    Handover datagram{Handover::datagram, thread.process.host, from.port, to};
    hand_over(thread.node(), datagram, {}, packet_of(from, to, data));
    return data.size();
}

inline size_t send_message(Thread& thread, const Channel& socket, Word address) {
    auto message = load<msghdr>(thread, address);
    auto buffers = load_array<iovec>(thread, Word(message.msg_iov), message.msg_iovlen);
    return send_datagram(thread, socket, Word(message.msg_name), buffers);
}

// sendmmsg may send only some messages, and does so here when the socket to the bench is full.
inline int send_messages(Thread& thread, const Channel& socket) {
    unsigned count = 0;
    for (; count < unsigned(thread.argument(2)) && is_ready(STDIN_FILENO, POLLOUT); count++) {
        Word address = thread.argument(1) + count * sizeof(mmsghdr);
        store(thread, address + offsetof(mmsghdr, msg_len), unsigned(send_message(thread, socket, address)));
    }
    return count;
}

inline void write_datagram_socket(Thread& thread, Channel& socket) {
    if (awaits_bench(thread)) return;
    note_progress(thread);
    if (thread.call() == SYS_sendmmsg) return answer(thread, send_messages(thread, socket));
    if (thread.call() == SYS_sendmsg) return answer(thread, send_message(thread, socket, thread.argument(1)));
    Word receiver = thread.call() == SYS_sendto ? thread.argument(4) : 0;
    answer(thread, send_datagram(thread, socket, receiver, buffers_of(thread)));
}

// recvmmsg returns the datagrams that have come, as with MSG_WAITFORONE. So it never needs its timeout.
inline void on_recvmmsg(Thread& thread) {
    auto take = [](Thread& thread) { execute(thread, SYS_recvmmsg, {{3, thread.argument(3) | MSG_DONTWAIT}, {4, 0}}); };
    Channel socket(thread);
    data_flow.note_input(thread.node());
    bool wants_several = thread.argument(2) > 1 && !(message_flags(thread) & MSG_WAITFORONE);
    if (wants_several && may_block(thread, socket))
        return refuse_as_absent(thread, "recvmmsg to wait for several messages");
    await_channel(thread, socket, POLLIN);
    if (!thread.wait) return take(thread);
    thread.wait->ready = [=](Thread& thread, Wait&) { take(thread); };
}

}  // namespace tracer
