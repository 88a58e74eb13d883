// An endpoint is a Unix socket that emulates a TCP socket. Kernel TCP is nondeterministic because it has
// real-time timers; Unix sockets have none. The tracer adds the missing addresses, options and errors.
#pragma once
#include <sys/un.h>

#include "hosts.hpp"
#include "sockets.hpp"

namespace tracer {

using Options = std::map<std::pair<int, int>, int>;  // by level and name

enum class State { closed, listening, connecting, connected };

// The process and the descriptor by which a program has last used a socket.
struct Holder {
    pid_t process = 0;
    int descriptor = -1;
};

struct Endpoint {
    ino_t inode = 0;
    Holder holder;
    State state = State::closed;
    IpPort local, peer;
    Options options;
    std::map<int, std::string> kernel_options;  // options passed through to the Unix socket
    uint32_t address_id = 0;                    // the number in its `AbstractAddress`, if bound
    uint32_t end_id = 0;                        // the bench's connection end that it is or was joined to
    int64_t listening_node = 0;
    bool has_unreported_connect = false;  // a `connect` has started, and no call has reported its result yet
    bool has_sent_fin = false;
    int error = 0;  // pending for the next call
};

inline std::unordered_map<ino_t, Endpoint> endpoints;

// The errno of each connection that the bench has reset, by end number. Unix sockets cannot be reset directly.
inline std::map<uint32_t, int> resets;

inline Endpoint* endpoint_of(const OpenFile& socket) {
    auto found = socket.is_socket() ? endpoints.find(socket.status.st_ino) : endpoints.end();
    return found == endpoints.end() ? nullptr : &found->second;
}

inline Endpoint& add_endpoint(const Thread& thread, int descriptor) {
    Descriptor socket = copy_fd(thread, descriptor);
    set_default_send_buffer(*socket);
    ino_t inode = inode_of(socket);
    return endpoints[inode] = {inode, {thread.process.id, descriptor}};
}

// Detect a completed handshake or a reset. Filler bytes keep a connecting socket unwritable. The bench reads them to
// accept the connection, or closes its end to refuse it.
inline void refresh_state(const OpenFile& socket, Endpoint& endpoint) {
    if (auto reset = resets.extract(endpoint.end_id)) endpoint.error = reset.mapped();
    if (endpoint.state != State::connecting || !socket.fd.is_ready(POLLOUT)) return;
    // ECONNRESET means that the handshake succeeded, and the reset came afterwards.
    bool has_failed = socket.fd.has_hangup_or_error() && endpoint.error != ECONNRESET;
    endpoint.state = has_failed ? State::closed : State::connected;
    if (has_failed && !endpoint.error) endpoint.error = ECONNREFUSED;
}

// The error of the connection, which a program gets only once; 0 if there is none.
inline int take_error(const OpenFile& socket, Endpoint& endpoint) {
    refresh_state(socket, endpoint);
    int kernel_error = socket.option<int>(SO_ERROR);
    return endpoint.error ? std::exchange(endpoint.error, 0) : kernel_error;
}

// The state as Linux names it, such as TCP_ESTABLISHED.
inline int tcp_state(const OpenFile& socket, Endpoint& endpoint) {
    refresh_state(socket, endpoint);
    if (endpoint.state == State::listening) return TCP_LISTEN;
    if (endpoint.state == State::connecting) return TCP_SYN_SENT;
    if (endpoint.state == State::closed || socket.fd.has_hangup_or_error()) return TCP_CLOSE;
    if (endpoint.has_sent_fin) return TCP_FIN_WAIT2;
    return socket.fd.is_ready(POLLRDHUP) ? TCP_CLOSE_WAIT : TCP_ESTABLISHED;
}

// The underlying Unix sockets

// An abstract address, which the run's random token makes unique even without network namespaces. `host` is needed only
// for the bench's listeners, which have the same number on every host.
struct AbstractAddress {
    sa_family_t family = AF_UNIX;
    char prefix[38] = {};  // a NUL, the 36 characters below, and their terminator
    uint32_t number;

    explicit AbstractAddress(uint32_t number = 0, uint32_t host = no_host) : number(number) {
        std::snprintf(prefix + 1, sizeof prefix - 1, "splitbrain-%016lx-%08x", run_token(), host);
    }
    sockaddr* any() { return reinterpret_cast<sockaddr*>(this); }
    std::string path() const { return bytes_of(*this).substr(sizeof family); }
};

inline uint32_t next_socket_id() {
    static uint32_t last = 0;
    return ++last;
}

inline Descriptor new_unix_socket(uint32_t host) {
    enter_network(host);
    return Descriptor(check(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), "a socket cannot be created"));
}

inline bool bind_abstract(const Descriptor& socket, uint32_t number, uint32_t host = no_host) {
    return bind(*socket, AbstractAddress(number, host).any(), sizeof(AbstractAddress)) == 0;
}

// Return a packet's source, choosing an address if its socket is not bound to one.
inline IpPort source_address(uint32_t host, IpPort local, IpPort to) {
    // The simulated network represents ::1 by an IPv4 alias. A bound socket reaches only its own IP version.
    bool is_v6 = to.address == ipv6_loopback_alias;
    if (local.address && (local.address == ipv6_loopback_alias) != is_v6) throw SyscallError{ENETUNREACH};
    if (!local.address)
        local.address = is_v6 ? ipv6_loopback_alias : is_loopback(to.address) ? htonl(INADDR_LOOPBACK) : host;
    return local;
}

}  // namespace tracer
