// The timers by which TCP gives up a connection whose peer is silent, as tcp(7) describes them.
#pragma once
#include <optional>

#include "../calls/socket_options.hpp"
#include "functions.hpp"

namespace bench {

// The state of the timers of one end.
struct Timeouts {
    static constexpr Time retransmissions = 924'600 * tracer::millisecond;  // as long as Linux tries (tcp_retries2)
    static constexpr int longest_pause = 120;  // connect retry intervals double from 1 up to this many seconds

    tracer::BenchOptions options = tracer::options_for_bench({});
    std::optional<Time> dialled;           // when the handshake began, until it ends
    uint64_t sent = 0, acknowledged = 0;   // in bytes; a FIN counts as one
    Time progressed = 0;                   // when the current wait for an acknowledgement began
    Time last_heard = 0, last_probed = 0;  // when the latest packet came, and when it has last probed
    int unanswered_probes = 0;

    bool awaits_acknowledgement() const { return acknowledged < sent; }

    void send(size_t size, Time time) {
        if (!awaits_acknowledgement()) progressed = time;
        sent += size;
    }

    // Record that the peer has received `total` bytes so far.
    void acknowledge(uint64_t total, Time now) {
        acknowledged = total;
        progressed = now;
        hear(now);
    }

    void hear(Time now) {
        last_heard = now;
        unanswered_probes = 0;
    }

    void probe(Time now) {
        last_probed = now;
        unanswered_probes++;
    }

    // Return the next timeout. Keep-alive is inactive while data is unacknowledged, hence TCP_USER_TIMEOUT.
    Time due() const {
        if (dialled) return *dialled + std::min(time_of_attempts(), user_timeout() ? user_timeout() : never);
        if (awaits_acknowledgement()) return progressed + (user_timeout() ? user_timeout() : retransmissions);
        if (!options.keeps_alive) return never;
        if (unanswered_probes) return last_probed + options.interval * tracer::second;
        return last_heard + options.idle * tracer::second;
    }

    // Whether an expired timeout aborts the connection, instead of sending a probe.
    bool gives_up(Time now) const {
        if (dialled || awaits_acknowledgement()) return true;
        if (!user_timeout()) return unanswered_probes >= options.probes;
        return unanswered_probes && now - last_heard >= user_timeout();
    }

private:
    Time user_timeout() const { return options.user_timeout * tracer::millisecond; }

    Time time_of_attempts() const {
        Time seconds = 0;
        for (int attempt = 0, pause = 1; attempt <= options.syn_count; attempt++) {
            seconds += pause;
            pause = std::min(2 * pause, longest_pause);
        }
        return seconds * tracer::second;
    }
};

}  // namespace bench
