"""Finds the crash point that a failure requires, by rerunning the test with fewer faults.

Suppose that a run killed servers at the points A, B, C and D, and then lost a write. D is only a suspect:

1. Rerun with only the *moves*: the other faults, such as deposing the leader. If that fails, no point is needed.
2. Rerun with a kill only at D. If that fails, D is the crash point.
3. Otherwise bisect for the shortest failing prefix, say A and B. Then B is the crash point, and is also tried alone.

A rerun changes the crash-point settings (`Aim`): `most` limits the number of faults, and `only` lists the allowed
points. Empty `tried` and `spared` discard what earlier runs learned. A recorded fault (`Effect`) has a `place` if it
began at a crash point, and `place.site` is the name of that point.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace as changed

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Move
from splitbrain.reports.model.failure import failure_of, faults_before_failure

from ...investigation import Investigation
from ...pipeline.run import RunResult
from ...runner.replay_command import command
from ...runner.run_record import with_location
from ..risky_settings import aim_of, with_aim

Reproducer = Callable[..., RunResult | None]
"""Reruns the test with changes to its aim, and returns the run if it reproduces the failure."""


def localize_crash_point(investigation: Investigation, on_result: Callable[[RunResult], None]) -> RunResult:
    """Return the simplest run found with the same failure. Its `Aim.blamed` names the crash point, if there is one.

    `on_result` is called with each shorter run, so that stopping early loses no progress.
    """
    result = investigation.subject
    test = result.test

    def reproduce(**changes: object) -> RunResult | None:
        return investigation.reproduces(with_aim(test, **changes))

    # If crash points use power failures, the control run gets a power failure that targets no point.
    blackout: tuple[Move, ...] = ("blackout",) if aim_of(test).at_syncs == "power" else ()
    all_moves = tuple(dict.fromkeys((*aim_of(test).moves, *blackout)))
    control = reproduce(most=0, tried=(), spared=(), moves=all_moves)
    return _find_required_point(result, reproduce, on_result) if control is None else control


def family_of_last_move(result: RunResult) -> str:
    """Return the fault type of the move during or after which the run failed, or "" if there was none.

    A move may have several faults, such as kills during a partition. The earliest active one represents it.
    """
    failure = failure_of(result)
    move_faults = [effect for effect in faults_before_failure(result) if effect.place is None]
    if failure is None or not move_faults:
        return ""
    move_faults.sort(key=lambda effect: effect.started or 0)
    active = (effect for effect in move_faults if effect.stopped is None or effect.stopped >= failure.time)
    return next(active, move_faults[-1]).family


def _find_required_point(result: RunResult, reproduce: Reproducer, on_result: Callable[[RunResult], None]) -> RunResult:
    faults = _crash_point_faults(result)
    if not faults:  # The moves have failed, but only in a later round.
        return result
    # Step 2. Guess that the shortest failing prefix ends with the last crash-point fault before the failure.
    guess = max(1, sum(effect.place is not None for effect in faults_before_failure(result)))
    if (alone := _reproduce_with_suspects(faults[:guess], reproduce)) is not None:
        return alone

    # Step 3. Bisect over prefix lengths, trying those near the guess before any midpoint.
    longest_passing, shortest_failing = 0, len(faults)
    near_guess = iter((guess - 1, guess, guess - 2))
    while shortest_failing - longest_passing > 1:
        middle = (longest_passing + shortest_failing) // 2
        count = next((length for length in near_guess if longest_passing < length < shortest_failing), middle)
        if (shorter := reproduce(most=count)) is not None:
            shortest_failing, result = count, shorter
            on_result(result)
        else:
            longest_passing = count
    # If the guess was right, its suspects have already passed above.
    alone = None if shortest_failing == guess else _reproduce_with_suspects(faults[:shortest_failing], reproduce)
    return _with_required_sites(result, _suspects(faults[:shortest_failing])[-1]) if alone is None else alone


def _reproduce_with_suspects(faults: Sequence[Effect], reproduce: Reproducer) -> RunResult | None:
    """Rerun with faults only at the suspected crash points. Return the first run that fails, or None."""
    for sites in _suspects(faults):
        result = reproduce(only=sites, most=len(sites), tried=(), spared=())
        if result is not None:
            hit = tuple(effect.place.site for effect in _crash_point_faults(result) if effect.place)
            return _with_required_sites(result, hit)
    return None


def _suspects(faults: Sequence[Effect]) -> list[tuple[str, ...]]:
    """Return the combinations of crash points to try.

    Usually that is only the last fault's point. If that fault interrupted the recovery from the previous one, try the
    previous point, and then both.
    """
    *earlier, last = (effect.place for effect in faults if effect.place)
    if last.in_recovery and not last.in_upgrade and earlier and last.server in faults[-2].targets:
        return [(earlier[-1].site,), (earlier[-1].site, last.site)]
    return [(last.site,)]


def _with_required_sites(result: RunResult, sites: tuple[str, ...]) -> RunResult:
    """Record these crash points as the cause in the result's plan and record, without rerunning."""
    test = with_aim(result.test, blamed=sites)
    assert test.plan is not None
    record = replace(with_location(result.record, len(sites)), command=command(test))
    return changed(result, test=test, plan=test.plan, record=record)


def _crash_point_faults(result: RunResult) -> list[Effect]:
    return [effect for effect in result.record.effects if effect.place is not None]
