"""Shrinks a failing walk by its steps, and then pins its faults and requests for the other passes.

A recording has fixed times and servers, so removing one fault makes all later ones miss. Steps still work, because they
wait for moments and name servers by role. Any change also changes the timing, so a smaller walk may need another seed.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.walk_steps import WalkStep
from splitbrain.reports.model.failure import failure_of

from ..definition.recorded_walk import repeats_walk, with_steps
from ..definition.test import Test
from ..pipeline.preparation import prepare
from ..pipeline.run import RunResult
from ..walks.translation import steps_of
from .attempts import ShrinkAttempts
from .passes import Candidates, remove_chunks
from .pinned_test import pinned_tests
from .recordings import recordings

type Steps = tuple[WalkStep, ...]

TAILS: Final = (1, 2, 4, 8)
"""The numbers of last steps that are tried alone. Damage mostly shows within a few steps."""
BUDGET, BUDGET_PER_SEED = 10, 3
"""The budget of each phase, in reruns of the failed run. It is larger if attempts are cheap enough to vary the seed."""
FEW_SEEDS: Final = 4


def shrink_walk(attempts: ShrinkAttempts, seeds: int) -> None:
    """`seeds` is the affordable number of extra seeds per candidate."""
    if _steps(attempts.smallest):
        budget = BUDGET + BUDGET_PER_SEED * seeds
        with attempts.separate_budget(budget):
            for seed_count in sorted({0, FEW_SEEDS, seeds}):
                while attempts.try_in_order(_excerpts(attempts.smallest), seed_count):
                    pass
        reductions = (_fewer_steps, _fewer_moves, _fewer_steps) if seeds else (_fewer_steps, _fewer_moves)
        for reduction in reductions:
            with attempts.separate_budget(budget):
                attempts.run_reduction(partial(reduction, attempts.smallest), seeds)

    attempts.try_in_order(recordings(attempts.smallest))
    if repeats_walk(attempts.smallest.test):
        tests = [*pinned_tests(attempts.smallest, attempts.hints.setup.workload)]
        for test in tests:
            prepare(test)  # An attempt that is refused would count as one that passes.
        attempts.try_in_order(tests)


def _steps(result: RunResult) -> Steps:
    """The steps that had begun when the run failed, and at least the first."""
    failure = failure_of(result)
    return result.plan.hint or _steps_until(result, result.record.ended_at if failure is None else failure.time)


def _steps_until(result: RunResult, time: int) -> Steps:
    starts = result.timing.walk.step_starts if result.timing.walk else ()
    return tuple(steps_of(result.plan)[: max(1, sum(start <= time for start in starts))])


def _excerpts(result: RunResult) -> Iterator[Test]:
    """Yield the last steps, and then those around the earlier operations. A write may be lost long before a read."""
    steps, failure = _steps(result), failure_of(result)
    ends = [len(steps)]
    if failure is not None and failure.operations and failure.time:  # Steps take about equal times.
        ends.append(min(len(steps), 2 + len(steps) * failure.operations[0].invoked // failure.time))
    for length in TAILS:
        for end in dict.fromkeys(ends):
            if length < len(steps):
                yield with_steps(result.test, steps[:end][-length:])


def _fewer_steps(result: RunResult) -> Candidates:
    return remove_chunks(_steps(result), lambda steps: with_steps(result.test, steps) if steps else None)


def _fewer_moves(result: RunResult) -> Candidates:
    """Remove each verb from all steps, and then make their counts 1."""
    steps = _steps(result)
    for verb in dict.fromkeys(verb for step in steps for verb, _ in step.split()):
        fewer = tuple(step.without(verb) for step in steps)
        if (yield with_steps(result.test, fewer)):
            steps = fewer
    lighter = tuple(replace(step, moves=", ".join(map(_with_one_request, step.split()))) for step in steps)
    if lighter != steps:
        yield with_steps(result.test, lighter)


def _with_one_request(move: tuple[str, str]) -> str:
    verb, argument = move
    return f"{verb} {1 if verb in ('requests', 'burst') else argument}".strip()
