"""The risky moves of the search. They reach rare code, but may also break a correct server.

Skipped time ends a lease, and a large value may not fit into a column. So repeats weigh a failure after such a move:

    the run fails without the move too            a failure
    the move alone gives the same failure         excused, and the user is told
    no limit of the server can explain it         a failure
    otherwise                                     unknown
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Literal

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Aim, Move
from splitbrain.nemesis.search_tuning import LEAST_OPERATIONS, OTHER_SEEDS
from splitbrain.reports.model.failure import Failure, fails_alike, failure_of, failures_of, inner_failures
from splitbrain.systems.large_values import OPTION

from ..definition.test import Test
from ..run import RunResult

Run = Callable[[Test], RunResult]


@dataclass(frozen=True)
class Risk:
    """A risky move. `words` name it in a sentence, and `limit` is the reason why a correct server may mind it."""

    name: str
    words: str
    limit: str
    advice: str
    """How the user can settle a doubt."""
    excuses_answers: bool
    came_before_failure: Callable[[RunResult], bool]
    without: Callable[[Test], Test]
    alone: Callable[[RunResult], Test]
    """The test with this move, and no other fault."""
    may_be_limit: Callable[[RunResult, RunResult, Run], bool]
    """Whether a limit may explain the first run's failure. The second run had the move alone, and did not fail."""


@dataclass(frozen=True)
class Weighed:
    """`shown_by` is the run that shows the failure, or proves its excuse. `careful` is a repeat without the move."""

    outcome: Literal["failure", "excused", "unknown"]
    shown_by: RunResult
    careful: RunResult


def weigh(result: RunResult, risk: Risk, run: Run) -> Weighed:
    """Find out what a failure after a risky move means."""
    failure = failure_of(result)
    assert failure is not None
    careful = run(risk.without(result.test))
    if fails_alike(result, careful):
        return Weighed("failure", careful, careful)
    alone = run(risk.alone(result))
    failures_alone = _all_failures(alone)
    if any(map(failure.is_related, failures_alone)):
        is_excused = risk.excuses_answers or failure.kind != "answer"
        return Weighed("excused" if is_excused else "unknown", alone, careful)
    if not failures_alone and not risk.may_be_limit(result, alone, run):
        return Weighed("failure", result, careful)
    for _ in range(OTHER_SEEDS):
        if not careful.found_by:
            careful = run(replace(careful.test, seed=careful.test.seed + 1))
    if fails_alike(result, careful):
        return Weighed("failure", careful, careful)
    return Weighed("unknown", result, careful)


def faults_before_failure(result: RunResult) -> list[Effect]:
    """The faults that had begun when the failure showed."""
    failure = failure_of(result)
    time = result.record.ended_at if failure is None else failure.time
    return [each for each in result.record.effects if each.started is not None and each.started <= time]


def aim_of(test: Test) -> Aim:
    """The aim of an aimed test."""
    assert test.plan is not None
    assert test.plan.aim is not None
    return test.plan.aim


def with_aim(test: Test, **changes: object) -> Test:
    """An aimed test with changes to its aim."""
    assert test.plan is not None
    return replace(test, plan=replace(test.plan, aim=replace(aim_of(test), **changes)))


def _all_failures(control: RunResult) -> list[Failure]:
    """A run that has only skipped time excuses its own crashes. In a control, they count too."""
    crashes = [replace(each, excuse="") for each in control.record.crashes]
    return [*failures_of(control), *inner_failures(crashes, ())]


# Skipped time


def _skips(result: RunResult) -> int:
    return sum(each.family == "idle" for each in faults_before_failure(result))


def _without_skips(test: Test) -> Test:
    """The move `wait` keeps the times and the numbers of all faults. So a server without timers has the same run."""
    return with_aim(test, moves=tuple("wait" if move == "idle" else move for move in aim_of(test).moves))


def _only_skips(result: RunResult) -> Test:
    moves: tuple[Move, ...] = ("idle", "burst")
    return _only_moves(result.test, moves * _skips(result))


def _may_be_deadline(result: RunResult, alone: RunResult, run: Run) -> bool:
    """A deadline does not depend on the step at which a server was stopped. So plain restarts would show it too."""
    if not any(each.place for each in faults_before_failure(result)):
        return True
    restart: tuple[Move, ...] = ("oversleep",)
    moves = (*restart * _skips(result), *aim_of(result.test).moves)
    return bool(run(_only_moves(result.test, moves)).found_by)


def _only_moves(test: Test, moves: tuple[Move, ...]) -> Test:
    return with_aim(test, moves=moves, most=0, tried=(), spared=(), only=(), blamed=())


SKIPPED_TIME: Final = Risk(
    name="idle",
    words="skipped time",
    limit="a lease, deadline or TTL may have expired",
    advice="if so, disable time skips by listing the fault types, as in `--faults partition,kill,pause,power`",
    excuses_answers=True,
    came_before_failure=lambda result: _skips(result) > 0,
    without=_without_skips,
    alone=_only_skips,
    may_be_limit=_may_be_deadline,
)


# Large values


def _with_small_values(test: Test) -> Test:
    options = tuple((name, value) for name, value in test.options if name != OPTION)
    return replace(with_aim(test, enlarges_values=False), options=options)


def _without_faults(result: RunResult) -> Test:
    return replace(result.test, plan=None, faults="none", operations=max(LEAST_OPERATIONS, len(result.history)))


def _may_be_too_large(result: RunResult, alone: RunResult, run: Run) -> bool:
    """A server that refuses some large values may leave a client unserved. That explains no other failure."""
    has_refusals = any(each.error for each in alone.history.operations)
    return has_refusals and result.found_by == ("liveness",)


LARGE_VALUES: Final = Risk(
    name="large values",
    words="large values",
    limit="the server or its adapter may accept only numbers or short strings",
    advice=f"if so, pass `-o {OPTION}=small`; otherwise pass `-o {OPTION}=large` to count this as a failure",
    excuses_answers=False,
    came_before_failure=lambda result: result.plan.aim is not None and result.plan.aim.enlarges_values,
    without=_with_small_values,
    alone=_without_faults,
    may_be_limit=_may_be_too_large,
)

RISKS: Final = (LARGE_VALUES, SKIPPED_TIME)
