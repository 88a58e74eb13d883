// The TCP ports of each machine: which endpoint may bind to one, and which listener gets a connection.
#pragma once
#include "socket_options.hpp"

namespace tracer {

using Port = std::pair<uint32_t, uint16_t>;  // a machine, and a port of it

// How a socket uses a port.
struct Use {
    uint32_t address;
    bool has_four, has_six;  // the versions of IP that it serves
    bool reuses_address, reuses_port, listens;

    Use(const Endpoint& end, uint32_t address)
        : address(address),
          has_four(address ? address != loopback_six : !is_only_six(end)),
          has_six(address ? address == loopback_six : family_of(end) == AF_INET6),
          reuses_address(option_of(end, SOL_SOCKET, SO_REUSEADDR)),
          reuses_port(option_of(end, SOL_SOCKET, SO_REUSEPORT)),
          listens(end.state == State::listening) {}

    // The rules of socket(7).
    bool is_excluded_by(const Use& other) const {
        if (address && other.address && address != other.address) return false;
        if (!(has_four && other.has_four) && !(has_six && other.has_six)) return false;
        return !(reuses_address && other.reuses_address && !other.listens) && !(reuses_port && other.reuses_port);
    }

    auto key() const { return std::tuple(address, has_four, has_six, reuses_address, reuses_port); }
    bool operator<(const Use& other) const { return key() < other.key(); }
};

inline std::map<Port, std::vector<Endpoint*>> bindings;

// The machine that owns each port of `Adapter.localhost_ports`. Such a port of any loopback leads to its owner.
inline std::map<uint16_t, uint32_t> localhost_owners;

inline uint32_t localhost_owner(uint16_t port) {
    auto found = localhost_owners.find(port);
    return found == localhost_owners.end() ? 0 : found->second;
}

// Return the actual destination of a connection from `host`, after applying `localhost_owners`.
inline Place routed(uint32_t host, Place to) {
    uint32_t owner = is_loopback(to.address) ? localhost_owner(to.port) : 0;
    return owner && owner != host ? Place{owner, to.port} : to;
}

// How connections have used each port. Only the bench knows whether any of them is still open, or in TIME_WAIT.
inline std::map<Port, std::set<Use>> uses_by_connections;

// Return the open sockets bound to a port. A close is detected by the socket's Unix address becoming free.
inline std::vector<Endpoint*>& bound_to(Port port) {
    auto is_gone = [&](const Endpoint* end) { return !end->name || give_name(local_socket(port.first), end->name); };
    std::vector<Endpoint*>& ends = bindings[port];
    ends.erase(std::remove_if(ends.begin(), ends.end(), is_gone), ends.end());
    return ends;
}

inline bool is_taken(Port port, const Use& use, const Endpoint& own) {
    auto excludes = [&](const Endpoint* other) {
        return other != &own && use.is_excluded_by({*other, other->own.address});
    };
    std::vector<Endpoint*>& others = bound_to(port);
    return std::any_of(others.begin(), others.end(), excludes);
}

inline uint16_t free_port(uint32_t host) {
    for (int tries = 0; tries < port_count; tries++) {
        Port port{host, next_port(host)};
        if (!localhost_owner(port.second) && (!bindings.count(port) || bound_to(port).empty())) return port.second;
    }
    throw Refusal{EADDRINUSE};
}

inline void bind_to(uint32_t host, const Descriptor& socket, Endpoint& end, Place place) {
    end.own = {place.address, place.port ? place.port : free_port(host)};
    if (!give_name(socket, end.name = next_number())) throw Refusal{errno};
    bindings[{host, uint16_t(end.own.port)}].push_back(&end);
}

inline void note_connection(uint32_t host, const Endpoint& end) {
    uses_by_connections[{host, uint16_t(end.own.port)}].insert({end, end.own.address});
}

// The bench writes to the pipe if a connection uses the port. If none does, the thread repeats its call.
inline void ask_about_connections(Thread& thread, Port port) {
    if (awaits_bench(thread)) return;
    Pipe answers;
    hand_over(thread.node(), {Handover::question, port.first, port.second}, {*answers.writer});
    Wait& wait = block(thread);
    wait.watches.push_back({std::move(answers.reader), POLLIN});
    wait.restart = Restart::not_interrupted;
    wait.ready = [port](Thread& thread, Wait& wait) {
        if (unread_bytes(wait.watches[0].copy)) throw Refusal{EADDRINUSE};
        uses_by_connections.erase(port);
        repeat(thread);
    };
}

inline void bind_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    uint32_t host = thread.process.host;
    Address address = load_address(thread, family_of(end));
    Place place = place_of(address);
    if (address.is_mapped() && is_only_six(end)) throw Refusal{EINVAL};
    if (place.address && place.address != host && !is_loopback(place.address)) throw Refusal{EADDRNOTAVAIL};
    if (end.own.port) throw Refusal{EINVAL};
    if (place.port) {
        Port port{host, uint16_t(place.port)};
        Use use(end, place.address);
        if (is_taken(port, use, end)) throw Refusal{EADDRINUSE};
        for (const Use& other : uses_by_connections[port])
            if (use.is_excluded_by(other)) return ask_about_connections(thread, port);
    }
    bind_to(host, socket.copy, end, place);
    answer(thread, 0);
}

// The requested backlog is ignored, and the maximum is used.
inline void listen_at_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    uint32_t host = thread.process.host;
    if (end.end) throw Refusal{EINVAL};
    if (!end.own.port) bind_to(host, socket.copy, end, {});
    if (is_taken({host, uint16_t(end.own.port)}, {end, end.own.address}, end)) throw Refusal{EADDRINUSE};
    if (listen(*socket.copy, INT_MAX) < 0) throw Refusal{errno};
    end.state = State::listening;
    end.listening_node = thread.node().number;
    answer(thread, 0);
}

// An exact address match takes precedence over a wildcard. Listeners that share a port are chosen by hash, as on Linux.
inline const Endpoint* listener_at(uint32_t host, Place place) {
    static Word turn = 0;
    for (uint32_t address : {uint32_t(place.address), uint32_t(INADDR_ANY)}) {
        std::vector<const Endpoint*> found;
        for (const Endpoint* end : bound_to({host, uint16_t(place.port)})) {
            Use use(*end, end->own.address);
            bool has_version = place.address == loopback_six ? use.has_six : use.has_four;
            if (use.listens && use.address == address && has_version) found.push_back(end);
        }
        if (!found.empty()) return found[found.size() == 1 ? 0 : Random{turn++}.next() % found.size()];
    }
    if (place.address == host && localhost_owner(place.port) == host)
        for (const Endpoint* end : bound_to({host, uint16_t(place.port)}))
            if (end->state == State::listening) return end;
    return nullptr;
}

// A listener for IPv6 alone can only be reached at ::1.
inline std::string reached_at(const Endpoint& end) {
    std::string address = Use(end, end.own.address).has_four ? inet_ntoa({end.own.address}) : "[::1]";
    return address + ":" + std::to_string(ntohs(end.own.port));
}

// Return the node's listening addresses, such as "0.0.0.0:80".
inline std::set<std::string> listening(const Node& node) {
    auto is_wanted = [&](const Endpoint* end) {
        return end->state == State::listening && end->listening_node == node.number;
    };
    std::set<std::string> places;
    for (auto& [port, ends] : bindings)
        if (std::any_of(ends.begin(), ends.end(), is_wanted))
            for (const Endpoint* end : bound_to(port))
                if (is_wanted(end)) places.insert(reached_at(*end));
    return places;
}

}  // namespace tracer
