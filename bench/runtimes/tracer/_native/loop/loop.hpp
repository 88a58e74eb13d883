// The virtual-time event loop of one run. Unlike the rest of the tracer, it runs in the bench's process.
// ../_tracer.pyi describes its methods.
//
// A *slice* is one period in which a machine runs. An *end* is one side of a TCP connection, and `receiver` is an end's
// number. A `Ref` holds a Python object; `hooks` are objects whose methods the loop calls.
#pragma once
#include "connections.hpp"

namespace bench {

class Loop {
public:
    Loop(int socket, int replies, Ref choose_processor, Ref fail)
        : requests_(socket, replies, std::move(choose_processor), std::move(fail)) {
        machines_.collect = [this](Machine& machine, Time sent_at) { collect(machine.number, sent_at); };
    }

    // Send a request to the tracer's process, and return its reply as a tuple.
    Ref query(Command command, int64_t node, Time time, Time wall_origin, uint64_t seed, std::string data) {
        return requests_.query({command, node, 0, time, wall_origin, seed}, data).fields();
    }

    void close() {
        timers_.close();
        requests_.close();
        machines_.close();
        close_network();
    }

    // Time

    Time now() { return timers_.now(); }

    void schedule(Time delay, Ref function, Ref arguments) {
        timers_.schedule(delay, [this, function = std::move(function), arguments = std::move(arguments)] {
            Ref result(PyObject_CallObject(function, arguments));
            machines_.should_return = true;
        });
    }

    // Run events until one sets `should_return`: a scheduled function, an inline machine's slice, or a notification of
    // a slice, disk event or readable descriptor. Other callbacks, such as those of wires, do not end the step.
    // Return false if no event is left up to the time `until`.
    bool step(Ref until) {
        Time end = until == Py_None ? never : Value(std::move(until)).as<Time>();
        for (machines_.should_return = false; !machines_.should_return;) {
            handle_signals();
            connections_.sweep();  // Free the closed connections.
            if (!timers_.step(end)) return false;
        }
        return true;
    }

    // Machines

    int64_t add_machine(Ref hooks, bool is_on_network, Time wall_origin) {
        return machines_.add(std::move(hooks), is_on_network, wall_origin).number;
    }

    // An inline machine runs Python clients in this process, instead of a traced program.
    int64_t add_inline_machine(Ref hooks) {
        Machine& machine = machines_.add(std::move(hooks), true, 0);
        machine.is_inline = machine.is_up = true;
        return machine.number;
    }

    int64_t count_slices(int64_t machine) { return machines_[machine].slices; }
    // Set whether Python is notified of every slice, or only of notable ones, such as a program's exit.
    void report_all(int64_t machine, bool all) { machines_[machine].reports_all = all; }

    void watch(int64_t machine, int descriptor, Ref on_readable) {
        machines_[machine].watched_fd = descriptor;
        machines_[machine].on_readable = std::move(on_readable);
    }

    void start(int64_t machine, Time start_delay) { machines_.start(machines_[machine], start_delay); }
    void kill(int64_t machine) { machines_.kill(machines_[machine]); }
    void set_paused(int64_t machine, bool is_paused) { machines_[machine].is_paused = is_paused; }
    void wake(int64_t machine) { machines_.wake(machines_[machine]); }
    void drift(int64_t machine, Time drift_ppb) { machines_.drift(machines_[machine], drift_ppb); }
    Time time_of(int64_t machine) { return machines_[machine].clock.read(timers_.now()); }
    // `skip` advances all of a machine's clocks, and `jump` moves only its wall clock.
    void skip(int64_t machine, Time time) { add(machines_[machine].clock.base_reading, time); }
    void jump(int64_t machine, Time step) { add(machines_[machine].wall_origin, step); }

    void run(int64_t machine, std::string input) {
        machines_[machine].input += input;
        machines_.run(machines_[machine]);
    }

    // The network

    // `hash` receives the delivered packets in batches, for the run's hash.
    void open_network(Ref take_handover, Ref hash) {
        take_handover_ = std::move(take_handover);
        connections_.arrivals.hash = std::move(hash);
    }

    void close_network() {
        connections_.close_all();
        for (Wire& wire : wires_) wire.hooks = Ref();
        take_handover_ = Ref();
    }

    // Collect the data that programs have sent. Python handles each handover: a new connection, datagram or option.
    void collect(int64_t machine, Time sent_at) {
        while (take_handover_ && !connections_.collect(sent_at)) call(take_handover_, machine, sent_at);
    }

    // A wire is a one-way link between two machines. If it `is_tapped`, Python sees each delivered packet.
    int64_t add_wire(Ref hooks, std::string label, Ref random, Time min_latency, Time max_latency, bool is_tapped) {
        wires_.push_back({std::move(hooks), label, std::move(random), min_latency, max_latency, is_tapped});
        return wires_.size() - 1;
    }

    void set_faults(int64_t number, bool is_blocked, bool intercepts_departure, bool intercepts_arrival) {
        Wire& wire = wires_.at(number);
        std::tie(wire.is_blocked, wire.intercepts_departure, wire.intercepts_arrival) =
            std::tie(is_blocked, intercepts_departure, intercepts_arrival);
    }

    Time latency(int64_t wire) { return wires_.at(wire).latency(); }
    void record(int64_t wire, std::string datagram) { connections_.arrivals.record(now(), wires_.at(wire), datagram); }

    int64_t count_packets(int64_t wire) { return wires_.at(wire).packets; }

    int64_t count_arrivals() {
        connections_.arrivals.flush();
        return connections_.arrivals.count;
    }

    // Start a handshake. Until it ends, `filler_size` dummy bytes keep the client's socket unwritable.
    void dial(Ref client, Ref server, int64_t filler_size, Time sent_at) {
        End client_end = parse_end(client, true);
        connections_.dial(std::move(client_end), parse_end(server, false), filler_size, sent_at);
    }

    // Each record is an end's number, followed by its socket options.
    void set_options(std::string records) {
        for (size_t at = 0; at < records.size(); at += sizeof(uint32_t) + sizeof(tracer::BenchOptions))
            if (End* end = connections_.find_open(tracer::value_at<uint32_t>(records, at)))
                connections_.set_options(*end, tracer::value_at<tracer::BenchOptions>(records, at + sizeof(uint32_t)));
    }

    void deliver(int64_t wire, int64_t receiver, PacketType type, std::string data, Time sent_at) {
        connections_.deliver(wires_.at(wire), {receiver, type, std::move(data), sent_at});
    }

    // Deliver a control packet that TCP does not retransmit.
    void deliver_signal(int64_t receiver, PacketType type) {
        if (End* end = connections_.find(receiver)) connections_.deliver_signal(*end, type);
    }

    void reset_sender(int64_t receiver) {
        if (End* end = connections_.find(receiver)) connections_.deliver_signal(*end->peer, PacketType::rst);
    }

    // A packet is permanently lost, so its receiver accepts no later data.
    void leave_gap(int64_t receiver) {
        if (End* end = connections_.find(receiver)) end->has_gap = true;
    }

    Time last_contact(int64_t machine, uint32_t host, uint32_t far_host, uint16_t port) {
        return connections_.last_contact({machine, host, {far_host, port}});
    }

    int64_t connection_loss(int64_t machine) { return int64_t(connections_.loss(machines_[machine])); }
    bool is_in_use(uint32_t host, uint16_t port) { return connections_.is_in_use({host, port}); }
    void cut_power(uint32_t host) { connections_.cut_power(host); }
    int64_t count_ends() { return connections_.count(); }

private:
    Timers timers_;
    Requests requests_;
    Machines machines_{timers_, requests_};
    std::deque<Wire> wires_;  // a deque keeps references valid
    Connections connections_{timers_, requests_, machines_};
    Ref take_handover_;

    static void add(Time& time, Time delta) { time = saturate(__int128(time) + delta); }

    // `fields` is a tuple: (number, host, port, descriptor, wire, machine or None).
    End parse_end(PyObject* fields, bool is_client) {
        auto field = [&](int index) { return Value(Ref(PySequence_GetItem(fields, index))); };
        Port port{field(1).as<uint32_t>(), field(2).as<uint16_t>()};
        Machine* machine = field(5).is_none() ? nullptr : &machines_[field(5).as<int64_t>()];
        tracer::Descriptor socket(field(3).as<int>());
        return {field(0).as<int64_t>(), port, std::move(socket), wires_.at(field(4).as<int64_t>()), machine, is_client};
    }
};

}  // namespace bench
