"""Refuses a walk that cannot be performed. Users may write walks by hand."""

from typing import Final

from splitbrain.errors import UsageError
from splitbrain.nemesis.injection.moments import MOMENTS
from splitbrain.nemesis.plan import Plan

from ..setup.setup import Setup
from .cluster import TARGETS
from .moves import MOVES
from .translation import steps_of

MAX_COUNT: Final = 1_000_000


def require_valid_walk(setup: Setup, plan: Plan) -> None:
    """Raise UsageError if the plan's walk does not fit the test, or has an invalid step."""
    if not setup.kind.is_deterministic:
        raise UsageError("a walk requires simulated mode: use --mode simulated")
    if any(fault.outage for fault in plan.faults):
        raise UsageError("a walk cannot have an outage: remove `outage` from the plan's faults")
    groups = dict.fromkeys(setup.groups.values())
    for number, step in enumerate(steps_of(plan), 1):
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
