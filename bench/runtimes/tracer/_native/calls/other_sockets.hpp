// Records the UDP ports of each node, and its Unix sockets that bypass the simulated network (../../other_sockets.py).
#pragma once
#include "addresses.hpp"

namespace tracer {

constexpr size_t max_unix_paths = 3;  // per node and kind, because they only serve as examples in messages

struct OtherSockets {
    // `unix_paths` are bound by the node. `unix_peers` are the paths by which it has connected to other machines.
    std::set<std::string> udp_ports, unix_paths, unix_peers;
};

inline std::map<int64_t, OtherSockets> other_sockets;  // by node
inline std::map<pid_t, uint32_t> unix_listener_hosts;  // the machine of each process that has bound a Unix socket

inline void note_udp_binding(const Thread& thread, IpPort ip_port) {
    other_sockets[thread.node().number].udp_ports.insert(format_ip_port(ip_port));
}

inline void add_unix_path(const Thread& thread, std::set<std::string>& paths) {
    std::string path = isolation->virtual_path(load_unix_path(thread));
    if (!path.empty() && paths.size() < max_unix_paths) paths.insert(path);
}

inline void note_unix_binding(const Thread& thread) {
    unix_listener_hosts[thread.process.id] = thread.process.host;
    add_unix_path(thread, other_sockets[thread.node().number].unix_paths);
}

inline void note_unix_connection(const Thread& thread, pid_t listener) {
    auto found = unix_listener_hosts.find(listener);
    if (found != unix_listener_hosts.end() && found->second != thread.process.host)
        add_unix_path(thread, other_sockets[thread.node().number].unix_peers);
}

// Return NUL-terminated entries such as "udp 0.0.0.0:7000".
inline std::string encode_other_sockets(int64_t node) {
    const OtherSockets& sockets = other_sockets[node];
    std::string entries;
    for (const std::string& ip_port : sockets.udp_ports) entries += "udp " + ip_port + '\0';
    for (const std::string& path : sockets.unix_paths) entries += "unix " + path + '\0';
    for (const std::string& path : sockets.unix_peers) entries += "peer " + path + '\0';
    return entries;
}

}  // namespace tracer
