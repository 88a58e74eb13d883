// The names and addresses of the machines of a run. A process that has an address is on the bench's network.
#pragma once
#include <arpa/inet.h>
#include <sys/utsname.h>

#include "../host.hpp"
#include "../injection.hpp"
#include "../vdso.hpp"

namespace tracer {

struct HostName {
    std::string name;
    uint32_t address;
};

inline std::vector<HostName> host_names;

// Return the address in network byte order; 0 if the text is invalid.
inline uint32_t parse_address(const std::string& text) {
    in_addr address{};
    inet_pton(AF_INET, text.c_str(), &address);
    return address.s_addr;
}

inline bool is_loopback(uint32_t address) { return ntohl(address) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET; }

// The first name of the machine, or else its address.
inline std::string host_name(uint32_t host) {
    for (const HostName& each : host_names)
        if (each.address == host) return each.name;
    return host ? inet_ntoa({host}) : "localhost";
}

// Docker shuffles a service's replicas in each lookup, and most programs take the first.
inline std::vector<HostName> with_shuffled_replicas(std::vector<HostName> names, Random& random) {
    for (size_t index = 0; index < names.size(); index++) {
        std::vector<size_t> replicas;
        for (size_t other = index; other < names.size(); other++)
            if (names[other].name == names[index].name) replicas.push_back(other);
        if (replicas.size() > 1) std::swap(names[index], names[replicas[random.next() % replicas.size()]]);
    }
    return names;
}

// Return the simulated content if `path` configures name resolution. Only containers use DNS (../../name_server.py).
inline std::optional<std::string> resolver_file(const Process& process, std::string_view path) {
    if (!process.host) return std::nullopt;
    // 127.0.0.11 is Docker's embedded DNS server.
    bool has_dns = bool(process.container);
    if (path == "/etc/resolv.conf")
        return std::string("nameserver ") + (has_dns ? "127.0.0.11" : "127.0.0.1") + "\noptions attempts:1\n";
    if (path == "/etc/nsswitch.conf")
        return std::string("passwd: files\ngroup: files\nhosts: files") + (has_dns ? " dns\n" : "\n");
    if (path != "/etc/hosts") return std::nullopt;
    std::string text = "127.0.0.1 localhost\n::1 ip6-localhost ip6-loopback\n";
    for (const HostName& each : with_shuffled_replicas(host_names, process.node.entropy))
        text += inet_ntoa({each.address}) + (" " + each.name + "\n");
    return text;
}

inline void on_uname(Thread& thread) {
    utsname names;
    uname(&names);
    std::memset(names.nodename, 0, sizeof names.nodename);
    host_name(thread.process.host).copy(names.nodename, sizeof names.nodename - 1);
    store(thread, thread.argument(0), names);
    set_result(thread, 0);
}

// A single-threaded client process moves to another machine by setting its host name to that machine's address. The
// programs that it starts run there too, without its capabilities.
// sethostname(name, length)
inline void on_sethostname(Thread& thread) {
    auto name = load_array<char>(thread, thread.argument(0), thread.argument(1));
    uint32_t address = parse_address({name.begin(), name.end()});
    if (!address || !client_hosts.count(thread.process.host)) throw SyscallError{EPERM};
    enter_host(address);
    isolation->move_to_host(thread, address);
    thread.process.host = address;
    set_result(thread, 0);
}

}  // namespace tracer
