// The TCP ports of each machine: which endpoint may bind to one, and which listener gets a connection.
#pragma once
#include "socket_options.hpp"

namespace tracer {

using Port = std::pair<uint32_t, uint16_t>;  // a machine, and a port of it

// How a socket uses a port.
// An `Endpoint` is a Unix socket that emulates a TCP socket.
struct PortUse {
    uint32_t address;
    bool accepts_v4, accepts_v6;  // the versions of IP that it serves
    bool reuses_address, reuses_port, listens;

    // Address 0 is the wildcard. `ipv6_loopback_alias` is the IPv4 address that represents ::1.
    PortUse(const Endpoint& endpoint, uint32_t address)
        : address(address),
          accepts_v4(address ? address != ipv6_loopback_alias : !is_v6_only(endpoint)),
          accepts_v6(address ? address == ipv6_loopback_alias : family_of(endpoint) == AF_INET6),
          reuses_address(option_of(endpoint, SOL_SOCKET, SO_REUSEADDR)),
          reuses_port(option_of(endpoint, SOL_SOCKET, SO_REUSEPORT)),
          listens(endpoint.state == State::listening) {}

    // The rules of socket(7).
    bool conflicts_with(const PortUse& other) const {
        if (address && other.address && address != other.address) return false;
        if (!(accepts_v4 && other.accepts_v4) && !(accepts_v6 && other.accepts_v6)) return false;
        bool shares_address = reuses_address && other.reuses_address && !other.listens;
        bool shares_port = reuses_port && other.reuses_port;
        return !shares_address && !shares_port;
    }

    auto key() const { return std::tuple(address, accepts_v4, accepts_v6, reuses_address, reuses_port); }
    bool operator<(const PortUse& other) const { return key() < other.key(); }
};

inline std::map<Port, std::vector<Endpoint*>> bindings;

// The machine that owns each port of `Adapter.localhost_ports`. Such a port of any loopback leads to its owner.
inline std::map<uint16_t, uint32_t> localhost_owners;

inline uint32_t localhost_owner(uint16_t port) {
    auto found = localhost_owners.find(port);
    return found == localhost_owners.end() ? 0 : found->second;
}

// Return the actual destination of a connection from `host`, after applying `localhost_owners`.
inline IpPort route_localhost(uint32_t host, IpPort to) {
    uint32_t owner = is_loopback(to.address) ? localhost_owner(to.port) : 0;
    return owner && owner != host ? IpPort{owner, to.port} : to;
}

// How connections have used each port. Only the bench knows whether any of them is still open, or in TIME_WAIT.
inline std::map<Port, std::set<PortUse>> uses_by_connections;

// Return the open sockets bound to a port. A close is detected by the socket's Unix address becoming free.
inline std::vector<Endpoint*>& bound_to(Port port) {
    auto is_closed = [&](const Endpoint* endpoint) {
        return !endpoint->address_id || bind_abstract(new_unix_socket(port.first), endpoint->address_id);
    };
    std::vector<Endpoint*>& sockets = bindings[port];
    sockets.erase(std::remove_if(sockets.begin(), sockets.end(), is_closed), sockets.end());
    return sockets;
}

inline bool is_taken(Port port, const PortUse& use, const Endpoint& self) {
    auto conflicts = [&](const Endpoint* other) {
        return other != &self && use.conflicts_with({*other, other->local.address});
    };
    std::vector<Endpoint*>& others = bound_to(port);
    return std::any_of(others.begin(), others.end(), conflicts);
}

inline uint16_t allocate_port(uint32_t host) {
    for (int tries = 0; tries < port_count; tries++) {
        Port port{host, next_port(host)};
        if (!localhost_owner(port.second) && (!bindings.count(port) || bound_to(port).empty())) return port.second;
    }
    throw SyscallError{EADDRINUSE};
}

inline void bind_to(uint32_t host, const Descriptor& socket, Endpoint& endpoint, IpPort ip_port) {
    endpoint.local = {ip_port.address, ip_port.port ? ip_port.port : allocate_port(host)};
    if (!bind_abstract(socket, endpoint.address_id = next_socket_id())) throw SyscallError{errno};
    bindings[{host, uint16_t(endpoint.local.port)}].push_back(&endpoint);
}

inline void note_connection(uint32_t host, const Endpoint& endpoint) {
    uses_by_connections[{host, uint16_t(endpoint.local.port)}].insert({endpoint, endpoint.local.address});
}

// The bench writes to the pipe if a connection uses the port. If none does, the thread retries its call.
inline void ask_about_connections(Thread& thread, Port port) {
    if (wait_if_bench_socket_full(thread)) return;
    Pipe reply;
    hand_over(thread.node(), {Handover::port_query, port.first, port.second}, {*reply.writer});
    Wait& wait = block(thread);
    wait.watches.push_back({std::move(reply.reader), POLLIN});
    wait.restart = Restart::uninterruptible;
    wait.on_ready = [port](Thread& thread, Wait& wait) {
        if (unread_bytes(wait.watches[0].fd)) throw SyscallError{EADDRINUSE};
        uses_by_connections.erase(port);
        retry_call(thread);
    };
}

inline void bind_endpoint(Thread& thread, OpenFile& socket, Endpoint& endpoint) {
    uint32_t host = thread.process.host;
    SocketAddress address = load_address(thread, family_of(endpoint));
    IpPort ip_port = to_ip_port(address);
    if (address.is_mapped() && is_v6_only(endpoint)) throw SyscallError{EINVAL};
    if (ip_port.address && ip_port.address != host && !is_loopback(ip_port.address)) throw SyscallError{EADDRNOTAVAIL};
    if (endpoint.local.port) throw SyscallError{EINVAL};  // already bound
    if (ip_port.port) {
        Port port{host, uint16_t(ip_port.port)};
        PortUse use(endpoint, ip_port.address);
        if (is_taken(port, use, endpoint)) throw SyscallError{EADDRINUSE};
        for (const PortUse& other : uses_by_connections[port])
            if (use.conflicts_with(other)) return ask_about_connections(thread, port);
    }
    bind_to(host, socket.fd, endpoint, ip_port);
    set_result(thread, 0);
}

// The requested backlog is ignored, and the maximum is used.
inline void listen_at_endpoint(Thread& thread, OpenFile& socket, Endpoint& endpoint) {
    uint32_t host = thread.process.host;
    if (endpoint.end_id) throw SyscallError{EINVAL};  // It is or was part of a connection.
    if (!endpoint.local.port) bind_to(host, socket.fd, endpoint, {});
    if (is_taken({host, uint16_t(endpoint.local.port)}, {endpoint, endpoint.local.address}, endpoint))
        throw SyscallError{EADDRINUSE};
    if (listen(*socket.fd, INT_MAX) < 0) throw SyscallError{errno};
    endpoint.state = State::listening;
    endpoint.listening_node = thread.node().number;
    set_result(thread, 0);
}

// An exact address match takes precedence over a wildcard. Listeners that share a port are chosen by hash, as on Linux.
inline const Endpoint* listener_at(uint32_t host, IpPort ip_port) {
    static Word counter = 0;
    for (uint32_t address : {uint32_t(ip_port.address), uint32_t(INADDR_ANY)}) {
        std::vector<const Endpoint*> found;
        for (const Endpoint* endpoint : bound_to({host, uint16_t(ip_port.port)})) {
            PortUse use(*endpoint, endpoint->local.address);
            bool accepts_family = ip_port.address == ipv6_loopback_alias ? use.accepts_v6 : use.accepts_v4;
            if (use.listens && use.address == address && accepts_family) found.push_back(endpoint);
        }
        if (!found.empty()) return found[found.size() == 1 ? 0 : Random{counter++}.next() % found.size()];
    }
    // A connection that `route_localhost` has redirected also reaches a listener on the owner's loopback.
    if (ip_port.address == host && localhost_owner(ip_port.port) == host)
        for (const Endpoint* endpoint : bound_to({host, uint16_t(ip_port.port)}))
            if (endpoint->state == State::listening) return endpoint;
    return nullptr;
}

// A listener for IPv6 alone can only be reached at ::1.
inline std::string reachable_address(const Endpoint& endpoint) {
    std::string address =
        PortUse(endpoint, endpoint.local.address).accepts_v4 ? inet_ntoa({endpoint.local.address}) : "[::1]";
    return address + ":" + std::to_string(ntohs(endpoint.local.port));
}

// Return the node's listening addresses, such as "0.0.0.0:80".
inline std::set<std::string> listening_addresses(const Node& node) {
    auto is_node_listener = [&](const Endpoint* endpoint) {
        return endpoint->state == State::listening && endpoint->listening_node == node.number;
    };
    std::set<std::string> addresses;
    for (auto& [port, sockets] : bindings)
        if (std::any_of(sockets.begin(), sockets.end(), is_node_listener))
            for (const Endpoint* endpoint : bound_to(port))
                if (is_node_listener(endpoint)) addresses.insert(reachable_address(*endpoint));
    return addresses;
}

}  // namespace tracer
