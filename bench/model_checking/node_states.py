"""Runs one handler on a copy of a node's state, and returns every possible result, for the model checker (space.py).

States are stored as pickles and identified by number, so that the search can branch from a state and recognize equal
ones. An event is a `Move`, such as `s2 receives Vote from s1`, with its `subject`: the message or invocation, if any.

A handler has several results if it uses random numbers. `move.draws` dictates these. For example, a first run with
`draws=()` reveals a call of `randrange(3)`. The handler is then rerun with (0,), (1,) and (2,), and each rerun may
reveal a further draw. A large range that only sets a timer's delay, such as an election timeout, is not branched on.
"""

import pickle
from collections.abc import Iterator, Sequence
from functools import lru_cache
from random import Random
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.systems.node import Node
from splitbrain.systems.storage import Disk

from ..definition.moves import Move
from ..runtimes.actions import Completed
from ..runtimes.node_simulator.steering import FRACTIONS, Envelope
from ..runtimes.nodes.host import Host, Part, nested_nodes
from .execution import perform, start_nodes
from .fingerprints import fingerprint, pickled
from .problem import Problem

MAX_EXHAUSTIVE_OUTCOMES: Final = 8
"""A random draw with at most this many outcomes is explored exhaustively."""


class NodeState(NamedTuple):
    """A node between two events. `memory` is the pickled node with the name, delay and arguments of each timer.

    `next_timers` are the names and delays of the timers that can fire next.
    """

    name: str
    memory: bytes
    disk: Disk
    epoch: int  # counts the node's starts
    open: int | None  # a client's open operation
    next_timers: tuple[tuple[str, int], ...]


class HandlerResult(NamedTuple):
    """The result of a handler. `state` is None if it raised."""

    move: Move
    state: int | None
    sent: tuple[Envelope, ...]
    response: Completed | None
    reads_clock: bool


class NodeStates:
    """All states of nodes that a search has met, by number. `size` estimates their memory in bytes."""

    def __init__(self, problem: Problem) -> None:
        self.states: list[NodeState] = []
        self.size = 0
        self.node = lru_cache(20_000)(self._node)
        self._simulator, self._hosts = start_nodes(problem, ())
        self._ids: dict[object, int] = {}
        self._fingerprints: dict[bytes, bytes] = {}
        self._affects_only_delays: dict[int, bool] = {}
        """For each large range `n`: whether a draw from it leaves memory, disk and messages unaffected."""
        self.first = tuple(map(self._intern, self._hosts.values()))  # the initial state of each node
        self.first_sent = tuple(self._simulator.sent)

    def handle(self, state: int, move: Move, subject: Envelope | Invocation | None) -> Iterator[HandlerResult]:
        """Run the handler once for each result of its random draws, and once more if a kill can split its writes."""
        # Depth-first search over the sequences of random results.
        pending_draws: list[tuple[int, ...]] = [()]
        while pending_draws:
            variant = replace(move, draws=pending_draws.pop())
            host = self._run(state, variant, subject)
            extra_draws = self._simulator.draws.taken[len(variant.draws) :]  # (result, range) of each unscripted draw
            if not all(self._affects_only_delays.get(range_size) for _, range_size in extra_draws):
                # An unscripted draw may matter. Discard this run, and branch on the first one.
                _, next_range = extra_draws[0]
                results = self._draw_outcomes(state, variant, subject, next_range)
                pending_draws += [(*variant.draws, result) for result in reversed(results)]
                continue

            before = self.states[state].disk
            # The number of writes that this handler made durable.
            synced = 0 if host is None else host.disk.writes - host.disk.unsynced - (before.writes - before.unsynced)
            yield self._result(variant, host)
            if host is not None and not host.is_client and synced > 1 and move.verb != "restarts":
                stalling = replace(variant, stalls=True)  # The sync does not finish, so a restart may keep only some.
                yield self._result(stalling, self._run(state, stalling, subject))

    def _node(self, state: int) -> Node:
        node: Node = pickle.loads(self.states[state].memory)[0]
        return node

    def _draw_outcomes(self, state: int, move: Move, subject: Envelope | Invocation | None, n: int) -> Sequence[int]:
        """The results that are tried for the next draw of a number below n."""
        if n <= MAX_EXHAUSTIVE_OUTCOMES:
            return range(n)
        if n <= FRACTIONS:  # This includes `random()`. The two extremes take both branches of `random() < p`.
            return 0, n - 1

        # A large range: compare the effects of its two extremes, ignoring timers. This is done once per range size.
        if n not in self._affects_only_delays:
            effects = set()
            for result in (0, n - 1):
                host = self._run(state, replace(move, draws=(*move.draws, result)), subject)
                sent = [(envelope.link.dst, envelope.message) for envelope in self._simulator.sent]
                effects.add(host and fingerprint((host.node, host.disk.visible, sent)))
            self._affects_only_delays[n] = len(effects) == 1
        if self._affects_only_delays[n]:
            return [0]
        # A large number that the node keeps or sends is probably an identifier, and must differ from others.
        return [Random(f"{state} {move} {subject is None or _content(subject)}").randrange(n)]

    def _run(self, state: int, move: Move, subject: Envelope | Invocation | None) -> Host | None:
        """Restore the state into the node's `Host` and run the handler. Return the host, or None if it raised."""
        simulator = self._simulator
        saved = self.states[state]
        host = self._hosts[saved.name]
        simulator.forget()
        host.stop()
        host.lines.clear()
        host.blocked = False
        host.epoch, host.open, host.disk = saved.epoch, saved.open, saved.disk.copy()

        node, timers = pickle.loads(saved.memory)
        host.parts = {path: Part(host, path, instance) for path, instance in nested_nodes("", node)}
        for key, delay, arguments in timers:
            path, _, name = key.rpartition("/")
            host.parts[path].context.set_timer(name, delay, *arguments)
            simulator.alarms[host.name, key] = (delay, 0)  # (delay, deadline); this search ignores deadlines
        host.outputs.clear()

        try:
            perform(simulator, host, move, subject)
        except ContractError:
            return None
        return host

    def _result(self, move: Move, host: Host | None) -> HandlerResult:
        simulator = self._simulator
        response = next((report for report in simulator.reports if isinstance(report, Completed)), None)
        state = None if host is None else self._intern(host)
        return HandlerResult(move, state, tuple(simulator.sent), response, simulator.clock.was_read)

    def _intern(self, host: Host) -> int:
        """Return the id of the host's current state. Equal states share an id."""
        simulator = self._simulator
        name = host.name
        if name in simulator.stalled:  # It can only restart, so its timers will never fire.
            host.timers.clear()

        # A timer is (sequence number, nested node, handler, arguments).
        in_order = sorted(host.timers.items(), key=lambda timer: timer[1][0])
        snapshot: Any = (host.node, [(key, simulator.alarms[name, key][0], timer[3]) for key, timer in in_order])
        memory = pickled(snapshot, name)
        if memory not in self._fingerprints:
            self._fingerprints[memory] = fingerprint(snapshot)
            self.size += len(memory) + 200

        key = (name, self._fingerprints[memory], repr(host.disk), host.epoch, host.open)
        if key not in self._ids:
            self._ids[key] = len(self.states)
            timers = tuple((timer, simulator.alarms[name, timer][0]) for timer in simulator.may_fire(host))
            self.states.append(NodeState(name, memory, host.disk, host.epoch, host.open, timers))
            self.size += 1500  # estimated bytes per state
        return self._ids[key]


def _content(subject: Envelope | Invocation) -> object:
    return subject.message if isinstance(subject, Envelope) else subject
