"""Validates, runs and describes a plan with a walk."""

from collections.abc import Sequence

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.injection.moments import MOMENTS
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.formatting.text import pluralize
from splitbrain.systems.system import System

from ..definition.test import Test
from ..definition.workload import Calls, Workload
from ..runner.plan_kind import PlanKind, Steering
from ..runner.prepared_run import PreparedRun
from .cluster import TARGETS
from .moves import MOVES
from .translation import steps_of
from .walker import Walker


class WalkPlan(PlanKind):
    guards_keys = False  # The walker reads each key before it is overwritten.

    def validate(self, prepared: PreparedRun) -> None:
        if not prepared.kind.is_deterministic:
            raise UsageError("a walk requires simulated mode: use --mode simulated")
        groups = [*dict.fromkeys(prepared.deployment.groups.values())]
        for number, step in enumerate(steps_of(prepared.plan), 1):
            if step.group not in ("", *groups):
                raise UsageError(f"step {number} of the walk: no group {step.group!r}: choose from {', '.join(groups)}")
            for verb, argument in step.split():
                if problem := _problem(verb, argument):
                    raise UsageError(f"step {number} of the walk: {problem}")

    def steering(self, test: Test, system: System, workload: Workload, calls: Calls, plan: Plan) -> Steering:
        first_unit = 1 + max((fault.unit for fault in plan.faults), default=-1)
        walker = Walker(test, system, workload, calls, steps_of(plan), first_unit)
        return Steering(walker, walker.moments, walker.moments)

    def describe(self, plan: Plan, scheduled: str) -> str:
        return f"a walk of {pluralize(len(steps_of(plan)), 'step')}"

    def relative_length(self, plan: Plan, original: Plan, effects: Sequence[Effect]) -> float:
        return len(steps_of(plan)) / max(1, len(steps_of(original) or original.hint))


def _problem(verb: str, argument: str) -> str:
    if verb not in MOVES:
        return f"unknown move {verb!r}: choose from {', '.join(MOVES)}"
    match MOVES[verb].takes:
        case "" if argument:
            return f"`{verb}` takes no argument: remove {argument!r}, or put a comma before it"
        case "count" if not (argument.isdecimal() and int(argument)):
            return f"`{verb}` needs a positive integer, not {argument!r}"
        case "target" if argument not in TARGETS:
            return f"`{verb}` needs a target, not {argument!r}: choose from {', '.join(TARGETS)}"
        case "moment" if argument not in MOMENTS:
            return f"`{verb}` needs a moment, not {argument!r}: choose from {', '.join(MOMENTS)}"
    return ""
