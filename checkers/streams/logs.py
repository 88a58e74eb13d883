"""Checks Kafka-style logs. Each key is a log, and each message is sent once.

- `send` appends a message, and returns its offset.
- `poll` takes an offset, and returns all (offset, message) pairs from there on.
- `commit` takes an offset, and `committed` returns the greatest committed offset.

The checks follow Jepsen's Kafka workload and part 5 of the Gossip Glomers, without transactions.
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
        anomalies: list[ValueAnomaly] = []
        for operations in by_key.values():
            anomalies += offset_conflicts(operations)
            anomalies += lost_messages(operations)
            anomalies += out_of_order(operations)
            anomalies += commit_anomalies(operations)
        polls = sum(each.f == "poll" and each.outcome == "ok" for each in history.operations)
        unknown = inconclusive_reason(by_key.values())
        for each in filter(is_successful_poll, history.operations):
            if isinstance(each.output, tuple) and len(entries(each)) < len(each.output):
                unknown = f"operation {each.index}: a poll must return [offset, message] pairs for one key"
                break
        return verdict(
            self.name, anomalies, f"{polls} polls agree with the messages that were sent", unknown_reason=unknown
        )


log: Checker = _Log()
"""Checks logs whose polls return all messages from their offset on."""


def inconclusive_reason(logs: Collection[Sequence[Operation]]) -> str:
    """Return why the check is inconclusive, or "" if some poll returned a message."""
    polls = [each for operations in logs for each in operations if is_successful_poll(each)]
    if any(map(entries, polls)):
        return ""
    return f"no poll {'returned a message' if polls else 'succeeded'}, so the logs were not checked"


def offset_conflicts(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find offsets with two messages, and messages with two offsets, no send or a failed send."""
    sent = {canonical(each.input): each for each in operations if each.f == "send"}
    by_offset: dict[int, tuple[object, Operation]] = {}
    offset_of: dict[object, tuple[int, Operation]] = {}
    anomalies: list[ValueAnomaly] = []
    for operation, offset, value in observed_offsets(operations):
        message = canonical(value)
        send = sent.get(message)
        if send is None or operation.precedes(send):
            anomalies.append(ValueAnomaly("never sent", value, (operation,)))
            continue
        if send.outcome == "fail":
            anomalies.append(ValueAnomaly("refused, yet visible", value, (send, operation)))
        first_message, witness = by_offset.setdefault(offset, (message, operation))
        if first_message != message:
            anomalies.append(ValueAnomaly(f"another message at offset {offset}", value, (witness, operation)))
        first_offset, witness = offset_of.setdefault(message, (offset, operation))
        if first_offset != offset:
            anomalies.append(ValueAnomaly("at two offsets", value, (witness, operation)))
    return anomalies


def lost_messages(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find messages that a poll omits, although their offset is in its range and was known before its call."""
    sightings = sorted(observed_offsets(operations), key=lambda sighting: sighting[0].return_ or 0)
    known: dict[int, tuple[Operation, Value]] = {}
    anomalies: dict[int, ValueAnomaly] = {}
    sighting_count = 0
    polls = sorted(filter(is_successful_poll, operations), key=lambda poll: poll.call)
    for poll in polls:
        while sighting_count < len(sightings) and sightings[sighting_count][0].precedes(poll):
            operation, offset, value = sightings[sighting_count]
            known.setdefault(offset, (operation, value))
            sighting_count += 1
        returned = {offset for offset, _ in entries(poll)}
        start = poll.input if isinstance(poll.input, int) else 0
        for offset, (operation, value) in known.items():
            if offset >= start and offset not in returned:
                anomalies.setdefault(offset, ValueAnomaly("lost", value, (operation, poll)))
    return list(anomalies.values())


def out_of_order(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find sends whose offset is not greater than that of a send acknowledged before their call."""
    sends = [each for each in operations if each.f == "send" and each.outcome == "ok" and isinstance(each.output, int)]
    by_return = sorted(sends, key=lambda each: each.return_ or 0)
    greatest: Operation | None = None
    returned_count = 0
    anomalies = []
    for send in sorted(sends, key=lambda each: each.call):
        while returned_count < len(by_return) and by_return[returned_count].precedes(send):
            if greatest is None or _offset(by_return[returned_count]) > _offset(greatest):
                greatest = by_return[returned_count]
            returned_count += 1
        if greatest is not None and _offset(send) <= _offset(greatest):
            anomalies.append(ValueAnomaly("offset not greater than before", send.input, (greatest, send)))
    return anomalies


def commit_anomalies(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find `committed` results that are below an earlier commit or result, or above every possible commit."""
    anomalies = []
    commits = [
        each for each in operations if each.f == "commit" and each.outcome != "fail" and isinstance(each.input, int)
    ]
    queries = [each for each in operations if each.f == "committed" and each.outcome == "ok"]
    for query in queries:
        result = query.output if isinstance(query.output, int) else 0
        possible = [each.input for each in commits if not query.precedes(each) and isinstance(each.input, int)]
        if result > max(possible, default=0):
            anomalies.append(ValueAnomaly("never committed", result, (query,)))
        greatest_offset = result
        witness: Operation | None = None
        for earlier in (*commits, *queries):
            if earlier.outcome == "ok" and earlier.precedes(query):
                offset = earlier.input if earlier.f == "commit" else earlier.output
                if isinstance(offset, int) and offset > greatest_offset:
                    greatest_offset, witness = offset, earlier
        if witness is not None:
            anomalies.append(ValueAnomaly("committed offset went back", result, (witness, query)))
    return anomalies


def observed_offsets(operations: Sequence[Operation]) -> list[tuple[Operation, int, Value]]:
    """Return (operation, offset, message) for each message whose offset a send or poll returned."""
    sightings = []
    for operation in operations:
        if operation.f == "send" and operation.outcome == "ok" and isinstance(operation.output, int):
            sightings.append((operation, operation.output, operation.input))
        elif is_successful_poll(operation):
            sightings += [(operation, offset, value) for offset, value in entries(operation)]
    return sightings


def is_successful_poll(operation: Operation) -> bool:
    """Return whether the operation is a successful poll."""
    return operation.f == "poll" and operation.outcome == "ok"


def entries(poll: Operation) -> list[tuple[int, Value]]:
    """Return the well-formed (offset, message) pairs of a poll's result."""
    pairs = poll.output if isinstance(poll.output, tuple) else ()
    return [
        (pair[0], pair[1]) for pair in pairs if isinstance(pair, tuple) and len(pair) == 2 and isinstance(pair[0], int)
    ]


def _offset(send: Operation) -> int:
    assert isinstance(send.output, int)
    return send.output
