// Resource limits and cancellation for the native engines.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

namespace splitbrain {

enum class Reason : int { none = 0, time = 1, configurations = 2, memory = 3, stopped = 4 };

// Thrown when a limit is reached.
struct Spent {
    Reason reason;
};

// Checks the limits periodically. `pulse` checks the clock and the cancellation flag.
class Meter {
public:
    Meter(std::function<Reason()> pulse, uint64_t bytes) : pulse_(std::move(pulse)), bytes_(bytes) {}

    // Call once per step. A step should take no more than a few tens of microseconds.
    void tick() {
        if (++ticks_ % 1024 == 0) look();
    }

    void look() {
        if (held_) hold(held_());
        const Reason reason = pulse_();
        if (reason != Reason::none) throw Spent{reason};
    }

    // Throws if this much memory, in use or about to be allocated, exceeds the limit.
    void hold(uint64_t bytes) const {
        if (bytes > bytes_) throw Spent{Reason::memory};
    }

    // Sets the function that reports the current memory use, in bytes.
    void watch(std::function<uint64_t()> held) { held_ = std::move(held); }

private:
    std::function<Reason()> pulse_;
    std::function<uint64_t()> held_;
    uint64_t bytes_, ticks_ = 0;
};

// Returns `size` copies of `value`. Touching new memory is slow, so the limits are checked after each mebibyte.
template <class Element>
std::vector<Element> filled(size_t size, Element value, Meter& meter) {
    constexpr size_t bit = size_t{1} << 20;
    std::vector<Element> elements;
    elements.reserve(size);
    while (elements.size() < size) {
        elements.resize(std::min(size, elements.size() + bit / sizeof(Element)), value);
        meter.look();
    }
    return elements;
}

}  // namespace splitbrain
