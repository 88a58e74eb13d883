"""Decides whether a failure is a bug, or only the effect of a *risky move* by the search.

There are two such moves. Skipping time triggers daily timers, but can expire a lease. Large values trigger compactions,
but may not fit into a column. Either can thus hit a legitimate *limit* of a correct server. Reruns decide, in order:

    1. the run also fails without the move       a failure
    2. the move alone causes the failure         ignored, with a warning (but see `Risk.ignores_violations`)
    3. no server limit can explain it            a failure
    4. another seed fails without the move       a failure
    otherwise                                    unknown
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Literal

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.injection.expected_exits import BUG_SIGNALS, follows_time_skip
from splitbrain.nemesis.plan import Aim, Move
from splitbrain.nemesis.search_tuning import MIN_CONTROL_OPERATIONS, OTHER_SEEDS
from splitbrain.reports.model.failure import Failure, failure_of, failures_of, has_same_failure, inner_failures
from splitbrain.reports.model.record import Crash
from splitbrain.systems.large_values import OPTION

from ..definition.test import Test
from ..run import RunResult

Run = Callable[[Test], RunResult]


@dataclass(frozen=True)
class Risk:
    """A risky move. `label` is its name in messages, and `limit` explains why a correct server may fail under it.

    If the move alone causes an incorrect response, that is ignored with `ignores_violations`, and is otherwise unknown.
    """

    name: str
    label: str
    limit: str
    advice: str
    """How the user can resolve an unknown outcome."""
    ignores_violations: bool
    came_before_failure: Callable[[RunResult], bool]
    without: Callable[[Test], Test]
    alone: Callable[[RunResult], Test]
    """The test with this move, and no other fault."""
    may_be_limit: Callable[[RunResult, RunResult, Run], bool]
    """Whether a limit may explain the first run's failure. The second run had the move alone, and did not fail."""


@dataclass(frozen=True)
class RiskAssessment:
    """`witness` is the run that demonstrates the outcome. `without_move` is a rerun without the risky move."""

    outcome: Literal["failure", "excused", "unknown"]
    witness: RunResult
    without_move: RunResult


def assess_risk(result: RunResult, risk: Risk, run: Run) -> RiskAssessment:
    """Classify a failure after a risky move, using control runs."""
    failure = failure_of(result)
    assert failure is not None

    # 1. Without the move.
    without_move = run(risk.without(result.test))
    if has_same_failure(result, without_move):
        return RiskAssessment("failure", without_move, without_move)

    # 2. With only the move.
    move_alone = run(risk.alone(result))
    failures_alone = _all_failures(move_alone)
    if any(map(failure.is_related, failures_alone)):
        is_ignored = risk.ignores_violations or failure.kind != "answer"  # "answer": an incorrect response
        return RiskAssessment("excused" if is_ignored else "unknown", move_alone, without_move)

    # 3. The move alone is harmless, and no limit fits this failure.
    if not failures_alone and not risk.may_be_limit(result, move_alone, run):
        return RiskAssessment("failure", result, without_move)

    # 4. The run without the move may have passed by chance.
    for _ in range(OTHER_SEEDS):
        if not without_move.found_by:
            without_move = run(replace(without_move.test, seed=without_move.test.seed + 1))
    if has_same_failure(result, without_move):
        return RiskAssessment("failure", without_move, without_move)
    return RiskAssessment("unknown", result, without_move)


def faults_before_failure(result: RunResult) -> list[Effect]:
    """The faults that had begun when the failure showed."""
    failure = failure_of(result)
    time = result.record.ended_at if failure is None else failure.time
    return [effect for effect in result.record.effects if effect.started is not None and effect.started <= time]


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
    """Return a control run's failures, including crashes that it ignored because they followed a time skip."""
    crashes = [replace(crash, excuse="") for crash in control.record.crashes if crash.excuse == "idle"]
    return [*failures_of(control), *inner_failures(crashes, ())]


# Skipped time


def _skip_count(result: RunResult) -> int:
    return sum(effect.family == "idle" for effect in faults_before_failure(result))


def _without_skips(test: Test) -> Test:
    """Replace skips with `wait`, which preserves fault times and ids. A server without timers then runs identically."""
    return with_aim(test, moves=tuple("wait" if move == "idle" else move for move in aim_of(test).moves))


def _only_skips(result: RunResult) -> Test:
    moves: tuple[Move, ...] = ("idle", "burst")  # a time skip, and then a burst of requests
    return _only_moves(result.test, moves * _skip_count(result))


def _may_be_deadline(result: RunResult, alone: RunResult, run: Run) -> bool:
    """Return whether an expired deadline may explain the failure.

    The expiry of data does not depend on the exact call at which a server was stopped. So it is ruled out if the run
    had crash-point faults, and passes with plain restarts instead.
    """
    if _may_be_timeout_exit(result):
        return True
    if not any(effect.place for effect in faults_before_failure(result)):  # No fault began at a crash point.
        return True
    restart: tuple[Move, ...] = ("oversleep",)  # skips the time while a server is down
    moves = (*restart * _skip_count(result), *aim_of(result.test).moves)
    return bool(run(_only_moves(result.test, moves)).found_by)


def _may_be_timeout_exit(result: RunResult) -> bool:
    """Return whether the failure is a deliberate exit right after a time skip.

    For example, a restarted server allows itself a minute to rejoin its cluster, and the skip falls into that minute.
    Control runs cannot rule this out, because their skips come at other moments.
    """
    failure = failure_of(result)
    if failure is None or not isinstance(failure.source, Crash):
        return False
    if failure.origin.error in (signal.name for signal in BUG_SIGNALS):
        return False
    server = failure.source.node or failure.source.server
    return follows_time_skip(server, faults_before_failure(result), failure.time)


def _only_moves(test: Test, moves: tuple[Move, ...]) -> Test:
    """Return the test with these moves, and with no faults at crash points (`most=0`)."""
    return with_aim(test, moves=moves, most=0, tried=(), spared=(), only=(), blamed=())


SKIPPED_TIME: Final = Risk(
    name="idle",
    label="skipped time",
    limit="a lease, deadline or TTL may have expired",
    advice="if so, disable time skips by listing the fault types, as in `--faults partition,kill,pause,power`",
    ignores_violations=True,
    came_before_failure=lambda result: _skip_count(result) > 0,
    without=_without_skips,
    alone=_only_skips,
    may_be_limit=_may_be_deadline,
)


# Large values


def _with_small_values(test: Test) -> Test:
    options = tuple((name, value) for name, value in test.options if name != OPTION)
    return replace(with_aim(test, enlarges_values=False), options=options)


def _without_faults(result: RunResult) -> Test:
    return replace(result.test, plan=None, faults="none", operations=max(MIN_CONTROL_OPERATIONS, len(result.history)))


def _may_be_too_large(result: RunResult, alone: RunResult, run: Run) -> bool:
    """A server that refuses some large values may leave a client unserved. That explains no other failure."""
    has_refusals = any(op.error for op in alone.history.operations)
    return has_refusals and result.found_by == ("liveness",)


LARGE_VALUES: Final = Risk(
    name="large values",
    label="large values",
    limit="the server or its adapter may accept only numbers or short strings",
    advice=f"if so, pass `-o {OPTION}=small`; otherwise pass `-o {OPTION}=large` to count this as a failure",
    ignores_violations=False,
    came_before_failure=lambda result: result.plan.aim is not None and result.plan.aim.enlarges_values,
    without=_with_small_values,
    alone=_without_faults,
    may_be_limit=_may_be_too_large,
)

RISKS: Final = (LARGE_VALUES, SKIPPED_TIME)
