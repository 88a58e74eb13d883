// TCP between machines. Each connection leads to the bench, which moves its bytes in virtual time:
//
//     the caller's endpoint <-> near end   (the bench)   far end <-> the accepted endpoint
//
// The bench gets both ends at `connect`. It connects the far end to the listener when the handshake arrives there.
#pragma once
#include "endpoints.hpp"

namespace tracer {

inline std::map<LocalAddress, int64_t> listeners;  // the node that has last listened at each name
inline std::map<LocalAddress, ino_t> far_ends;     // by their names, until they are accepted

inline Descriptor local_socket() {
    Descriptor made(check(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), "a socket cannot be made"));
    fix_send_buffer(*made);
    return made;
}

inline void make_endpoint(Thread& thread) {
    if (int protocol = thread.argument(2); protocol && protocol != IPPROTO_TCP) throw Refusal{EPROTONOSUPPORT};
    int descriptor = execute(thread, SYS_socket, {{0, AF_UNIX}, {2, 0}});
    if (descriptor >= 0) add_endpoint(copy_of(thread, descriptor));
}

inline void bind_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    end.own = give_name(thread, socket.copy, {Role::bound, thread.process.host, load_own_place(thread)});
    answer(thread, 0);
}

// The queue is as long as it may be. If it were full, a caller would be refused, where TCP lets it try again.
inline void listen_at_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    uint32_t host = thread.process.host;
    if (!end.own.port) end.own = give_name(thread, socket.copy, {Role::bound, host});
    listeners[LocalAddress(Role::bound, host, end.own)] = thread.node().number;
    if (listen(*socket.copy, INT_MAX) < 0) throw Refusal{errno};
    answer(thread, 0);
}

// A name is in use for as long as its socket is open.
inline bool listens_at(const Node& node, LocalAddress name) {
    auto last = listeners.find(name);
    return last != listeners.end() && last->second == node.number && bind(*local_socket(), name.any(), name.size) < 0;
}

inline std::vector<Place> listening(const Node& node) {
    std::vector<Place> places;
    for (const auto& [name, number] : listeners)
        if (listens_at(node, name)) places.push_back(name.place);
    return places;
}

// Connect

// A connection within a node does not need the bench, and no fault acts on it. Says whether this is one.
inline bool connect_within_node(Thread& thread, Channel& socket, Endpoint& end, Place from, Place to) {
    uint32_t host = thread.process.host;
    if (end.own.port || (to.address != host && !is_loopback(to.address))) return false;
    for (uint32_t address : {uint32_t(to.address), uint32_t(INADDR_ANY)}) {
        LocalAddress name(Role::bound, host, {address, to.port});
        if (!listens_at(thread.node(), name)) continue;
        end.own = give_name(thread, socket.copy, {Role::caller, to.address, from});
        if (without_blocking(socket.copy, [&] { return connect(*socket.copy, name.any(), name.size); }) < 0)
            throw Refusal{ECONNREFUSED};
        end.peer = to;
        return true;
    }
    return false;
}

// Connects the socket, and returns the other end.
inline Descriptor other_end(const Descriptor& socket) {
    static LocalAddress door(Role::door);
    static Descriptor listener;
    if (!listener) {
        listener = local_socket();
        check(bind(*listener, door.any(), door.size), "the network cannot be made");
        check(listen(*listener, 1), "the network cannot be made");
    }
    if (connect(*socket, door.any(), door.size) < 0) throw Refusal{errno};
    Descriptor accepted(check(accept4(*listener, nullptr, nullptr, SOCK_CLOEXEC), "a connection is lost"));
    fix_send_buffer(*accepted);
    return accepted;
}

// The socket gets a filler, so that it is not writable until the bench reads that: then the handshake has ended.
inline void connect_through_bench(Thread& thread, Channel& socket, Endpoint& end, Place from, Place to) {
    static const std::string filler(send_buffer / 4 + 1, 0);
    Descriptor far = local_socket();
    from = give_name(thread, far, {Role::caller, to.address, from});
    Descriptor near = other_end(socket.copy);
    far_ends[LocalAddress(Role::caller, to.address, from)] = inode_of(far);
    end = {from, to, end.options, inode_of(near), true};
    check(send(*socket.copy, filler.data(), filler.size(), MSG_DONTWAIT), "a socket cannot be filled");
    hand_over(thread.node(), {thread.process.host, to, uint32_t(filler.size())}, {*near, *far});
}

// `unfinished` is the error of a call that does not wait for the end of the handshake.
inline void await_handshake(Thread& thread, Channel& socket, Endpoint& end, int unfinished) {
    if (!may_block(thread, socket)) throw Refusal{unfinished};
    Wait& wait = block(thread, socket.deadline(POLLOUT));
    wait.watches.push_back({std::move(socket.copy), POLLOUT});
    wait.expired = answering(-unfinished);
    wait.ready = [&end](Thread& thread, Wait&) { answer(thread, -take_error(Channel(thread), end)); };
}

inline void connect_again(Thread& thread, Channel& socket, Endpoint& end) {
    if (int error = take_error(socket, end)) throw Refusal{error};
    if (end.is_connecting) return await_handshake(thread, socket, end, EALREADY);
    throw Refusal{end.was_refused ? ECONNABORTED : EISCONN};
}

inline void connect_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    if (end.peer.address) return connect_again(thread, socket, end);
    Place to = load_place(thread), from = end.own;
    if (!to.address) to.address = htonl(INADDR_LOOPBACK);
    if (!from.address) from.address = is_loopback(to.address) ? htonl(INADDR_LOOPBACK) : thread.process.host;
    if (connect_within_node(thread, socket, end, from, to)) return answer(thread, 0);
    if (awaits_bench(thread)) return;
    connect_through_bench(thread, socket, end, from, to);
    await_handshake(thread, socket, end, EINPROGRESS);
}

// Accept

inline void take_connection(Thread& thread, const Endpoint& listener) {
    int descriptor = execute(thread, thread.call(), {{1, 0}, {2, 0}});
    if (descriptor < 0) return;
    Descriptor accepted = copy_of(thread, descriptor);
    LocalAddress caller;
    socklen_t size = sizeof caller;
    getpeername(*accepted, caller.any(), &size);
    auto far = far_ends.extract(caller);
    add_endpoint(accepted) = {{caller.host, listener.own.port}, caller.place, listener.options, far ? far.mapped() : 0};
    store_place(thread, caller.place);
}

inline void accept_at_endpoint(Thread& thread, Channel& socket, Endpoint& listener) {
    if (!socket.option<int>(SO_ACCEPTCONN)) throw Refusal{EINVAL};
    await_channel(thread, socket, POLLIN);
    if (!thread.wait) return take_connection(thread, listener);
    thread.wait->ready = [&listener](Thread& thread, Wait&) { take_connection(thread, listener); };
}

// getsockname and getpeername.
inline void name_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    update(socket, end);
    bool is_own = thread.call() == SYS_getsockname;
    if (!is_own && (!end.peer.address || end.is_connecting || end.was_refused)) throw Refusal{ENOTCONN};
    store_place(thread, is_own ? end.own : end.peer);
    answer(thread, 0);
}

// Read and write

// Data that came before a reset are read first. TCP names no sender, but a local socket would.
inline void receive(Thread& thread, const Channel& socket, Endpoint& end) {
    update(socket, end);
    if (end.error && !unread_bytes(socket.copy)) throw Refusal{take_error(socket, end)};
    if (thread.call() == SYS_recvfrom && thread.argument(4) && execute(thread, SYS_recvfrom, {{4, 0}, {5, 0}}) >= 0)
        store(thread, thread.argument(5), socklen_t{0});
    if (thread.call() == SYS_recvmsg && load<msghdr>(thread, thread.argument(1)).msg_name) {
        execute(thread, SYS_recvmsg);
        store(thread, thread.argument(1) + offsetof(msghdr, msg_namelen), socklen_t{0});
    }
}

inline void read_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    if (!end.peer.address) throw Refusal{ENOTCONN};
    read_channel(thread, socket);
    if (!thread.wait) return receive(thread, socket, end);
    thread.wait->ready = [&end](Thread& thread, Wait&) { receive(thread, Channel(thread), end); };
}

// After a reset the first write gets its error, and later ones get EPIPE from the kernel.
inline void write_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    update(socket, end);
    if (end.error) throw Refusal{take_error(socket, end)};
    if (end.is_connecting && !may_block(thread, socket)) throw Refusal{EAGAIN};
    write_channel(thread, socket);
    if (thread.wait && !thread.wait->ready) thread.wait->ready = [](Thread& thread, Wait&) { repeat(thread); };
}

}  // namespace tracer
