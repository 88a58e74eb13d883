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
from .logs import FUNCTIONS, SIGNATURES, Entries, entries, offsets_given_twice, placed, polled, unread

IN_VAIN: Final = 2
"""How many polls must have nothing until a message counts as never shown: one may have come too early."""

OFFSETS: Final = Shape("a list of [log, offset]", tuple[tuple[Any, int | None], ...])
MESSAGES: Final = Shape("a list of [log, [[offset, message], …]]", tuple[tuple[Any, Entries], ...])


@dataclass(frozen=True)
class _LogInParts:
    name: str = "log"

    def signatures(self, history: History) -> Signatures:
        several = {each.f for each in history if each.key is None and isinstance(each.input, tuple)}
        on_several = {
            "poll": Signature(OFFSETS, MESSAGES, mismatch=_other_log),
            "commit": Signature(OFFSETS),
            "committed": Signature(Shape("a list of logs", tuple), OFFSETS, mismatch=_other_log),
        }
        return SIGNATURES | {f: on_several[f] for f in several & on_several.keys()}

    def check(self, history: History, budget: Budget) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f in FUNCTIONS:
                for each in of_each_log(operation):
                    by_key.setdefault(each.key, []).append(each)
        wrong: list[ValueAnomaly] = []
        for operations in by_key.values():
            wrong += offsets_given_twice(operations)
            wrong += skipped(operations)
            wrong += never_shown(operations)
            wrong += backwards(operations)
            wrong += never_committed(operations)
        polls = sum(map(polled, history.operations))
        unknown = unread(by_key.values())
        return verdict(self.name, wrong, f"{polls} polls agree with the messages that were sent", unknown=unknown)


log_in_parts: Checker = _LogInParts()
"""The checker of such logs."""


def of_each_log(operation: Operation) -> Iterator[Operation]:
    """An operation on several logs as one on each of them."""
    if operation.key is not None or not isinstance(operation.input, tuple):
        yield operation
        return
    answers = dict(_pairs(operation.output))
    for key, offset in _pairs(operation.input):
        yield replace(operation, key=key, input=offset, output=answers.get(key))


def _pairs(logs: Value) -> Iterator[tuple[Value, Value]]:
    """Each log with what belongs to it, None if it is alone."""
    if not isinstance(logs, tuple):
        return
    for each in logs:
        yield (each[0], each[1]) if isinstance(each, tuple) and len(each) == 2 else (each, None)


def _other_log(request: Value, answer: Value) -> str:
    asked = dict(_pairs(request))
    others = (key for key, _ in _pairs(answer) if key not in asked)
    return next(
        (f"the response names the log {format_model_value(key)}, which was not requested" for key in others), ""
    )


def skipped(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Messages that a poll leaves out, although it has later ones. Who goes on from there never sees them.

    So it is, too, if the message was given its offset only after that poll.
    """
    known = {offset: (operation, value) for operation, offset, value in reversed(placed(operations))}
    offsets = sorted(known)
    wrong: dict[int, ValueAnomaly] = {}
    for poll in filter(polled, operations):
        found = {offset for offset, _ in entries(poll)}
        start = poll.input if isinstance(poll.input, int) else 0
        between = offsets[bisect_left(offsets, start) : bisect_left(offsets, max(found, default=start))]
        for offset in set(between) - found:
            operation, value = known[offset]
            wrong.setdefault(offset, ValueAnomaly("lost", value, (operation, poll)))
    return [wrong[offset] for offset in sorted(wrong)]


def never_shown(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Messages that were acknowledged, and that no poll has, although several that could have had them had nothing."""
    polls = [each for each in operations if polled(each)]
    shown = {offset for poll in polls for offset, _ in entries(poll)}
    empty = [(poll.input if isinstance(poll.input, int) else 0, poll) for poll in polls if not entries(poll)]
    wrong = []
    for send in operations:
        if send.f != "send" or send.outcome != "ok" or not isinstance(send.output, int) or send.output in shown:
            continue
        in_vain = [poll for start, poll in empty if start <= send.output and send.precedes(poll)]
        if len(in_vain) >= IN_VAIN:
            wrong.append(ValueAnomaly("never shown", send.input, (send, in_vain[-1])))
    return wrong


def backwards(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Offsets that do not grow: those within one poll, from the one that was asked for on, and those that are answered
    to one process for one message after the other."""
    wrong = []
    last: dict[Value, Operation] = {}
    for operation in operations:
        if polled(operation):
            before = (operation.input if isinstance(operation.input, int) else 0) - 1
            for offset, value in entries(operation):
                if offset <= before:
                    wrong.append(ValueAnomaly("out of order", value, (operation,)))
                before = offset
        elif operation.f == "send" and operation.outcome == "ok" and isinstance(operation.output, int):
            send = last.get(operation.process)
            if send is not None and isinstance(send.output, int) and operation.output < send.output:
                wrong.append(ValueAnomaly("offset smaller than before", operation.input, (send, operation)))
            last[operation.process] = operation
    return wrong


def never_committed(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Committed offsets, as they were answered, from which on a consumer would miss messages: beyond the one after the
    greatest that anybody had committed. Smaller ones only have it read some of them again."""
    return [
        ValueAnomaly("never committed", ask.output, (ask,))
        for ask in operations
        if ask.f == "committed" and ask.outcome == "ok" and isinstance(ask.output, int)
        if ask.output > max(_commits_before(ask, operations), default=-1) + 1
    ]


def _commits_before(ask: Operation, operations: Sequence[Operation]) -> Iterator[int]:
    for each in operations:
        if each.f == "commit" and each.outcome != "fail" and isinstance(each.input, int) and not ask.precedes(each):
            yield each.input
