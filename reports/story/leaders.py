"""Finds the changes of leader between the operations of a story."""

from collections.abc import Iterator, Sequence

from splitbrain.nemesis.cluster import PRIMARY_ROLES

from .steps import Step
from .story import Sentence, told_at
from .trace import Trace


def leaders(trace: Trace, served: Sequence[Step], last: Step) -> Iterator[Sentence]:
    """Who took over from whom, if other operations were answered by another leader than that of the step `last`.

    `served` are the steps in which those were answered.
    """
    for step in {step.node: step for step in served}.values():
        if step.node == last.node or not {step.role, last.role} <= PRIMARY_ROLES:
            continue
        if trace.groups.get(step.node) != trace.groups.get(last.node):
            continue
        (_, old), (began, new) = sorted(((_began(trace, one), one) for one in (step, last)), key=lambda each: each[0])
        if 0 <= began <= last.position:
            still = trace.role(old.node, began) == old.role
            text = f"{new.node} becomes {new.role}"
            text += f", while {old.node} still acts as {old.role}" if still else ""
            yield told_at(trace.steps[began], text)


def _began(trace: Trace, step: Step) -> int:
    """The position at which the node took the role that it has in a step, -1 if it never had another."""
    since = trace.since(step.node, step.position)
    return -1 if since is None else since.position
