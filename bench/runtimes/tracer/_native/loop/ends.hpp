// The ends of all connections of a run, their sockets and their ports. connections.hpp moves their packets.
#pragma once
#include <sys/epoll.h>
#include <sys/un.h>

#include "machines.hpp"
#include "timeouts.hpp"
#include "wires.hpp"

namespace bench {

using Port = std::pair<uint32_t, uint16_t>;  // a host's address, and a port there

constexpr size_t largest_packet = 1 << 16;
constexpr size_t window = 4 << 20;               // the bytes in flight per direction before the sender blocks
constexpr Time time_wait = 60 * tracer::second;  // how long the end that closes first keeps its port

struct End {
    int64_t number;  // its id in the tracer and in Python
    Port port;
    tracer::Descriptor socket;
    Wire& wire;        // leads to the peer
    Machine* machine;  // runs its program; none for an address outside the run
    bool dials;
    size_t filler = 0;
    End* peer = nullptr;

    bool is_established = false, has_sent_fin = false, has_got_fin = false;
    bool has_gap = false;              // an incoming packet was permanently lost, so later data must be dropped
    bool was_stopped = false;          // the program may be waiting because the window was full
    std::optional<Time> closed_first;  // when it sent FIN, if it did so before receiving one
    Time latest = 0;                   // the arrival time of the latest incoming packet
    size_t under_way = 0;              // incoming bytes not yet passed to its program
    uint64_t received = 0;             // the bytes that have arrived; a FIN counts as one
    std::deque<std::pair<Flag, std::string>> arrived;  // the packets that the program's socket has not taken yet
    uint32_t events = 0;                               // the registered epoll events
    Timeouts timeouts;
    Time rings = never;  // the time of the next timeout check

    bool is_closed() const { return !socket; }
    bool is_inline() const { return machine && machine->is_inline; }

    // Whether its program has closed the socket.
    bool is_orphan() const { return (dials || is_established) && socket.is_ready(0); }

    // Whether data that arrives now cannot reach a program.
    bool drops_data() const { return is_closed() || has_gap || (has_sent_fin && is_orphan()); }

    // Linux drops an orphaned socket whose peer has not closed within the TIME_WAIT duration.
    bool keeps_port(Time now) const {
        return is_established && !(closed_first && now > *closed_first + time_wait && is_orphan());
    }

    bool reads() const { return is_established && !has_sent_fin && peer->under_way <= window; }

    // Data is buffered here until it reaches SO_RCVLOWAT, because a Unix socket would become readable earlier.
    bool writes() const {
        if (arrived.empty() || is_closed()) return false;
        size_t least = std::min<size_t>(timeouts.options.low_water, largest_packet), size = 0;
        if (least == 1 || arrived.back().first != Flag::data) return true;
        int unread = 0;
        or_raise(ioctl(*socket, TIOCOUTQ, &unread));
        for (auto& [flag, data] : arrived) size += data.size();
        return unread || size >= least;
    }

    uint32_t awaited() const {
        if (is_closed()) return 0;
        if (dials && !is_established) return EPOLLHUP;
        return (reads() ? EPOLLIN : 0u) | (writes() ? EPOLLOUT : 0u);
    }
};

class Ends {
public:
    Arrivals arrivals;

    Ends(Timers& timers, Requests& requests, Machines& machines)
        : timers_(timers), requests_(requests), machines_(machines), poll_(or_raise(epoll_create1(EPOLL_CLOEXEC))) {
        epoll_event event{EPOLLIN, {.u64 = uint64_t(handovers)}};
        or_raise(epoll_ctl(*poll_, EPOLL_CTL_ADD, requests.socket(), &event));
    }

    // Return null if both ends of the connection were closed and freed. A packet then has no effect.
    End* find(int64_t number) {
        auto found = all_.find(number);
        return found == all_.end() ? nullptr : &found->second;
    }

    End* find_open(int64_t number) {
        End* end = find(number);
        return end && !end->is_closed() ? end : nullptr;
    }

    size_t count() const { return all_.size(); }

    // Whether a connection has this port, so that a socket without SO_REUSEADDR cannot be bound to it.
    bool is_in_use(Port port) {
        if (auto kept = kept_ports_.find(port); kept != kept_ports_.end() && timers_.now() < kept->second) return true;
        for (End* end : open_ends())
            if (end->port == port && end->keeps_port(timers_.now())) return true;
        return false;
    }

    // Frees the connections that are closed at both ends. No caller may be working on an end.
    void sweep() {
        for (; !finished_.empty(); finished_.pop_back()) all_.erase(finished_.back());
    }

    void close_all() {
        for (auto& [number, end] : all_) end.socket = {};
        poll_ = {};
    }

protected:
    static constexpr int64_t handovers = -1;  // the epoll key of the tracer's socket

    Timers& timers_;
    Requests& requests_;
    Machines& machines_;
    std::vector<char> block_ = std::vector<char>(largest_packet);

    // Returns the first end.
    End& add(End one, End other) {
        End& near = all_.emplace(one.number, std::move(one)).first->second;
        End& far = all_.emplace(other.number, std::move(other)).first->second;
        near.peer = &far;
        far.peer = &near;
        for (End* end : {&near, &far}) or_raise(fcntl(*end->socket, F_SETFL, O_NONBLOCK));
        return near;
    }

    std::vector<End*> open_ends() {
        std::vector<End*> open;
        for (auto& [number, end] : all_)
            if (!end.is_closed()) open.push_back(&end);
        return open;
    }

    std::vector<int64_t> ready_ends() const {
        epoll_event events[1023];
        std::vector<int64_t> numbers(or_raise(epoll_wait(*poll_, events, std::size(events), 0)));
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
    void watch(End& end) { watch(end, end.awaited()); }

    void close(End& end) {
        if (end.is_closed()) return;
        watch(end, 0);
        end.socket = {};
        if (end.peer->is_closed()) finished_.insert(finished_.end(), {end.number, end.peer->number});
        if (end.dials && !end.peer->is_established) close(*end.peer);  // the listener will never know of it
    }

    void keep_port(const End& end) { kept_ports_[end.port] = timers_.now() + time_wait; }

    void free_ports(uint32_t host) {
        kept_ports_.erase(kept_ports_.lower_bound({host, 0}), kept_ports_.upper_bound({host, UINT16_MAX}));
    }

private:
    tracer::Descriptor poll_;
    std::map<int64_t, End> all_;  // by number, and thus in creation order
    std::vector<int64_t> finished_;
    std::map<Port, Time> kept_ports_;  // when each port leaves TIME_WAIT

    void watch(End& end, uint32_t events) {
        if (events == end.events) return;
        epoll_event event{events, {.u64 = uint64_t(end.number)}};
        int change = !events ? EPOLL_CTL_DEL : end.events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
        or_raise(epoll_ctl(*poll_, change, *end.socket, &event));
        end.events = events;
    }
};

}  // namespace bench
