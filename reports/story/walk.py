"""Follows messages back from a broken invariant or a crash, where no operation shows what to look for."""

import re
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final

from splitbrain.nemesis.cluster import PRIMARY_ROLES

from .event_sentences import begins, noun
from .events import Narrator
from .services import is_control
from .state_changes import place
from .steps import Change, Step
from .story import Sentence, Story, shortened
from .trace import HANDLED

FURTHEST: Final = 4
"""Number of steps that are told of one chain of messages."""


def back_from(narrator: Narrator, node: str, time: int, finding: str) -> Story:
    """The steps that led to a finding at a node and a time. The sentence of the `finding` may name other nodes."""
    trace = narrator.trace
    before = reversed(trace.steps[: trace.at(time) + 1])  # `Trace.before` would miss the invocation of an operation
    last = next((step for step in before if step.node == node and step.kind in (*HANDLED, "kill")), None)
    if last is None:
        return Story(sentences=())
    chain = list(islice(trace.causes(last), FURTHEST))
    told = [
        _sentence(step, narrator.brief(step, *_sent(step, after)), aside=step is not last)
        for step, after in zip(chain, [None, *chain], strict=False)
        if after is None or after.node != step.node or step.kind not in ("timer", "start")
        if after is None or step.changes or not is_control(step.subject)
    ]
    return Story(
        sentences=shortened([*_earlier(narrator, chain, finding), *reversed(told)]),
        messages=tuple(sorted(step.position for step in chain if step.kind == "deliver")),
    )


def _earlier(narrator: Narrator, chain: Sequence[Step], finding: str) -> Iterator[Sentence]:
    """When each server that the finding names began to lead, when it was killed, and when it did the same."""
    trace, last, first = narrator.trace, chain[0], chain[-1]
    for node in trace.servers:
        if node != last.node and not re.search(rf"(?<!\w){re.escape(node)}(?!\w)", finding):
            continue
        since = trace.since(node, last.position)
        if since is not None and since.role in PRIMARY_ROLES and since not in chain:
            yield _sentence(since, f"{node} becomes {since.role}", aside=False)
        killed = trace.killed(node, 0 if node == last.node else first.position, last.position)
        if killed is not None:
            yield _sentence(killed, narrator.brief(killed), aside=True)
        if node != last.node:
            yield from islice(_counterparts(narrator, node, last, finding), 1)


def _counterparts(narrator: Narrator, node: str, last: Step, finding: str) -> Iterator[Sentence]:
    """The steps in which another server passed the same number of the finding, such as a slot, in the same variable."""
    numbers = [int(each) for each in re.findall(r"\b\d{1,18}\b", finding)]
    reached = {(each.path, number) for each in last.changes for number in numbers if _passes(each, number)}
    for step in reversed(narrator.trace.of(node, 0, last.position)):
        for change in step.changes:
            if any(path == change.path and _passes(change, number) for path, number in reached):
                done = f"sets {place(change)} from {change.before} to {change.after}"
                yield _sentence(step, f"{narrator.trace.server(step)} {begins(step)} and {done}", aside=False)


def _passes(change: Change, number: int) -> bool:
    return type(change.before) is int and type(change.after) is int and change.before < number <= change.after


def _sent(step: Step, after: Step | None) -> list[str]:
    """The message that leads to the next step; for the last step, its first messages."""
    if after is None:
        first = {noun(message): dst for dst, message in reversed(step.sends) if not is_control(message)}
        return [f"sends {message} to {dst}" for message, dst in reversed(first.items())][:2]
    is_sent = after.kind == "deliver" and not is_control(after.subject)
    return [f"sends {noun(after.subject)} to {after.node}"] if is_sent else []


def _sentence(step: Step, text: str, *, aside: bool) -> Sentence:
    return Sentence(time=step.time, node=step.node, text=text, position=step.position, aside=aside)
