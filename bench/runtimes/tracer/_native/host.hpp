// The machines of a run. Each has its own network, and a server also has its own temporary folders (isolation/).
// A host is identified by its IPv4 address. The address `no_host` stands for the tracer's own network and folders.
#pragma once
#include <sys/random.h>

#include "container.hpp"
#include "home.hpp"
#include "interface.hpp"

namespace tracer {

struct Host {
    bool has_network = false;   // Its network is created on first use, by `enter_network`.
    Word boots = 0;             // the number of reboots so far
    Descriptor bench_listener;  // accepts the bench's end of each outgoing connection (calls/connections.hpp)
    Descriptor raw_socket;      // injects incoming datagrams (calls/datagrams.hpp)
};

inline std::map<uint32_t, Host> hosts;   // by their addresses
inline std::set<uint32_t> client_hosts;  // those that run clients instead of a server

// A random number that keeps this run's sockets and IPC keys apart from those of other runs. Programs never see it.
inline Word run_token() {
    static Word token = 0;
    if (!token) check(getrandom(&token, sizeof token, 0), "this machine has no random numbers");
    return token;
}

// Whether the host's network exists yet. The tracer's own always does.
inline bool has_network(uint32_t host) { return host == no_host || (hosts.count(host) && hosts[host].has_network); }

// Create the machine's network if necessary. The sockets that the tracer makes from now on belong to it.
inline void enter_network(uint32_t host) {
    isolation->enter_network(host);
    hosts[host].has_network = true;
}

// The machine whose mounts a host uses. Clients have none of their own, and share the tracer's (`no_host`).
inline uint32_t mount_owner(uint32_t host) { return client_hosts.count(host) ? no_host : host; }

// Make the tracer resolve paths as the programs on this machine, or in one of its containers, do.
inline void enter_mounts(uint32_t host, const Container* container = nullptr) {
    isolation->enter_mounts(mount_owner(host), container);
}

inline void enter_host(uint32_t host) {
    enter_network(host);
    enter_mounts(host);
}

}  // namespace tracer
