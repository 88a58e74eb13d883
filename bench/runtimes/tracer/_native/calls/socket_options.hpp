// Endpoint socket options. The Unix socket implements some, the bench implements the timeouts (../loop/timeouts.hpp),
// and ports.hpp reads the reuse options. The rest are stored but have no effect.
#pragma once
#include "endpoints.hpp"

namespace tracer {

constexpr int segment_size = 1448;

// Linux's defaults. Other options default to 0.
inline const Options default_options = {
    {{SOL_SOCKET, SO_DOMAIN}, AF_INET},
    {{SOL_SOCKET, SO_PROTOCOL}, IPPROTO_TCP},
    {{SOL_SOCKET, SO_SNDBUF}, send_buffer},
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

inline int option_of(const Endpoint& end, int level, int name) {
    for (const Options* options : {&end.options, &default_options})
        if (auto found = options->find({level, name}); found != options->end()) return found->second;
    return 0;
}

inline int family_of(const Endpoint& end) { return option_of(end, SOL_SOCKET, SO_DOMAIN); }
inline bool is_only_six(const Endpoint& end) { return option_of(end, IPPROTO_IPV6, IPV6_V6ONLY); }

// Validate and normalize an option's value as Linux does.
inline int accepted_value(int level, int name, int value) {
    auto within = [&](int least, int most) { return least <= value && value <= most ? value : throw Refusal{EINVAL}; };
    if (level == SOL_SOCKET) {
        if (name == SO_SNDBUF) return 2 * unsigned(value);
        if (name == SO_RCVLOWAT) return value < 0 ? INT_MAX : std::max(value, 1);
        if (name == SO_KEEPALIVE || name == SO_REUSEADDR || name == SO_REUSEPORT) return value != 0;
        throw Refusal{ENOPROTOOPT};  // the others can only be read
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
    int keeps_alive;
    int idle;      // seconds of peer silence before the first keep-alive probe
    int interval;  // seconds between probes
    int probes;
    int user_timeout;  // milliseconds to wait for an acknowledgement; 0 for Linux's default
    int syn_count;
    int low_water;        // how many bytes make the socket readable
    int resets_at_close;  // whether SO_LINGER is set, with a time of zero
};

inline BenchOptions options_for_bench(const Endpoint& end) {
    linger lingers{};
    if (auto given = end.options_of_kernel.find(SO_LINGER); given != end.options_of_kernel.end())
        given->second.copy(reinterpret_cast<char*>(&lingers), sizeof lingers);
    auto of_tcp = [&](int name) { return option_of(end, IPPROTO_TCP, name); };
    return {option_of(end, SOL_SOCKET, SO_KEEPALIVE), of_tcp(TCP_KEEPIDLE), of_tcp(TCP_KEEPINTVL),
            of_tcp(TCP_KEEPCNT), of_tcp(TCP_USER_TIMEOUT), of_tcp(TCP_SYNCNT),
            option_of(end, SOL_SOCKET, SO_RCVLOWAT), lingers.l_onoff && !lingers.l_linger};
}

inline std::map<uint32_t, std::string> changed_options;  // by the numbers of the bench's ends

// `known` are the options that the bench has for this end.
inline void note_options(const Endpoint& end, const BenchOptions& known = options_for_bench({})) {
    std::string present = bytes_of(options_for_bench(end));
    if (end.end && present != bytes_of(known)) changed_options[end.end] = present;
}

// The bench gets all changes of a slice in one message.
inline void hand_over_options(Node& node) {
    std::string records;
    for (auto& [end, options] : std::exchange(changed_options, {})) records += bytes_of(end) + options;
    if (!records.empty()) hand_over(node, {Handover::options}, {}, records);
}

inline void inherit_options(const Descriptor& socket, Endpoint& heir, const Endpoint& from) {
    heir.options = from.options;
    heir.options_of_kernel = from.options_of_kernel;
    for (auto& [name, value] : from.options_of_kernel)
        setsockopt(*socket, SOL_SOCKET, name, value.data(), value.size());
}

inline void set_endpoint_option(Thread& thread, Channel&, Endpoint& end) {
    int level = thread.argument(1), name = thread.argument(2);
    socklen_t size = thread.argument(4);
    BenchOptions known = options_for_bench(end);
    if (is_left_to_kernel(level, name)) {
        if (execute(thread, SYS_setsockopt) < 0) return;
        auto value = load_array<char>(thread, thread.argument(3), std::min<size_t>(size, sizeof(timeval)));
        end.options_of_kernel[name] = {value.begin(), value.end()};
        return note_options(end, known);
    }
    if (level == IPPROTO_IPV6 && family_of(end) != AF_INET6) throw Refusal{ENOPROTOOPT};
    if (level == IPPROTO_IPV6 && name == IPV6_V6ONLY && end.own.port) throw Refusal{EINVAL};
    bool is_text = level == IPPROTO_TCP && name == TCP_CONGESTION;
    if (size < sizeof(int) && level != IPPROTO_IP && !is_text) throw Refusal{EINVAL};
    if (size >= sizeof(int))
        end.options[{level, name}] = accepted_value(level, name, load<int>(thread, thread.argument(3)));
    note_options(end, known);
    answer(thread, 0);
}

// Counters are read as zeros.
inline std::string tcp_info_of(const Channel& socket, Endpoint& end) {
    constexpr size_t size = 232;  // that of Linux 5.6; the C library knows only the first fields
    tcp_info info{};
    info.tcpi_state = tcp_state(socket, end);
    info.tcpi_snd_mss = info.tcpi_rcv_mss = info.tcpi_advmss = segment_size;
    info.tcpi_pmtu = 1500;
    info.tcpi_snd_cwnd = 10;
    info.tcpi_rtt = 500;  // microseconds
    info.tcpi_rto = 200'000;
    return bytes_of(info) + std::string(size - sizeof info, 0);
}

inline std::string option_bytes(const Channel& socket, Endpoint& end, int level, int name) {
    if (level == IPPROTO_IPV6 && family_of(end) != AF_INET6) throw Refusal{EOPNOTSUPP};
    if (level == IPPROTO_TCP && name == TCP_INFO) return tcp_info_of(socket, end);
    if (level == IPPROTO_TCP && name == TCP_CONGESTION) return "cubic" + std::string(11, 0);
    if (level == IPPROTO_IP && name == IP_OPTIONS) return "";
    return bytes_of(level == SOL_SOCKET && name == SO_ERROR ? take_error(socket, end) : option_of(end, level, name));
}

inline void get_endpoint_option(Thread& thread, Channel& socket, Endpoint& end) {
    int level = thread.argument(1), name = thread.argument(2);
    if (is_left_to_kernel(level, name)) return;
    std::string bytes = option_bytes(socket, end, level, name).substr(0, load<socklen_t>(thread, thread.argument(4)));
    store_bytes(thread, thread.argument(3), bytes);
    store(thread, thread.argument(4), socklen_t(bytes.size()));
    answer(thread, 0);
}

}  // namespace tracer
