"""Recognizes a test that repeats a dense walk (bench/dense/). Like a shrunk test, it has explicit requests."""

from msgspec.structs import replace

from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.selection import NONE

from .defaults import defaults_of
from .test import Requests, Test


def with_walk(test: Test, plan: Plan, requests: Requests) -> Test:
    """Return the test with a walk's recorded faults and requests. `faults` still names the types that it could use."""
    return replace(test, plan=plan, requests=requests, time=plan.outline.time, open_ended=False)


def without_walk(test: Test) -> Test:
    """Undo `with_walk`. Walks are generated only for tests of the default length."""
    if not repeats_walk(test):
        return test
    defaults = defaults_of(test.system, test.workload, test.mode, test.options)
    return replace(
        test, plan=None, requests=(), time=defaults["time"], operations=defaults["operations"], open_ended=True
    )


def repeats_walk(test: Test) -> bool:
    return test.plan is not None and bool(test.requests) and test.faults != NONE and not test.schedule


def is_reduced(test: Test) -> bool:
    """Whether its requests were chosen by the shrinker or by the user."""
    return bool(test.requests) and not repeats_walk(test)
