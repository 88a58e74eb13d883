"""Ranks the steps of an observed run by how much they explain its violation.

The ranking only chooses what is shown. Every step that is shown is described as it was observed.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from itertools import islice
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster import PRIMARY_ROLES

from .event_sentences import kind, oddity
from .events import Narrator, is_nested, variable
from .services import is_control, is_packet
from .state_changes import describe
from .steps import Step
from .trace import Trace

WINDOW: Final = 3_000
"""Number of steps before the violation that are ranked."""

CAUSES: Final = 10
"""Number of steps that count as direct causes, along the messages back from the violation."""

CHANGES: Final = 12
"""Number of changes by which two steps are compared."""

LEAST: Final = 1.5
"""A step with a lower score is routine."""


def ranked(narrator: Narrator, last: Step, nodes: Collection[str], operations: Sequence[Operation]) -> list[Step]:
    """The relevant steps up to `last`, best first. `nodes` and `operations` are those that the violation concerns."""
    trace = narrator.trace
    steps = [step for step in trace.steps[max(0, last.position - WINDOW) : last.position + 1] if _counts(trace, step)]
    changes = {step.position: narrator.changes(step) for step in steps}
    frequency = Counter(each for found in changes.values() for each in set(map(variable, found)))
    kinds = Counter(_kind(step) for step in steps)
    causes = {step.position for step in islice(trace.causes(last), CAUSES)}
    served = {step.position for each in operations for step in trace.chain(each)}
    broken = set(map(variable, narrator.changes(last)[:3]))
    later: Counter[object] = Counter()
    scores: dict[int, float] = {}
    for step in reversed(steps):
        found = changes[step.position]
        own = [change for change in found if not is_nested(change)]
        score = 4.0 * (step.position in causes) + 3 * (step.position in served) + _notable(narrator, step, nodes)
        score += 3 / min([kinds[_kind(step)], *(frequency[variable(each)] for each in found)]) ** 0.5
        score += 2 * any(variable(each) in broken for each in found) + 2 * any(map(narrator.is_named, found))
        score += 1.5 * bool(own) + 4 * bool(step.uncaught) + bool(step.errors)
        if found and step.node in nodes:
            later[step.node] += 1
            score += 1 + 12 / (3 + later[step.node])
        # Steps like one that is ranked already count less: heartbeats, retries, and replicas that do the same.
        alike = (step.node, _kind(step), frozenset(map(variable, found)))
        what = [(each.path, describe(each.before), describe(each.after)) for each in (own or found)[:CHANGES]]
        same = repr((_kind(step), what or describe(step.subject), step.kind in ("kill", "start") and step.node))
        is_elsewhere = step.position not in served and step is not last and narrator.is_elsewhere(step)
        score /= 3 if is_elsewhere else 1
        scores[step.position] = score / (1 + later[alike] / 4 + later[same] * (0.5 if step.node in nodes else 1.5))
        if found and later[same] < 3 and not is_elsewhere:
            scores[step.position] = max(scores[step.position], LEAST)
        later.update((alike, same))
    return sorted((step for step in steps if scores[step.position] >= LEAST), key=lambda step: -scores[step.position])


def _counts(trace: Trace, step: Step) -> bool:
    if step.kind == "start":
        return bool(step.subject) and step.node in trace.servers
    if trace.has_programs and step.kind in ("timer", "deliver", "drop"):
        has_sent = not all(is_control(message) for _, message in step.sends)
        has_read = step.kind != "timer" and not is_control(step.subject) and (step.calls or step.kind == "drop")
        return bool(step.changes or (step.node in trace.servers and (has_sent or has_read or step.errors)))
    if step.kind == "timer":
        return bool(step.changes or step.sends)
    return step.kind in ("deliver", "drop", "invoke") or (step.kind == "kill" and step.node in trace.servers)


def _notable(narrator: Narrator, step: Step, nodes: Collection[str]) -> float:
    """The score for the kind of a step. An omission often shows as a message on the key that is lost or ignored."""
    trace = narrator.trace
    if step.kind in ("kill", "start"):
        return 4
    if step.kind == "invoke":
        return 3 if narrator.names_key(step) else 1
    if step.role in PRIMARY_ROLES and step.role != trace.role(step.node, step.position - 1):
        return 3 if trace.groups.get(step.node) in map(trace.groups.get, nodes) else 0
    is_missed = not step.changes and step.node in nodes and step.src in trace.servers and narrator.names_key(step)
    return 5 * is_missed + 1.5 * bool(step.kind == "deliver" and oddity(step, trace))


def _kind(step: Step) -> tuple[str, str]:
    """The kind of event. All messages of a service have one class, so the functions that ran tell them apart."""
    if step.calls and (is_packet(step.subject) or step.subject == "wake"):
        return "", " ".join(call.function for call in step.calls)
    return step.kind, str(step.subject) if step.kind == "timer" else kind(step.subject)
