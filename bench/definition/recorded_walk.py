"""Turns a walk (bench/walks/) into a test with explicit faults and requests, its *recording*, and back."""

from collections.abc import Mapping

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.nemesis.plan import Outline, Plan
from splitbrain.nemesis.selection import NONE
from splitbrain.nemesis.walk_steps import WalkStep
from splitbrain.support.units import MILLISECOND

from .defaults import defaults_of
from .test import Requests, Test


class WalkRecord(Struct, frozen=True):
    """A walk's faults and requests. Times are nanoseconds on the runtime's clock, except those of the requests.

    Attributes:
        is_recordable: Whether a test with these faults and requests would have the same ending.
        ended_at: The end of fault injection, if the run reached it.
        pairs: For each fault, by id, the name of its moment and its move.
    """

    faults: tuple[Fault, ...]
    requests: Requests
    is_recordable: bool
    ended_at: int | None
    step_starts: tuple[int, ...]
    pairs: Mapping[int, str]


def recording_of(test: Test, walk: WalkRecord, steps: tuple[WalkStep, ...], started_at: int, end: int) -> Test:
    """Return the test with the walk's actions before the time `end`. Up to then, it has the same events."""
    assert test.plan is not None
    time = end - started_at

    def recorded(fault: Fault) -> Fault:
        begins = max(0, fault.begins - started_at)
        at = replace(fault.at, after=begins) if isinstance(fault.at, Trigger) else begins
        # A fault that is still active ends with fault injection. That waits for the open operations.
        return replace(fault, at=at, lasts=min(fault.lasts, time - begins + longest_wait + MILLISECOND))

    requests = [request for request in walk.requests if (request.at or 0) < time]
    longest_wait = max((request.timeout or test.timeout for request in requests), default=0)
    faults = (*test.plan.faults, *(recorded(fault) for fault in walk.faults if fault.begins <= end))
    hint = steps[: sum(start <= end for start in walk.step_starts)]
    return with_walk(test, Plan(faults, Outline(time), hint=hint), tuple(requests))


def with_walk(test: Test, plan: Plan, requests: Requests) -> Test:
    """Return the test with a walk's recorded faults and requests. `faults` still names the types that it could use."""
    return replace(test, plan=plan, requests=requests, time=plan.outline.time, open_ended=False)


def without_walk(test: Test) -> Test:
    """Undo `with_walk`, and return the test of the default length from which the search drew the walk."""
    if not repeats_walk(test):
        return test
    defaults = defaults_of(test.system, test.workload, test.mode, test.options)
    return replace(
        test, plan=None, requests=(), time=defaults["time"], operations=defaults["operations"], open_ended=True
    )


def with_steps(test: Test, steps: tuple[WalkStep, ...]) -> Test:
    """Return the test that performs these steps, instead of any that it has or has recorded."""
    test = without_walk(test)
    return replace(test, plan=Plan((), Outline(test.time), steps=steps))


def walk_length(plan: Plan) -> int:
    """The number of steps of a walk or of its recording, and at least 1."""
    return max(1, len(plan.steps or plan.hint or plan.walk or plan.narrow or plan.combined))


def repeats_walk(test: Test) -> bool:
    return test.plan is not None and bool(test.requests) and test.faults != NONE and not test.schedule


def is_reduced(test: Test) -> bool:
    """Whether its requests were chosen by the shrinker or by the user."""
    return bool(test.requests) and not repeats_walk(test)
