"""Random walks, which find failures that lie too deep for the breadth-first search.

Each walk draws its own mix of faults (Groce et al., "Swarm testing", 2012). A timer never fires before its deadline, so
a walk is a possible run also for systems that rely on their clocks.

Each sent message joins one of two pools: `_arriving`, which ordinary steps deliver, or `_delayed`, which is rarely
drawn from. A partition only sends its links' messages to the second pool, and a lost message is one never drawn.
"""

from collections import Counter
from math import inf
from random import Random
from typing import Final

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES

from ..definition.moves import Move
from ..runtimes.node_simulator.steering import Envelope
from .execution import Execution, Step
from .problem import Bounds

MAX_OPEN_OPERATIONS: Final = 7
"""A walk invokes nothing while this many operations are open, because each doubles the checker's work."""


class RandomWalk:
    """Continues an execution with random steps, within the bounds if there are any."""

    def __init__(self, execution: Execution, random: Random, bounds: Bounds | None = None) -> None:
        self._execution = execution
        self._simulator = execution.simulator
        self._problem = execution.problem
        self._random = random
        limits = vars(bounds) if bounds else {}
        self._limits: dict[str, int] = {name: limit for name, limit in limits.items() if limit is not None}
        self._used: Counter[str] = Counter()
        self._clock = self._simulator.clock.time
        self._sorted_count = 0
        self._arriving: list[Envelope] = []
        self._delayed: list[Envelope] = []
        self._cut: set[tuple[str, str]] = set()
        self._simulator.draws.choose = random.randrange
        # The probability of each kind of disturbance in a step. The values are tuning choices: high rates combine more
        # faults, and low ones let the protocol make progress. "Overtaking" fires a timer before other nodes' earlier
        # ones.
        self._invoke_rate = random.choice((0.03, 0.1, 0.5))
        self._delay_rate = random.choice((0, 0.02, 0.1, 0.25))
        self._duplicate_rate = random.choice((0, 0.02, 0.15)) * self._problem.allows_duplicates
        self._late_delivery_rate = random.choice((0.005, 0.03, 0.1))
        self._timer_rate = random.choice((0, 0.02, 0.1))
        self._overtake_rate = random.choice((0, 0, 0.15, 0.6))
        self._kill_rate = random.choice((0, 0, 0.004, 0.03)) * bool(self._problem.killable_servers)
        self._partition_rate = random.choice((0, 0.004, 0.012, 0.04))

    def run(self, length: int) -> None:
        """Take at most this many steps. Ends at a failure, and when nothing can happen any more."""
        chance, execution = self._random.random, self._execution
        for _ in range(length):
            if execution.failure:
                return
            if chance() < self._partition_rate:
                self._partition()
            self._sort_new_messages()
            # First try each disturbance with its probability. Otherwise take the first possible ordinary step.
            step = (
                ((self._simulator.stalled or chance() < self._kill_rate) and self._restart())
                or (chance() < self._invoke_rate and self._invoke())
                or (chance() < self._timer_rate and self._fire())
                or (chance() < self._late_delivery_rate and self._receive(self._delayed))
                or self._receive(self._arriving)
                or self._fire()
                or self._invoke()
                or self._receive(self._delayed)
            )
            # A node whose disk sync was left unfinished (`stalled`) must restart next.
            if not step or (self._simulator.stalled and step.move.verb != "restarts"):
                return
            execution.take(step)

    def _spend(self, name: str) -> bool:
        """Count an event against the bound `name`, and return whether the bound allows it."""
        self._used[name] += 1
        return self._used[name] <= self._limits.get(name, inf)

    def _partition(self) -> None:
        """Choose a new set of links whose messages are delayed. This usually isolates a leader."""
        random, problem, hosts = self._random, self._problem, self._execution.hosts
        leaders = [name for name in problem.servers if hosts[name].believes() in PRIMARY_ROLES]
        isolated = {random.choice(leaders if leaders and random.random() < 0.7 else problem.servers)}
        if random.random() < 0.3:
            isolated.add(random.choice(problem.servers))
        others = [name for name in problem.names if name in problem.servers or random.random() < 0.3]
        self._cut = (
            {(src, dst) for src in isolated for dst in others if dst not in isolated}
            if random.random() < 0.8
            else set()
        )
        if random.random() < 0.8:
            self._cut |= {(dst, src) for src, dst in self._cut}  # Most partitions cut both directions.

    def _sort_new_messages(self) -> None:
        sent = self._simulator.sent
        for envelope in sent[self._sorted_count :]:
            late = (envelope.link.src, envelope.link.dst) in self._cut or self._random.random() < self._delay_rate
            (self._delayed if late and not envelope.link.reliable else self._arriving).append(envelope)
        self._sorted_count = len(sent)

    def _receive(self, pool: list[Envelope]) -> Step | None:
        """Take a random message from the pool and return its delivery. Those that cannot arrive are dropped."""
        chance = self._random.random
        while pool:
            recency_bias = 2 if pool is self._delayed else 1  # Squaring favors the newest messages.
            index = -1 - int(len(pool) * chance() ** recency_bias)
            link = pool[index].link
            if link.ordered:
                # A FIFO link delivers its first message in the pool instead.
                index = next(index for index, other in enumerate(pool) if other.link is link)
            envelope = pool.pop(index)
            if envelope.delivered and not (self._problem.allows_duplicates and self._spend("duplicates")):
                continue
            if link.ordered and not self._simulator.may_arrive(envelope):
                continue

            # To duplicate the message, put it back into a pool.
            if chance() < self._duplicate_rate:
                (self._delayed if chance() < 0.6 else self._arriving).append(envelope)
            stalls = chance() < self._kill_rate and self._execution.may_kill(link.dst)  # in a disk sync, to be killed
            name = type(envelope.message).__name__
            move = Move(link.dst, "receives", name, link.src, envelope.step, envelope.nth, 0, self._clock, (), stalls)
            return Step(move, None, envelope)
        return None

    def _fire(self) -> Step | None:
        """Fire the timer with the first deadline. Sometimes only one node is considered, as if the others were slow."""
        hosts = [host for host in self._execution.hosts.values() if host.timers]
        if not hosts:
            return None
        if self._random.random() < self._overtake_rate:
            hosts = [self._random.choice(hosts)]

        alarms = self._simulator.alarms
        # An alarm is (delay, deadline). `timer[0]` breaks ties by the order in which the timers were set.
        deadline, _, node, name = min(
            [
                (alarms[host.name, name][1], timer[0], host.name, name)
                for host in hosts
                for name, timer in host.timers.items()
            ]
        )
        delay, _ = alarms[node, name]
        if delay and not self._spend("timers"):
            return None
        self._clock = max(self._clock, deadline)
        return Step(Move(node, "fires", name, clock=self._clock))

    def _invoke(self) -> Step | None:
        execution = self._execution
        free = [host.name for host in execution.hosts.values() if host.is_client and host.open is None]
        choices = self._problem.choices(execution.invoked)
        if (
            not free
            or not choices
            or len(execution.configurations.open) >= MAX_OPEN_OPERATIONS
            or not self._spend("operations")
        ):
            return None
        return Step(Move(self._random.choice(free), "invokes", clock=self._clock), self._random.choice(choices))

    def _restart(self) -> Step | None:
        name = self._random.choice(sorted(self._simulator.stalled) or self._problem.killable_servers)
        if not self._execution.may_kill(name) or not self._spend("kills"):
            return None
        # The number of unsynced writes that survive.
        keeps = self._random.choice((0, self._random.randint(0, self._execution.hosts[name].disk.unsynced)))
        return Step(Move(name, "restarts", keeps=keeps, clock=self._clock))
