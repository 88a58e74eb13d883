"""A traced node: the programs that share a clock and a disk, and that are killed and paused together."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from signal import SIGTERM, Signals
from typing import Final

from splitbrain.nemesis.injection.point_kinds import FILE, KINDS, Namer
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import derive

from ..runtime import FatalSignal, StoppedAtSignal, StoppedProcess
from .data_flow import REPORT_KINDS
from .file_calls import FileCalls
from .simulation import Simulation
from .tracer import CLOCK_READ_NS, DISK_EVENTS, Reply, Slice
lazy from .lines.recorder import Recorder

START_SPACING_NS: Final = 3 * MILLISECOND
"""The approximate interval between machine starts. Real starts differ too, and many programs seed from the clock."""


class Machine:
    """A node that runs in *slices*, each lasting until all its threads wait. See _native/loop/machines.hpp.

    `on_slice` is called with a slice and the nanoseconds from now until it ends. The slice's effects must not reach
    other machines sooner. A machine with an `address` connects through the relay, and its network-only slices are not
    reported.
    """

    def __init__(
        self, simulation: Simulation, name: str, on_slice: Callable[[Slice, int], None] | None = None, address: str = ""
    ) -> None:
        self.name = name
        self.number = simulation.loop.add_machine(self, bool(address), simulation.epoch)
        simulation.machines[name] = self
        simulation.names.append(name)
        self.up = False
        self.exit_code: int | None = None
        """The exit code of a program that exited without `kill`."""
        self.bug_signal = 0
        """The first signal such as SIGSEGV of which any of its processes has died since the last `kill`."""
        self.clock_read_ns = CLOCK_READ_NS
        self.starts = 0
        """How many programs it has started."""
        self.file_calls: FileCalls | None = None
        """Set if file system calls are recorded."""
        self.lines: Recorder | None = None
        """Set if source lines are recorded."""
        self.on_voidstar: Callable[[], None] = lambda: None
        """Is called when a program opens the library that takes an SDK's assertions (assertions/files.py)."""
        self._simulation = simulation
        self._tracer = simulation.tracer
        self._loop = simulation.loop
        self._on_slice = on_slice
        self._address = address
        self._fatal_signal: FatalSignal | None = None
        """The signal at which one of its threads is permanently stopped."""
        self._namers: dict[str, Namer] = {}
        """For each kind of crash point, the object that turns the tracer's details into a named point."""

    def start(
        self, commands: Sequence[Sequence[str]], directory: str, log: Path, environment: Mapping[str, str] = {}
    ) -> None:
        """Prepare these programs. They begin to run at the first `write` or `wake`.

        Each start has a separate seed, so that a fault elsewhere does not change the program's random numbers.
        """
        simulation = self._simulation
        simulation.data_flow.on_start(self.name)
        if self.lines is not None:
            self.lines.note_start(simulation.now)
        for command in commands:
            self.starts += 1
            seed = derive(simulation.seed, "node", self.name, str(self.starts))
            self._tracer.start(
                self.number,
                command,
                directory,
                log,
                seed,
                simulation.epoch,
                self._address,
                environment,
                self.clock_read_ns,
            )
            self._loop.start(self.number, self.number * START_SPACING_NS + seed % START_SPACING_NS)
        self.up = True
        self.exit_code = None
        self._namers = {name: kind.namer() for name, kind in KINDS.items() if kind.namer}

    def write(self, data: bytes) -> None:
        """Append to the machine's standard input, and run it immediately."""
        self._loop.run(self.number, data)

    def wake(self) -> None:
        """Schedule a slice as soon as possible, for example because a socket has become ready."""
        self._loop.wake(self.number)

    def terminate(self, signal: int = SIGTERM) -> bool:
        """Send a termination signal to the machine's programs, once each. Return whether any process remains."""
        if not self.up:
            return False
        has_processes = self._tracer.terminate(self.number, signal)
        self.wake()
        return has_processes

    def listening_endpoints(self) -> list[str]:
        """Return the `address:port` endpoints at which the machine accepts connections."""
        return self._tracer.listening(self.number) if self.up else []

    def kill(self) -> None:
        """Kill all processes, without losing any written data."""
        if self.up:
            self._tracer.kill(self.number)
        if self.file_calls is not None:
            self.file_calls.kill()
        self._loop.kill(self.number)
        self.up = False
        self.exit_code = None
        self.bug_signal = 0

    def release(self) -> list[StoppedProcess]:
        """Permanently stop the processes so that a debugger can attach, and return them."""
        self.pause()
        return self._tracer.release(self.number) if self.up else []

    def pause(self) -> None:
        self._loop.set_paused(self.number, True)

    def resume(self) -> None:
        self._loop.set_paused(self.number, False)
        self._run()

    def block_writes(self, time: int) -> None:
        """Block file changes for `time` nanoseconds. Threads that change no files keep running."""
        if self.up:
            self._tracer.block_writes(self.number, time)

    def drift(self, gain: int) -> None:
        """Make the machine's clocks run fast by `gain` parts per billion."""
        self._loop.drift(self.number, gain)
        self._run()

    def skip(self, time: int) -> None:
        """Permanently advance all the machine's clocks, as if it had been suspended for `time` nanoseconds."""
        self._loop.skip(self.number, time)
        self._run()

    def jump(self, step: int) -> None:
        """Move the wall clock forward or back by `step` nanoseconds."""
        self._loop.jump(self.number, step)
        self._run()

    def end_stall(self, unit: int) -> None:
        """End the thread suspension with fault id `unit`."""
        if self.up and self._tracer.end_stall(self.number, unit):
            self.wake()

    def on_query(self, query: bytes, time: int, delay: int) -> bytes:
        """Reply to a tracer query. This method and the next two implement `MachineHooks`.

        A query is a kind, a zero byte and details. It was made at `time` on the machine's clock, or `delay`
        nanoseconds after the loop's `now`. At a crash point, the reply b"1" stops the machine for a fault.
        """
        prefix, _, details = query.partition(b"\0")
        kind = prefix.decode()
        if kind == "voidstar":
            self.on_voidstar()
            return b""
        if kind == "signal":
            signal, thread = map(int, details.split())
            fatal = FatalSignal(self.name, Signals(signal).name, thread)
            self._fatal_signal = fatal if self._simulation.stops_at_signal(fatal) else None
            return b"1" if self._fatal_signal else b""
        if kind in REPORT_KINDS:
            self._simulation.data_flow.on_report(self.name, kind, details, self._loop.now())
            return b""
        if kind == FILE:
            self._simulation.data_flow.on_file_call(self.name, details)
        if self.lines is not None and kind.startswith("lines."):
            return self.lines.on_query(kind, details, self._loop.now() + delay)
        if self.lines is not None and kind == FILE:
            self.lines.note_file_call(self._loop.now() + delay)
        if kind not in self._namers:  # a thread suspension query: where to set breakpoints, or whether to suspend
            stalls = self._simulation.suspension_handlers
            return (stalls.breakpoints if kind == "code" else stalls.visit)(self.name, details)
        stops = self._simulation.at_point(self.name, self._namers[kind].point_of(details, time))
        if kind == FILE and self.file_calls is not None:
            self.file_calls.add(details, self._loop.now() + delay, is_stopped=stops)
        return b"1" if stops else b""

    def end_slice(self, reply: Reply, lasts: int) -> None:
        if self._fatal_signal is not None:
            raise StoppedAtSignal(self._fatal_signal)
        result = Slice.of(reply)
        self.exit_code = result.code
        self.bug_signal = self.bug_signal or result.bug_signal
        if result.forced or result.remarks:
            self._simulation.record_remarks(self.name, result)
        if self.file_calls is not None:
            self.file_calls.end_slice(result.disk_event and result.disk_event[0], self._loop.now() + lasts)
        if self._on_slice is not None:
            self._on_slice(result, lasts)

    def on_disk_event(self, event: int) -> None:
        if trigger := DISK_EVENTS[event]:
            self._simulation.fire(*trigger, self)

    def _run(self) -> None:
        self._loop.run(self.number, b"")
