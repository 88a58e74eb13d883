"""A traced node: the programs that share a clock and a disk, and that are killed and paused together."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Final

from splitbrain.nemesis.fault import Moment
from splitbrain.nemesis.sites import Sites, Step
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import derive

from ..nodes.clock import WrongClock
from .file_calls import FileCalls
from .simulation import Simulation
from .tracer import LOOK, Extent, Slice

APART: Final = 3 * MILLISECOND
"""Machines start about so long after each other, as real ones do: many programs take their clock for a random seed."""


class Machine:
    """Runs in slices, each until all its threads wait. Its own times are by its monotonic clock (nanoseconds).

    After each slice, `ran` is called with the slice and with the time from now to its end. What the programs have done
    must not reach other machines sooner. A machine with an `address` connects through the relay.
    """

    def __init__(self, simulation: Simulation, name: str, ran: Callable[[Slice, int], None], address: str = "") -> None:
        self.name = name
        self.number = len(simulation.wakes)
        simulation.wakes.append(self.wake)
        simulation.skips[name] = self.skip
        simulation.names.append(name)
        self.up = self.paused = False
        self.code: int | None = None
        """The exit code of a program that has ended by itself."""
        self.look = LOOK
        """How long it takes its programs to read the clock."""
        self.starts = 0
        """How many programs it has started."""
        self.file_calls: FileCalls | None = None
        """Is set if the calls on its files are kept."""
        self._simulation = simulation
        self._tracer = simulation.tracer
        self._timers = simulation.timers
        self._ran = ran
        self._address = address
        self._clock = WrongClock(simulation.timers)
        self._input = b""
        self._sites = Sites()
        self._free = 0
        """When its last slice ends, or its programs begin."""
        self._wakes: int | None = None
        """When its next slice is planned."""
        self._is_before_moment = False
        """Whether its last slice ends at a moment of its disk, and the world's clock has not reached that end."""
        self._is_due = False
        """Whether a slice was put off until that moment."""

    def start(
        self, commands: Sequence[Sequence[str]], directory: str, log: Path, environment: Mapping[str, str] = {}
    ) -> None:
        """Prepare these programs. They run from the first `write` or `wake` on.

        Each start has a seed of its own, so that a fault elsewhere does not change the program's random numbers.
        """
        simulation = self._simulation
        for command in commands:
            self.starts += 1
            seed = derive(simulation.seed, "node", self.name, str(self.starts))
            self._tracer.start(
                self.number, command, directory, log, seed, simulation.epoch, self._address, environment, self.look
            )
            self._free = self._clock.monotonic + self.number * APART + seed % APART
        self.up, self.code, self._sites = True, None, Sites()

    def write(self, data: bytes) -> None:
        """Add to its standard input, and run it at once."""
        self._input += data
        self._run()

    def wake(self) -> None:
        """Plan a slice as soon as possible, because one of its sockets has become ready."""
        now = self._clock.monotonic
        self._plan(max(now, self._free), now)

    def terminate(self) -> None:
        """Ask its programs to end (SIGTERM)."""
        if self.up:
            self._tracer.terminate(self.number)
            self.wake()

    def listens_at(self) -> list[str]:
        """The addresses and ports at which it accepts connections."""
        return self._tracer.listening(self.number) if self.up else []

    def kill(self) -> None:
        """End all its processes. The files keep all that was written."""
        if self.up:
            self._tracer.kill(self.number)
        if self.file_calls is not None:
            self.file_calls.kill()
        self.up = self.paused = self._is_before_moment = False
        self.code = self._wakes = None
        self._input = b""

    def release(self) -> list[int]:
        """Stop its processes for good, so that a debugger can attach. Returns their ids."""
        self.paused = True
        return self._tracer.release(self.number) if self.up else []

    def pause(self) -> None:
        self.paused = True

    def resume(self) -> None:
        self.paused = False
        self._run()

    def block_writes(self, time: int) -> None:
        """Let its threads wait for so long before they change a file. The other threads go on."""
        if self.up:
            self._tracer.block(self.number, time)

    def drift(self, gain: int) -> None:
        """Make its clocks run faster than time, by parts per billion."""
        self._clock.run(gain)
        self._run()

    def skip(self, time: int) -> None:
        """Set all its clocks forwards for good, as if it had stood still for so long."""
        self._clock.skip(time)
        self._run()

    def jump(self, step: int) -> None:
        """Set its wall clock forwards or back."""
        self._clock.step += step
        self._run()

    def _delay(self, time: int, now: int) -> int:
        """How long it takes until its monotonic clock, which shows `now`, shows this time."""
        if time <= now:
            return 0
        return self._clock.takes(time - now) if self._clock.gain else time - now

    def _plan(self, time: int, now: int) -> None:
        if self._wakes is None or time < self._wakes:
            self._wakes = time
            self._timers.call(self._delay(time, now), self._run_if_planned, time)

    def _run_if_planned(self, time: int) -> None:
        if self._wakes == time:
            self._run()

    def _run(self) -> None:
        """Run one slice, and plan the next."""
        self._wakes = None
        if not self.up or self.paused:
            return
        if self._is_before_moment:  # a kill may wait for that moment
            self._is_due = True
            return
        now, wall = self._clock.monotonic, self._simulation.epoch + self._clock.step
        done = self._tracer.advance(self.number, max(now, self._free), wall, self._input, self._stops)
        self._input, self._free, self.code = b"", done.time, done.code
        if done.forced or done.remarks:
            self._simulation.note(self.name, done)
        lasts = self._delay(done.time, now)
        if self.file_calls is not None:
            self.file_calls.end_slice(done.moment and done.moment[0], self._timers.now + lasts)
        self._ran(done, lasts)
        for number in done.woken:
            self._timers.call(lasts, self._simulation.wakes[number])
        if done.moment is not None:
            self._is_before_moment, self._is_due = True, False
            self._timers.call(lasts, self._pass_moment, *done.moment, self.starts)
        if done.next is not None:
            self._plan(done.next, now)

    def _stops(self, step: Step, time: int, extent: Extent) -> bool:
        stops = self._simulation.at_point(self.name, self._sites.point(step, time))
        if self.file_calls is not None:
            self.file_calls.add(
                step, extent, self._timers.now + self._delay(time, self._clock.monotonic), is_stopped=stops
            )
        return stops

    def _pass_moment(self, moment: Moment, type_: str, starts: int) -> None:
        if not self.up or self.starts != starts:
            return
        self._is_before_moment = False
        self._simulation.fire(moment, type_, self)
        if self._is_due:
            self._run()
