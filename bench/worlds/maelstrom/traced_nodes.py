"""Nodes that the tracer runs in virtual time."""

import hashlib
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Final

from splitbrain.nemesis.family import Family
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.random_streams import derive

from ..nodes.clock import WrongClock
from ..processes.timers import Timers
from ..tracer.tracer import Slice, Tracer
from .node import Node
from .router import Router

EARLIEST: Final = 1_900_000_000
"""Wall clocks begin within a year after this second, which is in March 2030."""
YEAR: Final = 365 * 86_400
APART: Final = 3 * MILLISECOND
"""Nodes start about so long after each other, as real ones do: many programs take their clock for a random seed."""


class TracedNode(Node):
    """A node with its own clock. `advance` is called with the node when it has got input."""

    def __init__(
        self, name: str, number: int, log: Path, clock: WrongClock, advance: Callable[["TracedNode"], None]
    ) -> None:
        super().__init__(name, log)
        self.number = number
        self.clock = clock
        self.lives = 0
        """How often it was started."""
        self.born = 0
        """When its present process begins to run, by its own clock."""
        self.wakes: int | None = None
        """When it wants to go on, by its own clock."""
        self.unwritten = bytearray()
        self.unheard: deque[Slice] = deque()
        """The slices whose output is still to come, because the world's clock has not reached their end."""
        self._advance = advance

    @property
    def time(self) -> int:
        """The time of its monotonic clock, which drifts but does not jump."""
        return self.clock.now - self.clock.step

    def delay(self, time: int) -> int:
        """How long it takes until its monotonic clock shows this time."""
        return max(0, self.clock.takes(time - self.time))

    def write(self, line: bytes) -> None:
        self.unwritten += line
        self._advance(self)

    def reset(self, *, up: bool) -> None:
        """Forget all that belongs to the process that has ended."""
        self._begin_anew(up=up)
        self.wakes = None
        self.unwritten.clear()
        self.unheard.clear()


class TracedNodes:
    """The levers `Servers` and `Clocks` for traced programs. The world sets `tracer` and `router`.

    Each life of each node has a seed of its own, so that a fault elsewhere does not change its random numbers.
    """

    tracer: Tracer
    router: Router

    def __init__(self, command: Sequence[str], logs: Mapping[str, Path], timers: Timers, seed: int) -> None:
        self.seen = {
            name: TracedNode(name, number, log, WrongClock(timers), self._advance)
            for number, (name, log) in enumerate(logs.items())
        }
        self.epoch = (EARLIEST + derive(seed, "epoch") % YEAR) * SECOND
        """The time that wall clocks show at time 0, in nanoseconds since 1970."""
        self.digest = hashlib.blake2b(digest_size=16)
        """The hash of all output, with its node and time."""
        self.remarks: dict[str, str] = {}
        """The things that were not simulated, each with the first node that did it."""
        self.forced = False
        self._command = command
        self._timers = timers
        self._seed = seed

    def start(self, name: str) -> None:
        node = self.seen[name]
        node.reset(up=True)
        node.lives += 1
        seed = derive(self._seed, "node", name, str(node.lives))
        node.born = node.time + node.number * APART + seed % APART
        self.tracer.start(node.number, self._command, name, node.log, seed, self.epoch)
        self.router.welcome(node)

    def kill(self, name: str, family: Family) -> None:
        node = self.seen[name]
        if node.up:
            self.tracer.kill(node.number)
        node.reset(up=False)

    def pause(self, name: str) -> None:
        self.seen[name].blocked = True

    def resume(self, name: str) -> None:
        self.seen[name].blocked = False
        self._go_on(self.seen[name])

    def drift(self, name: str, gain: int) -> None:
        self.seen[name].clock.run(gain)
        self._go_on(self.seen[name])

    def jump(self, name: str, step: int) -> None:
        self.seen[name].clock.step += step
        self._go_on(self.seen[name])

    def _go_on(self, node: TracedNode) -> None:
        """Run a node whose planned wake is over, was missed, or is due at another time now."""
        node.wakes = None
        self._advance(node)

    def _advance(self, node: TracedNode) -> None:
        """Run a node until its threads wait, and plan what follows from that."""
        if not node.up or node.blocked:
            return
        wall = self.epoch + node.clock.step
        done = self.tracer.advance(node.number, max(node.time, node.born), wall, bytes(node.unwritten))
        node.unwritten.clear()
        self.forced |= done.forced
        for remark in done.remarks:
            self.remarks.setdefault(remark, node.name)
        if done.output or done.closed:
            node.unheard.append(done)
            self._timers.call(node.delay(done.time), self._hear, node, node.lives)
        if done.next is not None and done.next != node.wakes:
            self._timers.call(node.delay(done.next), self._wake, node, done.next)
        node.wakes = done.next

    def _wake(self, node: TracedNode, time: int) -> None:
        if node.wakes == time:
            self._go_on(node)

    def _hear(self, node: TracedNode, life: int) -> None:
        if not node.up or node.lives != life:
            return
        done = node.unheard.popleft()
        self.digest.update(b"%d %d %s" % (node.number, done.time, done.output))
        for line in node.lines(done.output):
            if node.up:  # a kill may wait for one of its messages
                self.router.hear(node, (line,))
        if done.closed and node.up:
            self.router.crashed(node, done.code)
