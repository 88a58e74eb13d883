// Decides when each machine runs its next slice, and runs it. ../../machine.py starts and ends the programs.
// A slice is one period in which a machine runs. It ends early at a *disk event*, such as the start of a sync, at
// which Python may inject a fault.
#pragma once
#include <deque>

#include "requests.hpp"
#include "timers.hpp"

namespace bench {

// A machine's monotonic clock, which gains `drift_ppb` parts per billion. It rounds as ../../../nodes/clock.py does.
struct Clock {
    static constexpr Time billion = tracer::second;

    Time base_time, base_reading, drift_ppb = 0;

    Time read(Time now) const {
        Time elapsed = now - base_time;
        return saturate(__int128(base_reading) + elapsed + floor_divide(__int128(elapsed) * drift_ppb, billion));
    }

    // The simulation time until this clock reads `time`, given that it reads `current` now.
    Time delay(Time time, Time current) const {
        // Negating twice rounds up, so that the clock has reached `time` after the delay.
        return time <= current ? 0 : saturate(-floor_divide((__int128(current) - time) * billion, billion + drift_ppb));
    }

    static __int128 floor_divide(__int128 dividend, Time divisor) {
        return dividend / divisor - (dividend % divisor < 0);
    }
};

// How a machine's connections have ended since its programs started. Times are the simulation's.
struct ConnectionEnds {
    bool has_broken = false;  // one was reset or timed out, or its peer was killed
    std::optional<Time> closed_at, refused_at;
};

// Time fields are on the machine's clock.
struct Machine {
    int64_t number;
    Ref hooks;  // `MachineHooks` in ../_tracer.pyi
    bool is_on_network;
    Clock clock;
    Time wall_origin;                   // its wall clock's value at time 0
    bool reports_all = !is_on_network;  // whether Python is notified of every slice, or only of notable ones
    int watched_fd = -1;                // if this descriptor is readable at the end of a slice, `on_readable` is called
    Ref on_readable;

    bool is_inline = false;  // it runs Python clients in this process, instead of a traced program
    bool is_up = false, is_paused = false;
    uint64_t starts = 0;
    int64_t slices = 0;
    std::string input;
    Time busy_until = 0;              // when its last slice ends, or its programs begin
    std::optional<Time> wake_at;      // when its next slice is scheduled
    bool awaits_disk_event = false;   // its last slice ends at a disk event that is still in the future
    bool has_deferred_slice = false;  // a slice was deferred until that event
    ConnectionEnds connection_ends;
};

class Machines {
public:
    // Collects the data that a networked machine has sent. It is called after each slice, with the slice's end time.
    std::function<void(Machine&, Time)> collect;
    // Set after a callback that Python may be waiting for, so that the event loop returns to Python.
    bool should_return = false;

    Machines(Timers& timers, Requests& requests) : timers_(timers), requests_(requests) {}

    Machine& add(Ref hooks, bool is_on_network, Time wall_origin) {
        Clock clock{timers_.now(), timers_.now()};
        return machines_.emplace_back(
            Machine{int64_t(machines_.size()), std::move(hooks), is_on_network, clock, wall_origin});
    }

    Machine& operator[](int64_t number) { return machines_.at(number); }

    // A program has been prepared, and begins after `start_delay`.
    void start(Machine& machine, Time start_delay) {
        machine.is_up = true;
        machine.connection_ends = {};
        machine.starts++;
        machine.busy_until = time_of(machine) + start_delay;
    }

    void kill(Machine& machine) {
        machine.is_up = machine.is_paused = machine.awaits_disk_event = false;
        machine.wake_at.reset();
        machine.input.clear();
    }

    void drift(Machine& machine, Time drift_ppb) {
        if (drift_ppb <= -Clock::billion) throw std::invalid_argument("a clock cannot stand still");
        machine.clock = {timers_.now(), time_of(machine), drift_ppb};
    }

    // Schedule a slice as soon as possible.
    void wake(Machine& machine) {
        Time current = time_of(machine);
        schedule(machine, std::max(current, machine.busy_until), current);
    }

    // Run one slice, and schedule the next. Its effects must not reach other machines before it ends.
    void run(Machine& machine) {
        machine.wake_at.reset();
        if (!machine.is_up || machine.is_paused) return;
        if (machine.is_inline) return run_inline(machine);
        if (machine.awaits_disk_event) {  // that event may trigger a kill
            machine.has_deferred_slice = true;
            return;
        }
        Time current = time_of(machine);
        bool had_file_query = false;
        Time begin = std::max(current, machine.busy_until);
        tracer::Request request{Command::advance, machine.number, 0, begin, machine.wall_origin};
        // During the slice, the tracer may ask Python questions. A "file" query offers a crash point at a file change.
        auto on_query = [&](std::string_view query, Time time) {
            had_file_query |= query.substr(0, query.find('\0')) == "file";
            Time delay = machine.clock.delay(time, current);
            return call_method(machine.hooks, "on_query", query, time, delay).as<std::string>();
        };
        Reply reply = requests_.query(request, std::exchange(machine.input, {}), on_query);
        machine.busy_until = reply.time;
        machine.slices++;
        Time duration = machine.clock.delay(reply.time, current);
        if (machine.reports_all || had_file_query || is_notable(reply))
            notify(machine, "end_slice", reply.fields(), duration);
        if (machine.watched_fd >= 0) timers_.schedule(duration, [this, &machine] { poll_watched(machine); });
        if (machine.is_on_network) collect(machine, timers_.now() + duration);
        wake_others(reply.woken, duration);
        if (reply.slice_end != SliceEnd::none) await_disk_event(machine, reply.slice_end, duration);
        if (reply.next != never) schedule(machine, reply.next, current);
    }

    void close() {
        for (Machine& machine : machines_) {
            kill(machine);
            machine.hooks = Ref();
            machine.on_readable = Ref();
        }
    }

private:
    Timers& timers_;
    Requests& requests_;
    std::deque<Machine> machines_;  // a deque keeps references valid

    // The slice takes some time, so that a client whose requests fail at once cannot stop the clock.
    void run_inline(Machine& machine) {
        machine.busy_until = timers_.now() + 5 * tracer::microsecond;
        Time next = call_method(machine.hooks, "run").as<Time>();
        should_return = true;
        collect(machine, machine.busy_until);
        if (next != never) schedule(machine, next, timers_.now());
    }

    static bool is_notable(const Reply& reply) {
        return reply.status >= 0 || reply.slice_end != SliceEnd::none || reply.was_preempted || reply.has_written ||
               reply.bug_signal || !reply.warnings.empty();
    }

    Time time_of(const Machine& machine) const { return machine.clock.read(timers_.now()); }

    template <class... Arguments>
    void notify(Machine& machine, const char* hook, Arguments&&... arguments) {
        call_method(machine.hooks, hook, std::forward<Arguments>(arguments)...);
        should_return = true;
    }

    void schedule(Machine& machine, Time time, Time current) {
        if (machine.wake_at && time >= *machine.wake_at) return;
        machine.wake_at = time;
        timers_.schedule(machine.clock.delay(time, current), [this, &machine, time] {
            if (machine.wake_at == time) run(machine);  // Otherwise, this timer has been superseded.
        });
    }

    void poll_watched(Machine& machine) {
        if (!tracer::is_ready(machine.watched_fd, POLLIN)) return;
        call(machine.on_readable);
        should_return = true;
    }

    // `numbers`, such as "1 3 ", lists the machines that a slice has woken through a shared socket or futex.
    void wake_others(const std::string& numbers, Time delay) {
        if (numbers.empty()) return;
        std::istringstream words(numbers);
        for (int64_t number; words >> number;) timers_.schedule(delay, [this, number] { wake(machines_.at(number)); });
    }

    void await_disk_event(Machine& machine, SliceEnd slice_end, Time delay) {
        machine.awaits_disk_event = true;
        machine.has_deferred_slice = false;
        timers_.schedule(delay, [this, &machine, slice_end, starts = machine.starts] {
            if (!machine.is_up || machine.starts != starts) return;  // It was killed or restarted in the meantime.
            machine.awaits_disk_event = false;
            notify(machine, "on_disk_event", int64_t(slice_end));
            if (machine.has_deferred_slice) run(machine);
        });
    }
};

}  // namespace bench
