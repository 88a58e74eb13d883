// Describes the interfaces that ../interface.hpp would create, through netlink, ioctl and /proc/net. Many runtimes list
// them when they start, and glibc does so in getaddrinfo.
#pragma once
#include "../interface.hpp"

namespace tracer {

struct NetworkInterface {
    std::string name;
    int index;
    uint32_t address;
    uint8_t prefix_bits;

    bool is_loopback() const { return index == 1; }
    uint32_t netmask() const { return htonl(UINT32_MAX << (32 - prefix_bits)); }
    uint32_t broadcast() const { return is_loopback() ? 0 : address | ~netmask(); }
    uint32_t flags() const {
        return IFF_UP | IFF_RUNNING | (is_loopback() ? IFF_LOOPBACK : IFF_BROADCAST | IFF_MULTICAST);
    }
    int mtu() const { return is_loopback() ? 65536 : 1500; }
    uint16_t hardware_type() const { return is_loopback() ? ARPHRD_LOOPBACK : ARPHRD_ETHER; }
    // eth0 has the locally administered prefix 02:00, followed by its IPv4 address.
    std::string hardware_address() const {
        return is_loopback() ? std::string(6, '\0') : std::string{2, 0} + bytes_of(address);
    }
};

// As with namespaces, eth0 has index 100 and is in 198.18.0.0/15.
inline std::vector<NetworkInterface> interfaces_of(uint32_t host) {
    std::vector<NetworkInterface> interfaces{{"lo", 1, htonl(INADDR_LOOPBACK), 8}};
    if (host) interfaces.push_back({"eth0", 100, host, 15});
    return interfaces;
}

// Write the files that replace /proc/net: idle interfaces, the address ::1, a default route, and empty tables.
inline void fill_network_folder(const std::string& folder) {
    const std::string counters = " 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n";
    write_file(folder + "/dev", "Inter-|\n face |\n    lo:" + counters + "  eth0:" + counters);
    write_file(folder + "/if_inet6", "00000000000000000000000000000001 01 80 10 80       lo\n");
    write_file(folder + "/route",
               "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
               "eth0\t00000000\t00000000\t0001\t0\t0\t0\t00000000\t0\t0\t0\n");
    for (auto name : {"/udp", "/udp6", "/raw", "/raw6", "/ipv6_route", "/arp", "/netstat", "/snmp"})
        write_file(folder + name, "");
}

// The bodies of the messages that describe an interface in a dump of this type and address family (rtnetlink(7)).
inline std::vector<std::string> netlink_records(const NetworkInterface& link, int type, int family) {
    std::vector<std::string> records;
    std::string address = bytes_of(link.address), label = link.name + '\0';
    uint8_t scope = link.is_loopback() ? RT_SCOPE_HOST : RT_SCOPE_UNIVERSE;
    if (type == RTM_GETLINK)
        records.push_back(bytes_of(ifinfomsg{AF_UNSPEC, 0, link.hardware_type(), link.index, link.flags()}) +
                          netlink_attribute(IFLA_IFNAME, label) + netlink_attribute(IFLA_MTU, bytes_of(link.mtu())) +
                          netlink_attribute(IFLA_ADDRESS, link.hardware_address()));
    if (type == RTM_GETADDR && family != AF_INET6)
        records.push_back(bytes_of(ifaddrmsg{AF_INET, link.prefix_bits, IFA_F_PERMANENT, scope, uint32_t(link.index)}) +
                          netlink_attribute(IFA_ADDRESS, address) + netlink_attribute(IFA_LOCAL, address) +
                          netlink_attribute(IFA_LABEL, label));
    if (type == RTM_GETADDR && family != AF_INET && link.is_loopback())
        records.push_back(bytes_of(ifaddrmsg{AF_INET6, 128, IFA_F_PERMANENT, scope, uint32_t(link.index)}) +
                          netlink_attribute(IFA_ADDRESS, bytes_of(in6addr_loopback)));
    if (type == RTM_GETROUTE && family != AF_INET6 && !link.is_loopback())
        records.push_back(bytes_of(rtmsg{AF_INET, 0, 0, 0, RT_TABLE_MAIN, RTPROT_BOOT, RT_SCOPE_LINK, RTN_UNICAST}) +
                          netlink_attribute(RTA_OIF, bytes_of(link.index)));
    return records;
}

// The response to a request for a dump, addressed to `port`. Nothing for any other request.
inline std::optional<std::string> netlink_dump(uint32_t host, const std::string& request, uint32_t port) {
    if (request.size() <= sizeof(nlmsghdr)) return std::nullopt;
    auto header = value_at<nlmsghdr>(request, 0);
    // The body of each of these requests starts with the address family.
    int type = header.nlmsg_type, family = request[sizeof header];
    bool is_known = type == RTM_GETLINK || type == RTM_GETADDR || type == RTM_GETROUTE;
    if (!is_known || !(header.nlmsg_flags & NLM_F_DUMP)) return std::nullopt;
    auto message = [&](uint16_t type, const std::string& body) {
        uint32_t size = NLMSG_LENGTH(body.size());
        return bytes_of(nlmsghdr{size, type, NLM_F_MULTI, header.nlmsg_seq, port}) + body;
    };
    std::string response;
    for (const NetworkInterface& link : interfaces_of(host))
        for (const std::string& record : netlink_records(link, type, family))
            response += message(type - RTM_GETLINK + RTM_NEWLINK, record);  // RTM_GETx becomes RTM_NEWx.
    return response + message(NLMSG_DONE, bytes_of(0));
}

// The value that this ioctl stores after the name in an `ifreq` (netdevice(7)).
inline std::string interface_property(const NetworkInterface& link, uint32_t request) {
    auto as_address = [](uint32_t address) { return bytes_of(sockaddr_in{AF_INET, 0, {address}}); };
    switch (request) {
        case SIOCGIFADDR:
        case SIOCGIFDSTADDR:
            return as_address(link.address);
        case SIOCGIFNETMASK:
            return as_address(link.netmask());
        case SIOCGIFBRDADDR:
            return as_address(link.broadcast());
        case SIOCGIFHWADDR:
            return bytes_of(link.hardware_type()) + link.hardware_address();
        case SIOCGIFFLAGS:
            return bytes_of(link.flags());
        case SIOCGIFMTU:
            return bytes_of(link.mtu());
        case SIOCGIFINDEX:
        case SIOCGIFNAME:
            return bytes_of(link.index);
        default:
            return "";
    }
}

inline const std::vector<uint32_t> interface_ioctls = {
    SIOCGIFCONF,  SIOCGIFADDR, SIOCGIFDSTADDR, SIOCGIFNETMASK, SIOCGIFBRDADDR, SIOCGIFHWADDR,
    SIOCGIFFLAGS, SIOCGIFMTU,  SIOCGIFINDEX,   SIOCGIFNAME,    SIOCGIFTXQLEN,
};

inline ifreq interface_record(const NetworkInterface& link, uint32_t request) {
    ifreq record{};
    link.name.copy(record.ifr_name, IFNAMSIZ - 1);
    interface_property(link, request).copy(reinterpret_cast<char*>(&record.ifr_ifru), sizeof record.ifr_ifru);
    return record;
}

// ioctl(socket, SIOCGIFCONF, list) fills the list's buffer, if any, and stores the size in its first field.
inline void list_interfaces(Thread& thread) {
    auto list = load<ifconf>(thread, thread.argument(2));
    std::string records;
    for (const NetworkInterface& link : interfaces_of(thread.process.host))
        if (!list.ifc_buf || int(records.size() + sizeof(ifreq)) <= list.ifc_len)
            records += bytes_of(interface_record(link, SIOCGIFADDR));
    if (list.ifc_buf) store_bytes(thread, Word(list.ifc_buf), records);
    store(thread, thread.argument(2), int(records.size()));
    set_result(thread, 0);
}

// ioctl(socket, request, ifreq). SIOCGIFNAME selects the interface by index, and the other requests by name.
inline void emulate_interface_ioctl(Thread& thread) {
    uint32_t request = thread.argument(1);
    if (request == SIOCGIFCONF) return list_interfaces(thread);
    std::string name = load_string(thread, thread.argument(2), IFNAMSIZ);
    int index = load<ifreq>(thread, thread.argument(2)).ifr_ifindex;
    for (const NetworkInterface& link : interfaces_of(thread.process.host)) {
        if (request == SIOCGIFNAME ? link.index != index : link.name != name) continue;
        store(thread, thread.argument(2), interface_record(link, request));
        return set_result(thread, 0);
    }
    throw SyscallError{ENODEV};
}

}  // namespace tracer
