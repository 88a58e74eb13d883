// A Unix stream socket whose path is an address and a port, such as "198.18.0.2:7000", uses the simulated network. It
// becomes an `Endpoint` when it is bound or connected, and has no file. The kernel handles other Unix sockets.
#pragma once
#include "connections.hpp"
#include "names.hpp"

namespace tracer {

// The new endpoint, or null unless this bind or connect has such a socket and such a path.
inline Endpoint* adopt_unix_socket(Thread& thread, const OpenFile& socket) {
    if (!thread.process.host || socket.option<int>(SO_DOMAIN) != AF_UNIX) return nullptr;
    if (socket.option<int>(SO_TYPE) != SOCK_STREAM || !parse_ip_port(load_unix_path(thread))) return nullptr;
    Endpoint& endpoint = add_endpoint(thread, thread.argument(0));
    endpoint.options[{SOL_SOCKET, SO_DOMAIN}] = AF_UNIX;
    endpoint.options[{SOL_SOCKET, SO_PROTOCOL}] = 0;
    endpoint.options[{SOL_SOCKET, SO_REUSEADDR}] = 1;  // Unix sockets have no TIME_WAIT
    return &endpoint;
}

inline void bind_other_socket(Thread& thread, OpenFile& socket) {
    if (Endpoint* endpoint = adopt_unix_socket(thread, socket)) return bind_endpoint(thread, socket, *endpoint);
    if (socket.option<int>(SO_DOMAIN) != AF_UNIX) return bind_socket(thread, socket);
    note_unix_binding(thread);
    std::string path = load_unix_path(thread);
    if (path.empty() || execute(thread, SYS_bind) < 0) return;
    DirectoryEntry entry(path_for_tracer(thread, {1}, path));
    if (struct stat directory; fstat(*entry.directory, &directory) == 0) update_mtime(directory);
}

inline void connect_other_socket(Thread& thread, OpenFile& socket) {
    if (Endpoint* endpoint = adopt_unix_socket(thread, socket)) return connect_endpoint(thread, socket, *endpoint);
    connect_socket(thread, socket);
}

}  // namespace tracer
