"""Generators choose the next operation of each client. They can be combined, like those of jepsen.generator.

The runner calls `next(context)` whenever a thread is free. The generator returns `Wait`, `DONE`, or a `Request`, which
is invoked at once. The runner reports every invocation and completion with `update`. A generator does no I/O, reads no
clock but `context.now`, and draws only from the source of randomness that it was given. Use each generator in one place
only, because it has state.

For example, `Limit(100, Mix(random, (3, Repeat(read)), (1, Repeat(write))))` makes 100 requests, about three quarters
of them reads. A *thread* is the index of a client, as in Jepsen, not an operating system thread.
"""

import math
import random
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, Protocol

from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.operation import Value
from splitbrain.support.units import Duration


@dataclass(frozen=True, slots=True)
class Request:
    """An operation for a client to invoke.

    >>> requests = [Request("write", "x", 1, at="1s"), Request("read", "x")]
    >>> run("raft", faults="none", requests=requests).history[-1].output
    1

    Args:
        f: The operation's name.
        key: Its key.
        input: Its argument.
        thread: The client's index. None chooses the client that has been idle longest.
        at: Only in `Test.requests`: the time since the start. None means after all faults.
        new_client: Whether a new client, with a new session, first replaces the thread's client.
        timeout: Replaces the test's `timeout` during fault injection.
        pause: The client's wait after a transaction's first step (`op.pause`), during fault injection. It extends the
            timeout.
        direct: Whether the client of a `store` sends it only once, to its own server.
    """

    f: str
    key: Value = None
    input: Value = None
    thread: int | None = None
    at: int | None = None
    new_client: bool = False
    timeout: int | None = None
    pause: int = 0
    direct: bool = False

    # Type checkers see a constructor that also accepts durations such as "3s".
    if TYPE_CHECKING:

        def __init__(
            self,
            f: str,
            key: Value = None,
            input: Value = None,
            thread: int | None = None,
            at: Duration | None = None,
            new_client: bool = False,
            timeout: Duration | None = None,
            pause: Duration = 0,
            direct: bool = False,
        ) -> None: ...


@dataclass(frozen=True, slots=True)
class Wait:
    """No request yet: poll again at `until` (nanoseconds) or after the next update, whichever comes first.

    If `until` is None, poll only after an update.
    """

    until: int | None = None


@dataclass(frozen=True, slots=True)
class Done:
    """The generator is exhausted."""


DONE: Final = Done()
type Step = Request | Wait | Done


@dataclass(slots=True, unsafe_hash=True)  # Each call gets its own, and a frozen one takes three times as long to make.
class Context:
    """The time and threads that a generator sees. `free` is never empty, and lists the longest-idle thread first."""

    now: int
    free: tuple[int, ...]
    threads: tuple[int, ...]
    stable_since: int = 0
    """When a fault last began or ended."""

    def only(self, threads: Iterable[int]) -> Context:
        """Return this context restricted to `threads`."""
        allowed = frozenset(threads)
        return Context(
            self.now,
            tuple(thread for thread in self.free if thread in allowed),
            tuple(thread for thread in self.threads if thread in allowed),
            self.stable_since,
        )


@dataclass(slots=True, unsafe_hash=True)
class Update:
    """A request was invoked (`completion` is None) or completed."""

    thread: int
    op: Invocation
    completion: Completion | None = None


class Generator(Protocol):
    """Chooses each client's next operation, like a Jepsen generator.

    The runner calls `next` whenever a client is idle, and `update` after each invocation and completion. Generators are
    stateful, so use each instance only once.
    """

    def next(self, context: Context) -> Step: ...
    def update(self, update: Update) -> None: ...


class Each:
    """The given requests, one after another."""

    def __init__(self, requests: Iterable[Request]) -> None:
        self._requests = iter(requests)

    def next(self, context: Context) -> Step:
        return next(self._requests, DONE)

    def update(self, update: Update) -> None:
        pass


class Timetable:
    """Emits each request at its `at` time, counted from the first poll, or as soon afterwards as its thread is free.

    It never returns `DONE`, so wrap it in a `TimeLimit`.
    """

    def __init__(self, requests: Iterable[Request]) -> None:
        self._left = sorted(requests, key=lambda request: request.at or 0)
        self._begin: int | None = None

    def next(self, context: Context) -> Step:
        if self._begin is None:
            self._begin = context.now
        for index, request in enumerate(self._left):
            due = self._begin + (request.at or 0)
            if due > context.now:
                return Wait(due)
            if request.thread is None or request.thread in context.free:
                return self._left.pop(index)
        return Wait()

    def update(self, update: Update) -> None:
        pass


class Repeat:
    """A generator that calls a function for each request, indefinitely."""

    def __init__(self, request: Callable[[], Request]) -> None:
        self._request = request

    def next(self, context: Context) -> Step:
        return self._request()

    def update(self, update: Update) -> None:
        pass


class Mix:
    """A generator that makes a weighted random choice among the generators that are ready. Ends when all have ended."""

    def __init__(self, random: random.Random, *weighted: tuple[float, Generator]) -> None:
        self._random = random
        self._weighted = list(weighted)

    def next(self, context: Context) -> Step:
        candidates = list(self._weighted)
        waits: list[Wait] = []
        while candidates:
            chosen = self._random.choices(candidates, [weight for weight, _ in candidates])[0]
            candidates.remove(chosen)
            step = chosen[1].next(context)
            if isinstance(step, Request):
                return step
            if isinstance(step, Wait):
                waits.append(step)
            else:
                self._weighted.remove(chosen)
        return soonest(waits)

    def update(self, update: Update) -> None:
        for _, generator in self._weighted:
            generator.update(update)


class Limit:
    """At most `n` requests."""

    def __init__(self, n: int, generator: Generator) -> None:
        self._left = n
        self._generator = generator

    def next(self, context: Context) -> Step:
        if self._left == 0:
            return DONE
        step = self._generator.next(context)
        if isinstance(step, Request):
            self._left -= 1
        return step

    def update(self, update: Update) -> None:
        self._generator.update(update)


class TimeLimit:
    """Ends a generator `duration` nanoseconds after the first poll, plus the current value of `extension`."""

    def __init__(self, duration: int, generator: Generator, extension: Callable[[], int] = lambda: 0) -> None:
        self._duration = duration
        self._generator = generator
        self._extension = extension
        self._end: int | None = None

    def next(self, context: Context) -> Step:
        if self._end is None:
            self._end = context.now + self._duration
        end = self._end + self._extension()
        if context.now >= end:
            return DONE
        step = self._generator.next(context)
        if isinstance(step, Wait) and (step.until is None or step.until > end):
            return Wait(end)
        return step

    def update(self, update: Update) -> None:
        self._generator.update(update)


class After:
    """Delays a generator until `duration` nanoseconds after the first poll."""

    def __init__(self, duration: int, generator: Generator) -> None:
        self._duration = duration
        self._generator = generator
        self._begin: int | None = None

    def next(self, context: Context) -> Step:
        if self._begin is None:
            self._begin = context.now + self._duration
        return Wait(self._begin) if context.now < self._begin else self._generator.next(context)

    def update(self, update: Update) -> None:
        self._generator.update(update)


class Stagger:
    """Leaves a gap of `interval` nanoseconds on average before each request.

    The gaps are log-uniform over three decades, so that requests come in bursts, where they overlap, with pauses
    between, where the system settles. With `at_once`, the first request has no gap before it.
    """

    SPREAD = math.log(1000)

    def __init__(self, interval: int, random: random.Random, generator: Generator, *, at_once: bool = False) -> None:
        # A log-uniform draw from [a, 1000 a] has the mean 999 a / ln 1000.
        self._shortest = interval * self.SPREAD / 999
        self._random = random
        self._generator = generator
        # `until` is the time at which the next request is due, or None before the first gap is drawn.
        self._wait = Wait(0) if at_once else Wait()

    def next(self, context: Context) -> Step:
        due = self._wait.until
        if context.now < (self._leave_gap(context.now) if due is None else due):
            return self._wait
        step = self._generator.next(context)
        if isinstance(step, Request):
            self._leave_gap(context.now)
        return step

    def update(self, update: Update) -> None:
        self._generator.update(update)

    def _leave_gap(self, now: int) -> int:
        due = now + round(self._shortest * math.exp(self.SPREAD * self._random.random()))
        self._wait = Wait(due)
        return due


class PerKey:
    """Runs an independent generator per key, and sets the key of its requests. Ends when all have ended.

    The first keys are used more often than the last (log-uniform), so that some keys see many overlapping requests.
    """

    def __init__(self, random: random.Random, generators: Mapping[Value, Generator]) -> None:
        self._random = random
        self._generators = generators
        self._keys = list(generators)

    def next(self, context: Context) -> Step:
        candidates = list(self._keys)
        waits: list[Wait] = []
        while candidates:
            key = candidates.pop(log_uniform(self._random, len(candidates)))
            step = self._generators[key].next(context)
            if isinstance(step, Request):
                return replace(step, key=key)
            if isinstance(step, Wait):
                waits.append(step)
            else:
                self._keys.remove(key)
        return soonest(waits)

    def update(self, update: Update) -> None:
        self._generators[update.op.key].update(update)


class Reserve:
    """Reserves `n` threads for each `(n, generator)` pair in order. `rest` gets the remaining threads."""

    def __init__(self, *reserved: tuple[int, Generator], rest: Generator) -> None:
        reserved = tuple((size, generator) for size, generator in reserved if size)
        self._sizes = [size for size, _ in reserved]
        self._generators = [*(generator for _, generator in reserved), rest]
        # The index of each thread's generator.
        self._owner: dict[int, int] = {}
        # The generator that is polled first. It rotates, so that none starves the others.
        self._turn = 0

    def next(self, context: Context) -> Step:
        groups = self._split(context.threads)
        waits: list[Wait] = []
        done = 0
        for turn in range(self._turn, self._turn + len(groups)):
            index = turn % len(groups)
            mine = context.only(groups[index])
            if not mine.free:
                waits.append(Wait())
                continue
            step = self._generators[index].next(mine)
            if isinstance(step, Request):
                self._turn = index + 1
                return replace(step, thread=mine.free[0] if step.thread is None else step.thread)
            if isinstance(step, Wait):
                waits.append(step)
            else:
                done += 1
        return DONE if done == len(groups) else soonest(waits)

    def update(self, update: Update) -> None:
        self._generators[self._owner[update.thread]].update(update)

    def _split(self, threads: tuple[int, ...]) -> list[tuple[int, ...]]:
        groups, start = [], 0
        for size in self._sizes:
            groups.append(threads[start : start + size])
            start += size
        groups.append(threads[start:])
        self._owner = {thread: index for index, group in enumerate(groups) for thread in group}
        # With too few threads, the last generators get none.
        return [group for group in groups if group]


class RandomThread:
    """Assigns requests to random free threads, so that some threads stay idle for a long time."""

    def __init__(self, random: random.Random, generator: Generator) -> None:
        self._random = random
        self._generator = generator

    def next(self, context: Context) -> Step:
        step = self._generator.next(context)
        if isinstance(step, Request) and step.thread is None:
            return replace(step, thread=self._random.choice(context.free))
        return step

    def update(self, update: Update) -> None:
        self._generator.update(update)


def soonest(waits: list[Wait]) -> Step:
    """Return the earliest wait, or `DONE` if there are none."""
    if not waits:
        return DONE
    times = [wait.until for wait in waits if wait.until is not None]
    return Wait(min(times) if times else None)


def log_uniform(random: random.Random, count: int) -> int:
    """Return a log-uniform integer from 0 to count - 1: 0, 1-2, 3-6 and so on are equally likely ranges."""
    return int(math.exp(random.random() * math.log(count + 1))) - 1
