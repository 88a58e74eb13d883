// The timers by which TCP gives up a connection whose peer is silent, as tcp(7) describes them.
#pragma once
#include <optional>

#include "../calls/socket_options.hpp"
#include "functions.hpp"

namespace bench {

// The state of the timers of one side of a connection.
struct Timeouts {
    // How long Linux retransmits by default (tcp_retries2).
    static constexpr Time retransmission_limit = 924'600 * tracer::millisecond;
    static constexpr int max_syn_backoff = 120;  // connect retry intervals double from 1 up to this many seconds

    // The socket's options, initially the defaults. `idle`, `interval`, `probes` and `syn_count` are TCP_KEEPIDLE,
    // TCP_KEEPINTVL, TCP_KEEPCNT and TCP_SYNCNT. A `user_timeout` (TCP_USER_TIMEOUT) of 0 means unset.
    tracer::BenchOptions options = tracer::options_for_bench({});
    std::optional<Time> connect_started;   // when the handshake began, until it ends
    uint64_t sent = 0, acknowledged = 0;   // in bytes; a FIN counts as one
    Time unacked_since = 0;                // when the current wait for an acknowledgement began
    Time last_heard = 0, last_probed = 0;  // when the latest packet came, and when it has last probed
    int unanswered_probes = 0;

    bool awaits_acknowledgement() const { return acknowledged < sent; }

    void send(size_t size, Time time) {
        if (!awaits_acknowledgement()) unacked_since = time;
        sent += size;
    }

    // Record that the peer has received `total` bytes so far.
    void acknowledge(uint64_t total, Time now) {
        acknowledged = total;
        unacked_since = now;
        on_peer_activity(now);
    }

    void on_peer_activity(Time now) {
        last_heard = now;
        unanswered_probes = 0;
    }

    void probe(Time now) {
        last_probed = now;
        unanswered_probes++;
    }

    // Return the next timeout. As in Linux, keep-alive applies only while all data is acknowledged.
    Time due() const {
        if (connect_started)
            return *connect_started + std::min(connect_timeout(), user_timeout() ? user_timeout() : never);
        if (awaits_acknowledgement()) return unacked_since + (user_timeout() ? user_timeout() : retransmission_limit);
        if (!options.keep_alive) return never;
        if (unanswered_probes) return last_probed + options.interval * tracer::second;
        return last_heard + options.idle * tracer::second;
    }

    // Whether an expired timeout aborts the connection, instead of sending a probe.
    bool should_abort(Time now) const {
        if (connect_started || awaits_acknowledgement()) return true;
        if (!user_timeout()) return unanswered_probes >= options.probes;
        return unanswered_probes && now - last_heard >= user_timeout();
    }

private:
    Time user_timeout() const { return options.user_timeout * tracer::millisecond; }

    Time connect_timeout() const {
        Time seconds = 0;
        for (int attempt = 0, backoff = 1; attempt <= options.syn_count; attempt++) {
            seconds += backoff;
            backoff = std::min(2 * backoff, max_syn_backoff);
        }
        return seconds * tracer::second;
    }
};

}  // namespace bench
