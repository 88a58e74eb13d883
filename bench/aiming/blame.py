"""Finds the aimed faults that a failure needs, by repeats of its run. The last fault before it is only a suspect.

no aimed fault      If the moves alone fail, the failure has no place. It may be due to skipped time.
the suspect alone   If that fails, its site is the place.
the first n faults  Otherwise the smallest n that fails names the next suspect.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from dataclasses import replace as changed
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Aim, Move
from splitbrain.reports.failure import cause

from ..definition.test import Test
from ..driving.replay_command import command
from ..driving.result import with_place
from ..run import RunResult

MINDS_IDLE: Final = (
    "the system fails whenever time is skipped, perhaps because a lease, a deadline or a time to live runs out. "
    "That is not counted as a failure, and the search skips no more time. With skipped time"
)


@dataclass(frozen=True)
class Blamed:
    """The simplest aimed run that fails as the first one did. Its aim names the place, if the failure has one.

    With `minds_idle` the system fails whenever time is skipped, and `result` is that of the run without skipped time.
    """

    result: RunResult
    minds_idle: bool = False


def blame(result: RunResult, run: Callable[[Test], RunResult]) -> Blamed:
    """`result` is that of an aimed run that has failed. Raises KeyboardInterrupt if a repeat is interrupted."""
    repeats = _Repeats(result, run)
    # The control has a power failure at no particular point, if the run has any at points.
    blackout: tuple[Move, ...] = ("blackout",) if repeats.aim.at_syncs == "power" else ()
    all_moves = tuple(dict.fromkeys((*repeats.aim.moves, *blackout)))
    control = repeats.failing(most=0, tried=(), spared=(), moves=all_moves)
    if control is None:
        return _with_place(result, repeats)
    moves = tuple(move for move in all_moves if move != "idle")
    if moves == all_moves:
        return Blamed(control)
    without_idle = repeats.failing(most=0, tried=(), spared=(), moves=moves)
    if without_idle is not None:
        return Blamed(without_idle)
    # The server may have a deadline, a lease or a certificate that has run out. That is no bug.
    again = repeats.result(moves=moves)
    found = blame(again, run) if again.found_by else Blamed(again)
    warning = f"{MINDS_IDLE}: {control.record.sentence}"
    record = replace(found.result.record, warnings=(warning, *found.result.record.warnings))
    return Blamed(changed(found.result, record=record), minds_idle=True)


def family_of_last_move(result: RunResult) -> str:
    """The family of the move in or after which the run has failed; "" if there was none.

    A move may have several faults, such as kills during a partition. The one that began first stands for it.
    """
    failed = _time_of_failure(result)
    moves = (each for each in result.record.effects if each.place is None)
    begun = [each for each in moves if each.started is not None and each.started <= failed]
    if not begun:
        return ""
    begun.sort(key=lambda each: each.started or 0)
    active = (each for each in begun if each.stopped is None or each.stopped >= failed)
    return next(active, begun[-1]).family


class _Repeats:
    """Repeats a run with changes to its aim."""

    def __init__(self, result: RunResult, run: Callable[[Test], RunResult]) -> None:
        assert result.plan.aim is not None
        self.aim = result.plan.aim
        self._first = result
        self._run = run

    def result(self, **changes: Any) -> RunResult:
        result = self._run(_with_aim(self._first, replace(self.aim, **changes)))
        if result.interrupted or result.grade == "interrupted":
            raise KeyboardInterrupt
        return result

    def failing(self, **changes: Any) -> RunResult | None:
        """The repeat, if it fails in the same way. A lost write may show as any anomaly of the same checker."""
        result, first = self.result(**changes), self._first
        is_same = cause(result) == cause(first) if first.grade == "crashed" else result.found_by == first.found_by
        return result if is_same else None


def _with_place(result: RunResult, repeats: _Repeats) -> Blamed:
    faults = _aimed_faults(result)
    if not faults:  # The moves have failed, but only in a later round.
        return Blamed(result)
    guess = max(1, sum((each.started or 0) <= _time_of_failure(result) for each in faults))
    if alone := _alone(faults[:guess], repeats):
        return alone
    passes, fails = 0, len(faults)
    likeliest = iter((guess - 1, guess, guess - 2))
    while fails - passes > 1:
        count = next((each for each in likeliest if passes < each < fails), (passes + fails) // 2)
        if (shorter := repeats.failing(most=count)) is not None:
            fails, result = count, shorter
        else:
            passes = count
    return (fails != guess and _alone(faults[:fails], repeats)) or _blaming(result, _suspects(faults[:fails])[-1])


def _alone(faults: Sequence[Effect], repeats: _Repeats) -> Blamed | None:
    """The run that stops a server only at the site of the last of these faults, if it fails."""
    for sites in _suspects(faults):
        result = repeats.failing(only=sites, most=len(sites), tried=(), spared=())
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


def _blaming(result: RunResult, sites: tuple[str, ...]) -> Blamed:
    """The result as a run with this blame in its aim would give it."""
    assert result.plan.aim is not None
    test = _with_aim(result, replace(result.plan.aim, blamed=sites))
    assert test.plan is not None
    record = replace(with_place(result.record, len(sites)), command=command(test))
    return Blamed(changed(result, test=test, plan=test.plan, record=record))


def _with_aim(result: RunResult, aim: Aim) -> Test:
    return replace(result.test, plan=replace(result.plan, aim=aim))


def _aimed_faults(result: RunResult) -> list[Effect]:
    return [effect for effect in result.record.effects if effect.place is not None]


def _time_of_failure(result: RunResult) -> int:
    """When the failure first showed, as far as that is known."""
    record = result.record
    crashes = (crash.time for crash in record.crashes if not crash.excuse)
    proofs = (evidence for verdict in result.verdicts for evidence in verdict.evidence)
    answers = (max(each.completed or each.invoked for each in proof.operations) for proof in proofs if proof.operations)
    return min((*crashes, *(finding.time for finding in record.findings), *answers), default=record.ended_at)
