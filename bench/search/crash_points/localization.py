"""Finds the aimed faults that a failure needs, by repeats of its run. The last fault before it is only a suspect.

no aimed fault      If the moves alone fail, the failure has no place.
the suspect alone   If that fails, its site is the place.
the first n faults  Otherwise the smallest n that fails names the next suspect.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace as changed

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Move
from splitbrain.reports.model.failure import failure_of

from ...investigation import Investigation
from ...run import RunResult
from ...runner.replay_command import command
from ...runner.run_record import with_place
from ..risky_settings import SKIPPED_TIME, aim_of, faults_before_failure, with_aim

Failing = Callable[..., RunResult | None]
"""Reruns the test with changes to its aim, and returns the run if it reproduces the failure."""


def blame(investigation: Investigation, tell: Callable[[RunResult], None]) -> RunResult:
    """The simplest aimed run that fails as the subject did. Its aim names the place, if the failure has one.

    `tell` gets each shorter run on the way, so that an early end loses none.
    """
    result = investigation.subject
    # A repeat that skipped more time than the run could fail at a deadline, and so hide the bug.
    test = result.test if SKIPPED_TIME.came_before_failure(result) else SKIPPED_TIME.without(result.test)

    def failing(**changes: object) -> RunResult | None:
        return investigation.reproduces(with_aim(test, **changes))

    # The control has a power failure at no particular point, if the run has any at points.
    blackout: tuple[Move, ...] = ("blackout",) if aim_of(test).at_syncs == "power" else ()
    all_moves = tuple(dict.fromkeys((*aim_of(test).moves, *blackout)))
    control = failing(most=0, tried=(), spared=(), moves=all_moves)
    return _with_place(result, failing, tell) if control is None else control


def family_of_last_move(result: RunResult) -> str:
    """The family of the move in or after which the run has failed; "" if there was none.

    A move may have several faults, such as kills during a partition. The one that began first stands for it.
    """
    failure = failure_of(result)
    begun = [each for each in faults_before_failure(result) if each.place is None]
    if failure is None or not begun:
        return ""
    begun.sort(key=lambda each: each.started or 0)
    active = (each for each in begun if each.stopped is None or each.stopped >= failure.time)
    return next(active, begun[-1]).family


def _with_place(result: RunResult, failing: Failing, tell: Callable[[RunResult], None]) -> RunResult:
    faults = _aimed_faults(result)
    if not faults:  # The moves have failed, but only in a later round.
        return result
    guess = max(1, sum(each.place is not None for each in faults_before_failure(result)))
    if (alone := _alone(faults[:guess], failing)) is not None:
        return alone
    passes, fails = 0, len(faults)
    likeliest = iter((guess - 1, guess, guess - 2))
    while fails - passes > 1:
        count = next((each for each in likeliest if passes < each < fails), (passes + fails) // 2)
        if (shorter := failing(most=count)) is not None:
            fails, result = count, shorter
            tell(result)
        else:
            passes = count
    alone = None if fails == guess else _alone(faults[:fails], failing)
    return _blaming(result, _suspects(faults[:fails])[-1]) if alone is None else alone


def _alone(faults: Sequence[Effect], failing: Failing) -> RunResult | None:
    """The run that stops a server only at the site of the last of these faults, if it fails."""
    for sites in _suspects(faults):
        result = failing(only=sites, most=len(sites), tried=(), spared=())
        if result is not None:
            hit = tuple(each.place.site for each in _aimed_faults(result) if each.place)
            return _blaming(result, hit)
    return None


def _suspects(faults: Sequence[Effect]) -> list[tuple[str, ...]]:
    """The site of the last fault. If it hit a recovery from the fault before: that one's site, and then both."""
    *earlier, last = (each.place for each in faults if each.place)
    if last.in_recovery and earlier and last.server in faults[-2].targets:
        return [(earlier[-1].site,), (earlier[-1].site, last.site)]
    return [(last.site,)]


def _blaming(result: RunResult, sites: tuple[str, ...]) -> RunResult:
    """The result as a run with this blame in its aim would give it."""
    test = with_aim(result.test, blamed=sites)
    assert test.plan is not None
    record = replace(with_place(result.record, len(sites)), command=command(test))
    return changed(result, test=test, plan=test.plan, record=record)


def _aimed_faults(result: RunResult) -> list[Effect]:
    return [effect for effect in result.record.effects if effect.place is not None]
