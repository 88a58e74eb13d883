// The options of endpoints. Those of IP and TCP, and the sizes of buffers, are remembered and have no effect.
#pragma once
#include "endpoints.hpp"

namespace tracer {

// The values that Linux has until a program sets them. Other options begin as 0.
inline const Options default_options = {
    {{SOL_SOCKET, SO_DOMAIN}, AF_INET},
    {{SOL_SOCKET, SO_PROTOCOL}, IPPROTO_TCP},
    {{SOL_SOCKET, SO_SNDBUF}, send_buffer},
    {{IPPROTO_TCP, TCP_KEEPIDLE}, 7200},
    {{IPPROTO_TCP, TCP_KEEPINTVL}, 75},
    {{IPPROTO_TCP, TCP_KEEPCNT}, 9},
    {{IPPROTO_TCP, TCP_MAXSEG}, 1448},
    {{IPPROTO_TCP, TCP_SYNCNT}, 6},
    {{IPPROTO_IP, IP_TTL}, 64},
};

inline int option_of(const Endpoint& end, int level, int name) {
    for (const Options* options : {&end.options, &default_options})
        if (auto found = options->find({level, name}); found != options->end()) return found->second;
    return 0;
}

// Whether the local socket serves this option as one of TCP would.
inline bool is_left_to_kernel(int level, int name) {
    static const std::set<int> simulated = {SO_ERROR, SO_DOMAIN, SO_PROTOCOL, SO_SNDBUF, SO_KEEPALIVE, SO_REUSEPORT};
    return level == SOL_SOCKET && !simulated.count(name);
}

inline void set_endpoint_option(Thread& thread, Channel&, Endpoint& end) {
    int level = thread.argument(1), name = thread.argument(2);
    if (is_left_to_kernel(level, name)) return;
    if (level == IPPROTO_IPV6) throw Refusal{ENOPROTOOPT};
    if (socklen_t(thread.argument(4)) == sizeof(int)) {
        unsigned value = load<int>(thread, thread.argument(3));
        end.options[{level, name}] = level == SOL_SOCKET && name == SO_SNDBUF ? 2 * value : value;
    }
    answer(thread, 0);
}

// An option that is larger than a number, such as TCP_INFO, is read as zeros.
inline void get_endpoint_option(Thread& thread, Channel& socket, Endpoint& end) {
    constexpr socklen_t largest = 256;
    int level = thread.argument(1), name = thread.argument(2);
    if (is_left_to_kernel(level, name)) return;
    if (level == IPPROTO_IPV6) throw Refusal{EOPNOTSUPP};
    bool is_large = level == IPPROTO_TCP && (name == TCP_INFO || name == TCP_CONGESTION);
    int value = level == SOL_SOCKET && name == SO_ERROR ? take_error(socket, end) : option_of(end, level, name);
    std::string bytes(reinterpret_cast<char*>(&value), sizeof value);
    bytes.resize(std::min<size_t>(load<socklen_t>(thread, thread.argument(4)), is_large ? largest : sizeof value));
    store_bytes(thread, thread.argument(3), bytes);
    store(thread, thread.argument(4), socklen_t(bytes.size()));
    answer(thread, 0);
}

}  // namespace tracer
