// The TCP connections between traced programs: two ends that send each other packets.
// Each end is a Unix socket of the bench that is connected to the socket of a program (../calls/connections.hpp).
//
// A *wire* is a one-way link between machines, whose Python `hooks` apply faults. An *orphan* is an end whose program
// has closed its socket. A `Port` is a pair of a host address and a port number.
#pragma once
#include "ends.hpp"

namespace bench {

// The values of `ConnectionLoss` in ../../../crashes/connection_loss.py.
enum class ConnectionLoss { none, earlier, current };

class Connections : public Ends {
public:
    using Ends::Ends;

    // The tracer has filled the connecting program's socket to make it unwritable. Reading the filler establishes the
    // connection; closing the end before that refuses it.
    void dial(End client, End server, size_t filler_size, Time sent_at) {
        client.filler_size = filler_size;
        End& end = add(std::move(client), std::move(server));
        update_epoll(end);
        end.timeouts.connect_started = sent_at;
        schedule_timeout(end);
        send(end, PacketType::syn, sent_at);
    }

    // Collect the data that programs have sent by `sent_at`. Return false as soon as a message from the tracer is
    // pending. It must be handled first, because socket options determine the effect of a close.
    bool collect(Time sent_at) {
        for (std::vector<int64_t> ready; !(ready = ready_ends()).empty();) {
            if (std::count(ready.begin(), ready.end(), handover_key)) return false;
            for (int64_t number : ready)
                if (End* end = find_open(number)) on_socket_event(*end, sent_at);
        }
        return true;
    }

    void set_options(End& end, const tracer::BenchOptions& options) {
        end.timeouts.options = options;
        schedule_timeout(end);
        flush(end);
    }

    // Deliver a packet that has passed all faults.
    void deliver(Wire& wire, Packet packet) {
        arrivals.record(now(), wire, {reinterpret_cast<char*>(&packet.type), 1}, packet.data);  // for the run's hash
        End* end = find(packet.receiver);
        // Python observes the packets of a tapped wire, and whether each is dropped.
        if (wire.is_tapped) notify(wire, "tap", packet, !end || end->drops_data());
        if (end) receive(*end, packet.type, std::move(packet.data));
    }

    // Deliver a packet of a type that TCP does not retransmit.
    void deliver_signal(End& end, PacketType type) {
        if (type == PacketType::rst) return receive(end, type, "");
        if (type == PacketType::probe && end.is_closed()) return reset(end, now());
        end.timeouts.on_peer_activity(now());
        if (type == PacketType::probe) send_control(end, PacketType::ack);
    }

    // Silently drop a powered-off host's connections to other hosts. Call this after killing its programs.
    void cut_power(uint32_t host) {
        for (End* end : open_ends())
            if (end->port.first == host && end->peer->port.first != host && end->is_orphan()) drop_silently(*end);
        free_ports(host);
    }

    // The source machine, the source host and the destination port.
    using Route = std::tuple<int64_t, uint32_t, Port>;

    // When a connection on this route was last accepted or carried data; -1 if none was.
    Time last_contact(const Route& route) const {
        auto found = last_contacts_.find(route);
        return found == last_contacts_.end() ? -1 : found->second;
    }

    // Whether a lost connection can explain an error that the machine's programs log now.
    ConnectionLoss loss(const Machine& machine) {
        const ConnectionEnds& ends = machine.connection_ends;
        if (ends.has_broken || is_recent(ends.closed_at) || is_recent(ends.refused_at)) return ConnectionLoss::current;
        for (End* end : open_ends()) {
            if (end->machine != &machine || !end->is_established || end->has_sent_fin) continue;
            // A program may read a FIN at any later time. An orphan was closed in the slice that has just ended.
            if (end->has_received_fin || (end->is_orphan() && !is_serving(*end))) return ConnectionLoss::current;
        }
        return ends.refused_at ? ConnectionLoss::earlier : ConnectionLoss::none;
    }

private:
    static constexpr Time syn_retry_delay = tracer::second;      // if the listener had a full backlog
    static constexpr Time reaction_time = tracer::second / 100;  // from the end of a connection to the logged error

    std::map<Route, Time> last_contacts_;

    Time now() const { return timers_.now(); }

    bool is_recent(std::optional<Time> time) const { return time && now() - *time < reaction_time; }

    // Whether a request has just arrived. Its handler closes the connection after any error, which explains nothing.
    bool is_serving(const End& end) const { return !end.is_client && is_recent(end.last_arrival); }

    // Record a FIN or RST that is about to reach the end's program.
    void note_end(const End& end, PacketType type) {
        if (!end.machine || end.is_orphan()) return;
        ConnectionEnds& ends = end.machine->connection_ends;
        (end.is_established ? ends.closed_at : ends.refused_at) = now();
        bool is_peer_down = end.peer->machine && !end.peer->machine->is_up;
        if (end.is_established && (type == PacketType::rst || is_peer_down)) ends.has_broken = true;
    }

    void note_contact(const End& end) {
        const End& client = end.is_client ? end : *end.peer;
        last_contacts_[{client.machine ? client.machine->number : -1, client.port.first, client.peer->port}] = now();
    }

    template <class... More>
    static Value notify(Wire& wire, const char* hook, const Packet& packet, More... more) {
        std::string_view data = packet.data;
        return call_method(wire.hooks, hook, packet.receiver, to_python(packet.type), data, packet.sent_at, more...);
    }

    void wake(End& end) {
        if (end.machine) machines_.wake(*end.machine);
    }

    // Sending

    // Schedule a packet's arrival, preserving the order within its connection.
    void send(End& end, PacketType type, Time sent_at, std::string data = "") {
        Wire& wire = end.wire;
        Packet packet{end.peer->number, type, std::move(data), sent_at};
        Time due = sent_at;
        if (wire.intercepts_departure) {
            // Python's fault hook returns the departure time, or None to reset the connection.
            if (Value departure = notify(wire, "depart", packet); departure.is_none())
                packet = {packet.receiver, PacketType::rst};
            else
                due = departure.as<Time>();
        }
        Time& last_arrival = end.peer->last_arrival;
        last_arrival = std::max({last_arrival, saturate(__int128(due) + wire.latency()), sent_at});
        timers_.schedule(last_arrival - now(), [this, &wire, packet = std::move(packet)]() mutable {
            wire.intercepts_arrival ? void(notify(wire, "arrive", packet)) : deliver(wire, std::move(packet));
        });
    }

    // Send a probe, ACK or RST that is not retransmitted. Python calls `deliver_signal` unless it is lost.
    void send_control(End& end, PacketType type) {
        call_method(end.wire.hooks, "signal", end.peer->number, to_python(type));
    }

    // Handle an epoll event on the end's socket.
    void on_socket_event(End& end, Time sent_at) {
        if (!end.is_established) return reset(end, sent_at);  // The program closed its socket while connecting.
        if (end.can_read()) read(end, sent_at);
        flush(end);
    }

    // Takes one packet from the program.
    void read(End& end, Time sent_at) {
        ssize_t count = recv(*end.socket, buffer_.data(), buffer_.size(), 0);
        if (count < 0 && errno == EAGAIN) return;
        if (count <= 0 && end.machine && (end.has_received_fin || !is_serving(end)))
            end.machine->connection_ends.closed_at = sent_at;
        if (count < 0 && is_reset_errno()) return reset(end, sent_at);  // it has closed its socket with unread data
        size_t size = or_raise(count);  // 0 is EOF, which becomes a FIN, or an RST with a zero SO_LINGER
        if (!size && end.timeouts.options.resets_at_close && end.is_orphan()) return reset(end, sent_at);
        if (end.was_window_full) wake(end);  // The read has made room for a blocked writer.
        end.peer->bytes_in_flight += size;
        end.was_window_full = end.peer->bytes_in_flight > window_size;
        end.has_sent_fin = !size;
        if (!size && !end.has_received_fin) end.active_close_at = sent_at;
        end.timeouts.send(size ? size : 1, sent_at);  // A FIN counts as one byte.
        schedule_timeout(end);
        send(end, size ? PacketType::data : PacketType::fin, sent_at, {buffer_.data(), size});
    }

    static bool is_reset_errno() { return errno == ECONNRESET || errno == EPIPE; }

    // Receiving

    void receive(End& end, PacketType type, std::string data) {
        if (type == PacketType::syn) {
            connect_to_listener(end);
        } else if (type == PacketType::ack) {
            on_ack(end);
        } else if (end.is_closed()) {
            if (type != PacketType::rst) reset(end, now());
        } else if (type == PacketType::syn_ack) {
            complete_handshake(end);
            establish(end);
            update_epoll(end);
            wake(end);
        } else if (type == PacketType::rst || !end.has_gap) {  // After a permanently lost packet, only RST counts.
            if (type != PacketType::rst) acknowledge(end, data.empty() ? 1 : data.size());
            if (!data.empty()) note_contact(end);
            end.receive_queue.push_back({type, std::move(data)});
            flush(end);
        }
    }

    void connect_to_listener(End& end) {
        if (end.is_closed()) return;
        std::string name = requests_.query({Command::listener}, std::to_string(end.number)).output;
        sockaddr_un address{AF_UNIX};
        socklen_t size = offsetof(sockaddr_un, sun_path) + name.copy(address.sun_path, sizeof address.sun_path);
        if (name.empty()) return reset(end, now());
        if (connect(*end.socket, reinterpret_cast<sockaddr*>(&address), size) < 0)
            return errno == EAGAIN ? schedule(end, syn_retry_delay, [this](End& end) { connect_to_listener(end); })
                                   : reset(end, now());
        establish(end);
        note_contact(end);
        send(end, PacketType::syn_ack, now());
        update_epoll(end);
        wake(end);
    }

    // Tell the connecting program that the handshake is complete.
    void complete_handshake(End& end) {
        // An inline client runs in the bench's own process, and has no filler.
        if (end.is_inline()) return void(call_method(end.machine->hooks, "establish", end.number));
        std::string filler(end.filler_size, 0);
        or_raise(recv(*end.socket, filler.data(), filler.size(), 0));
    }

    void establish(End& end) {
        end.is_established = true;
        end.timeouts.connect_started.reset();
        end.timeouts.on_peer_activity(now());
        schedule_timeout(end);
    }

    // An ACK is sent as a packet only if the wire is blocked. Otherwise it takes effect immediately.
    void acknowledge(End& end, size_t size) {
        end.received += size;
        end.timeouts.on_peer_activity(now());
        end.wire.is_blocked ? send(end, PacketType::ack, now()) : on_ack(*end.peer);
    }

    void on_ack(End& end) {
        end.timeouts.acknowledge(end.peer->received, now());
        schedule_timeout(end);
    }

    // Pass queued packets to the program while its socket has room.
    void flush(End& end) {
        while (end.can_write()) {
            auto& [type, data] = end.receive_queue.front();
            if (type != PacketType::data) note_end(end, type);
            if (type == PacketType::data) {
                if (!write(end, data)) break;
            } else if (type == PacketType::fin) {
                end.has_received_fin = true;
                shutdown(*end.socket, SHUT_WR);
                wake(end);
            } else {
                // RST. If no error is reported, the program sees a refusal, or a broken pipe.
                if (end.is_established && !end.has_received_fin) report_error(end, ECONNRESET);
                reset(end, now());
                wake(end);
            }
            end.receive_queue.pop_front();
        }
        if (end.has_received_fin && end.has_sent_fin && !end.is_closed()) {
            if (end.active_close_at) enter_time_wait(end);
            close(end);
        }
        update_epoll(end);
        update_epoll(*end.peer);
    }

    // Write as much as fits, leave the rest in `data`, and return whether everything was consumed.
    bool write(End& end, std::string& data) {
        ssize_t count = ::send(*end.socket, data.data(), data.size(), MSG_NOSIGNAL);
        if (count < 0 && errno == EAGAIN) return data.empty();
        if (count < 0 && is_reset_errno()) {
            if (end.is_orphan()) reset(end, now());
            count = data.size();  // a program that has only shut down its reading may still write
        }
        end.bytes_in_flight -= or_raise(count);
        wake(end);
        return data.erase(0, count).empty();
    }

    // Ending

    // The program gets the error once the end is closed.
    void report_error(End& end, int error) {
        if (end.is_inline()) return void(call_method(end.machine->hooks, "fail", end.number, int64_t{error}));
        requests_.query({Command::reset}, std::to_string(end.number) + '\0' + std::to_string(error) + '\0');
    }

    // Close this end immediately, and send RST to the peer.
    void reset(End& end, Time sent_at) {
        close(end);
        if (!end.peer->is_closed()) send(end, PacketType::rst, sent_at);
    }

    // Drop the connection silently. The peer is reset once one of its packets arrives.
    void drop_silently(End& end) {
        close(end);
        call_method(end.wire.hooks, "lose_unsent", end.peer->number);
        // An empty packet stands for the peer's retransmissions.
        if (end.peer->timeouts.awaits_acknowledgement()) send(*end.peer, PacketType::data, now());
    }

    // Timers cannot be cancelled, so one that no longer matches `timeout_at` does nothing.
    void schedule_timeout(End& end) {
        Time due = end.is_closed() ? never : end.timeouts.due();
        if (due >= end.timeout_at) return;
        end.timeout_at = due;
        schedule(end, std::max<Time>(0, due - now()), [this, due](End& end) {
            if (end.timeout_at == due) on_timeout(end);
        });
    }

    void on_timeout(End& end) {
        end.timeout_at = never;
        if (end.is_closed() || end.timeouts.due() > now()) return schedule_timeout(end);
        if (end.timeouts.should_abort(now())) {
            note_end(end, PacketType::rst);
            report_error(end, ETIMEDOUT);
            drop_silently(end);
            send_control(end, PacketType::rst);
            wake(end);
        } else {
            end.timeouts.probe(now());
            send_control(end, PacketType::probe);
            schedule_timeout(end);
        }
    }
};

}  // namespace bench
