"""The steps of a run of which only the messages are known, as in Maelstrom's protocol: JSON with numbers of requests.

What made a node send something is told from the messages alone: the request that it answers, or what it passes on. What
it has in memory is not known, only what it was told.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from hashlib import blake2b
from operator import itemgetter
from typing import Any, Final

import msgspec

from splitbrain.histories.event import Completion, Event, Invocation, NemesisEvent
from splitbrain.histories.operation import Value
from splitbrain.nemesis.family import KILLS

from .steps import ABSENT, Change, Kind, Sent, Step

NUMBERS: Final = ("msg_id", "in_reply_to")
"""Fields by which requests and answers are matched."""


@dataclass(frozen=True)
class Overheard:
    """The steps, and for each that is a message its line in `messages.jsonl`, counted from 0."""

    steps: Sequence[Step]
    lines: Mapping[int, int]


def overheard(messages: Sequence[Mapping[str, Any]], events: Sequence[Event], keys: Mapping[str, Value]) -> Overheard:
    """The steps that the lines of `messages.jsonl` and the events of the history tell of.

    `keys` are those of the history, by what stands for them in messages.
    """
    return _Listener(messages, events, keys).all()


class _Listener:
    """Goes through what happened in the order of time. Positions are those of steps, lines those of messages."""

    def __init__(
        self, messages: Sequence[Mapping[str, Any]], events: Sequence[Event], keys: Mapping[str, Value]
    ) -> None:
        self._messages = messages
        self._events = events
        self._keys = keys
        self._answered = {each.operation for each in events if isinstance(each, Completion) and each.outcome != "info"}
        self._bodies = [Sent(each["type"], self._named(each["fields"])) for each in messages]
        self._contents = [_digest(each) for each in messages]
        self._steps: list[Step] = []
        self._lines: dict[int, int] = {}
        self._sending: dict[int, int] = {}
        """By line the position at which the message was sent."""
        self._begun: dict[str, int] = {}
        """By client the position of its last invocation."""
        self._asked: dict[tuple[str, bytes], int] = {}
        """By client and number of the request the position of its invocation."""
        self._held: dict[tuple[str, bytes], int] = {}
        """By client and number of the request where it was delivered last: nodes pass it on in the client's name."""
        self._got: dict[tuple[str, str, bytes], int] = {}
        """By node, sender and number where a request was delivered."""
        self._alike: dict[tuple[str, bytes], int] = {}
        """By node and content where a message was delivered last."""

    def all(self) -> Overheard:
        """Everything that happened."""
        # In virtual time a client gets an answer and asks again in the same nanosecond. The lines have the order.
        lines = {(message["src"], message["sent"]): line for line, message in enumerate(self._messages)}
        happened = []
        for event in self._events:
            asks = lines.get((event.node, event.time), -1) if isinstance(event, Invocation) else -1
            happened.append((event.time, asks, -1, partial(self._event, event)))
        for line, message in enumerate(self._messages):
            happened.append((message["sent"], line, 0, partial(self._send, line)))
            happened.append((message["time"], line, 1, partial(self._arrive, line)))
        for *_, take in sorted(happened, key=itemgetter(0, 1, 2)):
            take()
        return Overheard(self._steps, self._lines)

    def _step(self, time: int, kind: Kind, node: str, **more: Any) -> int:
        self._steps.append(Step(position=len(self._steps), time=time, kind=kind, node=node, **more))
        return len(self._steps) - 1

    def _event(self, event: Event) -> None:
        if isinstance(event, Invocation) and event.node is not None:
            self._begun[event.node] = self._step(event.time, "invoke", event.node, subject=event)
        elif isinstance(event, NemesisEvent) and event.fault in KILLS and event.what in ("start", "stop"):
            for node in event.targets:
                self._step(event.time, "kill" if event.what == "start" else "start", node, subject=1)

    def _send(self, line: int) -> None:
        """Somebody sends a message: a client, when it is given an operation, or a node."""
        message, body = self._messages[line], self._bodies[line]
        src, number = message["src"], _number(body, "msg_id")
        sends = ((message["dst"], body),)
        if src not in self._begun:
            kind, cause = self._cause(src, message["dst"], line)
            self._sending[line] = self._step(message["sent"], kind, src, sends=sends, caused_by=cause)
        elif (src, number) in self._held:
            held = self._held[src, number]
            node = self._steps[held].node
            self._sending[line] = self._step(message["sent"], "send", node, sends=sends, caused_by=held)
        else:
            begun = self._sending[line] = self._asked[src, number] = self._begun[src]
            self._steps[begun] = replace(self._steps[begun], sends=sends)

    def _cause(self, src: str, dst: str, line: int) -> tuple[Kind, int | None]:
        """Where a node got what made it send this: the request that it answers, or the same from somebody else."""
        passed = self._alike.get((src, self._contents[line]))
        if "in_reply_to" not in self._bodies[line].fields:
            return "send", passed
        asked = self._got.get((src, dst, _number(self._bodies[line], "in_reply_to")))
        if asked is None or passed is None or passed < asked:
            return "send", asked
        return "pass", passed

    def _arrive(self, line: int) -> None:
        """A message arrives, or is lost."""
        message, body = self._messages[line], self._bodies[line]
        src, dst, kind, sent = message["src"], message["dst"], message["kind"], self._sending[line]
        heard = dst not in self._begun and kind == "deliver"
        position = self._step(
            message["time"],
            kind,
            dst,
            src=self._steps[sent].node,
            subject=body,
            sent=message["sent"],
            caused_by=sent,
            changes=(Change(("messages",), ABSENT, body, added=True, stored=True),) if heard else (),
        )
        self._lines[position] = line
        if kind != "deliver":
            return
        if heard:
            number = _number(body, "msg_id")
            self._got[dst, src, number] = self._alike[dst, self._contents[line]] = position
            if src in self._begun:
                self._held[src, number] = position
        elif self._asked.get((dst, _number(body, "in_reply_to"))) == self._begun[dst]:
            operation = self._steps[self._begun[dst]].subject.operation  # type: ignore[attr-defined]  # an Invocation
            if operation in self._answered:
                self._step(message["time"], "complete", dst, subject=(operation,))

    def _named(self, fields: Mapping[str, Any]) -> dict[str, object]:
        """The fields of a body or of an object in it, with the history's keys in place of what stands for them."""
        found: dict[str, object] = {}
        for name, item in fields.items():
            if name == "key" and isinstance(item, int | str):
                found[name] = self._keys.get(str(item), item)
            else:
                found[name] = (self._keys[name], self._plain(item)) if name in self._keys else self._plain(item)
        return found

    def _plain(self, thing: Any) -> object:
        """The value as others of the run's steps have it."""
        if isinstance(thing, dict):
            return Sent("", self._named(thing))
        return tuple(map(self._plain, thing)) if isinstance(thing, list) else thing


def _digest(message: Mapping[str, Any]) -> bytes:
    """What stands for the content of a message, apart from its numbers."""
    fields = {name: value for name, value in message["fields"].items() if name not in NUMBERS}
    return blake2b(msgspec.json.encode([message["type"], fields], order="deterministic"), digest_size=16).digest()


def _number(body: Sent, name: str) -> bytes:
    """The number of a request, which may be anything."""
    given = body.fields.get(name)
    return b"" if given is None else repr(given).encode()
