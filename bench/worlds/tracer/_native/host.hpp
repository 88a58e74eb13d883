// The namespaces of the machines of a run. Each has its own network, and a server also has its own temporary folders.
// They are made when they are first needed, and outlast the machine's programs.
#pragma once
#include "container.hpp"
#include "home.hpp"
#include "interface.hpp"

namespace tracer {

constexpr uint32_t no_host = 0;  // stands for the tracer's own namespaces

struct Host : OwnFolders {
    Descriptor network, mounts;
    Word boots = 0;
    Descriptor door, raw_socket;  // the tracer's sockets in this network (calls/connections.hpp, calls/datagrams.hpp)
};

inline std::map<uint32_t, Host> hosts;  // by their addresses
inline std::set<uint32_t> client_hosts;

inline Descriptor own_namespace(const std::string& kind) {
    std::string path = "/proc/self/ns/" + kind;
    return Descriptor(check(open(path.c_str(), O_RDONLY | O_CLOEXEC), "a namespace cannot be opened"));
}

inline void note_own_namespaces() { hosts[no_host] = {{}, own_namespace("net"), own_namespace("mnt")}; }

inline bool has_network(uint32_t host) { return hosts.count(host) && hosts[host].network; }

// The sockets that the tracer makes from now on belong to this machine.
inline void enter_network(uint32_t host) {
    static uint32_t present = no_host;
    if (host == present) return;
    if (has_network(host)) {
        check(setns(*hosts[host].network, CLONE_NEWNET), "a network cannot be entered");
    } else {
        enter_network(no_host);
        make_network(host, hosts[no_host].network);
        hosts[host].network = own_namespace("net");
    }
    present = host;
}

inline uint32_t owner_of_folders(uint32_t host) { return client_hosts.count(host) ? no_host : host; }

// From now on, a path means to the tracer what it means to the programs of this machine, or of a container on it.
inline void enter_folders(uint32_t host, const Container* container = nullptr) {
    static uint32_t present = no_host;
    host = owner_of_folders(host);
    if (host == present && container == entered) return;
    if (hosts[host].mounts) {
        check(setns(*hosts[host].mounts, CLONE_NEWNS), "the folders of a server cannot be entered");
        if (container) check(chroot(container->root.c_str()), "a container cannot be entered");
        check(chdir(workspace), "the workspace cannot be entered");
    } else {
        enter_folders(no_host);
        make_temporary_folders(hosts[host]);
        make_own_home(hosts[host]);
        hosts[host].mounts = own_namespace("mnt");
    }
    present = host;
    entered = container;
}

inline void enter_host(uint32_t host) {
    enter_network(host);
    enter_folders(host);
}

}  // namespace tracer
