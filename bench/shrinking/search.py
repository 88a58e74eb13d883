"""Looks for the smallest test that fails as a run did."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.errors import SplitbrainError
from splitbrain.nemesis.fault import Fault

from ..definition.test import Test
from ..driving.preparation import deploy, resolve
from ..run import RunResult, run
from ..worlds.simulated.programs import Programs
from .recorded import chosen
from .steps import (
    FINE,
    LARGE,
    SMALL,
    Proposals,
    Step,
    around,
    earlier_end,
    fewer_faults,
    later_begin,
    numbered_faults,
    timed_faults,
)

Cause = Callable[[RunResult], object]

ROUNDS: Final[Sequence[tuple[Sequence[Step], int]]] = (
    ((earlier_end,), 0),
    ((later_begin,), 4),
    (LARGE, 0),
    ((later_begin,), 16),
    (SMALL, 0),
    (SMALL, 4),
    ((*SMALL, *FINE), 4),
    ((*SMALL, *FINE), 16),
)
"""The steps to take, and how many other seeds are tried for a test that does not fail with its own.

Once faults and operations are data, the seed decides only how long messages take, and what is drawn within a fault. A
failure that needs some order of messages is lost with any change, and often is there again with another seed.
"""
EVENTS: Final = 65
"""How many times as many events as the failing run had all tries may have."""
POLISH: Final = 15
"""How many times as many come on top of that for what only makes the test easier to read."""
TRY: Final = 100
"""So many events cost as much as whatever else belongs to a try."""
CONFIGURATIONS: Final = 100_000
"""What judging one try may take. There is no limit in seconds: it would not give the same result each time."""


@dataclass(frozen=True)
class Shrunk:
    """What came of the smallest test found, None if there is none, and how many runs that took.

    `interrupted`: the user did not wait for the end (Ctrl-C). `minimal`: the test was tried without each of its faults,
    and then did not fail for the same cause.
    """

    result: RunResult | None
    runs: int
    interrupted: bool
    minimal: bool = False


class Search:
    """Runs tests, until they have had `events` events in all. `over` and `tell` are as in `shrink`."""

    def __init__(
        self, cause: Cause, wanted: object, events: int, over: Callable[[], bool], tell: Callable[[RunResult], None]
    ) -> None:
        self.runs = 0
        self.interrupted = False
        self.result: RunResult | None = None
        self._cause = cause
        self._wanted = wanted
        self.left = events
        self.out_of_time = over
        self._tell = tell
        self._tried: dict[Test, set[int]] = {}

    @property
    def over(self) -> bool:
        """Whether no more may be tried."""
        return self.interrupted or self.left <= 0 or self.out_of_time()

    def first(self, tests: Iterable[Test], noise: int) -> bool:
        """Whether one of the tests fails: the search goes on with the first that does."""
        return any(self.fails(test, noise) for test in tests)

    def improve(self, steps: Sequence[Step], noise: int) -> None:
        """Take these steps, one after the other."""
        for step in (self._timed_faults, *steps):
            if self.result is None:
                return
            proposals = step(self.result.test)
            proposal = next(proposals, None)
            while proposal is not None and not self.over:
                try:
                    proposal = proposals.send(self.fails(proposal, noise))
                except StopIteration:
                    proposal = None

    def _timed_faults(self, test: Test) -> Proposals:
        if self.result is None:
            return timed_faults(test, ())
        return timed_faults(test, self.result.record.effects, self.result.record.started_at)

    def fails(self, test: Test, noise: int) -> bool:
        """Whether the test fails for the same cause, with the seed of the last one that did or one of the others."""
        seed = test.seed if self.result is None else self.result.test.seed
        tried = self._tried.setdefault(replace(test, seed=0), set())
        for each in (seed, *range(noise)):
            if each not in tried:
                tried.add(each)
                if self._fails(replace(test, seed=each)):
                    return True
        return False

    def _fails(self, test: Test) -> bool:
        if self.over:
            return False
        self.runs += 1
        try:
            result = run(test, budget=Budget(None, CONFIGURATIONS))
        except SplitbrainError:  # such as for a number of servers that the system cannot have
            self.left -= TRY
            return False
        self.left -= result.events + TRY
        self.interrupted = result.interrupted or result.record.grade == "interrupted"
        if self.interrupted or self._cause(result) != self._wanted:
            return False
        self.result = result
        self._tell(result)
        return True


def shrink(
    result: RunResult,
    plan: Sequence[Fault],
    cause: Cause,
    *,
    over: Callable[[], bool] = lambda: False,
    hurry: Callable[[], bool] = lambda: False,
    tell: Callable[[RunResult], None] = lambda _: None,
) -> Shrunk:
    """Look for the smallest test that fails for the same cause as the run, whose faults were planned so.

    The same run gives the same test, unless `over` ends the search before its time. `tell` is given each result that is
    smaller than those before. Once `hurry` is true, the search only removes faults that are not needed.
    """
    system, workload = resolve(result.test)
    if result.test.trace or workload.script:
        return Shrunk(None, 0, False)  # A trace was shortened by its search, and a script has no parts to leave out.
    deployment = deploy(system, result.test)
    is_service = isinstance(deployment.platform, Programs)
    if is_service and any(crash.node not in ("", *deployment.servers) for crash in result.record.crashes):
        return Shrunk(None, 0, False)  # The session is wrong, and its traceback says where.
    cost = result.events + TRY
    search = Search(cause, cause(result), EVENTS * cost, lambda: over() or hurry(), tell)
    rounds = _rounds_of_a_service(result) if is_service else ROUNDS
    for steps, noise in rounds:
        if search.result is not None or search.first(chosen(result, plan), noise):
            search.improve(steps, noise)
    size = None
    while search.result is not None and size != (size := _size(search.result.test)) and not search.over:
        search.improve(*rounds[-1])
    search.left = POLISH * cost
    search.improve(FINE, min(4, rounds[-1][1]))
    search.left, search.out_of_time, test = POLISH * cost, over, None
    while search.result is not None and test != (test := search.result.test):
        search.improve((fewer_faults,), 0)
    return Shrunk(search.result, search.runs, search.interrupted, minimal=test is not None and not search.over)


def renumbered(result: RunResult, cause: Cause) -> RunResult:
    """The run with its faults numbered by their positions, if it then fails for the same cause; else the run itself.

    The number of a fault is part of its random draws, so other seeds are tried too.
    """
    search = Search(cause, cause(result), POLISH * (result.events + TRY), lambda: False, lambda _: None)
    search.first(numbered_faults(result.test), ROUNDS[-1][1])
    return result if search.result is None else search.result


def _rounds_of_a_service(result: RunResult) -> Sequence[tuple[Sequence[Step], int]]:
    """The rounds for a service. Its events take ten times as long as those of nodes, so few tries fit in."""
    evidence = [each.operations for verdict in result.verdicts for each in verdict.evidence]
    focus = [partial(around, operations, result.record.started_at) for operations in evidence[:1] if operations]
    return (focus or [earlier_end], 2), (LARGE, 0), ((later_begin,), 1), (SMALL, 0), (SMALL, 2)


def _size(test: Test) -> tuple[int, ...]:
    """What makes a test large."""
    return len(test.schedule), len(test.requests), test.clients, test.servers
