// Wires are the one-way links between machines. This is their fault-free path; ../../wire.py applies faults.
#pragma once
#include "functions.hpp"

namespace bench {

// The TCP packet types, as in `PacketType` in ../../wire.py.
enum class PacketType : char { syn = 'S', syn_ack = 'A', data = 'D', fin = 'F', rst = 'R', ack = 'K', probe = 'P' };

inline Ref to_python(PacketType type) { return to_python(int64_t(type)); }

struct Packet {
    int64_t receiver;  // the number of the connection end that it goes to
    PacketType type;
    std::string data;
    Time sent_at = 0;
};

struct Wire {
    Ref hooks;  // the Python object that applies faults: `WireHooks` in ../_tracer.pyi
    std::string label;
    Ref random;  // returns a number in [0, 1); None for a wire within one machine
    Time min_latency, max_latency;
    bool is_tapped;                     // Python is told of each packet that is delivered
    bool is_blocked = false;            // nothing passes, not even ACKs, which otherwise take effect at once
    bool intercepts_departure = false;  // Python decides when a packet may leave
    bool intercepts_arrival = false;    // Python decides when a packet that has arrived is delivered
    int64_t packets = 0;                // the number that have arrived

    Time latency() const {
        if (random == Py_None) return 0;
        // `volatile` prevents a fused multiply-add, which would round differently on some processors.
        volatile double jitter = (max_latency - min_latency) * call(random).as<double>();
        return min_latency + jitter;
    }
};

// Counts the packets that have arrived, and collects them with their wires and times for the hash of the run.
class Arrivals {
public:
    int64_t count = 0;
    Ref hash;  // a Python function that adds bytes to the hash

    void record(Time now, Wire& wire, std::string_view header, std::string_view data = "") {
        count++;
        wire.packets++;
        unhashed_.append(std::to_string(now)).append(" ").append(wire.label).append(" ").append(header).append(data);
        if (unhashed_.size() > batch_size) flush();
    }

    void flush() {
        if (!unhashed_.empty()) call(hash, std::string_view(unhashed_));
        unhashed_.clear();
    }

private:
    static constexpr size_t batch_size = 1 << 15;

    std::string unhashed_;
};

}  // namespace bench
