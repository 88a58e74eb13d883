"""Questions about the steps of a run: which way a request went, what became of a message, who knew of a value."""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import takewhile
from typing import cast

import msgspec

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Operation, Value

from .services import is_control, is_packet
from .steps import ABSENT, Change, Sent, Step
from .values import file_tells, is_place_of, is_text, mentions, tells, tells_of

HANDLED = ("deliver", "timer", "start", "invoke", "send", "pass")


@dataclass(frozen=True)
class Turn:
    """The moment from which a server knew of a value, or did not any more."""

    step: Step
    knows: bool


class Trace:
    """The steps of a run, with the names of its servers, and the group of each."""

    def __init__(
        self, steps: Sequence[Step], servers: Collection[str], groups: Mapping[str, str] | None = None
    ) -> None:
        self.steps = steps
        self.servers = tuple(servers)
        self.groups = groups or {}
        self._invoked: dict[int, Step] = {}
        self._answered: dict[int, Step] = {}
        self._of: defaultdict[str, list[Step]] = defaultdict(list)
        self._fates: defaultdict[tuple[int, str, int], list[Step]] = defaultdict(list)
        for step in steps:
            if step.kind == "invoke" and step.subject is not None:
                self._invoked[step.subject.operation] = step  # type: ignore[attr-defined]  # it is an Invocation
            elif step.kind == "complete":
                self._answered[step.subject[0]] = self._of[step.node][-1]  # type: ignore[index]
            elif step.kind in HANDLED or step.kind == "kill":
                self._of[step.node].append(step)
            if step.caused_by is not None and step.kind in ("deliver", "drop", "hold"):
                self._fates[step.caused_by, step.node, id(step.subject)].append(step)

    def invoked(self, operation: Operation) -> Step | None:
        """The step in which a client was given the operation."""
        return self._invoked.get(operation.index)

    def meanwhile(self, first: int, last: int) -> Iterator[Invocation]:
        """What clients had asked for up to a position, and was not answered yet at an earlier one."""
        for index, step in self._invoked.items():
            answered = self._answered.get(index)
            if step.position <= last and (answered is None or answered.position >= first):
                yield cast(Invocation, step.subject)

    def route(self, operation: Operation) -> tuple[Step, ...]:
        """The servers' steps from the request to its answer, along the messages that led there; none without answer."""
        begun, step = self.invoked(operation), self._answered.get(operation.index)
        found: list[Step] = []
        while begun is not None and step is not None and step.position > begun.position:
            passed_on = step.kind == "pass" and step.caused_by is not None
            if passed_on:
                step = self.steps[step.caused_by or 0]  # whoever had answered that is the one who answers
            elif step.node in self.servers:
                found.append(step)
            step = None if step.caused_by is None else self.steps[step.caused_by]
        return tuple(reversed(found))

    def quorum(self, operation: Operation) -> Sequence[Step]:
        """The replies from which a client made the result, if it asked several servers at once and several replied."""
        begun, done = self.invoked(operation), self._answered.get(operation.index)
        if begun is None or done is None or done.kind != "deliver":
            return ()
        replies: dict[str, Step] = {}
        for step in self.of(begun.node, begun.position, done.position):
            if step.kind == "deliver" and type(step.subject) is type(done.subject):
                causes = takewhile(lambda each: each.position >= begun.position, self.causes(step))
                asking = next((each for each in causes if each is not step and each.node == step.node), None)
                if asking and len({dst for dst, message in asking.sends if not is_control(message)}) > 1:
                    replies[step.src] = step
        return sorted(replies.values(), key=lambda step: step.position) if len(replies) > 1 else ()

    def requests(self, operation: Operation) -> Sequence[Step]:
        """The steps in which a server received a message that the client sent during the operation."""
        return self._requests.get(operation.index, ())

    def request(self, operation: Operation) -> Step | None:
        """The last request of the operation that the answering server received before it answered."""
        route = self.route(operation)
        before = [step for step in self.requests(operation) if route and step.position <= route[-1].position]
        there = [step for step in before if step.node == route[-1].node] or before
        return next(reversed([step for step in there if step in route] or there), None)

    @cached_property
    def _requests(self) -> dict[int, list[Step]]:
        current: dict[str, int] = {}
        during: dict[int | None, int] = {}
        found: dict[int, list[Step]] = {}
        for step in self.steps:
            if isinstance(step.subject, Invocation):
                current[step.node] = step.subject.operation
            if step.node in current:
                during[step.position] = current[step.node]
            elif step.kind == "deliver" and step.caused_by in during and not is_control(step.subject):
                found.setdefault(during[step.caused_by], []).append(step)
        return found

    def asked_in(self, step: Step) -> Invocation | None:
        """The operation that the message of a step asks a server for, if the message names its kind and its key."""
        if not isinstance(step.subject, msgspec.Struct) or (index := self._operations.get(step.position)) is None:
            return None
        asked, parts = cast(Invocation, self._invoked[index].subject), msgspec.structs.astuple(step.subject)
        return asked if asked.f in parts and (asked.key is None or asked.key in parts) else None

    @cached_property
    def _operations(self) -> dict[int, int]:
        return {step.position: operation for operation, steps in self._requests.items() for step in steps}

    def is_retry(self, step: Step) -> bool:
        """Whether the server has received an equal request of the same operation before."""
        return step.position in self._retries

    @cached_property
    def _retries(self) -> set[int]:
        first: dict[tuple[int, str, str], Step] = {}
        return {
            step.position
            for operation, steps in self._requests.items()
            for step in steps
            if first.setdefault((operation, step.node, repr(step.subject)), step) is not step
        }

    def causes(self, step: Step) -> Iterator[Step]:
        """The step, then the step that sent its message or set its timer, and so on."""
        yield step
        while step.caused_by is not None:
            step = self.steps[step.caused_by]
            yield step

    def since(self, node: str, position: int) -> Step | None:
        """The step with which the node took the role that it had at a position; None if it never had another."""
        steps = self.of(node, 0, position)
        role = steps[-1].role if steps else ""
        found = None
        for step in reversed(steps):
            if step.role != role:
                return found
            found = step
        return None

    def server(self, step: Step) -> str:
        """The node of a step, with its role where servers differ in that: `s1 (leader)`."""
        return f"{step.node} ({step.role})" if step.role not in ("", step.node) and self.has_roles else step.node

    @cached_property
    def has_roles(self) -> bool:
        """Whether servers differ in what they take themselves for."""
        return len({step.role for step in self.steps if step.node in self.servers and step.role}) > 1

    def former(self, operation: Operation) -> Step | None:
        """Where the client asked for something else and got the answer to that, late: None if it did not."""
        begun, done = self._invoked.get(operation.index), self._answered.get(operation.index)
        if begun is None or done is None or done.caused_by is None or done.kind != "deliver":
            return None
        asked = self.steps[done.caused_by].caused_by
        step = None if asked is None or asked >= begun.position else self.steps[asked]
        while step is not None and step.node == begun.node:
            if step.kind == "invoke" or step.caused_by is None:
                return step
            step = self.steps[step.caused_by]
        return None

    def fates(self, step: Step, dst: str, message: object) -> Sequence[Step]:
        """What became of a message that the step sent: where it was delivered, lost or kept back, each time."""
        return self._fates.get((step.position, dst, id(message)), ())

    @cached_property
    def is_overheard(self) -> bool:
        """Whether only the messages are known (message_steps.py): then nobody knows what servers have."""
        return any(step.kind == "send" for step in self.steps)

    @cached_property
    def has_programs(self) -> bool:
        """Whether the nodes are asyncio services, whose messages are those of a simulated kernel."""
        return any(is_packet(message) for step in self.steps for _, message in step.sends)

    @cached_property
    def is_readable(self) -> bool:
        """Whether values can be seen in the messages between servers. In a binary format they cannot."""
        sent = (message for step in self.steps if step.node in self.servers for _, message in step.sends)
        payloads = (data for message in sent if isinstance(data := getattr(message, "data", None), bytes))
        return all(map(is_text, payloads))

    def reply(self, fate: Step) -> Step | None:
        """Where the answer to a message came, or was lost, that was delivered in the step; None if there was none."""
        return self._replies.get(fate.position)

    @cached_property
    def _replies(self) -> dict[int, Step]:
        replies: dict[int, Step] = {}
        for step in self.steps:
            answers = isinstance(step.subject, Sent) and "in_reply_to" in step.subject.fields
            if answers and step.kind in ("deliver", "drop") and step.caused_by is not None:
                asked = self.steps[step.caused_by].caused_by
                if asked is not None and self.steps[asked].src == step.node:
                    replies.setdefault(asked, step)
        return replies

    def chain(self, operation: Operation) -> tuple[Step, ...]:
        """All steps from the request to its answer, those of clients too; what the client has sent if there is none."""
        begun, step = self.invoked(operation), self._answered.get(operation.index)
        if begun is None:
            return ()
        found: list[Step] = []
        while step is not None and step.position > begun.position:
            found.append(step)
            step = None if step.caused_by is None else self.steps[step.caused_by]
        return tuple(reversed(found)) or tuple(
            fate for dst, message in begun.sends for fate in self.fates(begun, dst, message)
        )

    def led_to(self, begun: Step, node: str) -> Sequence[Step]:
        """The steps of a node that would not have been without another step: along messages and timers from there."""
        return self._by_root.get((begun.position, node), ())

    @cached_property
    def _by_root(self) -> dict[tuple[int, str], list[Step]]:
        found: dict[tuple[int, str], list[Step]] = {}
        for node, steps in self._of.items():
            for step in steps:
                found.setdefault((self._roots[step.position], node), []).append(step)
        return found

    @cached_property
    def _roots(self) -> Sequence[int]:
        """For each step the one at which its chain of causes begins, by position."""
        roots: list[int] = []
        for step in self.steps:
            own = step.caused_by is None or step.kind == "invoke"
            roots.append(step.position if own else roots[step.caused_by or 0])
        return roots

    def before(self, node: str, position: int) -> Step | None:
        """The last step of a node up to a position."""
        steps = self._of[node]
        place = bisect_right(steps, position, key=_position)
        return steps[place - 1] if place else None

    def at(self, time: int) -> int:
        """The position of the last step up to a time (nanoseconds)."""
        return bisect_right(self.steps, time, key=lambda step: step.time) - 1

    def role(self, node: str, position: int) -> str:
        """What the node took itself for."""
        step = self.before(node, position)
        return "" if step is None else step.role

    def of(self, node: str, first: int, last: int) -> Sequence[Step]:
        """The steps of a node between two positions, both included."""
        steps = self._of[node]
        return steps[bisect_left(steps, first, key=_position) : bisect_right(steps, last, key=_position)]

    @cached_property
    def kills(self) -> Sequence[Step]:
        """The steps in which a server was killed."""
        return [step for step in self.steps if step.kind == "kill" and step.node in self.servers]

    def killed(self, node: str, first: int, last: int) -> Step | None:
        """The last time that the node was killed between two positions."""
        return next((step for step in reversed(self.of(node, first, last)) if step.kind == "kill"), None)

    def tells(self, thing: object, key: Value, value: Value) -> bool:
        """Whether a message says that the key has the value, or is to have it: not if it only has that number."""
        if key is None and type(value) is int and isinstance(thing, msgspec.Struct):
            names = (name for name in thing.__struct_fields__ if (type(thing), name) not in self._numbering)
            return any(mentions(getattr(thing, name), value) for name in names)
        return tells_of(thing, key, value)

    @cached_property
    def _numbering(self) -> Collection[tuple[type, str]]:
        """The fields of messages that have numbers which no client had asked to write by then: they count something."""
        asked: dict[object, int] = {}
        for step in self._invoked.values():
            asked.setdefault(step.subject.input, step.position)  # type: ignore[attr-defined]  # it is an Invocation
        return {
            (type(step.subject), name)
            for step in self.steps
            if step.kind in ("deliver", "drop") and isinstance(step.subject, msgspec.Struct)
            for name in step.subject.__struct_fields__
            if type(number := getattr(step.subject, name)) is int and asked.get(number, len(self.steps)) > step.position
        }

    @cached_property
    def _known(self) -> dict[tuple[Value, Value], dict[str, list[Turn]]]:
        return {}

    def turns(self, server: str, key: Value, value: Value) -> Sequence[Turn]:
        """When the server came to know that a key has a value, or was to have it, and when it forgot."""
        if (key, value) not in self._known:
            self._known[key, value] = {node: list(self._turns(node, key, value)) for node in self.servers}
        return self._known[key, value][server]

    def knows(self, server: str, key: Value, value: Value, position: int) -> bool:
        """Whether the server knew of the value after the step at that position."""
        turns = [turn for turn in self.turns(server, key, value) if turn.step.position <= position]
        return bool(turns) and turns[-1].knows

    def senders(self, server: str, key: Value, value: Value, position: int) -> set[str]:
        """The nodes from which the server has received a message with the value of the key, up to a position."""
        steps = (step for step in self.of(server, 0, position) if step.kind == "deliver")
        return {step.src for step in steps if self.tells(step.subject, key, value)}

    def assignments(self, server: str, key: Value, first: int, last: int) -> list[tuple[Step, Change]]:
        """The steps between two positions in which the server gave the key itself another value, with that change."""
        return [
            (step, found)
            for step in self.of(server, first, last)
            for change in step.changes
            if (found := _at(change, key)) is not None
        ]

    def _turns(self, server: str, key: Value, value: Value) -> Iterator[Turn]:
        places: dict[tuple[bool, tuple[object, ...]], bool] = {}
        knew = False
        for step in self._of[server]:
            if step.kind == "kill":
                places = {place: known for place, known in places.items() if place[0]}
            for change in step.changes:
                says = tells(change, key, value)
                place = (change.stored, change.path)
                if change.added:
                    says = says or places.get(place, False)
                elif places and not (change.file and change.before is ABSENT):  # a new write replaces no other
                    length = len(change.path)
                    places = {
                        other: known
                        for other, known in places.items()
                        if other[0] != change.stored or other[1][:length] != change.path
                    }
                if says:
                    places[place] = True
            if step.files is not None and all(map(is_text, step.files.values())):  # Later writes may have erased it.
                has_it = any(file_tells(content, key, value) for content in step.files.values())
                places = {(True, ("files",)): True} if has_it else {}
            if knew != any(places.values()):
                knew = not knew
                yield Turn(step, knew)


def _position(step: Step) -> int:
    return step.position


def _at(change: Change, key: Value) -> Change | None:
    """What a change does to the key itself, also where all that it stands among is replaced; None if nothing."""
    if change.path and is_place_of(change.path[-1], key):
        return change
    if not isinstance(change.before, dict) and not isinstance(change.after, dict):
        return None
    before, after = _inside(change.before, key), _inside(change.after, key)
    return None if before == after else replace(change, path=(*change.path, key), before=before, after=after)


def _inside(thing: object, key: Value) -> object:
    """What the key has in nested mappings."""
    if not isinstance(thing, dict):
        return ABSENT
    if key in thing:
        return thing[key]
    return next((found for item in thing.values() if (found := _inside(item, key)) != ABSENT), ABSENT)
