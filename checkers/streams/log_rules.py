"""The rules of all log checkers. Each rule takes the operations on one log, in the format of logs.py.

The lists at the end of this file select the rules for polls that return all messages, or only some.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Sequence
from functools import partial
from typing import Final

from splitbrain.histories.operation import Operation, Value

from ..findings import ValueAnomaly
from ..models.values import canonical, format_model_value

type Rule = Callable[[Sequence[Operation]], list[ValueAnomaly]]

MIN_EMPTY_POLLS: Final = 2
"""The number of empty polls needed to report a message as never shown. A single poll may have come too early."""


def inconclusive_reason(logs: Collection[Sequence[Operation]]) -> str:
    """Return why the rules cannot confirm that the logs are correct, or ""."""
    polls = [each for operations in logs for each in operations if is_successful_poll(each)]
    for poll in polls:
        if isinstance(poll.output, tuple) and len(entries(poll)) < len(poll.output):
            return f"operation {poll.index}: a poll must return [offset, message] pairs for one key"
    if not any(map(entries, polls)):
        return f"no poll {'returned a message' if polls else 'succeeded'}, so the logs were not checked"
    if repeated := [message for operations in logs for message in repeated_messages(operations).values()]:
        example = format_model_value(repeated[0])
        return f"{example} was sent twice, so its copies cannot be told apart: send unique messages"
    return ""


def offset_conflicts(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find offsets with two messages, and messages with two offsets, no send or a failed send."""
    sends: dict[Hashable, list[Operation]] = {}
    for operation in operations:
        if operation.f == "send":
            sends.setdefault(canonical(operation.input), []).append(operation)
    repeated = repeated_messages(operations)

    by_offset: dict[int, tuple[object, Operation]] = {}
    offset_of: dict[object, tuple[int, Operation]] = {}
    anomalies: list[ValueAnomaly] = []
    for operation, offset, value in observed_offsets(operations):
        message = canonical(value)
        begun = [send for send in sends.get(message, ()) if not operation.precedes(send)]
        if not begun:
            anomalies.append(ValueAnomaly("never sent", value, (operation,)))
            continue
        if all(send.outcome == "fail" for send in begun):
            anomalies.append(ValueAnomaly("refused, yet visible", value, (begun[0], operation)))
        first_message, witness = by_offset.setdefault(offset, (message, operation))
        if first_message != message:
            anomalies.append(ValueAnomaly(f"another message at offset {offset}", value, (witness, operation)))
        first_offset, witness = offset_of.setdefault(message, (offset, operation))
        if first_offset != offset and message not in repeated:
            anomalies.append(ValueAnomaly("at two offsets", value, (witness, operation)))
    return anomalies


def lost_messages(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find messages that a poll skips, or omits from its range although they were known before its call."""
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
        start = _offset(poll)
        for offset, (operation, value) in known.items():
            if offset >= start and offset not in returned:
                anomalies.setdefault(offset, ValueAnomaly("lost", value, (operation, poll)))
    return list(anomalies.values()) or skipped_messages(operations)


def skipped_messages(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find messages that a poll skipped while returning later ones, so that its consumer would never see them.

    This is a violation even if the message received its offset after the poll.
    """
    # Reversed, so that each offset keeps the first operation that showed it.
    known = {offset: (operation, value) for operation, offset, value in reversed(observed_offsets(operations))}
    offsets = sorted(known)
    anomalies: dict[int, ValueAnomaly] = {}
    for poll in filter(is_successful_poll, operations):
        returned = {offset for offset, _ in entries(poll)}
        start = _offset(poll)
        between = offsets[bisect_left(offsets, start) : bisect_left(offsets, max(returned, default=start))]
        for offset in set(between) - returned:
            operation, value = known[offset]
            anomalies.setdefault(offset, ValueAnomaly("lost", value, (operation, poll)))
    return [anomalies[offset] for offset in sorted(anomalies)]


def never_delivered(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find acknowledged messages that no poll returned, although enough later polls that cover them were empty."""
    polls = [each for each in operations if is_successful_poll(each)]
    returned = {offset for poll in polls for offset, _ in entries(poll)}
    empty = [(_offset(poll), poll) for poll in polls if not entries(poll)]
    anomalies = []
    for send in operations:
        if send.f != "send" or send.outcome != "ok" or not isinstance(send.output, int) or send.output in returned:
            continue
        empty_polls = [poll for start, poll in empty if start <= send.output and send.precedes(poll)]
        if len(empty_polls) >= MIN_EMPTY_POLLS:
            anomalies.append(ValueAnomaly("never shown", send.input, (send, empty_polls[-1])))
    return anomalies


def poll_disorder(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find offsets that do not increase within a poll, or are below its start."""
    anomalies = []
    for poll in filter(is_successful_poll, operations):
        previous_offset = _offset(poll) - 1
        for offset, value in entries(poll):
            if offset <= previous_offset:
                anomalies.append(ValueAnomaly("out of order", value, (poll,)))
            previous_offset = offset
    return anomalies


def producer_disorder(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find sends whose offset is smaller than that of their process's previous send."""
    anomalies = []
    last_sends: dict[int, Operation] = {}
    for send in _ordered_sends(operations):
        previous = last_sends.get(send.process)
        if previous is not None and _offset(send) < _offset(previous):
            anomalies.append(ValueAnomaly("offset smaller than before", send.input, (previous, send)))
        last_sends[send.process] = send
    return anomalies


def real_time_disorder(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find sends whose offset is not greater than that of a send acknowledged before their call."""
    sends = _ordered_sends(operations)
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


def never_committed(operations: Sequence[Operation], *, slack: int = 0) -> list[ValueAnomaly]:
    """Find `committed` results more than `slack` above every possible commit. A consumer would miss messages there."""
    commits = [each for each in operations if each.f == "commit" and each.outcome != "fail"]
    queries = [each for each in operations if each.f == "committed" and each.outcome == "ok"]
    anomalies = []
    for query in queries:
        limit = max((_offset(commit) + slack for commit in commits if not query.precedes(commit)), default=0)
        if _offset(query) > limit:
            anomalies.append(ValueAnomaly("never committed", query.output, (query,)))
    return anomalies


def forgotten_commits(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find `committed` results that are below an earlier commit or result."""
    commits = [each for each in operations if each.f == "commit" and each.outcome == "ok"]
    queries = [each for each in operations if each.f == "committed" and each.outcome == "ok"]
    witnesses = commits + [query for query in queries if query.output is not None]
    anomalies = []
    for query in queries:
        greatest = max((each for each in witnesses if each.precedes(query)), key=_offset, default=None)
        if greatest is not None and _offset(query) < _offset(greatest):
            anomalies.append(ValueAnomaly("committed offset went back", _offset(query), (greatest, query)))
    return anomalies


def unpolled_sends(operations: Sequence[Operation]) -> list[Operation]:
    """Return the acknowledged sends whose message no poll returned."""
    received = {canonical(message) for poll in filter(is_successful_poll, operations) for _, message in entries(poll)}
    sends = (each for each in operations if each.f == "send" and each.outcome == "ok")
    return [send for send in sends if canonical(send.input) not in received]


def repeated_messages(operations: Sequence[Operation]) -> dict[Hashable, Value]:
    """Return the messages with several sends that may have taken effect, by their canonical form."""
    messages = [each.input for each in operations if each.f == "send" and each.outcome != "fail"]
    counts = Counter(map(canonical, messages))
    return {canonical(message): message for message in messages if counts[canonical(message)] > 1}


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


def _ordered_sends(operations: Sequence[Operation]) -> list[Operation]:
    """Return the sends whose offsets must increase. A repeated message may keep the offset of its first send."""
    repeated = repeated_messages(operations)
    sends = (each for each in operations if each.f == "send" and each.outcome == "ok" and isinstance(each.output, int))
    return [send for send in sends if canonical(send.input) not in repeated]


def _offset(operation: Operation) -> int:
    """Return the offset that a `poll` or `commit` takes, or that another operation returns. Null counts as 0."""
    offset = operation.input if operation.f in ("poll", "commit") else operation.output
    return offset if isinstance(offset, int) else 0


COMPLETE_POLL_RULES: Final[Sequence[Rule]] = (
    offset_conflicts,
    lost_messages,
    real_time_disorder,
    poll_disorder,
    never_committed,
    forgotten_commits,
)
PARTIAL_POLL_RULES: Final[Sequence[Rule]] = (
    offset_conflicts,
    skipped_messages,
    never_delivered,
    poll_disorder,
    producer_disorder,
    partial(never_committed, slack=1),  # Some servers return the next offset to read.
)
