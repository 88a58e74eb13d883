// Detects overload: programs doing far more work than real machines could, so that virtual time barely advances. Work
// is counted, not timed, so a replay stops at the same point. Programs are not throttled, which could cause false
// alarms.
#pragma once
#include "clock.hpp"

namespace tracer {

// A leaky bucket: ptrace stops and sent bytes add work, and `cpu_count` CPUs drain it as virtual time passes.
class Load {
public:
    void add_stop() { backlog_ += stop_cost; }
    void add_sent(size_t bytes) { backlog_ += bytes * byte_cost; }

    bool is_too_high(Time time) {
        Time elapsed = std::min(time - time_, max_backlog);
        time_ = time;
        backlog_ = std::max<Time>(0, backlog_ - cpu_count * elapsed);
        return backlog_ > max_backlog;
    }

private:
    // About the real time, in nanoseconds, that each takes under the tracer.
    static constexpr Time stop_cost = 20 * microsecond, byte_cost = 10;
    static constexpr Time cpu_count = 2, max_backlog = 30 * second;

    Time backlog_ = 0, time_ = 0;
};

}  // namespace tracer
