// UDP sockets that share a port through SO_REUSEPORT. Linux picks one by a randomly keyed hash, which is not
// reproducible. The tracer instead picks by sender, and stores the socket's index in the packet's mark.
#pragma once
#include <linux/filter.h>

#include "socket_tables.hpp"

namespace tracer {

inline std::set<Port> shared_ports;

// Make a newly bound socket's port select receivers by packet mark.
inline void attach_reuseport_filter(const OpenFile& socket, Port port) {
    // In BPF: load the packet's mark, and return it as the socket's index.
    sock_filter rules[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, uint32_t(SKF_AD_OFF + SKF_AD_MARK)),
                           BPF_STMT(BPF_RET | BPF_A, 0)};
    sock_fprog program{std::size(rules), rules};
    setsockopt(*socket.fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program);
    shared_ports.insert(port);
}

// How many sockets could get a datagram. Linux prefers those with its address, and then those of its family.
// The tracer must be in their network.
inline size_t count_receivers(IpPort to) {
    for (IpPort bound : {to, IpPort{INADDR_ANY, to.port}})
        for (int family : {AF_INET, AF_INET6}) {
            if (family == AF_INET && to.address == ipv6_loopback_alias) continue;
            std::string table = read_file(family == AF_INET ? "/proc/self/net/udp" : "/proc/self/net/udp6");
            // Count the rows with this local address. One for 127.0.0.1:7000 starts like "12: 0100007F:1B58".
            std::string local_column = ": " + proc_net_address(bound, family);
            size_t count = 0;
            for (size_t at = 0; (at = table.find(local_column, at + 1)) != std::string::npos;) count++;
            if (count) return count;
        }
    return 1;  // The caller divides by the count.
}

// Lets the next packet of this raw socket go to the same receiver as all others from its sender.
inline void select_reuseport_receiver(const Descriptor& raw, uint32_t host, IpPort from, IpPort to) {
    if (!shared_ports.count({host, uint16_t(to.port)})) return;
    // `Random` serves as a hash of the sender's address and port.
    uint32_t mark = Random{Word(from.address) << 16 | from.port}.next() % count_receivers(to);
    setsockopt(*raw, SOL_SOCKET, SO_MARK, &mark, sizeof mark);
}

}  // namespace tracer
