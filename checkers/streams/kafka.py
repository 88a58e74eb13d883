"""Checks the histories of Jepsen's Kafka workload, which Maelstrom uses too.

`send`, `poll` and `txn` take a list of steps. `["send", log, message]` returns `["send", log, [offset, message]]`, and
`["poll"]` returns `["poll", {log: [[offset, message], …]}]`. `assign` and `subscribe` select a consumer's logs.

A poll has no explicit offset: a consumer continues after the last message that it received. This module tracks each
consumer, converts the steps to the operations of logs.py, and applies the rules for partial polls.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Literal

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import Doubt, ValueAnomaly, verdict
from ..models.values import canonical, format_model_value
from ..signatures import Shape, Signature, Signatures
from ..ties import allows_for_ties
from ..unread_writes import unread_writes
from ..verdict import Verdict
from .log_rules import (
    PARTIAL_POLL_RULES,
    Rule,
    entries,
    inconclusive_reason,
    is_successful_poll,
    never_delivered,
    observed_offsets,
    repeated_messages,
    skipped_messages,
    unpolled_sends,
)
from .logs import Entries


class _Steps(Shape):
    """A list in which each step has one of the types."""

    def fits(self, value: Value) -> bool:
        return isinstance(value, tuple) and all(Shape.fits(self, step) for step in value)


type _SEND = Literal["send"]
type _POLL = Literal["poll"]
_STEPS_SIGNATURE: Final = Signature(
    _Steps("a list of [:send log message] and [:poll]", tuple[_SEND, Any, Any], tuple[_POLL], tuple[_POLL, None]),
    Shape("a list of steps", tuple, None),
)
_RESPONSE_STEPS: Final = _Steps(
    "",
    tuple[_SEND, Any, tuple[int | None, Any]],
    tuple[_POLL, tuple[tuple[Any, Entries], ...] | None],
    tuple[_POLL],
)
SIGNATURES: Final[Signatures] = {
    **dict.fromkeys(("send", "poll", "txn"), _STEPS_SIGNATURE),
    **dict.fromkeys(("assign", "subscribe"), Signature(Shape("a list of logs", tuple), judged=False)),
    **dict.fromkeys(("crash", "debug-topic-partitions"), Signature(judged=False)),
}


@dataclass(frozen=True)
class _Kafka:
    name: str = "kafka"

    def signatures(self, history: History) -> Signatures:
        return SIGNATURES

    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        malformed = filter(_is_malformed, history)
        anomalies = [ValueAnomaly("malformed answer", operation.output, (operation,)) for operation in malformed]
        if anomalies:
            return verdict(self.name, anomalies, "")

        logs = _by_log(history)
        polls = [operation for operation in history if any(step[0] == "poll" for step in _steps(operation))]
        unpolled = [send for operations in logs.values() for send in unpolled_sends(operations)]
        rules = [*PARTIAL_POLL_RULES, _overtaken, _uncommitted]
        if unpolled and polls and _is_unrecorded(polls[-1]):  # Those polls may have returned the missing messages.
            rules.remove(never_delivered)
            text = f"the last polls have no recorded responses, which leaves {len(unpolled):,} of the messages unread"
            doubts = [Doubt(text, is_caveat=not _in_each_log(never_delivered, logs))]
        else:
            doubts = unread_writes(history, [(unpolled, polls)])
        anomalies = [anomaly for rule in rules for anomaly in _in_each_log(rule, logs)]

        poll_count = sum(poll.outcome == "ok" and not _is_unrecorded(poll) for poll in polls)
        message_count = sum(
            len(entries(poll)) for operations in logs.values() for poll in filter(is_successful_poll, operations)
        )
        summary = f"{poll_count:,} polls with {message_count:,} messages agree with the messages that were sent"
        return verdict(self.name, anomalies, summary, unknown_reason=inconclusive_reason(logs.values()), doubts=doubts)


kafka: Checker = _Kafka()
"""Checks histories of Jepsen's Kafka workload."""


def _by_log(history: History) -> dict[Value, list[Operation]]:
    """Group the steps by log, as the sends and polls of logs.py. Each keeps the index of its operation."""
    logs: dict[Value, list[Operation]] = {}
    consumers: dict[int, _Consumer] = {}
    first = _first_offsets(history)
    for operation in history:
        consumer = consumers.setdefault(operation.process, _Consumer(first))
        for each in consumer.perform(operation):
            logs.setdefault(each.key, []).append(each)
    return logs


@dataclass
class _Consumer:
    """The state of one client, as far as the history shows it."""

    first_offsets: dict[Value, int]
    """The smallest known offset of each log."""
    logs: Sequence[Value] = ()
    positions: dict[Value, int] = field(default_factory=dict)
    """The offset at which the next poll of a log must continue, where that is known."""
    may_rewind: set[Value] = field(default_factory=set)
    """Logs that were assigned again since their last message. An assign may seek to the beginning."""
    is_subscribed: bool = False
    """Whether the system chooses the logs. It may then move the consumer between any two operations."""

    def perform(self, operation: Operation) -> Iterator[Operation]:
        """Update the consumer's state, and yield the operation's steps as sends and polls of single logs."""
        if operation.f in ("assign", "subscribe") and operation.outcome != "fail":
            self.logs = operation.input if isinstance(operation.input, tuple) else ()
            self.positions = {log: self.positions[log] for log in self.logs if log in self.positions}
            self.may_rewind = {*self.positions}
            self.is_subscribed = operation.f == "subscribe"
        if self.is_subscribed:
            self.positions = {}
        # `rest` is [log, message] for a send, or [log, (offset, message)] once it is acknowledged. For a poll it is
        # [messages by log], or empty if no result was recorded.
        is_ok = operation.outcome == "ok"
        for name, *rest in _steps(operation):
            if name == "send":
                offset, message = rest[1] if is_ok else (None, rest[1])
                yield replace(operation, f="send", key=rest[0], input=message, output=offset)
            elif is_ok and rest:
                yield from self._poll(operation, dict(rest[0] or ()))
            else:
                self.positions = {}  # it may have received messages

    def _poll(self, operation: Operation, messages: dict[Value, Entries]) -> Iterator[Operation]:
        """Yield one poll per log, with the offset at which it had to start as its input."""
        for log in dict.fromkeys((*messages, *self.logs)):
            pairs = messages.get(log) or ()
            if pairs:
                first_offset, _ = pairs[0]
                last_offset, _ = pairs[-1]
                has_rewound = log in self.may_rewind and first_offset == self.first_offsets[log]
                start = first_offset if has_rewound else self.positions.get(log, first_offset)
                self.positions[log] = last_offset + 1
                self.may_rewind.discard(log)
            else:
                start = self.positions.get(log, self.first_offsets.get(log, 0))
            yield replace(operation, f="poll", key=log, input=start, output=pairs)


def _first_offsets(history: History) -> dict[Value, int]:
    """Return the smallest offset that a send or poll returned for each log."""
    offsets: dict[Value, list[int]] = {}
    for operation in history:
        if operation.outcome != "ok":
            continue
        for name, *rest in _steps(operation):
            if not rest:
                continue
            # Give a send the shape of a poll's result: [(log, [(offset, message)])].
            pairs_by_log = [(rest[0], [rest[1]])] if name == "send" else rest[0]
            for log, pairs in pairs_by_log or ():
                offsets.setdefault(log, []).extend(offset for offset, _ in pairs or () if offset is not None)
    return {log: min(each) for log, each in offsets.items() if each}


def _steps(operation: Operation) -> Any:
    """Return the steps of the response, or of the request if there is no response. Other operations have no steps."""
    if operation.f not in ("send", "poll", "txn"):
        return ()
    return operation.output if operation.outcome == "ok" and operation.output is not None else operation.input


def _is_unrecorded(operation: Operation) -> bool:
    """Return whether a poll is ok but has no result. Some Maelstrom releases record their final polls like this."""
    return operation.outcome == "ok" and ("poll",) in _steps(operation)


def _is_malformed(operation: Operation) -> bool:
    """Return whether the response is malformed, or its steps differ from the request."""
    steps = _steps(operation)
    if operation.outcome != "ok" or operation.f not in ("send", "poll", "txn"):
        return False
    if not _RESPONSE_STEPS.fits(steps):
        return True
    polled = (step[1] for step in steps if step[0] == "poll" and step[1:] and step[1])
    if any(len({canonical(log) for log, _ in logs}) < len(logs) for logs in polled):
        return True
    requested: Any = operation.input
    # Reduce both sides to ("send", log, message) and ("poll",).
    returned = tuple((*step[:2], step[2][1]) if step[0] == "send" else ("poll",) for step in steps)
    expected = tuple(step if step[0] == "send" else step[:1] for step in requested)
    return canonical(returned) != canonical(expected)


def _in_each_log(rule: Rule, logs: dict[Value, list[Operation]]) -> list[ValueAnomaly]:
    return [
        ValueAnomaly(f"{found.anomaly} in log {format_model_value(log)}", found.value, found.operations)
        for log, operations in logs.items()
        for found in rule(operations)
    ]


def _overtaken(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find messages that no single consumer skipped, but that were never polled although a later one was."""
    received = [(offset, operation) for operation, offset, _ in observed_offsets(operations) if operation.f == "poll"]
    if not received:
        return []
    last_offset, poll = max(received, key=lambda each: each[0])
    skipped = {canonical(each.value) for each in skipped_messages(operations)}
    return [
        ValueAnomaly("lost", send.input, (send, poll))
        for send in unpolled_sends(operations)
        if isinstance(send.output, int) and send.output < last_offset and canonical(send.input) not in skipped
    ]


def _uncommitted(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Messages that a transaction sent and polled itself, before it had committed."""
    repeated = repeated_messages(operations)
    sent = {(each.index, canonical(each.input)) for each in operations if each.f == "send"}
    return [
        ValueAnomaly("polled before its commit", message, (poll,))
        for poll in filter(is_successful_poll, operations)
        for _, message in entries(poll)
        if (poll.index, canonical(message)) in sent and canonical(message) not in repeated
    ]
