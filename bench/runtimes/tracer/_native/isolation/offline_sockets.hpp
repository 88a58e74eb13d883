// Keeps programs off the real network: every socket that they get is a Unix socket.
//
// A server's TCP sockets already are (../calls/endpoints.hpp). Its other sockets are *offline*: they answer questions
// about addresses, for which runtimes create them even in programs that use only TCP. Traffic on one ends the run.
#pragma once
#include "../calls/ports.hpp"
#include "network_interfaces.hpp"
#include "rewriting.hpp"

namespace tracer {

class OfflineSockets {
public:
    // Returns true if it has handled this `socket` call.
    bool create(Thread& thread) {
        constexpr int flag_bits = SOCK_NONBLOCK | SOCK_CLOEXEC;
        int family = thread.argument(0), type = thread.argument(1) & ~flag_bits, protocol = thread.argument(2);
        bool is_ip = family == AF_INET || family == AF_INET6;
        if (family == AF_UNIX || (is_ip && type == SOCK_STREAM && thread.process.host)) return false;
        if (!is_ip && family != AF_NETLINK) throw SyscallError{EAFNOSUPPORT};
        if (is_ip && type != SOCK_STREAM && type != SOCK_DGRAM) throw SyscallError{EPERM};
        if (!is_ip && protocol != NETLINK_ROUTE) throw SyscallError{EPROTONOSUPPORT};
        Word unix_type = SOCK_DGRAM | (thread.argument(1) & flag_bits);
        int descriptor = execute(thread, SYS_socket, {{0, AF_UNIX}, {1, unix_type}, {2, 0}});  // family, type, protocol
        if (descriptor < 0) return true;
        Descriptor copy = copy_fd(thread, descriptor);
        connect_to_itself(copy);
        sockets_[inode_of(copy)] = {family, type};
        return true;
    }

    // Returns true if the call is on an offline socket, and has been handled.
    bool handle(Thread& thread) {
        static const std::set<Word> socket_calls = {
            SYS_bind,  SYS_connect, SYS_listen, SYS_getsockname, SYS_getpeername, SYS_setsockopt, SYS_getsockopt,
            SYS_write, SYS_writev,  SYS_sendto, SYS_sendmsg,     SYS_sendmmsg,    SYS_recvfrom,   SYS_recvmsg,
        };
        if (sockets_.empty() || !socket_calls.count(thread.call())) return false;
        const struct stat& status = cached_fd(thread, thread.argument(0)).status;
        auto found = S_ISSOCK(status.st_mode) ? sockets_.find(status.st_ino) : sockets_.end();
        if (found == sockets_.end()) return false;
        Socket& socket = found->second;
        if (thread.call() == SYS_getsockopt) return get_option(thread, socket);
        if (thread.call() == SYS_setsockopt) return set_option(thread);
        if (thread.call() == SYS_recvfrom || thread.call() == SYS_recvmsg) return receive(thread);
        set_result(thread, socket.family == AF_NETLINK ? netlink_call(thread) : ip_call(thread, socket));
        return true;
    }

private:
    struct Socket {
        int family, type;
        IpPort local = {}, peer = {};
    };

    std::unordered_map<ino_t, Socket> sockets_;

    // Then only the tracer's copy can send to the socket, and poll works as usual.
    static void connect_to_itself(const Descriptor& socket) {
        constexpr auto error_message = "a socket cannot be created";
        sockaddr_un address{AF_UNIX};
        socklen_t size = sizeof address;
        auto* any = reinterpret_cast<sockaddr*>(&address);
        check(bind(*socket, any, sizeof address.sun_family), error_message);  // The kernel chooses a name.
        check(getsockname(*socket, any, &size), error_message);
        check(connect(*socket, any, size), error_message);
    }

    static std::string owner_name(const Thread& thread) {
        return thread.process.host ? host_name(thread.process.host) : "a Maelstrom node";
    }

    static void store_sized(const Thread& thread, Word pointer, Word size_pointer, const std::string& bytes) {
        store_bytes(thread, pointer, bytes.substr(0, load<socklen_t>(thread, size_pointer)));
        store(thread, size_pointer, socklen_t(bytes.size()));
    }

    // setsockopt and getsockopt take (socket, level, name, value, size). Returning false leaves the call to the kernel.
    static bool set_option(Thread& thread) {
        if (is_left_to_kernel(thread.argument(1), thread.argument(2))) return false;
        set_result(thread, 0);
        return true;
    }

    static bool get_option(Thread& thread, const Socket& socket) {
        int name = thread.argument(2), value = 0;
        if (int(thread.argument(1)) == SOL_SOCKET) {
            if (name != SO_DOMAIN && name != SO_TYPE) return false;
            value = name == SO_DOMAIN ? socket.family : socket.type;
        }
        store_sized(thread, thread.argument(3), thread.argument(4), bytes_of(value));
        set_result(thread, 0);
        return true;
    }

    // Only netlink responses ever arrive. Programs check that their sender is the kernel.
    static bool receive(Thread& thread) {
        if (!copy_fd(thread, thread.argument(0)).is_ready(POLLIN)) return false;
        auto [sender, size_pointer] = sender_buffer(thread);
        socklen_t capacity = sender ? load<socklen_t>(thread, size_pointer) : 0;
        note_progress(thread);
        if (execute(thread, thread.call()) < 0 || !sender) return true;
        store(thread, size_pointer, capacity);  // The call has overwritten it.
        store_sized(thread, sender, size_pointer, bytes_of(sockaddr_nl{AF_NETLINK}));
        return true;
    }

    static int64_t netlink_call(Thread& thread) {
        uint32_t port = isolation->virtual_id(thread.process.id);
        if (thread.call() == SYS_bind || thread.call() == SYS_connect) return 0;
        if (thread.call() == SYS_listen || thread.call() == SYS_getpeername) return -EOPNOTSUPP;
        if (thread.call() == SYS_getsockname) {  // (socket, address, size)
            store_sized(thread, thread.argument(1), thread.argument(2), bytes_of(sockaddr_nl{AF_NETLINK, 0, port}));
            return 0;
        }
        std::string request = load_bytes(thread, buffers_of(thread));
        auto response = netlink_dump(thread.process.host, request, port);
        // `require_namespaces` throws, which ends the run.
        if (!response)
            isolation->require_namespaces(owner_name(thread) + " sent a netlink request other than a listing");
        note_sent(thread.node(), request.size());
        note_progress(thread);
        send(*copy_fd(thread, thread.argument(0)), response->data(), response->size(), MSG_DONTWAIT);
        return request.size();
    }

    static int64_t ip_call(Thread& thread, Socket& socket) {
        switch (thread.call()) {
            case SYS_bind:
                socket.local = to_ip_port(load_address(thread, socket.family));
                if (socket.local.port && socket.type == SOCK_DGRAM) note_udp_binding(thread, socket.local);
                if (!socket.local.port) socket.local.port = next_port(thread.process.host);
                return 0;
            case SYS_getsockname:
                store_address(thread, to_sockaddr(socket.local, socket.family));
                return 0;
            case SYS_getpeername:
                if (!socket.peer.address) return -ENOTCONN;
                store_address(thread, to_sockaddr(socket.peer, socket.family));
                return 0;
        }
        if (socket.type == SOCK_STREAM) isolation->require_namespaces(owner_name(thread) + " used TCP");
        if (thread.call() == SYS_listen) return -EOPNOTSUPP;
        if (thread.call() == SYS_connect) return connect_udp(thread, socket);
        // No name server listens in a namespace either, so a DNS query can simply fail.
        constexpr uint16_t dns_port = 53;
        bool is_dns_query = ntohs(socket.peer.port) == dns_port && is_loopback(socket.peer.address);
        if (!is_dns_query) isolation->require_namespaces(owner_name(thread) + " used UDP");
        return -ECONNREFUSED;
    }

    // connect(socket, address, size). Programs find their own address this way, without sending anything.
    static int64_t connect_udp(Thread& thread, Socket& socket) {
        uint32_t host = thread.process.host;
        if (!socket.local.port) socket.local.port = next_port(host);
        int family = load<sa_family_t>(thread, thread.argument(1));
        if (family == AF_UNSPEC) {
            socket.local = socket.peer = {};
            return 0;
        }
        socket.peer = destination_address(load_address(thread, family == AF_INET ? family : socket.family), false);
        socket.local = source_address(host, socket.local, socket.peer);
        return socket.local.address ? 0 : -ENETUNREACH;
    }
};

}  // namespace tracer
