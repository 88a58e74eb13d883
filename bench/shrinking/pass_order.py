"""The order of the steps: first the cuts that the clues suggest, and then, where trials are cheap, rounds of all steps.

Once faults and operations are data, the seed decides only how long messages take, and what is drawn within a fault. A
failure that needs some order of messages is lost with any change, and often is there again with another seed. For real
servers another seed elects another leader, so it seldom helps once few clients are left.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace as changed
from functools import partial
from typing import Final, TypeAlias

from ..definition.test import Test
from . import guided_passes
from .attempts import ShrinkAttempts
from .churn_passes import (
    SHORT_WALK,
    fewer_walk_scenes,
    light_tails,
    plainer_scenes,
    shorter_walks,
    tails_before_damage,
    walk_tails,
    walk_windows,
)
from .drop_interval import beginnings_with_end, with_short_waits
from .failure_hints import FailureHints, clues_of, has_evidence
from .keep_interval import early_excerpt, last_scene, late_excerpt, requests_at_once, requests_before_fault
from .passes import FINE, SMALL, Candidates, Reduction
from .pinned_test import chosen
from .rejections import without_rejections
from .resets import with_frequent_resets

Pass: TypeAlias = Callable[[ShrinkAttempts], object]
Cut: TypeAlias = Callable[[FailureHints], Candidates]

FEW_SEEDS, MANY_SEEDS = 4, 24
"""How many other seeds a test is tried with: at first, and if the failure needs luck."""
SEEDS_OF_RACE, SEEDS_OF_RARE_RACE = 100, 1000
"""The number of seeds for a test of a few requests that needs one order of its messages: at first, and last."""
POLISH: Final = 15
"""The steps that only make a test easier to read may cost as much as so many repeats of the failed run."""
WALK, SIMPLER_WALK, REROLL, RESTART, RARE_RACE = 30, 15, 15, 15, 150
"""The budgets of these passes, in reruns of the failed run."""
FEW_REQUESTS: Final = 8
"""A test of this size is not worth further passes."""


def schedule(seeds: int) -> list[Pass]:
    """The passes of a search that can afford so many other `seeds` for each proposal."""
    passes: list[Pass] = [
        partial(_smaller_walk, seeds=seeds) if seeds else _shorter_walk,
        _first_cut,
        _cuts(
            guided_passes.without_long_waits,
            guided_passes.last_fault_by_site,
            guided_passes.faults_near_failure,
            guided_passes.searched_end,
        ),
        _repeated(
            _cuts(guided_passes.shorter_run, guided_passes.without_long_waits, guided_passes.requests_near_evidence)
        ),
        _cuts(guided_passes.fewer_requests_of_check, guided_passes.fewer_scenes),
        _cuts(guided_passes.plain_faults, guided_passes.fewer_faults),
        _cuts(guided_passes.shorter_run, guided_passes.fewer_requests_until_stuck),
        _specific_messages,
        _restart_while_large,
    ]
    if not seeds:
        return [*passes, _cuts(guided_passes.easier_to_read)]
    few = min(FEW_SEEDS, seeds)
    return [
        *passes,
        _round(SMALL, 0),
        _round(SMALL, few),
        _rare_race,
        _round((*SMALL, *FINE), few),
        _repeated(_round((*SMALL, *FINE), seeds)),
        lambda trials: trials.allow(POLISH),
        _round(FINE, few),
    ]


def finish(trials: ShrinkAttempts) -> None:
    """Let the smallest run come to its end, and try it without each of its faults."""
    trials.allow(POLISH)
    if not trials.failed.test.stop_on_violation:
        _cuts(guided_passes.run_to_its_end)(trials)
    _repeated(_cuts(guided_passes.without_each_fault))(trials)
    _cuts(without_rejections)(trials)


def _shorter_walk(trials: ShrinkAttempts) -> None:
    """For costly attempts. Each scene that stays adds an election whose winner later cuts must preserve by luck."""
    with trials.separate_budget(WALK):
        while len(trials.smallest.plan.walk) > 1:
            attempts = (light_tails, FEW_SEEDS), (shorter_walks, 0), (shorter_walks, FEW_SEEDS)
            if not any(trials.first(step(trials.smallest), seeds) for step, seeds in attempts):
                return


def _smaller_walk(trials: ShrinkAttempts, seeds: int) -> None:
    """Where attempts are cheap, a walk is reduced by its scenes with several seeds, on a budget of its own."""
    if not trials.smallest.plan.walk:
        return
    few = min(FEW_SEEDS, seeds)
    with trials.separate_budget(WALK):
        is_short = len(trials.smallest.plan.walk) <= SHORT_WALK
        if not is_short and not trials.first(walk_tails(trials.smallest), 1):
            _excerpt_of_walk(trials, seeds)
        for count in (0, few, seeds):
            trials.first(walk_tails(trials.smallest), count)
    with trials.separate_budget(SIMPLER_WALK):
        for step in (plainer_scenes, fewer_walk_scenes):
            if trials.smallest.plan.walk:  # `ShrinkAttempts.first` may have turned it into fixed requests.
                trials.take(partial(step, trials.smallest), few)


def _excerpt_of_walk(trials: ShrinkAttempts, seeds: int) -> None:
    """Find a few consecutive scenes of a long walk that fail alone."""
    suspects = tails_before_damage(trials.smallest, trials.has_related_failure)
    for count in (0, min(FEW_SEEDS, seeds), seeds):
        if trials.first(suspects, count):
            return
        if trials.first(walk_windows(trials.smallest), count // FEW_SEEDS):
            return


def _specific_messages(trials: ShrinkAttempts) -> None:
    """Keep the messages that were lost. Their delays still change, so the race needs some seeds."""
    if not _is_large(trials):
        return
    cores = list(guided_passes.cores_with_specific_messages(clues_of(trials.smallest)))
    with trials.separate_budget(REROLL):
        if any(trials.first(cores, seeds) for seeds in (0, FEW_SEEDS, MANY_SEEDS, SEEDS_OF_RACE)):
            _cuts(guided_passes.fewer_faults)(trials)


def _rare_race(trials: ShrinkAttempts) -> None:
    """The other requests may only select the delays of a race. A test without them is cheap enough for many seeds."""
    if not _is_large(trials):
        return
    clues = clues_of(trials.smallest)
    widened = list(guided_passes.cores_with_one_message_class(clues))
    attempts = (
        (widened, FEW_SEEDS),
        (widened, MANY_SEEDS),
        (widened, SEEDS_OF_RACE),
        (guided_passes.racing_core(clues), SEEDS_OF_RARE_RACE),
    )
    with trials.separate_budget(RARE_RACE):
        is_found = any(trials.first(tests, seeds) for tests, seeds in attempts)
    if is_found:
        trials.allow_at_least(RESTART)


def _reroll(trials: ShrinkAttempts) -> None:
    """Look for a timing with which the most suspect requests fail almost alone."""
    with trials.separate_budget(REROLL):
        _cuts(guided_passes.with_slack, guided_passes.with_time_to_settle)(trials)
        while _is_large(trials):
            if not trials.first(guided_passes.rerolled_cores(clues_of(trials.smallest))):
                return


def _restart_while_large(trials: ShrinkAttempts) -> None:
    """A request that seemed necessary may only have changed the timing of a larger test, so it gets another attempt."""
    while _is_large(trials):
        before = len(trials.smallest.test.requests)
        _reroll(trials)
        trials.allow_at_least(RESTART)
        _cuts(guided_passes.shorter_run, guided_passes.fewer_faults, guided_passes.fewer_requests)(trials)
        if len(trials.smallest.test.requests) > guided_passes.MOST * before:
            return


def _first_cut(trials: ShrinkAttempts) -> bool:
    """Find a test with fixed faults and requests that fails."""
    return _has_requests(trials) or any(trials.first(*each) for each in _first_attempts(clues_of(trials.smallest)))


def _first_attempts(clues: FailureHints) -> Iterator[tuple[Sequence[Test], int]]:
    """Tests that may repeat the failure of a run, the cheapest first, and how many other seeds each gets.

    Even the whole test has another timing than the run, because only an outage asks for roles so often. If it passes,
    the failure needs luck, and a short trial has that as often as a long one.
    """
    wholes = sorted(chosen(clues.run), key=lambda test: not has_evidence(clues, test))
    lates: list[Test] = []
    if wholes and has_evidence(clues, wholes[0]):
        whole = guided_passes.until_first_symptom(clues, wholes[0])
        early, lates = list(early_excerpt(clues, whole)), list(late_excerpt(clues, whole))
        from_start = (*early, whole)[0]
        guesses = list(guided_passes.guesses(changed(clues, run=changed(clues.run, test=whole))))
        yield guesses, 0
        yield list(with_frequent_resets(guesses)), FEW_SEEDS
        yield [*requests_at_once(clues, whole), *requests_before_fault(clues, whole)], 0
        lates = [*last_scene(clues, whole), *lates]
        for late in lates:
            # Together, its trials cost no more than one trial from the start.
            yield [late], min(FEW_SEEDS, len(from_start.requests) // len(late.requests) - 1)
        yield [*beginnings_with_end(clues, from_start), *with_short_waits(clues, from_start)], 0
        yield [*early, *with_short_waits(clues, whole), whole], 0
    yield wholes, 0
    yield lates[-1:], MANY_SEEDS
    yield wholes, FEW_SEEDS
    yield wholes, MANY_SEEDS


def _cuts(*some: Cut) -> Pass:
    def take(trials: ShrinkAttempts) -> None:
        if not _has_requests(trials):
            return
        for cut in some:
            trials.take(partial(cut, clues_of(trials.smallest)))

    return take


def _round(some: Sequence[Reduction], seeds: int) -> Pass:
    def take(trials: ShrinkAttempts) -> None:
        if _has_requests(trials):
            trials.take(partial(guided_passes.each_plain_fault, clues_of(trials.smallest)), seeds)
            for step in some:
                trials.take(partial(step, trials.smallest.test), seeds)

    return take


def _repeated(once: Pass) -> Pass:
    """The pass again and again, until the test gets no smaller."""

    def take(trials: ShrinkAttempts) -> None:
        size = None
        while size != (size := _size(trials.smallest.test)):
            once(trials)

    return take


def _has_requests(trials: ShrinkAttempts) -> bool:
    return trials.result is not None and bool(trials.result.test.requests)


def _is_large(trials: ShrinkAttempts) -> bool:
    return _has_requests(trials) and len(trials.smallest.test.requests) > FEW_REQUESTS


def _size(test: Test) -> tuple[int, ...]:
    return len(test.schedule), len(test.requests), test.clients, test.servers
