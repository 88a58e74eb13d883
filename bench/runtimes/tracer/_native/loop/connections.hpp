// The TCP connections between traced programs: two ends that send each other packets.
// Each end is a local socket of the bench that is joined to the socket of a program (../calls/connections.hpp).
#pragma once
#include "ends.hpp"

namespace bench {

class Connections : public Ends {
public:
    using Ends::Ends;

    // The tracer has filled the connecting program's socket to make it unwritable. Reading the filler establishes the
    // connection; closing the end before that refuses it.
    void dial(End near, End far, size_t filler, Time sent) {
        near.filler = filler;
        End& end = add(std::move(near), std::move(far));
        watch(end);
        end.timeouts.dialled = sent;
        plan_timeout(end);
        send(end, Flag::syn, sent);
    }

    // Collect the data sent in a slice that ends at time `sent`. Return false as soon as a tracer handover is pending.
    // It must be handled first, because socket options determine the effect of a close.
    bool collect(Time sent) {
        for (std::vector<int64_t> ready; !(ready = ready_ends()).empty();) {
            if (std::count(ready.begin(), ready.end(), handovers)) return false;
            for (int64_t number : ready)
                if (End* end = find_open(number)) serve(*end, sent);
        }
        return true;
    }

    void set_options(End& end, const tracer::BenchOptions& options) {
        end.timeouts.options = options;
        plan_timeout(end);
        flush(end);
    }

    // Deliver a packet that has passed all faults.
    void deliver(Wire& wire, Packet packet) {
        arrivals.record(now(), wire, {reinterpret_cast<char*>(&packet.flag), 1}, packet.data);
        End* end = find(packet.receiver);
        if (wire.is_tapped) notify(wire, "tap", packet, !end || end->drops_data());
        if (end) receive(*end, packet.flag, std::move(packet.data));
    }

    // Deliver a packet of a type that TCP does not retransmit.
    void deliver_signal(End& end, Flag flag) {
        if (flag == Flag::rst) return receive(end, flag, "");
        if (flag == Flag::probe && end.is_closed()) return reset(end, now());
        end.timeouts.hear(now());
        if (flag == Flag::probe) signal(end, Flag::ack);
    }

    // Silently drop a powered-off host's connections to other hosts. Call this after killing its programs.
    void cut_power(uint32_t host) {
        for (End* end : open_ends())
            if (end->port.first == host && end->peer->port.first != host && end->is_orphan()) forget(*end);
        free_ports(host);
    }

    // The source machine, the source host and the destination port.
    using Route = std::tuple<int64_t, uint32_t, Port>;

    // When a connection on this route was last accepted or carried data; -1 if none was.
    Time last_contact(const Route& route) const {
        auto found = last_contacts_.find(route);
        return found == last_contacts_.end() ? -1 : found->second;
    }

private:
    static constexpr Time syn_again = tracer::second;  // if the listener had a full backlog

    std::map<Route, Time> last_contacts_;

    Time now() const { return timers_.now(); }

    void note_contact(const End& end) {
        const End& near = end.dials ? end : *end.peer;
        last_contacts_[{near.machine ? near.machine->number : -1, near.port.first, near.peer->port}] = now();
    }

    template <class... More>
    static Value notify(Wire& wire, const char* hook, const Packet& packet, More... more) {
        std::string_view data = packet.data;
        return call_method(wire.hooks, hook, packet.receiver, to_python(packet.flag), data, packet.sent, more...);
    }

    void wake(End& end) {
        if (end.machine) machines_.wake(*end.machine);
    }

    // Sending

    // Schedule a packet's arrival, preserving the order within its connection.
    void send(End& end, Flag flag, Time sent, std::string data = "") {
        Wire& wire = end.wire;
        Packet packet{end.peer->number, flag, std::move(data), sent};
        Time due = sent;
        if (wire.disturbs) {
            if (Value leaves = notify(wire, "depart", packet); leaves.is_none())
                packet = {packet.receiver, Flag::rst};
            else
                due = leaves.as<Time>();
        }
        Time& latest = end.peer->latest;
        latest = std::max({latest, clamped(__int128(due) + wire.latency()), sent});
        timers_.schedule(latest - now(), [this, &wire, packet = std::move(packet)]() mutable {
            wire.holds ? void(notify(wire, "arrive", packet)) : deliver(wire, std::move(packet));
        });
    }

    void signal(End& end, Flag flag) { call_method(end.wire.hooks, "signal", end.peer->number, to_python(flag)); }

    // Handle an epoll event on the end's socket.
    void serve(End& end, Time sent) {
        if (!end.is_established) return reset(end, sent);  // the program has closed its socket while it dials
        if (end.reads()) read(end, sent);
        flush(end);
    }

    // Takes one packet from the program.
    void read(End& end, Time sent) {
        ssize_t count = recv(*end.socket, block_.data(), block_.size(), 0);
        if (count < 0 && errno == EAGAIN) return;
        if (count < 0 && is_broken()) return reset(end, sent);  // it has closed its socket with unread data
        size_t size = or_raise(count);
        if (!size && end.timeouts.options.resets_at_close && end.is_orphan()) return reset(end, sent);
        if (end.was_stopped) wake(end);
        end.peer->under_way += size;
        end.was_stopped = end.peer->under_way > window;
        end.has_sent_fin = !size;
        if (!size && !end.has_got_fin) end.closed_first = sent;
        end.timeouts.send(size ? size : 1, sent);
        plan_timeout(end);
        send(end, size ? Flag::data : Flag::fin, sent, {block_.data(), size});
    }

    static bool is_broken() { return errno == ECONNRESET || errno == EPIPE; }

    // Receiving

    void receive(End& end, Flag flag, std::string data) {
        if (flag == Flag::syn) {
            call_listener(end);
        } else if (flag == Flag::ack) {
            acknowledged(end);
        } else if (end.is_closed()) {
            if (flag != Flag::rst) reset(end, now());
        } else if (flag == Flag::syn_ack) {
            end_handshake(end);
            establish(end);
            watch(end);
            wake(end);
        } else if (flag == Flag::rst || !end.has_gap) {
            if (flag != Flag::rst) acknowledge(end, data.empty() ? 1 : data.size());
            if (!data.empty()) note_contact(end);
            end.arrived.push_back({flag, std::move(data)});
            flush(end);
        }
    }

    void call_listener(End& end) {
        if (end.is_closed()) return;
        std::string name = requests_.query({Command::listener}, std::to_string(end.number)).output;
        sockaddr_un address{AF_UNIX};
        socklen_t size = offsetof(sockaddr_un, sun_path) + name.copy(address.sun_path, sizeof address.sun_path);
        if (name.empty()) return reset(end, now());
        if (connect(*end.socket, reinterpret_cast<sockaddr*>(&address), size) < 0)
            return errno == EAGAIN ? schedule(end, syn_again, [this](End& end) { call_listener(end); })
                                   : reset(end, now());
        establish(end);
        note_contact(end);
        send(end, Flag::syn_ack, now());
        watch(end);
        wake(end);
    }

    // Tell the connecting program that the handshake is complete.
    void end_handshake(End& end) {
        if (end.is_inline()) return void(call_method(end.machine->hooks, "establish", end.number));
        std::string filler(end.filler, 0);
        or_raise(recv(*end.socket, filler.data(), filler.size(), 0));
    }

    void establish(End& end) {
        end.is_established = true;
        end.timeouts.dialled.reset();
        end.timeouts.hear(now());
        plan_timeout(end);
    }

    // An ACK is sent as a packet only if the wire is blocked. Otherwise it takes effect immediately.
    void acknowledge(End& end, size_t size) {
        end.received += size;
        end.timeouts.hear(now());
        end.wire.is_blocked ? send(end, Flag::ack, now()) : acknowledged(*end.peer);
    }

    void acknowledged(End& end) {
        end.timeouts.acknowledge(end.peer->received, now());
        plan_timeout(end);
    }

    // Pass queued packets to the program while its socket has room.
    void flush(End& end) {
        while (end.writes()) {
            auto& [flag, data] = end.arrived.front();
            if (flag == Flag::data) {
                if (!write(end, data)) break;
            } else if (flag == Flag::fin) {
                end.has_got_fin = true;
                shutdown(*end.socket, SHUT_WR);
                wake(end);
            } else {
                // Without the error, the program sees a refusal, or a broken pipe.
                if (end.is_established && !end.has_got_fin) give_error(end, ECONNRESET);
                reset(end, now());
                wake(end);
            }
            end.arrived.pop_front();
        }
        if (end.has_got_fin && end.has_sent_fin && !end.is_closed()) {
            if (end.closed_first) keep_port(end);
            close(end);
        }
        watch(end);
        watch(*end.peer);
    }

    // Write as much as fits, leave the rest in `data`, and return whether everything was consumed.
    bool write(End& end, std::string& data) {
        ssize_t count = ::send(*end.socket, data.data(), data.size(), MSG_NOSIGNAL);
        if (count < 0 && errno == EAGAIN) return data.empty();
        if (count < 0 && is_broken()) {
            if (end.is_orphan()) reset(end, now());
            count = data.size();  // a program that has only shut down its reading may still write
        }
        end.under_way -= or_raise(count);
        wake(end);
        return data.erase(0, count).empty();
    }

    // Ending

    // The program gets the error once the end is closed.
    void give_error(End& end, int error) {
        if (end.is_inline()) return void(call_method(end.machine->hooks, "fail", end.number, int64_t{error}));
        requests_.query({Command::reset}, std::to_string(end.number) + '\0' + std::to_string(error) + '\0');
    }

    // Close this end immediately, and send RST to the peer.
    void reset(End& end, Time sent) {
        close(end);
        if (!end.peer->is_closed()) send(end, Flag::rst, sent);
    }

    // Drop the connection silently. The peer is reset once one of its packets arrives.
    void forget(End& end) {
        close(end);
        call_method(end.wire.hooks, "lose_unsent", end.peer->number);
        if (end.peer->timeouts.awaits_acknowledgement()) send(*end.peer, Flag::data, now());  // its retransmissions
    }

    void plan_timeout(End& end) {
        Time due = end.is_closed() ? never : end.timeouts.due();
        if (due >= end.rings) return;
        end.rings = due;
        schedule(end, std::max<Time>(0, due - now()), [this, due](End& end) {
            if (end.rings == due) ring(end);
        });
    }

    void ring(End& end) {
        end.rings = never;
        if (end.is_closed() || end.timeouts.due() > now()) return plan_timeout(end);
        if (end.timeouts.gives_up(now())) {
            give_error(end, ETIMEDOUT);
            forget(end);
            signal(end, Flag::rst);
            wake(end);
        } else {
            end.timeouts.probe(now());
            signal(end, Flag::probe);
            plan_timeout(end);
        }
    }
};

}  // namespace bench
