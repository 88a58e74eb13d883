"""Checks that every client gets an answer to every kind of operation after the faults are healed."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from splitbrain.support.units import MILLISECOND, SECOND

from ..definition.generators import Context, Request, Step, Update, Wait, soonest


class Probes:
    """A generator that makes every thread invoke each of its probes until one is ok, for at most `bound` ns each.

    A probe that ends otherwise is tried anew after a short pause.
    """

    PAUSE = 50 * MILLISECOND

    def __init__(self, probes: Mapping[int, Sequence[Callable[[], Request]]], bound: int) -> None:
        self._missed: dict[tuple[str, str], list[int]] = {}
        self._bound = bound
        self._left = {thread: list(its) for thread, its in probes.items()}
        """The probes that each thread has yet to pass; the first is the current one."""
        self._f: dict[int, str] = {}
        self._refused: dict[int, str] = {}
        self._tried: dict[int, int] = {}
        """When each thread first tried its current probe: its time counts from there, however often it is repeated."""
        self._again: dict[int, int] = {}
        """When each thread may try again."""
        self.since: int | None = None
        """When the first probe of `missed` was first tried."""

    @property
    def missed(self) -> tuple[str, ...]:
        """A sentence for each kind of operation that was not ok within `bound` of its first try, with the clients whose
        it was and what they said last, if they were refused."""
        return tuple(self._sentence(f, why, sorted(threads)) for (f, why), threads in self._missed.items())

    @property
    def kinds(self) -> frozenset[str]:
        """The kinds of operations of which `missed` speaks."""
        return frozenset(f for f, _ in self._missed)

    def next(self, context: Context) -> Step:
        waits: list[Wait] = []
        for thread in context.threads:
            if thread not in context.free:
                waits.append(Wait())
                continue
            if self._left[thread] and context.now >= self.deadline(thread, context.now):
                self._give_up(thread)
            if not self._left[thread]:
                continue
            if context.now >= self._again.get(thread, 0):
                self._tried.setdefault(thread, context.now)
                request = self._left[thread][0]()
                self._f[thread] = request.f
                return replace(request, thread=thread)
            waits.append(Wait(self._again[thread]))
        return soonest(waits)

    def update(self, update: Update) -> None:
        if update.completion is None:
            return
        thread = update.thread
        if update.completion.outcome == "ok":
            del self._left[thread][0]
            self._tried.pop(thread, None)
        else:
            refused = update.completion.outcome == "fail" and update.completion.error
            self._refused[thread] = f": {refused}" if refused else ""
            self._again[thread] = min(update.completion.time + self.PAUSE, self.deadline(thread, 0))

    def deadline(self, thread: int, now: int) -> int:
        """Until when the thread's current probe has time; one that begins now has the whole bound."""
        return self._tried.get(thread, now) + self._bound

    def _sentence(self, f: str, why: str, threads: Sequence[int]) -> str:
        first, *others = (f"c{thread}" for thread in threads)
        alike = f" (nor for {', '.join(others)})" if others else ""
        return f"client {first}: no {f} was ok within {self._bound / SECOND:g} s{why}{alike}"

    def _give_up(self, thread: int) -> None:
        del self._left[thread][0]
        tried = self._tried.pop(thread)
        self.since = tried if self.since is None else self.since
        self._missed.setdefault((self._f[thread], self._refused.get(thread, "")), []).append(thread)
