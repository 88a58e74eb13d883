// An endpoint is a local (AF_UNIX) socket that a program takes for one of TCP. The kernel's TCP has timers in real
// time, and so does not repeat; local sockets have none. The tracer keeps what they lack: addresses, options, errors.
#pragma once
#include <sys/un.h>

#include "hosts.hpp"
#include "sockets.hpp"

namespace tracer {

using Options = std::map<std::pair<int, int>, int>;  // by level and name

struct Endpoint {
    Place own, peer;
    Options options;
    ino_t bench_end = 0;  // the socket to which it is joined, if the bench has that
    bool is_connecting = false;
    bool was_refused = false;
    int error = 0;  // the next call gets it
};

inline std::unordered_map<ino_t, Endpoint> endpoints;

// The errors with which the bench has reset connections, by its own sockets. Local sockets have no call for that.
inline std::map<ino_t, int> resets;

inline Endpoint* endpoint_of(const Channel& socket) {
    auto found = socket.is_socket() ? endpoints.find(socket.status.st_ino) : endpoints.end();
    return found == endpoints.end() ? nullptr : &found->second;
}

inline Endpoint& add_endpoint(const Descriptor& socket) {
    fix_send_buffer(*socket);
    return endpoints[inode_of(socket)] = {};
}

// Finds out whether the handshake has ended, and whether the connection was reset. The bench refuses a connection by
// closing its end without reading the filler (connections.hpp).
inline void update(const Channel& socket, Endpoint& end) {
    if (auto reset = resets.extract(end.bench_end)) end.error = reset.mapped();
    if (!end.is_connecting || !socket.copy.is_ready(POLLOUT)) return;
    end.is_connecting = false;
    end.was_refused = socket.option<int>(SO_ERROR) != 0;
    if (end.was_refused && end.error != ETIMEDOUT) end.error = ECONNREFUSED;
}

// The error of the connection, which a program gets only once; 0 if there is none.
inline int take_error(const Channel& socket, Endpoint& end) {
    update(socket, end);
    int of_kernel = socket.option<int>(SO_ERROR);
    return end.error ? std::exchange(end.error, 0) : of_kernel;
}

// Names

enum class Role : char {
    bound = 'L',   // a program has bound it to `place` on the machine `host`; the bench calls listeners by this name
    caller = 'C',  // it calls the address `host` from `place`
    door = 'D',    // the tracer's own listener
};

// The abstract address of a local socket. The kernel sees to it that no two sockets have the same.
struct LocalAddress {
    sa_family_t family = AF_UNIX;
    char is_abstract = 0;
    Role role;
    uint32_t host;
    Place place;

    LocalAddress(Role role = Role::door, uint32_t host = 0, Place place = {}) : role(role), host(host), place(place) {}
    sockaddr* any() { return reinterpret_cast<sockaddr*>(this); }
    bool operator<(const LocalAddress& other) const { return std::memcmp(this, &other, size) < 0; }

    static constexpr socklen_t size = 14;  // without the padding at the end
};

static_assert(offsetof(LocalAddress, place) + sizeof(Place) == LocalAddress::size);

// Binds the socket, and returns its place. Port 0 stands for the next one that is free on the thread's machine.
inline Place give_name(const Thread& thread, const Descriptor& socket, LocalAddress name) {
    bool draws = !name.place.port;
    for (int tries = 0; tries < (draws ? port_count : 1); tries++) {
        if (draws) name.place.port = next_port(thread.process.host);
        if (bind(*socket, name.any(), name.size) == 0) return name.place;
        if (errno != EADDRINUSE) break;
    }
    throw Refusal{errno};
}

// Addresses in the arguments of calls

// The address in the second argument, whose size is in the third.
inline Place load_place(const Thread& thread) {
    if (socklen_t(thread.argument(2)) < sizeof(sockaddr_in)) throw Refusal{EINVAL};
    auto given = load<sockaddr_in>(thread, thread.argument(1));
    if (given.sin_family != AF_INET) throw Refusal{EAFNOSUPPORT};
    return {given.sin_addr.s_addr, given.sin_port};
}

// The same for a call that binds: the address must be one of the thread's machine.
inline Place load_own_place(const Thread& thread) {
    Place place = load_place(thread);
    bool is_own = !place.address || place.address == thread.process.host || is_loopback(place.address);
    if (!is_own) throw Refusal{EADDRNOTAVAIL};
    return place;
}

inline void store_place(const Thread& thread, Place place) {
    if (!thread.argument(1)) return;
    sockaddr_in address{AF_INET, place.port, {place.address}};
    size_t room = std::min<size_t>(load<socklen_t>(thread, thread.argument(2)), sizeof address);
    store_bytes(thread, thread.argument(1), {reinterpret_cast<char*>(&address), room});
    store(thread, thread.argument(2), socklen_t{sizeof address});
}

}  // namespace tracer
