"""Operations that came between each other: one that had reached some servers only, or clients that take turns."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

import msgspec
from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.support.lists import listed

from ..words import answer, clipped, duration, request
from .event_sentences import LATE, MOVES, SHOWN, asks, capitalized, fields, kind, noun, payload, written
from .services import is_control, is_packet
from .state_changes import describe, fields_of
from .steps import Step
from .story import Sentence, shortened, told_at
from .trace import Trace
from .values import is_place_of

ASKED: Final = 3
"""Number of sentences on the requests of a client that waits."""

VISITS: Final = 4
"""How many requests of others are told of that came in between."""


def halfway(trace: Trace, operation: Operation, culprit: Operation) -> Iterator[Sentence]:
    """Which servers had carried an operation out, and which had not yet, when another one came to them."""
    begun, later = trace.invoked(operation), trace.invoked(culprit)
    if begun is None or later is None or written(operation) is not None:
        return
    done: list[tuple[str, Step]] = []
    yet: list[tuple[str, Step]] = []
    for node in trace.servers:
        changed = [step for step in trace.led_to(begun, node) if carries_out(step, operation)]
        came = next(iter(trace.led_to(later, node)), None)
        if changed and came is not None:
            (done if changed[-1].position < came.position else yet).append((node, came))
    if done and yet:
        what = f"{begun.node}'s {request(operation, 40)}"
        has, have = ("has" if len(nodes) == 1 else "have" for nodes in (done, yet))
        first = (
            f"{listed([node for node, _ in done])} {has} carried out {what} when the {culprit.f} of {later.node} comes"
        )
        text = f"{first}, {listed([node for node, _ in yet])} {have} not yet"
        yield told_at(yet[0][1], text)


def carries_out(step: Step, operation: Operation) -> bool:
    """Whether a step changes one of the places that the operation names: accounts, say."""
    parts = operation.input if isinstance(operation.input, tuple) else (operation.key,)
    places = {
        change.path[-1]
        for change in step.changes
        if change.path and not change.stored and isinstance(change.before, int) and isinstance(change.after, int)
    }
    return any(is_place_of(place, part) for place in places for part in parts[:2])


@dataclass(frozen=True)
class Visit:
    """A request of a client, and the answer of the server."""

    client: str
    server: Step
    answered: object

    @property
    def text(self) -> str:
        """As in `s1 gets Write (count 8) from c1, and answers Written`."""
        asked, got = _fields(self.server.subject), _fields(self.answered)
        same = {name for name, value in asked.items() if got.get(name, self) == value}  # by which they are matched
        sent, back = (
            f"{kind(message)}{_shown({name: value for name, value in parts.items() if name not in same})}"
            for message, parts in ((self.server.subject, asked), (self.answered, got))
        )
        late = self.server.time - self.server.sent
        slowly = f" ({duration(late)} after it was sent)" if late >= LATE else ""
        return f"{self.server.node} gets {sent} from {self.client}{slowly}, and answers {back}"


def rounds(trace: Trace, culprit: Operation) -> tuple[Sentence, ...]:
    """What the client asked of servers one after the other, and who came in between at the last one.

    None if the operation is a single request.
    """
    begun = trace.invoked(culprit)
    if begun is None or culprit.f not in MOVES:
        return ()
    visits = list(_visits(trace))
    end = culprit.completed or 0
    own = [one for one in visits if one.client == begun.node and begun.time <= one.server.time <= end]
    if len({type(visit.server.subject) for visit in own}) < 2:
        return ()
    has_it = [one.server.node for one in own if trace.assignments(one.server.node, culprit.key, 0, len(trace.steps))]
    if not has_it:
        return ()
    place = has_it[-1]
    there = [visit.server.position for visit in own if visit.server.node == place]
    between = [
        visit
        for visit in visits
        if visit.client != begun.node and visit.server.node == place and there[0] < visit.server.position < there[-1]
    ]
    told = [visit for visit in own if visit.server.node == place or visit.server.changes]
    sentences = [
        replace(told_at(one.server, one.text), aside=one.server.node != place) for one in (*told, *between[-VISITS:])
    ]
    text = f"{begun.node}'s {culprit.f} ends with the result {answer(culprit)}"
    return (*sentences, Sentence(time=end, node=begun.node, text=text, operation=culprit.index))


def in_vain(trace: Trace, operation: Operation) -> tuple[Sentence, ...]:
    """What servers said to a client that waited for an answer, and how often."""
    begun = trace.invoked(operation)
    if begun is None:
        return ()
    said: Counter[tuple[str, str, str]] = Counter()
    since: dict[tuple[str, str, str], Step] = {}
    latest: dict[tuple[str, str, str], object] = {}
    for step in trace.steps[begun.position :]:
        is_request = step.kind == "deliver" and step.src == begun.node and not is_control(step.subject)
        if is_request and step.node in trace.servers:
            reply = next((message for dst, message in step.sends if dst == step.src and not is_control(message)), None)
            what = (step.node, noun(step.subject), "" if reply is None else noun(reply))
            said[what] += 1
            since.setdefault(what, step)
            latest[what] = reply
    told = [told_at(begun, f"{begun.node} {asks(operation)}, and does not succeed")]
    for what, times in said.most_common(ASKED):
        node, asked, answered = what
        reaction = f"answers {answered}" if answered else "sends nothing back in that step"
        often = {1: "once", 2: "twice"}.get(times, f"{times} times")
        if data := payload(latest[what], 2 * SHOWN):
            reaction = f"answers{', the last time with' * (times > 1)} {data}"
        elif fields_of(latest[what]):
            reaction += f"{', the last time with' * (times > 1)} {clipped(describe(latest[what]), 2 * SHOWN)}"
        told.append(told_at(since[what], f"{node} gets {asked} from {begun.node} {often}, and {reaction}"))
    return shortened([*told, *_lost(trace, begun)])


def _lost(trace: Trace, begun: Step) -> Iterator[Sentence]:
    """The most frequent losses of messages from or to a client, since it invoked an operation."""
    lost: dict[str, list[Step]] = {}
    for step in trace.steps[begun.position :]:
        if step.kind == "drop" and begun.node in (step.src, step.node):
            text = capitalized(f"{noun(step.subject)} from {step.src} to {step.node} is lost")
            lost.setdefault(text, []).append(step)
    for text, steps in sorted(lost.items(), key=lambda each: -len(each[1]))[:2]:
        yield told_at(steps[0], text + f" {len(steps)} times" * (len(steps) > 1))


def _visits(trace: Trace) -> Iterator[Visit]:
    """All requests that a server has answered at once."""
    for step in trace.steps:
        if step.kind == "deliver" and step.node in trace.servers and step.src not in trace.servers:
            answered = next((message for dst, message in step.sends if dst == step.src), None)
            if answered is not None and not is_packet(answered):
                yield Visit(step.src, step, answered)


def _fields(message: object) -> dict[str, object]:
    names = message.__struct_fields__ if isinstance(message, msgspec.Struct) else ()
    return {name: getattr(message, name) for name in names}


def _shown(known: dict[str, object]) -> str:
    plainly = fields(known)
    return f" ({plainly})" if plainly else ""
