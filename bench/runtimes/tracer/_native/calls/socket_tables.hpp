// Simulates /proc/net/tcp, tcp6 and unix, which `ss`, `lsof` and `netstat` read. The kernel lists endpoints as Unix
// sockets, so their rows are moved to the TCP tables.
#pragma once
#include "ports.hpp"

namespace tracer {

// An address as these tables have it, such as "0100007F:1B58".
inline std::string in_table(Place place, int family) {
    Address address = address_of(place, family);
    const uint32_t* six = address.six.sin6_addr.s6_addr32;
    char text[48];
    if (family == AF_INET6)
        std::snprintf(text, sizeof text, "%08X%08X%08X%08X:%04X", six[0], six[1], six[2], six[3], ntohs(place.port));
    else
        std::snprintf(text, sizeof text, "%08X:%04X", place.address, ntohs(place.port));
    return text;
}

inline const Endpoint* endpoint_in(const std::string& row_of_unix) {
    ino_t inode = 0;
    std::sscanf(row_of_unix.c_str(), "%*s %*s %*s %*s %*s %*s %lu", &inode);
    auto found = endpoints.find(inode);
    return found == endpoints.end() ? nullptr : &found->second;
}

// Each connection is shown as established, and with empty queues.
inline std::string tcp_table(std::vector<const Endpoint*> ends, int family) {
    auto order = [](const Endpoint* end) { return std::pair(end->end, end->name); };
    std::sort(ends.begin(), ends.end(), [&](auto* one, auto* other) { return order(one) < order(other); });
    std::string text = std::string("  sl  local_address ") + (family == AF_INET6 ? "remote_address" : "rem_address") +
                       "   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";
    int count = 0;
    for (const Endpoint* end : ends) {
        if (family_of(*end) != family || end->state == State::closed) continue;
        char row[256];
        std::snprintf(row, sizeof row,
                      "%4d: %s %s %02X 00000000:00000000 00:00000000 00000000 %5u        0 %-10lu 1 0 100 0 0 10 0\n",
                      count++, in_table(end->own, family).c_str(), in_table(end->peer, family).c_str(),
                      end->state == State::listening ? TCP_LISTEN : TCP_ESTABLISHED, geteuid(), end->inode);
        text += row;
    }
    return text;
}

// Perform an open or openat if it names one of the tables, and return whether it does.
inline bool opens_socket_table(Thread& thread, const std::string& given) {
    if (!thread.process.host || thread.call() == SYS_creat) return false;
    int place = thread.call() == SYS_openat;
    std::string name = given.substr(given.rfind('/') + 1);
    if (name != "tcp" && name != "tcp6" && name != "unix") return false;
    std::string path = full_path(thread, given);
    if (!begins_with(path, "/proc/") || begins_with(path, "/proc/sys/")) return false;
    std::istringstream rows(isolation->unix_socket_table(thread));
    std::vector<const Endpoint*> ends;
    std::string others;
    for (std::string row; std::getline(rows, row);) {
        // The binary number in a `LocalAddress` may break its row in two.
        bool is_of_bench = row.find("@splitbrain") != std::string::npos || row.size() < sizeof(uint32_t);
        if (const Endpoint* end = endpoint_in(row))
            ends.push_back(end);
        else if (!is_of_bench)
            others += row + "\n";
    }
    open_text(thread, place, name == "unix" ? others : tcp_table(ends, name == "tcp" ? AF_INET : AF_INET6));
    return true;
}

}  // namespace tracer
