// The network interface of a machine. Programs list it, and bind to its address. It carries no packets: the bench does.
#pragma once
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if_arp.h>
#include <net/route.h>

#include "namespaces.hpp"

namespace tracer {

constexpr auto interface_error = "this machine or container forbids addresses in a namespace";

template <class Value>
std::string bytes_of(const Value& value) {
    return {reinterpret_cast<const char*>(&value), sizeof value};
}

template <class Value>
Value value_at(const std::string& bytes, size_t start) {
    Value value{};
    bytes.copy(reinterpret_cast<char*>(&value), sizeof value, start);
    return value;
}

inline std::string netlink_attribute(uint16_t type, std::string value) {
    rtattr header{uint16_t(RTA_LENGTH(value.size())), type};
    value.resize(RTA_ALIGN(value.size()));
    return bytes_of(header) + value;
}

inline std::string link_description(const std::string& name, int index) {
    ifinfomsg link{};
    link.ifi_index = index;
    return bytes_of(link) + netlink_attribute(IFLA_IFNAME, name + '\0');
}

// Create a veth pair, and return whether that succeeded. The peer goes to the namespace `outside`. If both had the same
// index, the kernel would take up to a second to detect their carrier.
inline bool make_veth_pair(const std::string& name, const std::string& peer, const Descriptor& outside) {
    constexpr int index = 100;  // fixed, so that programs see the same one in every run
    static int peer_index = index;
    std::string peer_link =
        link_description(peer, ++peer_index) + netlink_attribute(IFLA_NET_NS_FD, bytes_of(*outside));
    std::string kind = netlink_attribute(IFLA_INFO_KIND, "veth") +
                       netlink_attribute(IFLA_INFO_DATA, netlink_attribute(VETH_INFO_PEER, peer_link));
    std::string link = link_description(name, index) + netlink_attribute(IFLA_LINKINFO, kind);
    nlmsghdr header{uint32_t(NLMSG_LENGTH(link.size())), RTM_NEWLINK, NLM_F_REQUEST | NLM_F_CREATE | NLM_F_ACK};
    Descriptor kernel(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
    struct {
        nlmsghdr header;
        nlmsgerr result;
    } reply;
    return write_all(*kernel, bytes_of(header) + link) && read(*kernel, &reply, sizeof reply) > 0 &&
           !reply.result.error;
}

// An interface in the network namespace that the tracer is in at construction.
class Interface {
public:
    explicit Interface(std::string name)
        : name_(std::move(name)), socket_(check(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), interface_error)) {}

    // The netmask is that of 198.18.0.0/15, which contains all simulated machines.
    void set_address(uint32_t address) const {
        for (auto [request, value] : {std::pair{SIOCSIFADDR, address}, {SIOCSIFNETMASK, inet_addr("255.254.0.0")}}) {
            sockaddr_in socket_address{AF_INET, 0, {value}};
            ifreq change{};
            std::memcpy(&change.ifr_addr, &socket_address, sizeof socket_address);
            send_ioctl(request, change);
        }
    }

    // The kernel would pick a random MAC address, and programs derive ids from it.
    void set_hardware_address(uint32_t address) const {
        ifreq change{};
        change.ifr_hwaddr = {ARPHRD_ETHER, {2, 0}};  // 02:00 (locally administered), then the IPv4 address
        std::memcpy(change.ifr_hwaddr.sa_data + 2, &address, sizeof address);
        send_ioctl(SIOCSIFHWADDR, change);
    }

    void bring_up() const {
        ifreq change = send_ioctl(SIOCGIFFLAGS);
        change.ifr_flags |= IFF_UP;
        send_ioctl(SIOCSIFFLAGS, change);
    }

    // The kernel detects the carrier asynchronously. Programs must not observe the earlier state.
    void await_carrier() const {
        while (!(send_ioctl(SIOCGIFFLAGS).ifr_flags & IFF_RUNNING)) usleep(100);
    }

    // Many programs discover their address by connecting a UDP socket to a remote one, which sends nothing.
    void add_default_route() const {
        rtentry route{};
        route.rt_dst.sa_family = route.rt_genmask.sa_family = AF_INET;
        route.rt_flags = RTF_UP;
        route.rt_dev = const_cast<char*>(name_.c_str());
        check(ioctl(*socket_, SIOCADDRT, &route), interface_error);
    }

private:
    std::string name_;
    Descriptor socket_;

    ifreq send_ioctl(int request, ifreq data = {}) const {
        name_.copy(data.ifr_name, IFNAMSIZ - 1);
        check(ioctl(*socket_, request, &data), interface_error);
        return data;
    }
};

// Only the loopback gets an IPv6 address. Programs would try any others, which the simulated network cannot carry.
inline void disable_ipv6() { write_sysctl("net/ipv6/conf/default/disable_ipv6", "1"); }

// Moves the tracer from the network namespace `outside` to a new one. That has a loopback, and eth0 with this address.
// If the kernel has no virtual Ethernet, the loopback gets the address.
inline void make_network(uint32_t address, const Descriptor& outside) {
    // The other end of eth0 stays outside, and is named after the address. It must be up for eth0 to have a carrier.
    Interface peer(inet_ntoa({address}));
    disable_ipv6();  // The setting is per namespace, so both need it.
    check(unshare(CLONE_NEWNET), "this machine or container allows no further network namespace");
    disable_ipv6();
    write_sysctl("net/ipv6/conf/lo/disable_ipv6", "0");
    bring_up_loopback();
    if (!make_veth_pair("eth0", inet_ntoa({address}), outside)) return Interface("lo:1").set_address(address);
    Interface eth0("eth0");
    eth0.set_hardware_address(address);
    eth0.set_address(address);
    peer.bring_up();
    eth0.bring_up();
    eth0.add_default_route();
    eth0.await_carrier();
}

}  // namespace tracer
