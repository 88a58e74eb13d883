// The network interface of a machine. Programs list it, and bind to its address. It carries no packets: the bench does.
#pragma once
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if_arp.h>
#include <net/route.h>

#include "namespaces.hpp"

namespace tracer {

constexpr auto interface_problem = "this machine or container forbids addresses in a namespace";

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
    rtattr head{uint16_t(RTA_LENGTH(value.size())), type};
    value.resize(RTA_ALIGN(value.size()));
    return bytes_of(head) + value;
}

inline std::string link_description(const std::string& name, int index) {
    ifinfomsg link{};
    link.ifi_index = index;
    return bytes_of(link) + netlink_attribute(IFLA_IFNAME, name + '\0');
}

// Create a veth pair, and return whether that succeeded. The peer goes to the namespace `outside`. If both had the same
// index, the kernel would take up to a second to detect their carrier.
inline bool make_veth_pair(const std::string& name, const std::string& peer, const Descriptor& outside) {
    constexpr int index = 100;
    static int peer_index = index;
    std::string far = link_description(peer, ++peer_index) + netlink_attribute(IFLA_NET_NS_FD, bytes_of(*outside));
    std::string kind = netlink_attribute(IFLA_INFO_KIND, "veth") +
                       netlink_attribute(IFLA_INFO_DATA, netlink_attribute(VETH_INFO_PEER, far));
    std::string link = link_description(name, index) + netlink_attribute(IFLA_LINKINFO, kind);
    nlmsghdr head{uint32_t(NLMSG_LENGTH(link.size())), RTM_NEWLINK, NLM_F_REQUEST | NLM_F_CREATE | NLM_F_ACK};
    Descriptor kernel(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
    struct {
        nlmsghdr head;
        nlmsgerr result;
    } reply;
    return write_all(*kernel, bytes_of(head) + link) && read(*kernel, &reply, sizeof reply) > 0 && !reply.result.error;
}

// An interface in the network namespace that the tracer is in at construction.
class Interface {
public:
    explicit Interface(std::string name)
        : name_(std::move(name)), socket_(check(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), interface_problem)) {}

    void set_address(uint32_t address) const {
        for (auto [request, value] : {std::pair{SIOCSIFADDR, address}, {SIOCSIFNETMASK, inet_addr("255.254.0.0")}}) {
            sockaddr_in given{AF_INET, 0, {value}};
            ifreq change{};
            std::memcpy(&change.ifr_addr, &given, sizeof given);
            ask(request, change);
        }
    }

    // The kernel would pick a random MAC address, and programs derive ids from it.
    void set_hardware_address(uint32_t address) const {
        ifreq change{};
        change.ifr_hwaddr = {ARPHRD_ETHER, {2, 0}};
        std::memcpy(change.ifr_hwaddr.sa_data + 2, &address, sizeof address);
        ask(SIOCSIFHWADDR, change);
    }

    void raise() const {
        ifreq change = ask(SIOCGIFFLAGS);
        change.ifr_flags |= IFF_UP;
        ask(SIOCSIFFLAGS, change);
    }

    // The kernel detects the carrier asynchronously. Programs must not observe the earlier state.
    void await_carrier() const {
        while (!(ask(SIOCGIFFLAGS).ifr_flags & IFF_RUNNING)) usleep(100);
    }

    // Many programs discover their address by connecting a UDP socket to a remote one, which sends nothing.
    void add_default_route() const {
        rtentry route{};
        route.rt_dst.sa_family = route.rt_genmask.sa_family = AF_INET;
        route.rt_flags = RTF_UP;
        route.rt_dev = const_cast<char*>(name_.c_str());
        check(ioctl(*socket_, SIOCADDRT, &route), interface_problem);
    }

private:
    std::string name_;
    Descriptor socket_;

    ifreq ask(int request, ifreq data = {}) const {
        name_.copy(data.ifr_name, IFNAMSIZ - 1);
        check(ioctl(*socket_, request, &data), interface_problem);
        return data;
    }
};

// Only the loopback gets an IPv6 address. Programs would try any others, which the simulated network cannot carry.
inline void switch_off_ipv6() { set_in_kernel("net/ipv6/conf/default/disable_ipv6", "1"); }

// Moves the tracer from the network namespace `outside` to a new one. That has a loopback, and eth0 with this address.
// If the kernel has no virtual Ethernet, the loopback gets the address.
inline void make_network(uint32_t address, const Descriptor& outside) {
    Interface peer(inet_ntoa({address}));
    switch_off_ipv6();
    check(unshare(CLONE_NEWNET), "this machine or container allows no further network namespace");
    switch_off_ipv6();
    set_in_kernel("net/ipv6/conf/lo/disable_ipv6", is_former ? "1" : "0");
    raise_loopback();
    if (!make_veth_pair("eth0", inet_ntoa({address}), outside)) return Interface("lo:1").set_address(address);
    Interface own("eth0");
    own.set_hardware_address(address);
    own.set_address(address);
    peer.raise();
    own.raise();
    own.add_default_route();
    own.await_carrier();
}

}  // namespace tracer
