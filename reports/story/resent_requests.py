"""Decides from the events whether a request came twice, and why. A request to several servers at once is no repeat."""

from collections.abc import Sequence
from typing import NamedTuple

from .services import is_control, is_packet
from .steps import Step
from .trace import Trace


class Resend(NamedTuple):
    """Two deliveries of one request. `is_copy`: the client sent it once. `unanswered`: it got nothing in between."""

    first: Step
    again: Step
    is_copy: bool
    unanswered: bool


def resend(trace: Trace, deliveries: Sequence[Step]) -> Resend | None:
    """The last of these deliveries from one client that repeats an earlier one; None if none does."""
    ordered = sorted(deliveries, key=lambda step: step.position)
    for place, again in reversed(list(enumerate(ordered))):
        earlier = [step for step in ordered[:place] if _is_repeated(step, again)]
        first = next((step for step in earlier if step.node == again.node), earlier[0] if earlier else None)
        if first is not None and first.caused_by is not None and again.caused_by is not None:
            sent, resent = sorted((first.caused_by, again.caused_by))
            got = (step for step in trace.of(again.src, sent + 1, resent) if step.kind == "deliver")
            return Resend(first, again, sent == resent, all(is_control(step.subject) for step in got))
    return None


def _is_repeated(first: Step, again: Step) -> bool:
    is_broadcast = first.caused_by == again.caused_by and first.node != again.node
    if is_packet(first.subject):
        return not is_broadcast and getattr(first.subject, "data", 1) == getattr(again.subject, "data", 2)
    return not is_broadcast and type(first.subject) is type(again.subject)
