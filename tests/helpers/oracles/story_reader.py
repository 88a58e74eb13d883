"""Reads the words of a story as a person would, and compares them with the events of its run.

It shares no code with the tellers. Of a step it uses only the text, the time, and the number of its operation.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise, product

from splitbrain.histories.history import History
from splitbrain.reports.story.story import Sentence

Message = tuple[str, str, int, int]
"""The sender, the receiver, and the times at which it was sent and arrived."""

NAME = r"[\w/.-]*\w"
NAMES = rf"((?:{NAME}, )*(?:{NAME} and )?{NAME})"
STOPPED = re.compile(rf"{NAMES} (?:(?:is|are) (?:killed|paused|stopped for good)|loses? power)")
BACK = re.compile(rf"{NAMES} (?:continues?|starts? again|restarts)")
ACTS = (
    rf"^({NAME}) (?:gets|becomes|runs its timer|goes on|raises|answered|reports|logs|ends by itself|→) ?",
    rf" at ({NAME}), which (?:sends|answers|acknowledges|refuses|has)",
    rf"^{NAME}'s .* ends(?: through {NAME})?: ({NAME}) ",
    rf"^When ({NAME}) acknowledged",
    rf"^{NAME} → ({NAME}): .* ⇒ ",
)
REACHES = (
    rf"^(?P<dst>{NAME}) gets \S+ from (?P<src>{NAME})",
    rf"before (?P<dst>{NAME})'s answer come from (?P<src>{NAME})",
    rf"^(?P<src>{NAME}) → (?P<dst>{NAME}): .* ⇒ ",
)


def untruths(steps: Sequence[Sentence], history: History, messages: Sequence[Message]) -> list[str]:
    """What is wrong with the story; nothing if it is true in time."""
    disorder = [f"out of order: {later.text}" for earlier, later in pairwise(steps) if later.time < earlier.time]
    return [*disorder, *_for_the_reader(steps, messages), *_against_events(steps, history, messages)]


def _for_the_reader(steps: Sequence[Sentence], messages: Sequence[Message]) -> Iterator[str]:
    """Nobody acts whom the steps so far have stopped, and no message crosses a partition that they have begun."""
    stopped: set[str] = set()
    cuts: list[tuple[str, int]] = []
    for step in steps:
        text = _without_brackets(step.text)
        stopped -= _names(BACK, text)
        yield from (f"{name} acts while it is told to be stopped: {text}" for name in _actors(text) & stopped)
        stopped |= _names(STOPPED, text)
        if found := re.match(r"The network splits(?: again)?: (.*)", text):
            cuts.append((found[1], step.time))
        elif found := re.match(r"The partition ends: (.*)", text):
            cuts = [cut for cut in cuts if cut[0] != found[1]]
        for found in filter(None, (re.search(pattern, text) for pattern in REACHES)):
            link = found["src"], found["dst"]
            sent = min((each[2] for each in messages if each[:2] == link and each[3] == step.time), default=step.time)
            if any(link in _links(sides) and sent > since for sides, since in cuts):
                yield f"a message crosses a partition: {text}"


def _against_events(steps: Sequence[Sentence], history: History, messages: Sequence[Message]) -> Iterator[str]:
    operations = {each.index: each for each in history.operations}
    for step in steps:
        text = _without_brackets(step.text)
        actors, operation = _actors(text), operations.get(step.operation)
        is_whole = operation is not None and re.search(ACTS[1], text)
        if is_whole:
            heard = (each[3] for each in messages if each[:2] == (operation.node, is_whole[1]))
            reached = min((time for time in heard if time >= operation.invoked), default=operation.invoked)
            replies = (each for each in messages if each[:2] == (is_whole[1], operation.node))
            answered = max((each[2] for each in replies if each[3] <= operation.completed), default=reached)
            for other in steps:
                # Between its decision and its reply a server may wait for a sync, so only faults count up to the reply.
                until = answered if _names(STOPPED, _without_brackets(other.text)) & actors else reached
                if other is not step and operation.invoked < other.time < until:
                    yield f"“{other.text}” lies within “{text}”"
        elif " ⇒ " not in text:
            yield from (f"{name} acts while it is down: {text}" for name in actors & _down(history, step.time, 0))
        if not _names(STOPPED, text) <= _down(history, step.time, 1, power=True):
            yield f"no such fault: {text}"
        if _names(BACK, text) & _down(history, step.time, 0) and "ends by itself" not in text:
            yield f"it is still down: {text}"


def _down(history: History, time: int, margin: int, *, power: bool = False) -> set[str]:
    """The stopped nodes. With a margin, the moments of start and stop count. A power failure begins with a stall."""
    families = ("kill", "pause", "crash", "corruption", "disk.loss", "disk.reorder", "disk.torn", "power")
    held_by = {}  # A server belongs to the last fault that has hit it.
    for event in history.nemesis:
        has_begun = event.time <= time if event.fault == "power" else event.time < time + margin
        if event.what == "start" and event.fault in families and has_begun:
            held_by |= dict.fromkeys(event.targets, event)
        elif event.what == "stop" and event.time <= time - margin:
            held_by = {name: each for name, each in held_by.items() if each.unit != event.unit}
        elif event.what == "heal" and event.time <= time - margin:
            held_by = {name: each for name, each in held_by.items() if each.fault == "crash"}
    return {name for name, each in held_by.items() if power or each.fault != "power"}


def _links(sides: str) -> set[tuple[str, str]]:
    """The links that `a | b c` or `a → b, b → c` cuts."""
    links = set()
    for part in re.split("[,;]", sides):
        groups = [each.split() for each in re.split("[|→]", part)]
        for (i, first), (j, second) in product(enumerate(groups), repeat=2):
            links |= set(product(first, second)) if i < j or (i > j and "|" in part) else set()
    return links


def _actors(text: str) -> set[str]:
    return {found[1] for pattern in ACTS if (found := re.search(pattern, text))}


def _names(pattern: re.Pattern[str], text: str) -> set[str]:
    return set(re.split(", | and ", found[1])) if (found := pattern.match(text)) else set()


def _without_brackets(text: str) -> str:
    return re.sub(r" \([^()]*\)", "", text)
