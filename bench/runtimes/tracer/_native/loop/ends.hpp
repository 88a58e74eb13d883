// The ends of all connections of a run, their sockets and their ports. connections.hpp moves their packets.
// An *end* simulates one side of a TCP connection. It exchanges data with its program through a Unix socket.
#pragma once
#include <sys/epoll.h>
#include <sys/un.h>

#include "machines.hpp"
#include "timeouts.hpp"
#include "wires.hpp"

namespace bench {

using Port = std::pair<uint32_t, uint16_t>;  // a host's address, and a port there

constexpr size_t max_packet_size = 1 << 16;
constexpr size_t window_size = 4 << 20;          // the bytes in flight per direction before the sender blocks
constexpr Time time_wait = 60 * tracer::second;  // how long the end that closes first keeps its port

struct End {
    int64_t number;  // its id in the tracer and in Python
    Port port;
    tracer::Descriptor socket;
    Wire& wire;        // the one-way link to the peer's machine
    Machine* machine;  // runs its program; none for an address outside the run
    bool is_client;
    size_t filler_size = 0;  // the bytes that keep the program's socket unwritable until the handshake ends
    End* peer = nullptr;

    bool is_established = false, has_sent_fin = false, has_received_fin = false;
    bool has_gap = false;                 // an incoming packet was permanently lost, so later data must be dropped
    bool was_window_full = false;         // the program may be waiting because the window was full
    std::optional<Time> active_close_at;  // when it sent FIN, if it did so before receiving one
    Time last_arrival = 0;                // the arrival time of the latest incoming packet
    size_t bytes_in_flight = 0;           // incoming bytes not yet passed to its program
    uint64_t received = 0;                // the bytes that have arrived; a FIN counts as one

    std::deque<std::pair<PacketType, std::string>> receive_queue;  // packets not yet written to the program's socket
    uint32_t events = 0;                                           // the registered epoll events
    Timeouts timeouts;
    Time timeout_at = never;  // the time of the next timeout check

    bool is_closed() const { return !socket; }
    bool is_inline() const { return machine && machine->is_inline; }  // Its client runs in the bench's process.

    // Whether its program has closed the socket. A server end's socket is unconnected until it is established, and
    // poll reports that as a hangup too.
    bool is_orphan() const { return (is_client || is_established) && socket.has_hangup_or_error(); }

    // Whether data that arrives now cannot reach a program.
    bool drops_data() const { return is_closed() || has_gap || (has_sent_fin && is_orphan()); }

    // Linux drops an orphaned socket whose peer has not closed within the TIME_WAIT duration.
    bool keeps_port(Time now) const {
        return is_established && !(active_close_at && now > *active_close_at + time_wait && is_orphan());
    }

    bool can_read() const { return is_established && !has_sent_fin && peer->bytes_in_flight <= window_size; }

    // Data is buffered here until it reaches SO_RCVLOWAT, because a Unix socket would become readable earlier.
    bool can_write() const {
        if (receive_queue.empty() || is_closed()) return false;
        size_t low_water = std::min<size_t>(timeouts.options.low_water, max_packet_size), size = 0;
        // 1 is the default, which needs no buffering. After a FIN or RST, no more data will come.
        if (low_water == 1 || receive_queue.back().first != PacketType::data) return true;
        int unread = 0;
        or_raise(ioctl(*socket, TIOCOUTQ, &unread));
        for (auto& [type, data] : receive_queue) size += data.size();
        return unread || size >= low_water;  // With unread data, the program's socket is readable already.
    }

    uint32_t wanted_events() const {
        if (is_closed()) return 0;
        if (is_client && !is_established) return EPOLLHUP;  // The program may give up while connecting.
        return (can_read() ? EPOLLIN : 0u) | (can_write() ? EPOLLOUT : 0u);
    }
};

class Ends {
public:
    Arrivals arrivals;  // counts the delivered packets, and adds them to the run's hash

    Ends(Timers& timers, Requests& requests, Machines& machines)
        : timers_(timers), requests_(requests), machines_(machines), epoll_(or_raise(epoll_create1(EPOLL_CLOEXEC))) {
        epoll_event event{EPOLLIN, {.u64 = uint64_t(handover_key)}};
        or_raise(epoll_ctl(*epoll_, EPOLL_CTL_ADD, requests.socket(), &event));
    }

    // Return null if both ends of the connection were closed and freed. A packet then has no effect.
    End* find(int64_t number) {
        auto found = ends_.find(number);
        return found == ends_.end() ? nullptr : &found->second;
    }

    End* find_open(int64_t number) {
        End* end = find(number);
        return end && !end->is_closed() ? end : nullptr;
    }

    size_t count() const { return ends_.size(); }

    // Whether a connection has this port, so that a socket without SO_REUSEADDR cannot be bound to it.
    bool is_in_use(Port port) {
        if (auto found = time_wait_until_.find(port); found != time_wait_until_.end() && timers_.now() < found->second)
            return true;
        for (End* end : open_ends())
            if (end->port == port && end->keeps_port(timers_.now())) return true;
        return false;
    }

    // Frees the connections that are closed at both ends. No caller may be working on an end.
    void sweep() {
        for (; !finished_.empty(); finished_.pop_back()) ends_.erase(finished_.back());
    }

    void close_all() {
        for (auto& [number, end] : ends_) end.socket = {};
        epoll_ = {};
    }

protected:
    static constexpr int64_t handover_key = -1;  // the epoll key of the socket on which the tracer sends connections

    Timers& timers_;
    Requests& requests_;
    Machines& machines_;
    std::vector<char> buffer_ = std::vector<char>(max_packet_size);

    // Returns the first end.
    End& add(End one, End other) {
        End& client = ends_.emplace(one.number, std::move(one)).first->second;
        End& server = ends_.emplace(other.number, std::move(other)).first->second;
        client.peer = &server;
        server.peer = &client;
        for (End* end : {&client, &server}) or_raise(fcntl(*end->socket, F_SETFL, O_NONBLOCK));
        return client;
    }

    std::vector<End*> open_ends() {
        std::vector<End*> open;
        for (auto& [number, end] : ends_)
            if (!end.is_closed()) open.push_back(&end);
        return open;
    }

    std::vector<int64_t> ready_ends() const {
        epoll_event events[1023];  // one batch; the caller repeats until no end is ready
        std::vector<int64_t> numbers(or_raise(epoll_wait(*epoll_, events, std::size(events), 0)));
        for (size_t at = 0; at < numbers.size(); at++) numbers[at] = events[at].data.u64;
        return numbers;
    }

    // Schedule an action on the end. It is skipped if the end is freed first.
    template <class Action>
    void schedule(End& end, Time delay, Action action) {
        timers_.schedule(delay, [this, number = end.number, action] {
            if (End* end = find(number)) action(*end);
        });
    }

    // Tells epoll what the end waits for now.
    void update_epoll(End& end) { update_epoll(end, end.wanted_events()); }

    void close(End& end) {
        if (end.is_closed()) return;
        update_epoll(end, 0);
        end.socket = {};
        if (end.peer->is_closed()) finished_.insert(finished_.end(), {end.number, end.peer->number});
        if (end.is_client && !end.peer->is_established) close(*end.peer);  // the listener will never know of it
    }

    void enter_time_wait(const End& end) { time_wait_until_[end.port] = timers_.now() + time_wait; }

    void free_ports(uint32_t host) {
        time_wait_until_.erase(time_wait_until_.lower_bound({host, 0}),
                               time_wait_until_.upper_bound({host, UINT16_MAX}));
    }

private:
    tracer::Descriptor epoll_;
    std::map<int64_t, End> ends_;  // by number, and thus in creation order
    std::vector<int64_t> finished_;
    std::map<Port, Time> time_wait_until_;  // when each port leaves TIME_WAIT

    void update_epoll(End& end, uint32_t events) {
        if (events == end.events) return;
        epoll_event event{events, {.u64 = uint64_t(end.number)}};
        int operation = !events ? EPOLL_CTL_DEL : end.events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
        or_raise(epoll_ctl(*epoll_, operation, *end.socket, &event));
        end.events = events;
    }
};

}  // namespace bench
