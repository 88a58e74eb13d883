// Simulates /proc/net/tcp, tcp6 and unix, which `ss`, `lsof` and `netstat` read. Each TCP socket is emulated by a
// Unix socket (an `Endpoint`), so its row is moved from the kernel's Unix table to a TCP table.
#pragma once
#include "ports.hpp"

namespace tracer {

// An address as these tables have it, such as "0100007F:1B58" for 127.0.0.1:7000.
inline std::string proc_net_address(IpPort ip_port, int family) {
    SocketAddress address = to_sockaddr(ip_port, family);
    const uint32_t* v6 = address.v6.sin6_addr.s6_addr32;
    char text[48];
    if (family == AF_INET6)
        std::snprintf(text, sizeof text, "%08X%08X%08X%08X:%04X", v6[0], v6[1], v6[2], v6[3], ntohs(ip_port.port));
    else
        std::snprintf(text, sizeof text, "%08X:%04X", ip_port.address, ntohs(ip_port.port));
    return text;
}

// The endpoint, if any, in a row of /proc/net/unix: "Num RefCount Protocol Flags Type St Inode Path".
inline const Endpoint* endpoint_in(const std::string& unix_row) {
    ino_t inode = 0;
    std::sscanf(unix_row.c_str(), "%*s %*s %*s %*s %*s %*s %lu", &inode);
    auto found = endpoints.find(inode);
    return found == endpoints.end() ? nullptr : &found->second;
}

// Each connection is shown as established, and with empty queues.
inline std::string tcp_table(std::vector<const Endpoint*> sockets, int family) {
    // Sort by the tracer's own sequential ids, which are the same in every run.
    auto order = [](const Endpoint* endpoint) { return std::pair(endpoint->end_id, endpoint->address_id); };
    std::sort(sockets.begin(), sockets.end(), [&](auto* one, auto* other) { return order(one) < order(other); });
    std::string text = std::string("  sl  local_address ") + (family == AF_INET6 ? "remote_address" : "rem_address") +
                       "   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";
    int count = 0;
    for (const Endpoint* endpoint : sockets) {
        if (family_of(*endpoint) != family || endpoint->state == State::closed) continue;
        // Only the row number, addresses, state, user and inode vary. The other columns have fixed values.
        char row[256];
        std::snprintf(row, sizeof row,
                      "%4d: %s %s %02X 00000000:00000000 00:00000000 00000000 %5u        0 %-10lu 1 0 100 0 0 10 0\n",
                      count++, proc_net_address(endpoint->local, family).c_str(),
                      proc_net_address(endpoint->peer, family).c_str(),
                      endpoint->state == State::listening ? TCP_LISTEN : TCP_ESTABLISHED, geteuid(), endpoint->inode);
        text += row;
    }
    return text;
}

// Perform an open or openat if it names one of the tables, and return whether it does.
inline bool try_open_socket_table(Thread& thread, const std::string& given_path) {
    if (!thread.process.host || thread.call() == SYS_creat) return false;
    int index = open_path_index(thread);
    std::string name = given_path.substr(given_path.rfind('/') + 1);
    if (name != "tcp" && name != "tcp6" && name != "unix") return false;
    std::string path = full_path(thread, given_path);
    if (!starts_with(path, "/proc/") || starts_with(path, "/proc/sys/")) return false;
    std::istringstream rows(isolation->unix_socket_table(thread));
    std::vector<const Endpoint*> sockets;
    std::string others;
    for (std::string row; std::getline(rows, row);) {
        // Hide the bench's own sockets. Their names end with a binary number, in which a newline byte may split the
        // row.
        bool is_bench_socket = row.find("@splitbrain") != std::string::npos || row.size() < sizeof(uint32_t);
        if (const Endpoint* endpoint = endpoint_in(row))
            sockets.push_back(endpoint);
        else if (!is_bench_socket)
            others += row + "\n";
    }
    open_with_content(thread, index,
                      name == "unix" ? others : tcp_table(sockets, name == "tcp" ? AF_INET : AF_INET6));
    return true;
}

}  // namespace tracer
