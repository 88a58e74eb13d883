"""Checks logs whose polls may return only some of the messages, as in Maelstrom's kafka workload.

A poll returns any number of messages from its offset on, without a gap, and may miss the latest ones. By the end, some
client must have received each message. The operations are those of logs.py. An operation without a key acts on several
logs, and its input and output have an entry for each log.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.values import format_model_value
from ..signatures import Shape, Signature, Signatures
from ..verdict import Verdict
from .logs import (
    FUNCTIONS,
    SIGNATURES,
    Entries,
    entries,
    inconclusive_reason,
    is_successful_poll,
    observed_offsets,
    offset_conflicts,
)

MIN_EMPTY_POLLS: Final = 2
"""The number of empty polls needed to report a message as never shown. A single poll may have come too early."""

OFFSETS: Final = Shape("a list of [log, offset]", tuple[tuple[Any, int | None], ...])
MESSAGES: Final = Shape("a list of [log, [[offset, message], …]]", tuple[tuple[Any, Entries], ...])


@dataclass(frozen=True)
class _LogInParts:
    name: str = "log"

    def signatures(self, history: History) -> Signatures:
        multi_log_functions = {each.f for each in history if each.key is None and isinstance(each.input, tuple)}
        multi_log_signatures = {
            "poll": Signature(OFFSETS, MESSAGES, mismatch=_unrequested_log),
            "commit": Signature(OFFSETS),
            "committed": Signature(Shape("a list of logs", tuple), OFFSETS, mismatch=_unrequested_log),
        }
        return SIGNATURES | {f: multi_log_signatures[f] for f in multi_log_functions & multi_log_signatures.keys()}

    def check(self, history: History, budget: Budget) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f in FUNCTIONS:
                for each in split_by_log(operation):
                    by_key.setdefault(each.key, []).append(each)
        anomalies: list[ValueAnomaly] = []
        for operations in by_key.values():
            anomalies += offset_conflicts(operations)
            anomalies += skipped_messages(operations)
            anomalies += never_delivered(operations)
            anomalies += decreasing_offsets(operations)
            anomalies += never_committed(operations)
        polls = sum(map(is_successful_poll, history.operations))
        unknown = inconclusive_reason(by_key.values())
        return verdict(
            self.name, anomalies, f"{polls} polls agree with the messages that were sent", unknown_reason=unknown
        )


log_in_parts: Checker = _LogInParts()
"""Checks logs whose polls may return only some of the messages."""


def split_by_log(operation: Operation) -> Iterator[Operation]:
    """Split an operation on several logs into one operation per log."""
    if operation.key is not None or not isinstance(operation.input, tuple):
        yield operation
        return
    outputs = dict(_pairs(operation.output))
    for key, offset in _pairs(operation.input):
        yield replace(operation, key=key, input=offset, output=outputs.get(key))


def _pairs(logs: Value) -> Iterator[tuple[Value, Value]]:
    """Yield (log, value) for each entry. An entry that is only a log name has the value None."""
    if not isinstance(logs, tuple):
        return
    for entry in logs:
        yield (entry[0], entry[1]) if isinstance(entry, tuple) and len(entry) == 2 else (entry, None)


def _unrequested_log(request: Value, response: Value) -> str:
    requested = dict(_pairs(request))
    for key, _ in _pairs(response):
        if key not in requested:
            return f"the response names the log {format_model_value(key)}, which was not requested"
    return ""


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
        start = poll.input if isinstance(poll.input, int) else 0
        between = offsets[bisect_left(offsets, start) : bisect_left(offsets, max(returned, default=start))]
        for offset in set(between) - returned:
            operation, value = known[offset]
            anomalies.setdefault(offset, ValueAnomaly("lost", value, (operation, poll)))
    return [anomalies[offset] for offset in sorted(anomalies)]


def never_delivered(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find acknowledged messages that no poll returned, although enough later polls that cover them were empty."""
    polls = [each for each in operations if is_successful_poll(each)]
    returned = {offset for poll in polls for offset, _ in entries(poll)}
    empty = [(poll.input if isinstance(poll.input, int) else 0, poll) for poll in polls if not entries(poll)]
    anomalies = []
    for send in operations:
        if send.f != "send" or send.outcome != "ok" or not isinstance(send.output, int) or send.output in returned:
            continue
        empty_polls = [poll for start, poll in empty if start <= send.output and send.precedes(poll)]
        if len(empty_polls) >= MIN_EMPTY_POLLS:
            anomalies.append(ValueAnomaly("never shown", send.input, (send, empty_polls[-1])))
    return anomalies


def decreasing_offsets(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find offsets that are out of order within a poll, below its start, or decreasing across a process's sends."""
    anomalies = []
    last_send: dict[Value, Operation] = {}
    for operation in operations:
        if is_successful_poll(operation):
            previous_offset = (operation.input if isinstance(operation.input, int) else 0) - 1
            for offset, value in entries(operation):
                if offset <= previous_offset:
                    anomalies.append(ValueAnomaly("out of order", value, (operation,)))
                previous_offset = offset
        elif operation.f == "send" and operation.outcome == "ok" and isinstance(operation.output, int):
            send = last_send.get(operation.process)
            if send is not None and isinstance(send.output, int) and operation.output < send.output:
                anomalies.append(ValueAnomaly("offset smaller than before", operation.input, (send, operation)))
            last_send[operation.process] = operation
    return anomalies


def never_committed(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find `committed` results that exceed the greatest possible commit by more than one.

    A consumer that resumed there would miss messages. A result that is too small only causes redelivery.
    """
    return [
        ValueAnomaly("never committed", query.output, (query,))
        for query in operations
        if query.f == "committed" and query.outcome == "ok" and isinstance(query.output, int)
        if query.output > max(_commits_before(query, operations), default=-1) + 1
    ]


def _commits_before(query: Operation, operations: Sequence[Operation]) -> Iterator[int]:
    for each in operations:
        if each.f == "commit" and each.outcome != "fail" and isinstance(each.input, int) and not query.precedes(each):
            yield each.input
