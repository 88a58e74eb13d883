// The names and addresses of the machines of a run. A process that has an address is on the bench's network.
#pragma once
#include <arpa/inet.h>
#include <sys/utsname.h>

#include "../tracee.hpp"

namespace tracer {

struct HostName {
    std::string name;
    uint32_t address;
};

inline std::vector<HostName> host_names;

// The address in the byte order of the network; 0 if the text is none.
inline uint32_t parse_address(const std::string& text) {
    in_addr address{};
    inet_pton(AF_INET, text.c_str(), &address);
    return address.s_addr;
}

inline bool is_loopback(uint32_t address) { return ntohl(address) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET; }

// The first name of the machine, or else its address.
inline std::string name_of(uint32_t host) {
    for (const HostName& each : host_names)
        if (each.address == host) return each.name;
    return host ? inet_ntoa({host}) : "localhost";
}

// The text of the file at this path, if it is one by which programs resolve names. No name server answers.
inline std::optional<std::string> resolver_file(const Process& process, std::string_view path) {
    if (!process.host) return std::nullopt;
    if (path == "/etc/resolv.conf") return "nameserver 127.0.0.1\noptions attempts:1\n";
    if (path == "/etc/nsswitch.conf") return "passwd: files\ngroup: files\nhosts: files\n";
    if (path != "/etc/hosts") return std::nullopt;
    std::string text = "127.0.0.1 localhost\n";
    for (const HostName& each : host_names) text += inet_ntoa({each.address}) + (" " + each.name + "\n");
    return text;
}

inline void on_uname(Thread& thread) {
    utsname names;
    uname(&names);
    std::memset(names.nodename, 0, sizeof names.nodename);
    name_of(thread.process.host).copy(names.nodename, sizeof names.nodename - 1);
    store(thread, thread.argument(0), names);
    answer(thread, 0);
}

// A process moves to another machine by taking that machine's address for its host name. Its children inherit it.
inline void on_sethostname(Thread& thread) {
    auto name = load_array<char>(thread, thread.argument(0), thread.argument(1));
    uint32_t address = parse_address({name.begin(), name.end()});
    if (!address || !thread.process.host) throw Refusal{EPERM};
    thread.process.host = address;
    answer(thread, 0);
}

}  // namespace tracer
