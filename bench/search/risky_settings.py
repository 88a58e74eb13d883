"""The settings of a search that may exceed a legitimate *limit* of a correct server.

Time skips and clock jumps may end a lease. Unless they are declared, only a few runs have them, with little else. Such
a run decides on its own failure (bench/checking/runs/observations.py): a control run would diverge at the first one.

Large values trigger compactions, but may not fit into a column. Reruns decide, in order:

    1. the run also fails with small values      a failure
    2. the signal allows no limit                a failure
    3. large values alone cause the failure      a possible limit
    4. no server limit can explain it            a failure
    5. another seed fails with small values      a failure
    otherwise                                    a possible limit

A possible limit is ignored only if it is a clean refusal. Otherwise the command cannot pass.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.plan import Aim
from splitbrain.nemesis.search_tuning import MIN_CONTROL_OPERATIONS, OTHER_SEEDS
from splitbrain.reports.model import reason_codes
from splitbrain.reports.model.failure import failure_of, failures_of, has_bug_signal, has_same_failure
from splitbrain.reports.model.pass_rule import permits_pass

from ..checking.decision import Explanation
from ..definition.choices import options_of_user, with_random_faults, without_choices
from ..definition.test import Test
from ..pipeline.run import RunResult
from .refusals import only_refuses_requests

Run = Callable[[Test], RunResult]

LARGE_VALUES, TIME_SKIPS, CLOCK_JUMPS = "large values", "idle", "jump"
"""The names under which `RunCoverage.avoided` rules these settings out."""
CLOCK_FAULTS: Final = {reason_codes.SKIPPED_TIME: TIME_SKIPS, reason_codes.CLOCK_JUMP: CLOCK_JUMPS}
"""The clock fault that has left a failure unconfirmed, by the run's reason code."""


@dataclass(frozen=True)
class Assessment:
    """The result of the control runs. `witness` is the run that decides, and `small` has small values."""

    witness: RunResult
    small: RunResult
    limit: Explanation


def assess_large_values(result: RunResult, run: Run) -> Assessment:
    """Make the control runs for a failure with large values."""
    failure = failure_of(result)
    assert failure is not None
    ruled_out = Explanation(is_required=False)

    # 1. With small values.
    small = run(with_small_values(result.test))
    if has_same_failure(result, small):
        return Assessment(small, small, ruled_out)

    # 2. No limit can apply.
    if has_bug_signal(result):
        return Assessment(result, small, ruled_out)

    # 3. Without faults.
    operations = max(MIN_CONTROL_OPERATIONS, len(result.history))
    alone = run(replace(with_random_faults(result.test), faults="none", operations=operations))
    if has_bug_signal(alone):
        return Assessment(alone, small, ruled_out)
    if any(map(failure.is_related, failures_of(alone))):
        return Assessment(alone, small, Explanation(is_refusal=only_refuses_requests(alone)))

    # 4. A server that refuses some large values may leave a client unserved. That explains no other failure.
    may_be_too_large = result.found_by == ("liveness",) and any(op.error for op in alone.history.operations)
    if not (alone.found_by or may_be_too_large):
        return Assessment(result, small, ruled_out)

    # 5. The run with small values may have passed by chance.
    for _ in range(OTHER_SEEDS):
        if permits_pass(small.record):
            small = run(replace(small.test, seed=small.test.seed + 1))
    if has_same_failure(result, small):
        return Assessment(small, small, ruled_out)
    return Assessment(result, small, Explanation(is_refusal=all(map(only_refuses_requests, (alone, result)))))


def with_small_values(test: Test) -> Test:
    test = replace(without_choices(test, reason_codes.LARGE_VALUES), options=options_of_user(test))
    return test if test.plan is None else with_aim(test, enlarges_values=False)


def without_skips(test: Test) -> Test:
    test = without_choices(test, reason_codes.SKIPPED_TIME)
    if test.plan is None:  # a shrunk test
        return replace(test, schedule=tuple(fault for fault in test.schedule if fault.family != "idle"), faults="none")
    return with_aim(test, moves=tuple(move for move in aim_of(test).moves if move != "idle"))


def aim_of(test: Test) -> Aim:
    """Return the test's crash-point parameters, which must exist."""
    assert test.plan is not None
    assert test.plan.aim is not None
    return test.plan.aim


def with_aim(test: Test, **changes: object) -> Test:
    """Return the test with changed crash-point parameters."""
    assert test.plan is not None
    return replace(test, plan=replace(test.plan, aim=replace(aim_of(test), **changes)))
