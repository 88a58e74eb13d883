// An endpoint is a Unix ("local") socket that emulates a TCP socket. Kernel TCP is nondeterministic because it has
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
    Place own, peer;
    Options options;
    std::map<int, std::string> options_of_kernel;  // options passed through to the Unix socket
    uint32_t name = 0;                             // the number in its `LocalAddress`, if bound
    uint32_t end = 0;                              // the bench's connection end that it is or was joined to
    int64_t listening_node = 0;
    bool owes_result = false;  // a `connect` has started, and no call has reported its result yet
    bool has_sent_fin = false;
    int error = 0;  // pending for the next call
};

inline std::unordered_map<ino_t, Endpoint> endpoints;

// The errno of each connection that the bench has reset, by end number. Unix sockets cannot be reset directly.
inline std::map<uint32_t, int> resets;

inline Endpoint* endpoint_of(const Channel& socket) {
    auto found = socket.is_socket() ? endpoints.find(socket.status.st_ino) : endpoints.end();
    return found == endpoints.end() ? nullptr : &found->second;
}

inline Endpoint& add_endpoint(const Thread& thread, int descriptor) {
    Descriptor socket = copy_of(thread, descriptor);
    fix_send_buffer(*socket);
    ino_t inode = inode_of(socket);
    return endpoints[inode] = {inode, {thread.process.id, descriptor}};
}

// Detect a completed handshake or a reset. The bench refuses a connection by closing its end without reading the filler
// (connections.hpp).
inline void update(const Channel& socket, Endpoint& end) {
    if (auto reset = resets.extract(end.end)) end.error = reset.mapped();
    if (end.state != State::connecting || !socket.copy.is_ready(POLLOUT)) return;
    bool has_failed = socket.copy.is_ready(0) && end.error != ECONNRESET;
    end.state = has_failed ? State::closed : State::connected;
    if (has_failed && !end.error) end.error = ECONNREFUSED;
}

// The error of the connection, which a program gets only once; 0 if there is none.
inline int take_error(const Channel& socket, Endpoint& end) {
    update(socket, end);
    int of_kernel = socket.option<int>(SO_ERROR);
    return end.error ? std::exchange(end.error, 0) : of_kernel;
}

// The state as Linux names it, such as TCP_ESTABLISHED.
inline int tcp_state(const Channel& socket, Endpoint& end) {
    update(socket, end);
    if (end.state == State::listening) return TCP_LISTEN;
    if (end.state == State::connecting) return TCP_SYN_SENT;
    if (end.state == State::closed || socket.copy.is_ready(0)) return TCP_CLOSE;
    if (end.has_sent_fin) return TCP_FIN_WAIT2;
    return socket.copy.is_ready(POLLRDHUP) ? TCP_CLOSE_WAIT : TCP_ESTABLISHED;
}

// Local sockets

// An abstract address, unique even without network namespaces. Only `Host::door` sockets share a number across hosts.
struct LocalAddress {
    sa_family_t family = AF_UNIX;
    char prefix[38] = {};
    uint32_t number;

    explicit LocalAddress(uint32_t number = 0, uint32_t host = no_host) : number(number) {
        std::snprintf(prefix + 1, sizeof prefix - 1, "splitbrain-%016lx-%08x", run_token(), host);
    }
    sockaddr* any() { return reinterpret_cast<sockaddr*>(this); }
    std::string path() const { return bytes_of(*this).substr(sizeof family); }
};

inline uint32_t next_number() {
    static uint32_t last = 0;
    return ++last;
}

inline Descriptor local_socket(uint32_t host) {
    enter_network(host);
    return Descriptor(check(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), "a socket cannot be created"));
}

inline bool give_name(const Descriptor& socket, uint32_t number, uint32_t host = no_host) {
    return bind(*socket, LocalAddress(number, host).any(), sizeof(LocalAddress)) == 0;
}

// Return a packet's source, choosing an address if its socket is not bound to one.
inline Place source(uint32_t host, Place own, Place to) {
    bool is_six = to.address == loopback_six;
    if (own.address && (own.address == loopback_six) != is_six) throw Refusal{ENETUNREACH};
    if (!own.address) own.address = is_six ? loopback_six : is_loopback(to.address) ? htonl(INADDR_LOOPBACK) : host;
    return own;
}

}  // namespace tracer
