// Socket addresses. The simulated network carries only IPv4, so each of a machine's IPv6 addresses maps to an IPv4 one:
//
//     ::  0.0.0.0        ::ffff:a.b.c.d  a.b.c.d        ::1  127.255.255.6
//
// So does the path of a Unix socket, if it has the form "a.b.c.d:port" (unix_endpoints.hpp).
#pragma once
#include <arpa/inet.h>
#include <netinet/in.h>

#include "../handover.hpp"

namespace tracer {

inline const uint32_t ipv6_loopback_alias = htonl(0x7fffff06);

// The port is at the same offset in IPv4 and IPv6 addresses.
union SocketAddress {
    sockaddr_in6 v6;
    sockaddr_in v4;
    sockaddr any;
    struct {
        sa_family_t family;
        char path[sizeof "255.255.255.255:65535"];
    } local;

    socklen_t size() const {
        if (any.sa_family == AF_UNIX) return sizeof local.family + strlen(local.path) + 1;
        return any.sa_family == AF_INET6 ? sizeof v6 : sizeof v4;
    }
    bool is_mapped() const { return any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr); }
};

inline std::string format_ip_port(IpPort ip_port) {
    return std::string(inet_ntoa({ip_port.address})) + ":" + std::to_string(ntohs(ip_port.port));
}

// The inverse of `format_ip_port`.
inline std::optional<IpPort> parse_ip_port(const std::string& path) {
    size_t colon = path.find(':');
    in_addr host;
    if (colon == std::string::npos || inet_pton(AF_INET, path.substr(0, colon).c_str(), &host) != 1) return {};
    IpPort ip_port{host.s_addr, htons(strtoul(path.c_str() + colon + 1, nullptr, 10))};
    if (!ip_port.port || format_ip_port(ip_port) != path) return {};
    return ip_port;
}

// The path in a bind or connect of a Unix socket; "" for an abstract or invalid address.
// Both calls take (socket, address, size).
inline std::string load_unix_path(const Thread& thread) {
    constexpr size_t start = sizeof(sa_family_t);
    socklen_t size = thread.argument(2);
    return size > start ? load_string(thread, thread.argument(1) + start, size - start) : "";
}

inline SocketAddress to_sockaddr(IpPort ip_port, int family) {
    SocketAddress address{};
    if (family == AF_UNIX) {
        address.local.family = AF_UNIX;
        format_ip_port(ip_port).copy(address.local.path, sizeof address.local.path - 1);
        return address;
    }
    address.v4 = {sa_family_t(family), ip_port.port, {family == AF_INET6 ? 0 : ip_port.address}};
    if (family != AF_INET6 || !ip_port.address) return address;
    // The IPv4-mapped form, ::ffff:a.b.c.d.
    address.v6.sin6_addr.s6_addr32[2] = htonl(0xffff);
    address.v6.sin6_addr.s6_addr32[3] = ip_port.address;
    if (ip_port.address == ipv6_loopback_alias) address.v6.sin6_addr = in6addr_loopback;
    return address;
}

// Convert to an IPv4 address and port. Unsupported IPv6 addresses fail with `error`.
inline IpPort to_ip_port(const SocketAddress& address, int error = EADDRNOTAVAIL) {
    if (address.any.sa_family != AF_INET6) return {address.v4.sin_addr.s_addr, address.v4.sin_port};
    const in6_addr& v6 = address.v6.sin6_addr;
    if (IN6_IS_ADDR_LOOPBACK(&v6)) return {ipv6_loopback_alias, address.v6.sin6_port};
    if (!address.is_mapped() && !IN6_IS_ADDR_UNSPECIFIED(&v6)) throw SyscallError{error};
    return {v6.s6_addr32[3], address.v6.sin6_port};
}

// As a destination, the wildcard address means the loopback address of its family.
inline IpPort destination_address(const SocketAddress& address, bool is_v6_only) {
    IpPort ip_port = to_ip_port(address, ENETUNREACH);
    bool is_v6 = address.any.sa_family == AF_INET6 && !address.is_mapped();
    if (is_v6_only && !is_v6) throw SyscallError{ENETUNREACH};
    if (!ip_port.address) ip_port.address = is_v6 ? ipv6_loopback_alias : htonl(INADDR_LOOPBACK);
    return ip_port;
}

// The address at `pointer`, for a socket of this family.
inline SocketAddress load_address(const Thread& thread, int family, Word pointer, socklen_t size) {
    // As on Linux, an IPv6 address may lack its last field.
    size_t needed = family == AF_INET6 ? offsetof(sockaddr_in6, sin6_scope_id) : sizeof(sockaddr_in);
    if (size < needed) throw SyscallError{EINVAL};
    SocketAddress address{};
    copy_memory(process_vm_readv, thread, pointer, &address, needed);
    if (address.any.sa_family != family) throw SyscallError{EAFNOSUPPORT};
    return address;
}

// The address in the second argument, whose size is in the third.
inline SocketAddress load_address(const Thread& thread, int family) {
    if (family == AF_UNIX) {
        if (auto ip_port = parse_ip_port(load_unix_path(thread))) return to_sockaddr(*ip_port, AF_INET);
        throw SyscallError{ENOENT};
    }
    return load_address(thread, family, thread.argument(1), thread.argument(2));
}

// Return an address as accept and getsockname do: argument 1 is the buffer, and argument 2 points to its size.
inline void store_address(const Thread& thread, const SocketAddress& address) {
    if (!thread.argument(1)) return;
    size_t capacity = std::min(load<socklen_t>(thread, thread.argument(2)), address.size());
    store_bytes(thread, thread.argument(1), {reinterpret_cast<const char*>(&address), capacity});
    store(thread, thread.argument(2), address.size());
}

}  // namespace tracer
