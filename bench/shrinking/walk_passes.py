"""Shrinks a run that repeats a dense walk (bench/dense/), by changing the walk's steps.

The run itself has fixed times and servers, so removing one fault makes all later ones miss. Steps still work, because
they wait for events. They need not be stored: the test's seed generates them again.

Any change also changes the timing, so a smaller walk fails only with some seeds. Walks are cheap, so the search tries
many random changes, and only a smaller walk that fails becomes an attempt.
"""

from bisect import bisect_left
from random import Random
from typing import Final

from msgspec.structs import asdict, replace

from splitbrain.systems.random_streams import stream

from ..definition.test import Test
from ..dense.planning import supports_walks, walks_of
from ..dense.simulation import WalkResult, simulate
from ..dense.steps import Step, Walk
from .attempts import ShrinkAttempts

STEP_BUDGET: Final = 8_000
STEPS_OF_START: Final = 5
"""The budget of all walks, and the fixed cost of each, in steps."""
FEW_OPERATIONS: Final = 5
"""The other passes can finish a walk of this size."""


def shrink_dense_walk(attempts: ShrinkAttempts) -> None:
    test = attempts.smallest.test
    walk = _walk_behind(test)
    if walk is None:
        return
    shrinker = _WalkShrinker(attempts, walk)
    with attempts.separate_budget():
        # A prefix repeats the run exactly, and its final reads may show the damage earlier.
        bisect_left(
            range(len(walk.steps)), True, key=lambda end: shrinker.adopts(replace(walk, steps=walk.steps[:end]))
        )
        random = stream(test.seed, "shrinking", "dense")
        while not shrinker.is_finished:
            shrinker.adopts(_variation(shrinker.walk, random))


class _WalkShrinker:
    """`walk` is the smallest walk so far that reproduces the failure."""

    def __init__(self, attempts: ShrinkAttempts, walk: Walk) -> None:
        self.walk = walk
        self._attempts = attempts
        self._test = attempts.smallest.test
        self._operations = len(attempts.smallest.history)
        self._steps_left = STEP_BUDGET

    @property
    def is_finished(self) -> bool:
        is_small = self._operations <= FEW_OPERATIONS or not self.walk.steps
        return is_small or self._steps_left <= 0 or self._attempts.events_left <= 0

    def adopts(self, walk: Walk) -> bool:
        self._attempts.require_time()
        self._steps_left -= STEPS_OF_START + len(walk.steps)
        result = simulate(self._test, walk)
        is_larger = result.operations + len(walk.steps) > self._operations + len(self.walk.steps)
        if not result.symptom or is_larger or not self._attempts.try_in_order([_pinned(result)]):
            return False
        self.walk = walk
        self._operations = result.operations
        return True


def _walk_behind(test: Test) -> Walk | None:
    """Return the walk that the test repeats, if there is one."""
    if test.plan is None or not test.requests or not supports_walks(test):
        return None
    return next((walk for walk in walks_of(test) if simulate(test, walk).as_test().plan == test.plan), None)


def _pinned(result: WalkResult) -> Test:
    test = result.as_test()
    assert test.plan is not None
    return replace(test, schedule=test.plan.faults, faults="none", plan=None)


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
        replace(walk, steps=steps[-length:]),
        replace(walk, steps=(*before, *after)),
        replace(walk, steps=(*before, *(_simpler(step, field, random) for step in chosen), *after)),
        replace(walk, steps=(*before, *(_with_fewer_requests(step) for step in chosen), *after)),
        replace(walk, keys=1, message_faults=tuple(fault for fault in walk.message_faults if random.random() < 1 / 2)),
    )
    return random.choices(variations, weights=(len(steps), 10, 4, 6, 1))[0]


def _is_reducible(field: str, value: object) -> bool:
    return field != "group" and value != getattr(Step(seed=-1, group=""), field)


def _simpler(step: Step, field: str, random: Random) -> Step:
    """Reset the field to its default. The seed has none, and is drawn again."""
    default = Step(seed=random.getrandbits(32), group=step.group)
    return replace(step, **{field: getattr(default, field)})


def _with_fewer_requests(step: Step) -> Step:
    return replace(step, requests=step.requests // 2, operations=step.operations // 2)
