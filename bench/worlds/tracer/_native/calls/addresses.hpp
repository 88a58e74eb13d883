// The addresses of sockets. The bench carries only IPv4, so each address of IPv6 that a machine has stands for one:
//
//     ::  0.0.0.0        ::ffff:a.b.c.d  a.b.c.d        ::1  127.255.255.6
#pragma once
#include <netinet/in.h>

#include "../handover.hpp"

namespace tracer {

inline const uint32_t loopback_six = htonl(0x7fffff06);

// The port is at the same place in the addresses of both families.
union Address {
    sockaddr_in6 six;
    sockaddr_in four;
    sockaddr any;

    socklen_t size() const { return any.sa_family == AF_INET6 ? sizeof six : sizeof four; }
    bool is_mapped() const { return any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&six.sin6_addr); }
};

inline Address address_of(Place place, int family) {
    Address address{};
    address.four = {sa_family_t(family), place.port, {family == AF_INET6 ? 0 : place.address}};
    if (family != AF_INET6 || !place.address) return address;
    address.six.sin6_addr.s6_addr32[2] = htonl(0xffff);
    address.six.sin6_addr.s6_addr32[3] = place.address;
    if (place.address == loopback_six) address.six.sin6_addr = in6addr_loopback;
    return address;
}

// Refuses the other addresses of IPv6 with `error`.
inline Place place_of(const Address& address, int error = EADDRNOTAVAIL) {
    if (address.any.sa_family != AF_INET6) return {address.four.sin_addr.s_addr, address.four.sin_port};
    const in6_addr& six = address.six.sin6_addr;
    if (IN6_IS_ADDR_LOOPBACK(&six)) return {loopback_six, address.six.sin6_port};
    if (!address.is_mapped() && !IN6_IS_ADDR_UNSPECIFIED(&six)) throw Refusal{error};
    return {six.s6_addr32[3], address.six.sin6_port};
}

// "Any address" means the loopback of its family.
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
    return load_address(thread, family, thread.argument(1), thread.argument(2));
}

inline void store_address(const Thread& thread, const Address& address) {
    if (!thread.argument(1)) return;
    size_t room = std::min(load<socklen_t>(thread, thread.argument(2)), address.size());
    store_bytes(thread, thread.argument(1), {reinterpret_cast<const char*>(&address), room});
    store(thread, thread.argument(2), address.size());
}

}  // namespace tracer
