"""Logs like Kafka's: `send` (input: a message; output: its offset) appends to the log of a key, `poll` (input: an
offset; output: all messages from there on, each with its offset), `commit` (input: an offset), `committed` (output: the
greatest that was committed). Messages are sent once.

The checks are those of Jepsen's Kafka workload and of part 5 of the Gossip Glomers, without transactions.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.values import canonical
from ..signatures import INTEGER, INTEGER_OR_NIL, Shape, Signature, Signatures
from ..verdict import Verdict

Entries: TypeAlias = tuple[tuple[int, Any], ...] | None

SIGNATURES: Final = {
    "send": Signature(output=INTEGER),
    "poll": Signature(INTEGER_OR_NIL, Shape("a list of [offset, message]", Entries)),
    "commit": Signature(INTEGER),
    "committed": Signature(output=INTEGER_OR_NIL),
}
FUNCTIONS: Final = frozenset(SIGNATURES)


@dataclass(frozen=True)
class _Log:
    name: str = "log"

    def signatures(self, history: History) -> Signatures:
        return SIGNATURES

    def check(self, history: History, budget: Budget) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f in FUNCTIONS:
                by_key.setdefault(operation.key, []).append(operation)
        wrong: list[ValueAnomaly] = []
        for operations in by_key.values():
            wrong += offsets_given_twice(operations)
            wrong += lost(operations)
            wrong += out_of_order(operations)
            wrong += commits_that_go_back(operations)
        polls = sum(each.f == "poll" and each.outcome == "ok" for each in history.operations)
        unknown = unread(by_key.values())
        for each in filter(polled, history.operations):
            if isinstance(each.output, tuple) and len(entries(each)) < len(each.output):
                unknown = f"operation {each.index}: a poll must return [offset, message] pairs for one key"
                break
        return verdict(self.name, wrong, f"{polls} polls agree with the messages that were sent", unknown=unknown)


log: Checker = _Log()
"""The checker of logs."""


def unread(logs: Collection[Sequence[Operation]]) -> str:
    """Why the operations of these logs prove nothing; "" if a poll returned a message."""
    polls = [each for operations in logs for each in operations if polled(each)]
    if any(map(entries, polls)):
        return ""
    return f"no poll {'returned a message' if polls else 'succeeded'}, so the logs were not checked"


def offsets_given_twice(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Offsets with two messages, messages at two offsets, and messages that nobody sent or that were refused."""
    sent = {canonical(each.input): each for each in operations if each.f == "send"}
    at: dict[int, tuple[object, Operation]] = {}
    offset_of: dict[object, tuple[int, Operation]] = {}
    wrong: list[ValueAnomaly] = []
    for operation, offset, value in placed(operations):
        message = canonical(value)
        send = sent.get(message)
        if send is None or operation.precedes(send):
            wrong.append(ValueAnomaly("never sent", value, (operation,)))
            continue
        if send.outcome == "fail":
            wrong.append(ValueAnomaly("refused, yet visible", value, (send, operation)))
        other = at.setdefault(offset, (message, operation))
        if other[0] != message:
            wrong.append(ValueAnomaly(f"another message at offset {offset}", value, (other[1], operation)))
        before = offset_of.setdefault(message, (offset, operation))
        if before[0] != offset:
            wrong.append(ValueAnomaly("at two offsets", value, (before[1], operation)))
    return wrong


def lost(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Messages whose offset was known before a poll from there or earlier was called, and which it does not have."""
    known_from = sorted(placed(operations), key=lambda place: place[0].return_ or 0)
    known: dict[int, tuple[Operation, Value]] = {}
    wrong: dict[int, ValueAnomaly] = {}
    done = 0
    for poll in sorted((each for each in operations if polled(each)), key=lambda each: each.call):
        while done < len(known_from) and known_from[done][0].precedes(poll):
            operation, offset, value = known_from[done]
            known.setdefault(offset, (operation, value))
            done += 1
        found = {offset for offset, _ in entries(poll)}
        start = poll.input if isinstance(poll.input, int) else 0
        for offset, (operation, value) in known.items():
            if offset >= start and offset not in found:
                wrong.setdefault(offset, ValueAnomaly("lost", value, (operation, poll)))
    return list(wrong.values())


def out_of_order(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Messages that were sent after another one's offset was answered, and have a smaller one."""
    sends = [each for each in operations if each.f == "send" and each.outcome == "ok" and isinstance(each.output, int)]
    by_return = sorted(sends, key=lambda each: each.return_ or 0)
    greatest: Operation | None = None
    done = 0
    wrong = []
    for send in sorted(sends, key=lambda each: each.call):
        while done < len(by_return) and by_return[done].precedes(send):
            if greatest is None or _offset(by_return[done]) > _offset(greatest):
                greatest = by_return[done]
            done += 1
        if greatest is not None and _offset(send) <= _offset(greatest):
            wrong.append(ValueAnomaly("offset not greater than before", send.input, (greatest, send)))
    return wrong


def commits_that_go_back(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Answers to `committed` that are smaller than what was committed, or answered, before, or greater than all."""
    wrong = []
    commits = [
        each for each in operations if each.f == "commit" and each.outcome != "fail" and isinstance(each.input, int)
    ]
    asks = [each for each in operations if each.f == "committed" and each.outcome == "ok"]
    for ask in asks:
        answer = ask.output if isinstance(ask.output, int) else 0
        possible = [each.input for each in commits if not ask.precedes(each) and isinstance(each.input, int)]
        if answer > max(possible, default=0):
            wrong.append(ValueAnomaly("never committed", answer, (ask,)))
        certain = [
            (each, given)
            for each in (*commits, *asks)
            if each.outcome == "ok"
            and each.precedes(ask)
            and isinstance(given := each.input if each.f == "commit" else each.output, int)
            and given > answer
        ]
        if certain:
            first, _ = max(certain, key=lambda pair: pair[1])
            wrong.append(ValueAnomaly("committed offset went back", answer, (first, ask)))
    return wrong


def placed(operations: Sequence[Operation]) -> list[tuple[Operation, int, Value]]:
    """Every message with its offset, as the answers tell it."""
    found = []
    for each in operations:
        if each.f == "send" and each.outcome == "ok" and isinstance(each.output, int):
            found.append((each, each.output, each.input))
        elif polled(each):
            found += [(each, offset, value) for offset, value in entries(each)]
    return found


def polled(operation: Operation) -> bool:
    """Whether it is a poll that was answered."""
    return operation.f == "poll" and operation.outcome == "ok"


def entries(poll: Operation) -> list[tuple[int, Value]]:
    """The offsets and messages that a poll has answered."""
    pairs = poll.output if isinstance(poll.output, tuple) else ()
    return [
        (pair[0], pair[1]) for pair in pairs if isinstance(pair, tuple) and len(pair) == 2 and isinstance(pair[0], int)
    ]


def _offset(send: Operation) -> int:
    assert isinstance(send.output, int)
    return send.output
