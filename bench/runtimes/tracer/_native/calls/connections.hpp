// TCP connections. Each passes through the bench, which moves its bytes in virtual time:
//
//     the connecting endpoint <-> client end   (the bench)   server end <-> the accepted endpoint
//
// The bench gets both ends at `connect`. It connects the server end to the listener when the handshake arrives there.
// An `Endpoint` is a program's Unix socket that emulates a TCP socket.
#pragma once
#include "ports.hpp"
#include "replacement.hpp"

namespace tracer {

struct PendingConnection {
    uint32_t host;  // the destination machine
    IpPort from, to;
};

inline std::map<uint32_t, PendingConnection> pending_connections;    // not yet accepted, by server end id
inline std::unordered_map<uint32_t, Endpoint*> endpoints_by_end_id;  // by the bench's end number

// Turn socket(family, type, protocol) into socket(AF_UNIX, type, 0), and remember the requested family.
inline void make_endpoint(Thread& thread) {
    if (int protocol = thread.argument(2); protocol && protocol != IPPROTO_TCP) throw SyscallError{EPROTONOSUPPORT};
    int descriptor = execute(thread, SYS_socket, {{0, AF_UNIX}, {2, 0}});
    if (descriptor >= 0) add_endpoint(thread, descriptor).options[{SOL_SOCKET, SO_DOMAIN}] = thread.argument(0);
}

inline void attach_to_end(Endpoint& endpoint, uint32_t number, State state) {
    endpoint.end_id = number;
    endpoint.state = state;
    endpoints_by_end_id[number] = &endpoint;
    note_options(endpoint);
}

// Requests from the bench

// Return the Unix address of the listener for this server end; "" if there is none.
inline std::string listener_for(uint32_t server_end) {
    const PendingConnection& pending = pending_connections.at(server_end);
    const Endpoint* listener = listener_at(pending.host, pending.to);
    if (!listener) pending_connections.erase(server_end);
    return listener ? AbstractAddress(listener->address_id).path() : "";
}

// Copy a socket from the process that last used it. The result is invalid if that process has exited or closed it.
inline Descriptor copy_from(Holder holder, const std::map<int64_t, Node>& nodes) {
    try {
        for (auto& [number, node] : nodes)
            for (const Process& process : node.processes)
                if (process.id == holder.process)
                    return Descriptor(isolation->copy_descriptor(process, holder.descriptor));
    } catch (Killed) {  // The scheduler ends the process when its node next runs.
    }
    return {};
}

// Prepare a reset before the bench closes this end. Leaving an unread byte there makes poll and epoll report an error.
inline void note_reset(uint32_t number, int error, const std::map<int64_t, Node>& nodes) {
    resets[number] = error;
    auto found = endpoints_by_end_id.find(number);
    if (found == endpoints_by_end_id.end()) return;
    const Endpoint& endpoint = *found->second;
    Descriptor socket = copy_from(endpoint.holder, nodes);
    if (socket && inode_of(socket) == endpoint.inode) send(*socket, "", 1, MSG_DONTWAIT);
}

// Connect

// Connects the socket, and returns the other end.
inline Descriptor connect_to_bench(uint32_t host, const Descriptor& socket) {
    static const uint32_t name = next_socket_id();
    Descriptor& bench_listener = hosts[host].bench_listener;
    if (!bench_listener) {
        bench_listener = new_unix_socket(host);
        check(bind_abstract(bench_listener, name, host) ? listen(*bench_listener, 1) : -1,
              "the network cannot be created");
    }
    if (connect(*socket, AbstractAddress(name, host).any(), sizeof(AbstractAddress)) < 0) throw SyscallError{errno};
    Descriptor accepted(
        check(accept4(*bench_listener, nullptr, nullptr, SOCK_CLOEXEC), "a connection cannot be accepted"));
    set_default_send_buffer(*accepted);
    return accepted;
}

// Start a connection. Filler bytes keep the socket unwritable until the bench reads them to complete the handshake.
inline void start_connect(Thread& thread, OpenFile& socket, Endpoint& endpoint, const SocketAddress& address) {
    static const std::string filler(send_buffer_size / 4 + 1, 0);  // A quarter-full Unix socket is unwritable.
    uint32_t host = thread.process.host;
    IpPort requested = destination_address(address, is_v6_only(endpoint));
    IpPort to = route_localhost(host, requested);
    IpPort from = source_address(host, endpoint.local, requested);
    if (!from.port) from.port = allocate_port(host);
    Descriptor client_side = connect_to_bench(host, socket.fd);
    uint32_t client_end = next_socket_id(), server_end = next_socket_id();
    uint32_t server_host = has_network(to.address) ? to.address : host;
    Descriptor server_side = new_unix_socket(server_host);
    set_default_send_buffer(*server_side);
    bind_abstract(server_side, server_end);
    // A rerouted loopback connection comes from the host's address, because two loopbacks may use the same port.
    IpPort client = to.address == requested.address ? from : IpPort{host, from.port};
    pending_connections[server_end] = {is_loopback(to.address) ? host : to.address, client, to};
    endpoint.local = from;
    endpoint.peer = requested;
    endpoint.has_unreported_connect = true;
    attach_to_end(endpoint, client_end, State::connecting);
    // A connection from a bound socket can keep its port in use after the socket is closed.
    if (endpoint.address_id) note_connection(host, endpoint);
    check(send(*socket.fd, filler.data(), filler.size(), MSG_DONTWAIT), "a socket cannot be filled");
    Handover connection{Handover::connection, host, from.port, to, client_end, uint32_t(filler.size())};
    hand_over(thread.node(), connection, {*client_side, *server_side});
}

// Connect for a client that runs in the bench (../../inline_machine.py), which creates the client end itself.
inline void connect_inline_client(uint32_t host, IpPort to) {
    IpPort from = source_address(host, {0, allocate_port(host)}, to);
    uint32_t client_end = next_socket_id(), server_end = next_socket_id();
    Descriptor server_side = new_unix_socket(has_network(to.address) ? to.address : no_host);
    set_default_send_buffer(*server_side);
    bind_abstract(server_side, server_end);
    pending_connections[server_end] = {to.address, from, to};
    static Node bench;  // a dummy, since no node is charged for the message
    hand_over(bench, {Handover::connection, host, from.port, to, client_end}, {*server_side});
}

// A Unix socket can be connected only once, so replace it with a new one that has the same options and binding.
inline void recreate_socket(Thread& thread, OpenFile& socket, Endpoint& old) {
    replace_with_unix_socket(thread, thread.argument(0), socket.fd);
    Endpoint& endpoint = add_endpoint(thread, thread.argument(0));
    Descriptor copy = copy_fd(thread, thread.argument(0));
    inherit_options(copy, endpoint, old);
    if (std::exchange(old.address_id, 0)) bind_to(thread.process.host, copy, endpoint, old.local);
}

// `pending_errno` is the errno for a call that returns before the handshake completes.
inline void await_handshake(Thread& thread, OpenFile& socket, int pending_errno) {
    if (!may_block(thread, socket)) throw SyscallError{pending_errno};
    Wait& wait = block(thread, socket.deadline(POLLOUT));
    wait.watches.push_back({std::move(socket.fd), POLLOUT});
    wait.on_timeout = returning(-pending_errno);
    wait.on_ready = [](Thread& thread, Wait&) { retry_call(thread); };
}

// Advance a connecting call. Return true once connected; otherwise the thread retries its call, usually after a wait.
inline bool advance_connect(Thread& thread, OpenFile& socket, Endpoint& endpoint, const SocketAddress& to) {
    refresh_state(socket, endpoint);
    if (endpoint.state == State::connecting) {
        await_handshake(thread, socket, EALREADY);
    } else if (std::exchange(endpoint.has_unreported_connect, false)) {
        if (endpoint.state == State::connected) return true;
        int error = take_error(socket, endpoint);
        throw SyscallError{error ? error : ECONNABORTED};
    } else if (endpoint.state != State::closed) {
        throw SyscallError{EISCONN};
    } else if (endpoint.end_id) {  // An earlier attempt has failed.
        recreate_socket(thread, socket, endpoint);
        retry_call(thread);
    } else if (!wait_if_bench_socket_full(thread)) {
        start_connect(thread, socket, endpoint, to);
        await_handshake(thread, socket, EINPROGRESS);
    }
    return false;
}

// connect(socket, address, size)
inline void connect_endpoint(Thread& thread, OpenFile& socket, Endpoint& endpoint) {
    bool disconnects = load<sa_family_t>(thread, thread.argument(1)) == AF_UNSPEC;
    if (disconnects) recreate_socket(thread, socket, endpoint);
    if (disconnects || advance_connect(thread, socket, endpoint, load_address(thread, family_of(endpoint))))
        set_result(thread, 0);
}

// Accept

inline void accept_connection(Thread& thread, const Endpoint& listener) {
    if (listener.state != State::listening) throw SyscallError{EINVAL};
    // accept(socket, address, size) runs with null pointers, which hides the peer's Unix address.
    int descriptor = execute(thread, thread.call(), {{1, 0}, {2, 0}});
    if (descriptor < 0) return;
    Descriptor accepted = copy_fd(thread, descriptor);
    AbstractAddress client;
    socklen_t size = sizeof client;
    getpeername(*accepted, client.any(), &size);
    // `start_connect` has put the server end's id into that address.
    PendingConnection pending = pending_connections.extract(uint32_t(client.number)).mapped();
    Endpoint& endpoint = add_endpoint(thread, descriptor);
    endpoint.local = pending.to;
    endpoint.peer = pending.from;
    inherit_options(accepted, endpoint, listener);
    attach_to_end(endpoint, client.number, State::connected);
    note_connection(pending.host, endpoint);
    store_address(thread, to_sockaddr(pending.from, family_of(endpoint)));
}

inline void accept_at_endpoint(Thread& thread, OpenFile& socket, Endpoint& listener) {
    if (listener.state == State::listening) await_ready(thread, socket, POLLIN);
    if (!thread.wait) return accept_connection(thread, listener);
    thread.wait->on_ready = [&listener](Thread& thread, Wait&) { accept_connection(thread, listener); };
}

// getsockname and getpeername.
inline void get_endpoint_address(Thread& thread, OpenFile& socket, Endpoint& endpoint) {
    bool is_local = thread.call() == SYS_getsockname;
    if (!is_local && (tcp_state(socket, endpoint) == TCP_CLOSE || endpoint.state != State::connected))
        throw SyscallError{ENOTCONN};
    store_address(thread, to_sockaddr(is_local ? endpoint.local : endpoint.peer, family_of(endpoint)));
    set_result(thread, 0);
}

// The underlying Unix socket does the rest, including waking the threads that wait on it.
inline void shut_down_endpoint(Thread& thread, OpenFile& socket, Endpoint& endpoint) {
    unsigned how = thread.argument(1);
    if (how > SHUT_RDWR) throw SyscallError{EINVAL};
    if (tcp_state(socket, endpoint) == TCP_CLOSE) throw SyscallError{ENOTCONN};
    if (endpoint.state != State::listening) {
        endpoint.has_sent_fin |= how != SHUT_RD;
    } else if (how == SHUT_WR) {
        set_result(thread, 0);
    } else {
        endpoint.state = State::closed;
        execute(thread, SYS_shutdown, {{1, SHUT_RDWR}});
    }
}

// Read and write

// Data received before a reset is read first. Unlike a Unix socket, TCP must report no sender address.
inline void receive(Thread& thread, const OpenFile& socket, Endpoint& endpoint) {
    refresh_state(socket, endpoint);
    if (endpoint.error && !unread_bytes(socket.fd)) throw SyscallError{take_error(socket, endpoint)};
    // recvfrom(socket, buffer, size, flags, sender, sender size); recvmsg(socket, message, flags)
    if (thread.call() == SYS_recvfrom && thread.argument(4) && execute(thread, SYS_recvfrom, {{4, 0}, {5, 0}}) >= 0)
        clear_sender_address(thread);
    if (thread.call() == SYS_recvmsg && load<msghdr>(thread, thread.argument(1)).msg_name) {
        execute(thread, SYS_recvmsg);
        clear_sender_address(thread);
    }
}

inline void read_endpoint(Thread& thread, OpenFile& socket, Endpoint& endpoint) {
    refresh_state(socket, endpoint);
    // The socket has never connected, or its failure to connect has already been reported.
    if (!endpoint.end_id || (endpoint.state == State::closed && !endpoint.error && !endpoint.has_unreported_connect))
        throw SyscallError{ENOTCONN};
    if (handle_long_read(thread, socket, option_of(endpoint, SOL_SOCKET, SO_RCVLOWAT))) return;
    await_input(thread, socket);
    if (!thread.wait) return receive(thread, socket, endpoint);
    thread.wait->on_ready = [&endpoint](Thread& thread, Wait&) { receive(thread, OpenFile(thread), endpoint); };
}

// TCP ignores a destination address, whereas a Unix socket would reject it.
// sendto(socket, buffer, size, flags, address, address size); sendmsg(socket, message, flags)
inline void send_without_address(Thread& thread, socklen_t size) {
    if (thread.call() == SYS_sendto) return void(execute(thread, SYS_sendto, {{4, 0}, {5, 0}}));
    Word field = thread.argument(1) + offsetof(msghdr, msg_namelen);
    store(thread, field, socklen_t{0});
    execute(thread, SYS_sendmsg);
    store(thread, field, size);
}

[[noreturn]] inline void fail_with_epipe(Thread& thread) {
    if (!(message_flags(thread) & MSG_NOSIGNAL)) syscall(SYS_tgkill, thread.process.id, thread.id, SIGPIPE);
    throw SyscallError{EPIPE};
}

// After a reset the first write gets its error, and later ones get EPIPE from the kernel.
inline void write_endpoint(Thread& thread, OpenFile& socket, Endpoint& endpoint) {
    auto [receiver, size] = destination_argument(thread);
    int flags = message_flags(thread);
    if (flags & MSG_FASTOPEN &&
        !advance_connect(thread, socket, endpoint, load_address(thread, family_of(endpoint), receiver, size)))
        return;
    if (flags & MSG_OOB)
        thread.node().warnings.insert("sent urgent data (MSG_OOB), which is not simulated and is lost");
    refresh_state(socket, endpoint);
    if (endpoint.error) throw SyscallError{take_error(socket, endpoint)};
    if (!endpoint.end_id) fail_with_epipe(thread);
    if (endpoint.state == State::connecting && !may_block(thread, socket)) throw SyscallError{EAGAIN};
    if (handle_long_write(thread, socket)) return;
    await_ready(thread, socket, POLLOUT);
    if (!thread.wait && size) return send_without_address(thread, size);
    if (!thread.wait) return;
    thread.wait->on_ready = [](Thread& thread, Wait&) { retry_call(thread); };
    if (!thread.wait->on_timeout) thread.wait->on_timeout = returning(-EAGAIN);
}

// Handle the interface address ioctls, which only IP sockets support.
// ioctl(socket, command, pointer to an `ifreq`)
inline void forward_interface_ioctl(Thread& thread, OpenFile&, Endpoint&) {
    enter_network(thread.process.host);
    Descriptor ip_socket(check(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), "a socket cannot be created"));
    auto request = load<ifreq>(thread, thread.argument(2));
    if (ioctl(*ip_socket, uint32_t(thread.argument(1)), &request) < 0) throw SyscallError{errno};
    store(thread, thread.argument(2), request);
    set_result(thread, 0);
}

}  // namespace tracer
