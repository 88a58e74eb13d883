// TCP connections. Each passes through the bench, which moves its bytes in virtual time:
//
//     the caller's endpoint <-> near end   (the bench)   far end <-> the accepted endpoint
//
// The bench gets both ends at `connect`. It connects the far end to the listener when the handshake arrives there.
#pragma once
#include "ports.hpp"
#include "replacement.hpp"

namespace tracer {

struct Dialled {
    uint32_t host;  // the destination machine
    Place from, to;
};

inline std::map<uint32_t, Dialled> dialled;            // not yet accepted, by far end number
inline std::unordered_map<uint32_t, Endpoint*> joined;  // by the bench's end number

inline void make_endpoint(Thread& thread) {
    if (int protocol = thread.argument(2); protocol && protocol != IPPROTO_TCP) throw Refusal{EPROTONOSUPPORT};
    int descriptor = execute(thread, SYS_socket, {{0, AF_UNIX}, {2, 0}});
    if (descriptor >= 0) add_endpoint(thread, descriptor).options[{SOL_SOCKET, SO_DOMAIN}] = thread.argument(0);
}

inline void join(Endpoint& end, uint32_t number, State state) {
    end.end = number;
    end.state = state;
    joined[number] = &end;
    note_options(end);
}

// Requests from the bench

// Return the Unix address of the listener for this far end; "" if there is none.
inline std::string listener_for(uint32_t far_end) {
    const Dialled& call = dialled.at(far_end);
    const Endpoint* listener = listener_at(call.host, call.to);
    if (!listener) dialled.erase(far_end);
    return listener ? LocalAddress(listener->name).path() : "";
}

// Copy the holder's descriptor. The result is invalid if the process has exited or closed it.
inline Descriptor copy_from(Holder holder, const std::map<int64_t, Node>& nodes) {
    try {
        for (auto& [number, node] : nodes)
            for (const Process& process : node.processes)
                if (process.id == holder.process)
                    return Descriptor(isolation->copy_descriptor(process, holder.descriptor));
    } catch (Killed) {  // The scheduler ends the process in its next slice.
    }
    return {};
}

// Prepare a reset before the bench closes this end. Leaving an unread byte there makes poll and epoll report an error.
inline void note_reset(uint32_t number, int error, const std::map<int64_t, Node>& nodes) {
    resets[number] = error;
    auto found = joined.find(number);
    if (found == joined.end()) return;
    const Endpoint& end = *found->second;
    Descriptor socket = copy_from(end.holder, nodes);
    if (socket && inode_of(socket) == end.inode) send(*socket, "", 1, MSG_DONTWAIT);
}

// Connect

// Connects the socket, and returns the other end.
inline Descriptor other_end(uint32_t host, const Descriptor& socket) {
    static const uint32_t name = next_number();
    Descriptor& door = hosts[host].door;
    if (!door) {
        door = local_socket(host);
        check(give_name(door, name, host) ? listen(*door, 1) : -1, "the network cannot be created");
    }
    if (connect(*socket, LocalAddress(name, host).any(), sizeof(LocalAddress)) < 0) throw Refusal{errno};
    Descriptor accepted(check(accept4(*door, nullptr, nullptr, SOCK_CLOEXEC), "a connection cannot be accepted"));
    fix_send_buffer(*accepted);
    return accepted;
}

// Start a connection. Filler bytes keep the socket unwritable until the bench reads them to complete the handshake.
inline void dial(Thread& thread, Channel& socket, Endpoint& end, const Address& wanted) {
    static const std::string filler(send_buffer / 4 + 1, 0);
    uint32_t host = thread.process.host;
    Place named = destination(wanted, is_only_six(end)), to = routed(host, named), from = source(host, end.own, named);
    if (!from.port) from.port = free_port(host);
    Descriptor near = other_end(host, socket.copy);
    uint32_t near_end = next_number(), far_end = next_number(), called = has_network(to.address) ? to.address : host;
    Descriptor far = local_socket(called);
    fix_send_buffer(*far);
    give_name(far, far_end);
    Place caller = to.address == named.address ? from : Place{host, from.port};  // Two loopbacks may use one port.
    dialled[far_end] = {is_loopback(to.address) ? host : to.address, caller, to};
    end.own = from;
    end.peer = named;
    end.owes_result = true;
    join(end, near_end, State::connecting);
    if (end.name) note_connection(host, end);
    check(send(*socket.copy, filler.data(), filler.size(), MSG_DONTWAIT), "a socket cannot be filled");
    Handover connection{Handover::connection, host, from.port, to, near_end, uint32_t(filler.size())};
    hand_over(thread.node(), connection, {*near, *far});
}

// Dials for a client that runs in the bench (../../inline_machine.py), which makes the near end itself.
inline void dial_for_bench(uint32_t host, Place to) {
    Place from = source(host, {0, free_port(host)}, to);
    uint32_t near_end = next_number(), far_end = next_number();
    Descriptor far = local_socket(has_network(to.address) ? to.address : no_host);
    fix_send_buffer(*far);
    give_name(far, far_end);
    dialled[far_end] = {to.address, from, to};
    static Node bench;
    hand_over(bench, {Handover::connection, host, from.port, to, near_end}, {*far});
}

// A Unix socket can be connected only once, so replace it with a new one that has the same options and binding.
inline void renew(Thread& thread, Channel& socket, Endpoint& old) {
    replace_by_local_socket(thread, thread.argument(0), socket.copy);
    Endpoint& end = add_endpoint(thread, thread.argument(0));
    Descriptor copy = copy_of(thread, thread.argument(0));
    inherit_options(copy, end, old);
    if (std::exchange(old.name, 0)) bind_to(thread.process.host, copy, end, old.own);
}

// `unfinished` is the errno for a call that returns before the handshake completes.
inline void await_handshake(Thread& thread, Channel& socket, int unfinished) {
    if (!may_block(thread, socket)) throw Refusal{unfinished};
    Wait& wait = block(thread, socket.deadline(POLLOUT));
    wait.watches.push_back({std::move(socket.copy), POLLOUT});
    wait.expired = answering(-unfinished);
    wait.ready = [](Thread& thread, Wait&) { repeat(thread); };
}

// Advance a connecting call. Return true once connected; otherwise the thread retries its call, usually after a wait.
inline bool has_connected(Thread& thread, Channel& socket, Endpoint& end, const Address& to) {
    update(socket, end);
    if (end.state == State::connecting) {
        await_handshake(thread, socket, EALREADY);
    } else if (std::exchange(end.owes_result, false)) {
        if (end.state == State::connected) return true;
        int error = take_error(socket, end);
        throw Refusal{error ? error : ECONNABORTED};
    } else if (end.state != State::closed) {
        throw Refusal{EISCONN};
    } else if (end.end) {
        renew(thread, socket, end);
        repeat(thread);
    } else if (!awaits_bench(thread)) {
        dial(thread, socket, end, to);
        await_handshake(thread, socket, EINPROGRESS);
    }
    return false;
}

inline void connect_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    bool disconnects = load<sa_family_t>(thread, thread.argument(1)) == AF_UNSPEC;
    if (disconnects) renew(thread, socket, end);
    if (disconnects || has_connected(thread, socket, end, load_address(thread, family_of(end)))) answer(thread, 0);
}

// Accept

inline void take_connection(Thread& thread, const Endpoint& listener) {
    if (listener.state != State::listening) throw Refusal{EINVAL};
    int descriptor = execute(thread, thread.call(), {{1, 0}, {2, 0}});
    if (descriptor < 0) return;
    Descriptor accepted = copy_of(thread, descriptor);
    LocalAddress caller;
    socklen_t size = sizeof caller;
    getpeername(*accepted, caller.any(), &size);
    Dialled call = dialled.extract(uint32_t(caller.number)).mapped();
    Endpoint& end = add_endpoint(thread, descriptor);
    end.own = call.to;
    end.peer = call.from;
    inherit_options(accepted, end, listener);
    join(end, caller.number, State::connected);
    note_connection(call.host, end);
    store_address(thread, address_of(call.from, family_of(end)));
}

inline void accept_at_endpoint(Thread& thread, Channel& socket, Endpoint& listener) {
    if (listener.state == State::listening) await_channel(thread, socket, POLLIN);
    if (!thread.wait) return take_connection(thread, listener);
    thread.wait->ready = [&listener](Thread& thread, Wait&) { take_connection(thread, listener); };
}

// getsockname and getpeername.
inline void name_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    bool is_own = thread.call() == SYS_getsockname;
    if (!is_own && (tcp_state(socket, end) == TCP_CLOSE || end.state != State::connected)) throw Refusal{ENOTCONN};
    store_address(thread, address_of(is_own ? end.own : end.peer, family_of(end)));
    answer(thread, 0);
}

// The underlying Unix socket does the rest, including waking the threads that wait on it.
inline void shut_down_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    unsigned how = thread.argument(1);
    if (how > SHUT_RDWR) throw Refusal{EINVAL};
    if (tcp_state(socket, end) == TCP_CLOSE) throw Refusal{ENOTCONN};
    if (end.state != State::listening) {
        end.has_sent_fin |= how != SHUT_RD;
    } else if (how == SHUT_WR) {
        answer(thread, 0);
    } else {
        end.state = State::closed;
        execute(thread, SYS_shutdown, {{1, SHUT_RDWR}});
    }
}

// Read and write

// Data received before a reset is read first. Unlike a Unix socket, TCP must report no sender address.
inline void receive(Thread& thread, const Channel& socket, Endpoint& end) {
    update(socket, end);
    if (end.error && !unread_bytes(socket.copy)) throw Refusal{take_error(socket, end)};
    if (thread.call() == SYS_recvfrom && thread.argument(4) && execute(thread, SYS_recvfrom, {{4, 0}, {5, 0}}) >= 0)
        name_no_sender(thread);
    if (thread.call() == SYS_recvmsg && load<msghdr>(thread, thread.argument(1)).msg_name) {
        execute(thread, SYS_recvmsg);
        name_no_sender(thread);
    }
}

inline void read_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    update(socket, end);
    if (!end.end || (end.state == State::closed && !end.error && !end.owes_result)) throw Refusal{ENOTCONN};
    if (awaits_enough(thread, socket, option_of(end, SOL_SOCKET, SO_RCVLOWAT))) return;
    await_input(thread, socket);
    if (!thread.wait) return receive(thread, socket, end);
    thread.wait->ready = [&end](Thread& thread, Wait&) { receive(thread, Channel(thread), end); };
}

// TCP ignores a destination address, whereas a Unix socket would reject it.
inline void send_without_receiver(Thread& thread, socklen_t size) {
    if (thread.call() == SYS_sendto) return void(execute(thread, SYS_sendto, {{4, 0}, {5, 0}}));
    Word field = thread.argument(1) + offsetof(msghdr, msg_namelen);
    store(thread, field, socklen_t{0});
    execute(thread, SYS_sendmsg);
    store(thread, field, size);
}

[[noreturn]] inline void refuse_as_broken(Thread& thread) {
    if (!(message_flags(thread) & MSG_NOSIGNAL)) syscall(SYS_tgkill, thread.process.id, thread.id, SIGPIPE);
    throw Refusal{EPIPE};
}

// After a reset the first write gets its error, and later ones get EPIPE from the kernel.
inline void write_endpoint(Thread& thread, Channel& socket, Endpoint& end) {
    auto [receiver, size] = receiver_of(thread);
    int flags = message_flags(thread);
    if (flags & MSG_FASTOPEN &&
        !has_connected(thread, socket, end, load_address(thread, family_of(end), receiver, size)))
        return;
    if (flags & MSG_OOB) thread.node().remarks.insert("sent urgent data (MSG_OOB), which is not simulated and is lost");
    update(socket, end);
    if (end.error) throw Refusal{take_error(socket, end)};
    if (!end.end) refuse_as_broken(thread);
    if (end.state == State::connecting && !may_block(thread, socket)) throw Refusal{EAGAIN};
    if (writes_in_parts(thread, socket)) return;
    await_channel(thread, socket, POLLOUT);
    if (!thread.wait && size) return send_without_receiver(thread, size);
    if (!thread.wait) return;
    thread.wait->ready = [](Thread& thread, Wait&) { repeat(thread); };
    if (!thread.wait->expired) thread.wait->expired = answering(-EAGAIN);
}

// Handle the interface address ioctls, which only IP sockets support.
inline void ask_interface(Thread& thread, Channel&, Endpoint&) {
    enter_network(thread.process.host);
    Descriptor any(check(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), "a socket cannot be created"));
    auto question = load<ifreq>(thread, thread.argument(2));
    if (ioctl(*any, uint32_t(thread.argument(1)), &question) < 0) throw Refusal{errno};
    store(thread, thread.argument(2), question);
    answer(thread, 0);
}

}  // namespace tracer
