// Resource limits and cancellation for the native engines.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

namespace splitbrain {

enum class StopReason : int { none = 0, time = 1, configurations = 2, memory = 3, stopped = 4 };

// Thrown when a limit is reached.
struct LimitReached {
    StopReason reason;
};

// Checks the limits periodically. `poll_stop` checks the clock and the cancellation flag.
class Meter {
public:
    Meter(std::function<StopReason()> poll_stop, uint64_t max_bytes)
        : poll_stop_(std::move(poll_stop)), max_bytes_(max_bytes) {}

    // Call once per step. A step should take no more than a few tens of microseconds.
    void poll_limits() {
        if (++steps_ % steps_per_check == 0) check_limits();
    }

    void check_limits() {
        if (memory_use_) check_memory(memory_use_());
        const StopReason reason = poll_stop_();
        if (reason != StopReason::none) throw LimitReached{reason};
    }

    // Throws if this much memory, in use or about to be allocated, exceeds the limit.
    void check_memory(uint64_t bytes) {
        if (bytes <= max_bytes_) return;
        has_refused_memory_ = true;
        throw LimitReached{StopReason::memory};
    }

    StopReason stop_reason() const { return poll_stop_(); }
    uint64_t max_bytes() const { return max_bytes_; }
    bool has_refused_memory() const { return has_refused_memory_; }

    // Sets the function that reports the current memory use, in bytes.
    void track_memory(std::function<uint64_t()> memory_use) { memory_use_ = std::move(memory_use); }

private:
    static constexpr uint64_t steps_per_check = 1024;

    std::function<StopReason()> poll_stop_;
    std::function<uint64_t()> memory_use_;
    uint64_t max_bytes_, steps_ = 0;
    bool has_refused_memory_ = false;
};

// Returns `size` copies of `value`. Touching new memory is slow, so the limits are checked after each mebibyte.
template <class Element>
std::vector<Element> filled_vector(size_t size, Element value, Meter& meter) {
    constexpr size_t mebibyte = size_t{1} << 20;
    std::vector<Element> elements;
    elements.reserve(size);
    while (elements.size() < size) {
        elements.resize(std::min(size, elements.size() + mebibyte / sizeof(Element)), value);
        meter.check_limits();
    }
    return elements;
}

}  // namespace splitbrain
