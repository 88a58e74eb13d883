// Endpoint socket options. The Unix socket implements some, the bench implements the timeouts (../loop/timeouts.hpp),
// and ports.hpp reads the reuse options. The rest are stored but have no effect.
#pragma once
#include "endpoints.hpp"

namespace tracer {

constexpr int segment_size = 1448;  // the MSS on Ethernet with TCP timestamps

// Linux's defaults. Other options default to 0.
inline const Options default_options = {
    {{SOL_SOCKET, SO_DOMAIN}, AF_INET},
    {{SOL_SOCKET, SO_PROTOCOL}, IPPROTO_TCP},
    {{SOL_SOCKET, SO_SNDBUF}, send_buffer_size},
    {{SOL_SOCKET, SO_RCVLOWAT}, 1},
    {{IPPROTO_TCP, TCP_KEEPIDLE}, 7200},
    {{IPPROTO_TCP, TCP_KEEPINTVL}, 75},
    {{IPPROTO_TCP, TCP_KEEPCNT}, 9},
    {{IPPROTO_TCP, TCP_MAXSEG}, segment_size},
    {{IPPROTO_TCP, TCP_SYNCNT}, 6},
    {{IPPROTO_TCP, TCP_QUICKACK}, 1},
    {{IPPROTO_IP, IP_TTL}, 64},
    {{IPPROTO_IPV6, IPV6_UNICAST_HOPS}, 64},
};

inline int option_of(const Endpoint& endpoint, int level, int name) {
    for (const Options* options : {&endpoint.options, &default_options})
        if (auto found = options->find({level, name}); found != options->end()) return found->second;
    return 0;
}

inline int family_of(const Endpoint& endpoint) { return option_of(endpoint, SOL_SOCKET, SO_DOMAIN); }
inline bool is_v6_only(const Endpoint& endpoint) { return option_of(endpoint, IPPROTO_IPV6, IPV6_V6ONLY); }

// Validate and normalize an option's value as Linux does.
inline int accepted_value(int level, int name, int value) {
    auto within = [&](int low, int high) { return low <= value && value <= high ? value : throw SyscallError{EINVAL}; };
    if (level == SOL_SOCKET) {
        if (name == SO_SNDBUF) return 2 * unsigned(value);
        if (name == SO_RCVLOWAT) return value < 0 ? INT_MAX : std::max(value, 1);
        if (name == SO_KEEPALIVE || name == SO_REUSEADDR || name == SO_REUSEPORT) return value != 0;
        throw SyscallError{ENOPROTOOPT};  // the others can only be read
    }
    if (level != IPPROTO_TCP) return value;
    if (name == TCP_KEEPIDLE || name == TCP_KEEPINTVL) return within(1, INT16_MAX);
    if (name == TCP_KEEPCNT || name == TCP_SYNCNT) return within(1, INT8_MAX);
    if (name == TCP_USER_TIMEOUT) return within(0, INT_MAX);
    return name == TCP_NODELAY || name == TCP_CORK ? value != 0 : value;
}

// Whether the Unix socket handles this option as a TCP socket would.
inline bool is_left_to_kernel(int level, int name) {
    static const std::set<int> simulated = {SO_ERROR,     SO_DOMAIN,    SO_PROTOCOL,  SO_SNDBUF,    SO_KEEPALIVE,
                                            SO_REUSEADDR, SO_REUSEPORT, SO_RCVLOWAT};
    return level == SOL_SOCKET && !simulated.count(name);
}

// The options that the bench implements.
struct BenchOptions {
    int keep_alive;
    int idle;      // seconds of peer silence before the first keep-alive probe
    int interval;  // seconds between probes
    int probes;
    int user_timeout;  // milliseconds to wait for an acknowledgement; 0 for Linux's default
    int syn_count;
    int low_water;        // how many bytes make the socket readable
    int resets_at_close;  // whether SO_LINGER is set, with a time of zero
};

inline BenchOptions options_for_bench(const Endpoint& endpoint) {
    linger linger_option{};
    if (auto found = endpoint.kernel_options.find(SO_LINGER); found != endpoint.kernel_options.end())
        found->second.copy(reinterpret_cast<char*>(&linger_option), sizeof linger_option);
    auto tcp_option = [&](int name) { return option_of(endpoint, IPPROTO_TCP, name); };
    return {option_of(endpoint, SOL_SOCKET, SO_KEEPALIVE),
            tcp_option(TCP_KEEPIDLE),
            tcp_option(TCP_KEEPINTVL),
            tcp_option(TCP_KEEPCNT),
            tcp_option(TCP_USER_TIMEOUT),
            tcp_option(TCP_SYNCNT),
            option_of(endpoint, SOL_SOCKET, SO_RCVLOWAT),
            linger_option.l_onoff && !linger_option.l_linger};
}

inline std::map<uint32_t, std::string> changed_options;  // by the numbers of the bench's ends

// `previous` are the options that the bench has for this end.
inline void note_options(const Endpoint& endpoint, const BenchOptions& previous = options_for_bench({})) {
    std::string current = bytes_of(options_for_bench(endpoint));
    if (endpoint.end_id && current != bytes_of(previous)) changed_options[endpoint.end_id] = current;
}

// The bench gets all changes in one message, when the node stops running.
inline void hand_over_options(Node& node) {
    std::string records;
    for (auto& [end_id, options] : std::exchange(changed_options, {})) records += bytes_of(end_id) + options;
    if (!records.empty()) hand_over(node, {Handover::options}, {}, records);
}

inline void inherit_options(const Descriptor& socket, Endpoint& target, const Endpoint& from) {
    target.options = from.options;
    target.kernel_options = from.kernel_options;
    for (auto& [name, value] : from.kernel_options)
        setsockopt(*socket, SOL_SOCKET, name, value.data(), value.size());
}

// setsockopt(socket, level, name, value, size)
inline void set_endpoint_option(Thread& thread, OpenFile&, Endpoint& endpoint) {
    int level = thread.argument(1), name = thread.argument(2);
    socklen_t size = thread.argument(4);
    BenchOptions previous = options_for_bench(endpoint);
    if (is_left_to_kernel(level, name)) {
        if (execute(thread, SYS_setsockopt) < 0) return;
        // Keep the value for `inherit_options`, up to the size of a timeout such as SO_RCVTIMEO.
        auto value = load_array<char>(thread, thread.argument(3), std::min<size_t>(size, sizeof(timeval)));
        endpoint.kernel_options[name] = {value.begin(), value.end()};
        return note_options(endpoint, previous);
    }
    if (level == IPPROTO_IPV6 && family_of(endpoint) != AF_INET6) throw SyscallError{ENOPROTOOPT};
    if (level == IPPROTO_IPV6 && name == IPV6_V6ONLY && endpoint.local.port) throw SyscallError{EINVAL};
    bool is_text = level == IPPROTO_TCP && name == TCP_CONGESTION;
    // Linux also accepts a single byte for IP options.
    if (size < sizeof(int) && level != IPPROTO_IP && !is_text) throw SyscallError{EINVAL};
    if (size >= sizeof(int))
        endpoint.options[{level, name}] = accepted_value(level, name, load<int>(thread, thread.argument(3)));
    note_options(endpoint, previous);
    set_result(thread, 0);
}

// TCP_INFO, with the typical values of a new connection on a LAN. All counters are zero.
inline std::string tcp_info_of(const OpenFile& socket, Endpoint& endpoint) {
    constexpr size_t size = 232;  // that of Linux 5.6; the C library knows only the first fields
    tcp_info info{};
    info.tcpi_state = tcp_state(socket, endpoint);
    info.tcpi_snd_mss = info.tcpi_rcv_mss = info.tcpi_advmss = segment_size;
    info.tcpi_pmtu = 1500;
    info.tcpi_snd_cwnd = 10;
    info.tcpi_rtt = 500;  // microseconds
    info.tcpi_rto = 200'000;
    return bytes_of(info) + std::string(size - sizeof info, 0);
}

inline std::string option_bytes(const OpenFile& socket, Endpoint& endpoint, int level, int name) {
    if (level == IPPROTO_IPV6 && family_of(endpoint) != AF_INET6) throw SyscallError{EOPNOTSUPP};
    if (level == IPPROTO_TCP && name == TCP_INFO) return tcp_info_of(socket, endpoint);
    // The name is padded to TCP_CA_NAME_MAX, which is 16 bytes.
    if (level == IPPROTO_TCP && name == TCP_CONGESTION) return "cubic" + std::string(11, 0);
    if (level == IPPROTO_IP && name == IP_OPTIONS) return "";
    return bytes_of(level == SOL_SOCKET && name == SO_ERROR ? take_error(socket, endpoint)
                                                            : option_of(endpoint, level, name));
}

// getsockopt(socket, level, name, buffer, pointer to its size)
inline void get_endpoint_option(Thread& thread, OpenFile& socket, Endpoint& endpoint) {
    int level = thread.argument(1), name = thread.argument(2);
    if (is_left_to_kernel(level, name)) return;
    std::string bytes =
        option_bytes(socket, endpoint, level, name).substr(0, load<socklen_t>(thread, thread.argument(4)));
    store_bytes(thread, thread.argument(3), bytes);
    store(thread, thread.argument(4), socklen_t(bytes.size()));
    set_result(thread, 0);
}

}  // namespace tracer
