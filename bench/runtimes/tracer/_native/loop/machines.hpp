// Decides when each machine runs its next slice, and runs it. ../../machine.py starts and ends the programs.
#pragma once
#include <deque>

#include "requests.hpp"
#include "timers.hpp"

namespace bench {

// A machine's monotonic clock, which gains `gain` parts per billion. It rounds as ../../../nodes/clock.py does.
struct Clock {
    static constexpr Time billion = tracer::second;

    Time since, shown, gain = 0;

    Time shows(Time now) const {
        return clamped(__int128(shown) + (now - since) + floored(__int128(now - since) * gain, billion));
    }

    // The simulation time until this clock reads `time`, given that it reads `present` now.
    Time delay(Time time, Time present) const {
        return time <= present ? 0 : clamped(-floored((__int128(present) - time) * billion, billion + gain));
    }

    static __int128 floored(__int128 dividend, Time divisor) { return dividend / divisor - (dividend % divisor < 0); }
};

// Time fields are on the machine's clock.
struct Machine {
    int64_t number;
    Ref hooks;  // `MachineHooks` in ../_tracer.pyi
    bool is_on_network;
    Clock clock;
    Time wall_origin;
    bool reports_all = !is_on_network;  // whether Python is notified of every slice, or only of notable ones
    int watched = -1;                   // if this descriptor is readable at the end of a slice, `hear` is called
    Ref hear;

    bool is_inline = false;  // it has `InlineHooks`, and no traced program
    bool is_up = false, is_paused = false;
    uint64_t starts = 0;
    int64_t slices = 0;
    std::string input;
    Time free = 0;                  // when its last slice ends, or its programs begin
    std::optional<Time> wakes;      // when its next slice is scheduled
    bool is_before_moment = false;  // its last slice ends at a disk event that is still in the future
    bool is_due = false;            // a slice was deferred until that event
};

class Machines {
public:
    // Is called after each slice of a machine on the network, with the time at which the slice ends.
    std::function<void(Machine&, Time)> collect;
    // Set after a callback that Python may be waiting for.
    bool has_news = false;

    Machines(Timers& timers, Requests& requests) : timers_(timers), requests_(requests) {}

    Machine& add(Ref hooks, bool is_on_network, Time wall_origin) {
        Clock clock{timers_.now(), timers_.now()};
        return all_.emplace_back(Machine{int64_t(all_.size()), std::move(hooks), is_on_network, clock, wall_origin});
    }

    Machine& operator[](int64_t number) { return all_.at(number); }

    // A program has been prepared, and begins after `lead`.
    void start(Machine& machine, Time lead) {
        machine.is_up = true;
        machine.starts++;
        machine.free = time_of(machine) + lead;
    }

    void kill(Machine& machine) {
        machine.is_up = machine.is_paused = machine.is_before_moment = false;
        machine.wakes.reset();
        machine.input.clear();
    }

    void drift(Machine& machine, Time gain) {
        if (gain <= -Clock::billion) throw std::invalid_argument("a clock cannot stand still");
        machine.clock = {timers_.now(), time_of(machine), gain};
    }

    // Schedule a slice as soon as possible.
    void wake(Machine& machine) {
        Time present = time_of(machine);
        schedule(machine, std::max(present, machine.free), present);
    }

    // Run one slice, and schedule the next. Its effects must not reach other machines before it ends.
    void run(Machine& machine) {
        machine.wakes.reset();
        if (!machine.is_up || machine.is_paused) return;
        if (machine.is_inline) return run_inline(machine);
        if (machine.is_before_moment) {  // that event may trigger a kill
            machine.is_due = true;
            return;
        }
        Time present = time_of(machine);
        bool was_at_file = false;
        Time begin = std::max(present, machine.free);
        tracer::Request request{Command::advance, machine.number, 0, begin, machine.wall_origin};
        Reply done = requests_.query(request, std::exchange(machine.input, {}), [&](std::string_view step, Time time) {
            was_at_file |= step.substr(0, step.find('\0')) == "file";
            Time delay = machine.clock.delay(time, present);
            return call_method(machine.hooks, "on_query", step, time, delay).as<std::string>();
        });
        machine.free = done.time;
        machine.slices++;
        Time lasts = machine.clock.delay(done.time, present);
        if (machine.reports_all || was_at_file || is_notable(done)) notify(machine, "end_slice", done.fields(), lasts);
        if (machine.watched >= 0) timers_.schedule(lasts, [this, &machine] { look_at_watched(machine); });
        if (machine.is_on_network) collect(machine, timers_.now() + lasts);
        wake_others(done.woken, lasts);
        if (done.moment != Moment::none) await_moment(machine, done.moment, lasts);
        if (done.next != never) schedule(machine, done.next, present);
    }

    void close() {
        for (Machine& machine : all_) {
            kill(machine);
            machine.hooks = Ref();
            machine.hear = Ref();
        }
    }

private:
    Timers& timers_;
    Requests& requests_;
    std::deque<Machine> all_;  // a deque keeps references valid

    // The slice takes some time, so that a client whose requests fail at once cannot stop the clock.
    void run_inline(Machine& machine) {
        machine.free = timers_.now() + 5 * tracer::microsecond;
        Time next = call_method(machine.hooks, "run").as<Time>();
        has_news = true;
        collect(machine, machine.free);
        if (next != never) schedule(machine, next, timers_.now());
    }

    static bool is_notable(const Reply& done) {
        return done.status >= 0 || done.moment != Moment::none || done.was_forced || done.has_written ||
               !done.remarks.empty();
    }

    Time time_of(const Machine& machine) const { return machine.clock.shows(timers_.now()); }

    template <class... Arguments>
    void notify(Machine& machine, const char* hook, Arguments&&... arguments) {
        call_method(machine.hooks, hook, std::forward<Arguments>(arguments)...);
        has_news = true;
    }

    void schedule(Machine& machine, Time time, Time present) {
        if (machine.wakes && time >= *machine.wakes) return;
        machine.wakes = time;
        timers_.schedule(machine.clock.delay(time, present), [this, &machine, time] {
            if (machine.wakes == time) run(machine);
        });
    }

    void look_at_watched(Machine& machine) {
        if (!tracer::is_ready(machine.watched, POLLIN)) return;
        call(machine.hear);
        has_news = true;
    }

    void wake_others(const std::string& numbers, Time delay) {
        if (numbers.empty()) return;
        std::istringstream words(numbers);
        for (int64_t number; words >> number;) timers_.schedule(delay, [this, number] { wake(all_.at(number)); });
    }

    void await_moment(Machine& machine, Moment moment, Time delay) {
        machine.is_before_moment = true;
        machine.is_due = false;
        timers_.schedule(delay, [this, &machine, moment, starts = machine.starts] {
            if (!machine.is_up || machine.starts != starts) return;
            machine.is_before_moment = false;
            notify(machine, "on_disk_event", int64_t(moment));
            if (machine.is_due) run(machine);
        });
    }
};

}  // namespace bench
