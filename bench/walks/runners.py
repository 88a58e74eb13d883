"""Creates the runner of a test, with a walker if its plan has steps."""

from collections.abc import Collection, Sequence
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.histories.journal import Journal
from splitbrain.nemesis.injection.moments import MOMENTS
from splitbrain.nemesis.walk_steps import WalkStep

from ..definition.workload import Calls
from ..runner.plan_kind import Steering
from ..runner.prepared_run import PreparedRun
from ..runner.runner import Runner
lazy from .cluster import TARGETS
lazy from .moves import MOVES
lazy from .translation import steps_of
lazy from .walker import Walker

MAX_COUNT: Final = 1_000_000


def runner_of(prepared: PreparedRun, journal: Journal) -> Runner:
    """Raises UsageError for an invalid step."""
    test, system, workload, plan = prepared.test, prepared.system, prepared.workload, prepared.plan

    def steer(calls: Calls) -> Steering:
        steps = steps_of(plan)
        _validate(steps, dict.fromkeys(prepared.deployment.groups.values()))
        first_unit = 1 + max((fault.unit for fault in plan.faults), default=-1)
        walker = Walker(test, system, workload, calls, steps, first_unit)
        return Steering(walker, walker.moments, walker.moments)

    return Runner(test, system, workload, plan, journal, steer if plan.has_walk else None)


def _validate(steps: Sequence[WalkStep], groups: Collection[str]) -> None:
    for number, step in enumerate(steps, 1):
        if step.group not in ("", *groups):
            raise UsageError(f"step {number} of the walk: no group {step.group!r}: choose from {', '.join(groups)}")
        for verb, argument in step.split():
            if problem := _problem(verb, argument):
                raise UsageError(f"step {number} of the walk: {problem}")


def _problem(verb: str, argument: str) -> str:
    if verb not in MOVES:
        return f"unknown move {verb!r}: choose from {', '.join(MOVES)}"
    match MOVES[verb].takes:
        case "" if argument:
            return f"`{verb}` takes no argument: remove {argument!r}, or put a comma before it"
        case "count" if not (argument.isdecimal() and 0 < float(argument) <= MAX_COUNT):
            return f"`{verb}` needs a positive integer up to {MAX_COUNT:,}, not {argument!r:.80}"
        case "target" if argument not in TARGETS:
            return f"`{verb}` needs a target, not {argument!r}: choose from {', '.join(TARGETS)}"
        case "moment" if argument not in MOMENTS:
            return f"`{verb}` needs a moment, not {argument!r}: choose from {', '.join(MOMENTS)}"
    return ""
