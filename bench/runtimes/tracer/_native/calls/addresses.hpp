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

inline const uint32_t loopback_six = htonl(0x7fffff06);

// The port is at the same offset in IPv4 and IPv6 addresses.
union Address {
    sockaddr_in6 six;
    sockaddr_in four;
    sockaddr any;
    struct {
        sa_family_t family;
        char path[sizeof "255.255.255.255:65535"];
    } local;

    socklen_t size() const {
        if (any.sa_family == AF_UNIX) return sizeof local.family + strlen(local.path) + 1;
        return any.sa_family == AF_INET6 ? sizeof six : sizeof four;
    }
    bool is_mapped() const { return any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&six.sin6_addr); }
};

inline std::string text_of(Place place) {
    return std::string(inet_ntoa({place.address})) + ":" + std::to_string(ntohs(place.port));
}

// The inverse of `text_of`.
inline std::optional<Place> place_in_path(const std::string& path) {
    size_t colon = path.find(':');
    in_addr host;
    if (colon == std::string::npos || inet_pton(AF_INET, path.substr(0, colon).c_str(), &host) != 1) return {};
    Place place{host.s_addr, htons(strtoul(path.c_str() + colon + 1, nullptr, 10))};
    if (!place.port || text_of(place) != path) return {};
    return place;
}

// The path in a bind or connect of a Unix socket; "" for an abstract or invalid address.
inline std::string load_unix_path(const Thread& thread) {
    constexpr size_t start = sizeof(sa_family_t);
    socklen_t size = thread.argument(2);
    return size > start ? load_text(thread, thread.argument(1) + start, size - start) : "";
}

inline Address address_of(Place place, int family) {
    Address address{};
    if (family == AF_UNIX) {
        address.local.family = AF_UNIX;
        text_of(place).copy(address.local.path, sizeof address.local.path - 1);
        return address;
    }
    address.four = {sa_family_t(family), place.port, {family == AF_INET6 ? 0 : place.address}};
    if (family != AF_INET6 || !place.address) return address;
    address.six.sin6_addr.s6_addr32[2] = htonl(0xffff);
    address.six.sin6_addr.s6_addr32[3] = place.address;
    if (place.address == loopback_six) address.six.sin6_addr = in6addr_loopback;
    return address;
}

// Convert to an IPv4 address and port. Unsupported IPv6 addresses fail with `error`.
inline Place place_of(const Address& address, int error = EADDRNOTAVAIL) {
    if (address.any.sa_family != AF_INET6) return {address.four.sin_addr.s_addr, address.four.sin_port};
    const in6_addr& six = address.six.sin6_addr;
    if (IN6_IS_ADDR_LOOPBACK(&six)) return {loopback_six, address.six.sin6_port};
    if (!address.is_mapped() && !IN6_IS_ADDR_UNSPECIFIED(&six)) throw Refusal{error};
    return {six.s6_addr32[3], address.six.sin6_port};
}

// As a destination, the wildcard address means the loopback address of its family.
inline Place destination(const Address& address, bool is_only_six) {
    Place place = place_of(address, ENETUNREACH);
    bool is_six = address.any.sa_family == AF_INET6 && !address.is_mapped();
    if (is_only_six && !is_six) throw Refusal{ENETUNREACH};
    if (!place.address) place.address = is_six ? loopback_six : htonl(INADDR_LOOPBACK);
    return place;
}

// The address at `pointer`, for a socket of this family.
inline Address load_address(const Thread& thread, int family, Word pointer, socklen_t size) {
    size_t needed = family == AF_INET6 ? offsetof(sockaddr_in6, sin6_scope_id) : sizeof(sockaddr_in);
    if (size < needed) throw Refusal{EINVAL};
    Address address{};
    copy_memory(process_vm_readv, thread, pointer, &address, needed);
    if (address.any.sa_family != family) throw Refusal{EAFNOSUPPORT};
    return address;
}

// The address in the second argument, whose size is in the third.
inline Address load_address(const Thread& thread, int family) {
    if (family == AF_UNIX) {
        if (auto place = place_in_path(load_unix_path(thread))) return address_of(*place, AF_INET);
        throw Refusal{ENOENT};
    }
    return load_address(thread, family, thread.argument(1), thread.argument(2));
}

inline void store_address(const Thread& thread, const Address& address) {
    if (!thread.argument(1)) return;
    size_t room = std::min(load<socklen_t>(thread, thread.argument(2)), address.size());
    store_bytes(thread, thread.argument(1), {reinterpret_cast<const char*>(&address), room});
    store(thread, thread.argument(2), address.size());
}

}  // namespace tracer
