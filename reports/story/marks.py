"""Chooses the arrows and notes that the picture of a story has for each sentence."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster import PRIMARY_ROLES

from ..words import answer, clipped, duration, keyed_request
from .event_sentences import LATE, invoked_operation, kind, noun, payload
from .events import Narrator
from .state_changes import describe, place
from .steps import ABSENT, Step
from .story import Mark, Sentence

BETWEEN: Final = 2
"""Number of messages that are drawn between the request of an operation and its answer."""


def with_marks(
    narrator: Narrator, sentences: Sequence[Sentence], operations: Mapping[int, Operation]
) -> tuple[Sentence, ...]:
    """The sentences with their marks. A message is drawn once, even if several sentences speak of it."""
    found: list[tuple[int, Mark]] = []
    for number, sentence in enumerate(sentences):
        marks: Iterable[Mark] = sentence.marks
        if sentence.operation is not None and sentence.operation in operations:
            marks = _of_operation(narrator, operations[sentence.operation])
        elif not marks and (step := anchor(narrator, sentence)) is not None:
            marks = _of_step(narrator, step, sentence.text)
        found += ((number, mark) for mark in marks)
    # A request or an answer belongs to its operation. Other messages belong to the sentence that names them.
    owners: dict[object, tuple[int, Mark]] = {}
    for number, mark in sorted(found, key=lambda pair: (pair[1].operation is None, pair[1].minor)):
        owners.setdefault(mark if mark.kind == "fault" else (mark.position, mark.kind), (number, mark))
    drawn = [pair for pair in dict.fromkeys(found) if pair in owners.values()]
    return tuple(
        replace(sentence, marks=tuple(mark for owner, mark in drawn if owner == number))
        for number, sentence in enumerate(sentences)
    )


def anchor(narrator: Narrator, sentence: Sentence) -> Step | None:
    """The step that a sentence speaks of, if there is one."""
    trace = narrator.trace
    if sentence.position is not None:
        return trace.steps[sentence.position]
    step = trace.before(sentence.node, trace.at(sentence.time))
    return step if step is not None and step.time == sentence.time else None


def _of_operation(narrator: Narrator, operation: Operation) -> Iterator[Mark]:
    """The request that led to the answer, a few of the messages in between, and the answer."""
    trace = narrator.trace
    begun, asked = trace.invoked(operation), clipped(keyed_request(operation), 44)
    if begun is None:
        return
    messages = [step for step in trace.chain(operation) if step.kind in ("deliver", "drop")]
    request = trace.request(operation) or next((step for step in messages if step.src == begun.node), None)
    if request is None:
        yield replace(_note(narrator, begun, asked), operation=operation.index)
    else:
        yield replace(_arrow(narrator, request, asked), operation=operation.index, invoked=begun.time)
    yield from (_arrow(narrator, step) for step in trace.quorum(operation)[:-1])
    if messages and messages[-1].node == begun.node:
        between = [step for step in messages[:-1] if request is None or step.position > request.position]
        yield from (replace(_arrow(narrator, step), minor=True) for step in between[-BETWEEN:])
        result = clipped(answer(operation, 200), 40)
        label = f"{kind(messages[-1].subject)}; result: {result}" if trace.quorum(operation) else result
        yield replace(_arrow(narrator, messages[-1], label), operation=operation.index)


def _of_step(narrator: Narrator, step: Step, sentence: str) -> Iterator[Mark]:
    """The event of the step, and the first of its state changes that the sentence names."""
    note = partial(_note, narrator, step)
    if step.kind in ("deliver", "drop"):
        yield _arrow(narrator, step)
    if isinstance(step.subject, Invocation):
        yield note(clipped(keyed_request(invoked_operation(step.subject)), 44))
    elif step.kind in ("kill", "start"):
        yield note("killed" if step.kind == "kill" else "restarts" if step.subject else "starts")
    elif step.role in PRIMARY_ROLES and step.role != narrator.trace.role(step.node, step.position - 1):
        yield note(step.role)
    elif changes := [each for each in narrator.changes(step) if place(each) in sentence]:
        where, now = place(changes[0]).rpartition("/")[2], clipped(describe(changes[0].after), 20)
        label = f"drops {where}" if changes[0].after == ABSENT else f"{where} {'+=' if changes[0].added else '='} {now}"
        yield replace(note(label), kind="state", minor=step.kind == "deliver")
    elif step.kind == "timer":
        yield note("goes on" if narrator.trace.has_programs else f"timer {step.subject}")


def _note(narrator: Narrator, step: Step, label: str) -> Mark:
    text = narrator.full(step)
    return Mark(time=step.time, kind="note", node=step.node, label=label, text=text, position=step.position)


def _arrow(narrator: Narrator, step: Step, label: str = "") -> Mark:
    delay = step.time - step.sent
    late = f" (sent {duration(delay)} earlier)" if delay >= LATE else ""
    return Mark(
        time=step.time,
        kind="lost" if step.kind == "drop" else "message",
        node=step.node,
        sender=step.src,
        label=(label or payload(step.subject) or noun(step.subject)) + late,
        text=narrator.full(step),
        position=step.position,
    )
