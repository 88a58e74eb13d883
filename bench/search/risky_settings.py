"""Decides whether a failure is a bug, or only the effect of a *risky move* by the search.

There are two such moves. Skipping time triggers daily timers, but can expire a lease. Large values trigger compactions,
but may not fit into a column. Either can thus hit a legitimate *limit* of a correct server. Reruns decide, in order:

    1. the run also fails without the move       a failure
    2. the declaration or signal allows no limit a failure
    3. the move alone causes the failure         a possible limit
    4. no server limit can explain it            a failure
    5. another seed fails without the move       a failure
    otherwise                                    a possible limit

A possible limit is ignored only if `Risk.permits` it. Otherwise the outcome is unknown, and the command cannot pass.
"""

from collections.abc import Callable
from dataclasses import dataclass
from dataclasses import replace as changed
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.injection.expected_exits import follows_time_skip
from splitbrain.nemesis.plan import Aim, Move
from splitbrain.nemesis.search_tuning import MIN_CONTROL_OPERATIONS, OTHER_SEEDS
from splitbrain.reports.model import reason_codes
from splitbrain.reports.model.failure import (
    Failure,
    failure_of,
    failures_of,
    faults_before_failure,
    has_bug_signal,
    has_same_failure,
    inner_failures,
)
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.reports.model.record import Crash
from splitbrain.systems.large_values import OPTION

from ..checking.decision import Explanation
from ..checking.runs.expiry import ExpiryDeclarations
from ..definition.choices import options_of_user, with_random_faults, without_choices
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..setup.setup import setup_of
from .refusals import only_refuses_requests

Run = Callable[[Test], RunResult]


@dataclass(frozen=True)
class Risk:
    """A risky move. `label` is its name in messages, and `code` is the reason code of an unknown outcome."""

    name: str
    label: str
    code: str
    limit: str
    """Why a permitted failure is ignored."""
    advice: Callable[[Test], str]
    """How the user can resolve an unknown outcome."""
    permits: Callable[[RunResult], bool | None]
    """Whether a run's failures are legitimate if this move caused them. None if that would be a guess."""
    came_before_failure: Callable[[RunResult], bool]
    without: Callable[[Test], Test]
    alone: Callable[[RunResult], Test]
    """The test with this move, and no other fault."""
    may_be_limit: Callable[[RunResult, RunResult, Run], bool]
    """Whether a limit may explain the first run's failure. The second run had the move alone, and did not fail."""


@dataclass(frozen=True)
class RiskAssessment:
    """The result of the control runs. `witness` is the run that decides, and `without_move` lacks the risky move."""

    witness: RunResult
    without_move: RunResult
    limit: Explanation


def assess_risk(result: RunResult, risk: Risk, run: Run) -> RiskAssessment:
    """Make the control runs for a failure after a risky move."""
    failure = failure_of(result)
    assert failure is not None
    ruled_out = Explanation(is_required=False)

    # 1. Without the move.
    without_move = run(risk.without(result.test))
    if has_same_failure(result, without_move):
        return RiskAssessment(without_move, without_move, ruled_out)

    # 2. No limit can apply.
    if risk.permits(result) is False:
        return RiskAssessment(result, without_move, Explanation(is_declared=False))

    # 3. With only the move.
    move_alone = run(risk.alone(result))
    failures_alone = _all_failures(move_alone)
    is_permitted_alone = risk.permits(move_alone)
    if is_permitted_alone is False or any(map(failure.is_related, failures_alone)):
        return RiskAssessment(move_alone, without_move, Explanation(is_declared=is_permitted_alone))

    # 4. The move alone is harmless, and no limit fits this failure.
    if not failures_alone and not risk.may_be_limit(result, move_alone, run):
        return RiskAssessment(result, without_move, ruled_out)

    # 5. The run without the move may have passed by chance.
    for _ in range(OTHER_SEEDS):
        if permits_pass(without_move.record):
            without_move = run(replace(without_move.test, seed=without_move.test.seed + 1))
    if has_same_failure(result, without_move):
        return RiskAssessment(without_move, without_move, ruled_out)
    return RiskAssessment(result, without_move, Explanation(is_declared=is_permitted_alone and risk.permits(result)))


def with_skip_counted(result: RunResult) -> RunResult:
    """Return the run as failed if it has left a failure after time skips unconfirmed, for lack of control runs."""
    record = result.record
    if record.reason_code != reason_codes.SKIPPED_TIME:
        return result
    return changed(result, record=replace(record, grade="invalid", sentence=record.unconfirmed_failure))


def aim_of(test: Test) -> Aim:
    """Return the test's crash-point parameters, which must exist."""
    assert test.plan is not None
    assert test.plan.aim is not None
    return test.plan.aim


def with_aim(test: Test, **changes: object) -> Test:
    """Return the test with changed crash-point parameters."""
    assert test.plan is not None
    return replace(test, plan=replace(test.plan, aim=replace(aim_of(test), **changes)))


def _all_failures(control: RunResult) -> list[Failure]:
    """Return a control run's failures, including those that it did not count because they followed a time skip."""
    crashes = [replace(crash, excuse="") for crash in control.record.crashes if crash.excuse == "idle"]
    return [*failures_of(with_skip_counted(control)), *inner_failures(crashes, ())]


# Skipped time


def _skip_count(result: RunResult) -> int:
    return sum(effect.family == "idle" for effect in faults_before_failure(result))


def _without_skips(test: Test) -> Test:
    """Replace skips with `wait`, which preserves fault times and ids. A server without timers then runs identically."""
    test = without_choices(test, reason_codes.SKIPPED_TIME)
    if test.plan is None:  # a shrunk test
        return replace(test, schedule=tuple(fault for fault in test.schedule if fault.family != "idle"), faults="none")
    return with_aim(test, moves=tuple("wait" if move == "idle" else move for move in aim_of(test).moves))


def _only_skips(result: RunResult) -> Test:
    test = result.test
    if test.plan is None:
        return replace(test, schedule=tuple(fault for fault in test.schedule if fault.family == "idle"))
    moves: tuple[Move, ...] = ("idle", "burst")  # a time skip, and then a burst of requests
    return _only_moves(test, moves * _skip_count(result))


def _may_be_deadline(result: RunResult, alone: RunResult, run: Run) -> bool:
    """Return whether an expired deadline may explain the failure.

    The expiry of data does not depend on the exact call at which a server was stopped. So it is ruled out if the run
    had crash-point faults, and passes with plain restarts instead.
    """
    if _may_be_timeout_exit(result):
        return True
    if not any(effect.place for effect in faults_before_failure(result)):  # No fault began at a crash point.
        return True
    if result.test.plan is None:  # Shrinking has shown that the failure needs the crash point.
        return False
    restart: tuple[Move, ...] = ("oversleep",)  # skips the time while a server is down
    moves = (*restart * _skip_count(result), *aim_of(result.test).moves)
    control = run(_only_moves(result.test, moves))
    return bool(control.found_by) and not has_bug_signal(control)


def _may_be_timeout_exit(result: RunResult) -> bool:
    """Return whether the failure is a deliberate exit right after a time skip.

    For example, a restarted server allows itself a minute to rejoin its cluster, and the skip falls into that minute.
    Control runs cannot rule this out, because their skips come at other moments.
    """
    failure = failure_of(result)
    if failure is None or not isinstance(failure.source, Crash):
        return False
    server = failure.source.node or failure.source.server
    return follows_time_skip(server, faults_before_failure(result), failure.time)


def _only_moves(test: Test, moves: tuple[Move, ...]) -> Test:
    """Return the test with these moves, and with no faults at crash points (`most=0`)."""
    return with_aim(test, moves=moves, most=0, tried=(), spared=(), only=(), blamed=())


SKIPPED_TIME: Final = Risk(
    name="idle",
    label="skipped time",
    code=reason_codes.SKIPPED_TIME,
    limit="the declared expiry allows that",
    advice=lambda test: ExpiryDeclarations(setup_of(test)).advice(),
    permits=lambda result: ExpiryDeclarations(setup_of(result.test)).permits(_all_failures(result)),
    came_before_failure=lambda result: _skip_count(result) > 0,
    without=_without_skips,
    alone=_only_skips,
    may_be_limit=_may_be_deadline,
)


# Large values


def _with_small_values(test: Test) -> Test:
    test = replace(without_choices(test, reason_codes.LARGE_VALUES), options=options_of_user(test))
    return test if test.plan is None else with_aim(test, enlarges_values=False)


def _without_faults(result: RunResult) -> Test:
    operations = max(MIN_CONTROL_OPERATIONS, len(result.history))
    return replace(with_random_faults(result.test), faults="none", operations=operations)


def _permits_large_values(result: RunResult) -> bool | None:
    if has_bug_signal(result):
        return False
    return True if only_refuses_requests(result) else None


def _may_be_too_large(result: RunResult, alone: RunResult, run: Run) -> bool:
    """A server that refuses some large values may leave a client unserved. That explains no other failure."""
    has_refusals = any(op.error for op in alone.history.operations)
    return has_refusals and result.found_by == ("liveness",)


LARGE_VALUES: Final = Risk(
    name="large values",
    label="large values",
    code=reason_codes.LARGE_VALUES,
    limit="the server or its adapter refuses them",
    advice=lambda _: (
        f"pass `-o {OPTION}=small` if the system need not store them, or `-o {OPTION}=large` to examine the failure"
    ),
    permits=_permits_large_values,
    came_before_failure=lambda _: True,
    without=_with_small_values,
    alone=_without_faults,
    may_be_limit=_may_be_too_large,
)

RISKS: Final = (LARGE_VALUES, SKIPPED_TIME)
