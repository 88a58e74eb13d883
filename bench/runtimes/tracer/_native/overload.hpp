// Detects overload: programs doing far more work than real machines could, so that virtual time barely advances. Work
// is counted, not timed, so a replay stops at the same point. Programs are not throttled, which could cause false
// alarms.
#pragma once
#include "clock.hpp"

namespace tracer {

class Load {
public:
    void add_stop() { backlog_ += work_of_stop; }
    void add_sent(size_t bytes) { backlog_ += bytes * work_of_byte; }

    bool is_too_high(Time time) {
        Time passed = std::min(time - time_, most_backlog);
        time_ = time;
        backlog_ = std::max<Time>(0, backlog_ - processors * passed);
        return backlog_ > most_backlog && !is_former;
    }

private:
    // About the real time that each takes under the tracer.
    static constexpr Time work_of_stop = 20 * microsecond, work_of_byte = 10;
    static constexpr Time processors = 2, most_backlog = 30 * second;

    Time backlog_ = 0, time_ = 0;
};

}  // namespace tracer
