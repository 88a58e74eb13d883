// Wires are the one-way links between machines. This is their fault-free path; ../../wire.py applies faults.
#pragma once
#include "functions.hpp"

namespace bench {

// The TCP packet types, as in `Flag` in ../../wire.py.
enum class Flag : char { syn = 'S', syn_ack = 'A', data = 'D', fin = 'F', rst = 'R', ack = 'K', probe = 'P' };

inline Ref to_python(Flag flag) { return to_python(int64_t(flag)); }

struct Packet {
    int64_t receiver;  // the number of an end
    Flag flag;
    std::string data;
    Time sent = 0;
};

struct Wire {
    Ref hooks;  // `WireHooks` in ../_tracer.pyi
    std::string label;
    Ref random;  // returns a number in [0, 1); None for a wire within one machine
    Time fastest, slowest;
    bool is_tapped;           // Python is told of each packet that is delivered
    bool is_blocked = false;  // nothing passes, so acknowledgements have to be packets
    bool disturbs = false;    // Python decides when a packet may leave
    bool holds = false;       // Python decides when a packet that has arrived is delivered
    int64_t packets = 0;      // the number that have arrived

    Time latency() const {
        if (random == Py_None) return 0;
        // A fused multiplication and addition would round differently on some processors.
        volatile double part = (slowest - fastest) * call(random).as<double>();
        return fastest + part;
    }
};

// Counts the packets that have arrived, and collects them with their wires and times for the hash of the run.
class Arrivals {
public:
    int64_t count = 0;
    Ref hash;  // takes the bytes

    void record(Time now, Wire& wire, std::string_view head, std::string_view data = "") {
        count++;
        wire.packets++;
        unhashed_.append(std::to_string(now)).append(" ").append(wire.label).append(" ").append(head).append(data);
        if (unhashed_.size() > batch) flush();
    }

    void flush() {
        if (!unhashed_.empty()) call(hash, std::string_view(unhashed_));
        unhashed_.clear();
    }

private:
    static constexpr size_t batch = 1 << 15;

    std::string unhashed_;
};

}  // namespace bench
