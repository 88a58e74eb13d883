"""Shrinks a run that repeats a dense walk (bench/dense/), by changing the walk's steps.

The run itself has fixed times and servers, so removing one fault makes all later ones miss. Steps still work, because
they wait for events. They need not be stored: the test's seed generates them again.

Any change also changes the timing, so a smaller walk fails only with some seeds. Walks are cheap, so the search tries
many random changes, and only a smaller walk that fails becomes an attempt.
"""

from itertools import cycle
from random import Random
from typing import Final

from msgspec.structs import asdict, replace

from splitbrain.systems.random_streams import stream

from ..definition.recorded_walk import repeats_walk
from ..definition.test import Test
from ..dense.planning import supports_walks, walks_of
from ..dense.simulation import simulate, simulate_until_failure
from ..dense.steps import Step, Walk
from .attempts import ShrinkAttempts
from .pinned_test import as_schedule

TAIL_BUDGET, VARIATION_BUDGET = 1_500, 3_500
STEPS_OF_START: Final = 5
"""The budgets of the two phases, and the fixed cost of each walk, in steps."""
COST_OF_ATTEMPT: Final = 2
"""The cost of an ordinary run, relative to its walk."""
TAIL_LENGTHS: Final = (2, 3, 4, 6, 8, 12)
FEW_OPERATIONS: Final = 6
"""The other passes can finish a run of this size."""


def shrink_dense_walk(attempts: ShrinkAttempts) -> None:
    test = attempts.original.test
    walk = _walk_behind(test)
    if walk is None:
        return
    shrinker = _WalkShrinker(attempts, walk, stream(test.seed, "shrinking", "dense"))
    with attempts.separate_budget():
        shrinker.cut_start()
        shrinker.vary()
    if attempts.result is None:  # Unlike a test pinned from the history, this one has exactly the walk's timing.
        attempts.try_in_order([_pinned(test)])


class _WalkShrinker:
    """Follows the smallest walk with the same anomaly, and the smallest with any anomaly of the same checker.

    One bug causes many anomalies, so the second shrinks faster, and its variations often have the first one's again.
    """

    def __init__(self, attempts: ShrinkAttempts, walk: Walk, random: Random) -> None:
        self._attempts = attempts
        self._test = attempts.original.test
        self._same = self._related = walk
        self._related_size = len(attempts.original.history) + len(walk.steps)
        self._random = random
        self._cost = 0

    def cut_start(self) -> None:
        """Try the last few steps with many seeds, alone and after a step that elects a leader."""
        limit = self._cost + TAIL_BUDGET
        for length in cycle(TAIL_LENGTHS):
            steps = self._same.steps
            if len(steps) <= max(TAIL_LENGTHS) or not self._continues(limit):
                return
            opening = self._random.choice(((), (_plain_step(steps[-1], self._random),)))
            self._try(replace(self._same, seed=self._random.randrange(1000), steps=(*opening, *steps[-length:])))

    def vary(self) -> None:
        limit = self._cost + VARIATION_BUDGET
        while self._related.steps and self._same.steps and self._continues(limit):
            walk = self._random.choice((self._same, self._related, self._related))
            self._try(_variation(walk, self._random))

    def _continues(self, cost_limit: int) -> bool:
        is_large = len(self._attempts.smallest.history) > FEW_OPERATIONS
        return is_large and self._cost < cost_limit and self._attempts.events_left > 0

    def _try(self, walk: Walk) -> None:
        self._attempts.require_time()
        self._cost += STEPS_OF_START + len(walk.steps)
        result = simulate(self._test, walk)
        smallest = self._attempts.smallest
        is_smaller = (result.operations, len(walk.steps)) <= (len(smallest.history), len(self._same.steps))
        if not result.symptom or not is_smaller:
            return
        self._cost += COST_OF_ATTEMPT * (STEPS_OF_START + len(walk.steps))
        if not self._attempts.has_related_failure(_pinned(result.as_test())):
            return
        if self._attempts.smallest is not smallest:
            self._same = walk
        if (size := result.operations + len(walk.steps)) <= self._related_size:
            self._related, self._related_size = walk, size


def _walk_behind(test: Test) -> Walk | None:
    """Return the walk that the test repeats, if there is one."""
    if not repeats_walk(test) or not supports_walks(test):
        return None
    results = (simulate_until_failure(test, walk) for walk in walks_of(test))
    return next((result.walk for result in results if result.as_test().plan == test.plan), None)


def _pinned(test: Test) -> Test:
    assert test.plan is not None
    return replace(test, schedule=as_schedule(test.plan.faults), faults="none", plan=None)


def _variation(walk: Walk, random: Random) -> Walk:
    """Remove or simplify a random range of steps, or simplify the whole walk. Half of the time, change the seed."""
    steps = walk.steps
    length = int((len(steps) + 1) ** random.random())  # log-uniform
    start = random.randint(0, len(steps) - length)
    before, chosen, after = steps[:start], steps[start : start + length], steps[start + length :]
    if random.random() < 1 / 2:
        walk = replace(walk, seed=random.randrange(1000))
    field = random.choice([name for name, value in asdict(random.choice(chosen)).items() if _is_reducible(name, value)])
    variations = (
        replace(walk, steps=(*steps, _plain_step(steps[-1], random))),  # Later requests may decide the anomaly's name.
        replace(walk, steps=(*before, *after)),
        replace(walk, steps=(*before, *(_simpler(step, field, random) for step in chosen), *after)),
        replace(walk, steps=(*before, *(_with_fewer_requests(step) for step in chosen), *after)),
        replace(walk, keys=1, message_faults=tuple(fault for fault in walk.message_faults if random.random() < 1 / 2)),
    )
    return random.choices(variations, weights=(2, 10, 3, 6, 1))[0]


def _plain_step(neighbor: Step, random: Random) -> Step:
    """Return a step with a few requests and no new faults."""
    operations = random.randrange(3)
    return Step(
        seed=random.getrandbits(32), group=neighbor.group, requests=1, ending="operations", operations=operations
    )


def _is_reducible(field: str, value: object) -> bool:
    return field != "group" and value != getattr(Step(seed=-1, group=""), field)


def _simpler(step: Step, field: str, random: Random) -> Step:
    """Reset the field to its default. The seed has none, and is drawn again."""
    default = Step(seed=random.getrandbits(32), group=step.group)
    return replace(step, **{field: getattr(default, field)})


def _with_fewer_requests(step: Step) -> Step:
    return replace(step, requests=step.requests // 2, operations=step.operations // 2)
