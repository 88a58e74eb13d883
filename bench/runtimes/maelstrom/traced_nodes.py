"""Nodes that the tracer runs in virtual time.

A *time slice* runs a node until all its threads wait. The tracer executes it at once, although it takes `duration`
nanoseconds of virtual time, so a timer routes its output that much later.
"""

import hashlib
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.loss import Loss

from ..assertions.files import AssertionFiles
from ..tracer.changes import SyncScope
from ..tracer.disk import TracedDisk
from ..tracer.machine import Machine
from ..tracer.simulation import Simulation
from ..tracer.tracer import Slice
from .node import Node
from .router import Router


class TracedNode(Node):
    """A node on its own simulated machine. `on_output` is called after each time slice with output or an exit."""

    def __init__(
        self,
        name: str,
        log: Path,
        simulation: Simulation,
        on_output: Callable[[TracedNode, Slice], None],
        assertions: AssertionFiles,
    ) -> None:
        super().__init__(name, log)
        self.machine = Machine(simulation, name, self._after_time_slice)
        self.machine.on_voidstar = assertions.report_voidstar
        # A change to a directory is durable only after a sync of that directory, which is all that POSIX guarantees.
        self.disk = TracedDisk(simulation, self.machine.number, name, SyncScope.DIRECTORY)
        self.assertions = assertions
        self.on_write: Callable[[int], None] = lambda _: None
        """Is called after it has changed a file, with the nanoseconds until that write ends."""
        self.on_abort: Callable[[int], None] = lambda _: None
        """Is called first if one of its child processes has aborted itself."""
        self._timers = simulation.timers
        self._on_output = on_output
        self._pending_slices: deque[Slice] = deque()
        """Slices whose output is withheld until virtual time reaches their end."""

    def write(self, line: bytes) -> None:
        self.machine.write(line)

    def reset(self, *, up: bool) -> None:
        """Discard the previous process's state, and collect its last assertions."""
        self._reset_protocol(up=up)
        self._pending_slices.clear()
        self.assertions.end(0)  # 0 dates them to the current virtual time.

    def _after_time_slice(self, time_slice: Slice, duration: int) -> None:
        self.assertions.poll(duration)
        if time_slice.has_aborted:
            self.on_abort(duration)
        if time_slice.has_written:
            self.on_write(duration)
        if time_slice.output or time_slice.closed or time_slice.code or time_slice.bug_signal:
            self._pending_slices.append(time_slice)
            self._timers.call(duration, self._end_slice, self.machine.starts)

    def _end_slice(self, starts: int) -> None:
        if self.up and self.machine.starts == starts:  # Otherwise a kill has discarded the slice.
            self._on_output(self, self._pending_slices.popleft())


class TracedNodes:
    """Implements the `Servers`, `Clocks` and `Disks` fault primitives. The runtime sets `router`."""

    router: Router

    def __init__(
        self,
        command: Sequence[str],
        logs: Mapping[str, Path],
        simulation: Simulation,
        files: Mapping[str, AssertionFiles],
    ) -> None:
        self.states = {
            name: TracedNode(name, log, simulation, self._route_output, files[name]) for name, log in logs.items()
        }
        self.digest = hashlib.blake2b(digest_size=16)
        """The hash of all output, with its node and time."""
        self._command = command

    def start(self, name: str) -> None:
        node = self.states[name]
        node.reset(up=True)
        node.disk.mount()
        node.machine.start([self._command], name, node.log, node.assertions.assign_file())
        self.router.begin_setup(node)

    def kill(self, name: str, family: Family) -> None:
        self.states[name].machine.kill()
        self.states[name].reset(up=False)

    def lose_unsynced(self, name: str, family: Family) -> Sequence[Loss]:
        return self.states[name].disk.lose_unsynced(family)

    def block_writes(self, name: str, time: int) -> None:
        self.states[name].machine.block_writes(time)

    def pause(self, name: str) -> None:
        self.states[name].blocked = True
        self.states[name].machine.pause()

    def resume(self, name: str) -> None:
        self.states[name].blocked = False
        self.states[name].machine.resume()

    def drift(self, name: str, gain: int) -> None:
        self.states[name].machine.drift(gain)

    def jump(self, name: str, step: int) -> None:
        self.states[name].machine.jump(step)

    def _route_output(self, node: TracedNode, time_slice: Slice) -> None:
        self.digest.update(b"%d %d %s" % (node.machine.number, time_slice.time, time_slice.output))
        for line in node.lines(time_slice.output):
            if node.up:  # An earlier line may have triggered a kill.
                self.router.route_output(node, (line,))
        if (time_slice.closed or time_slice.code) and node.up:  # A child process may keep a failed node's output open.
            self.router.report_crash(node, time_slice.code)
        elif time_slice.bug_signal and node.up:
            self.router.report_crash(node, -time_slice.bug_signal, is_child=True)
