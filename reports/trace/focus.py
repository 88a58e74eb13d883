"""Finds the operations and keys that a failure concerns. The selection of key events starts from them.

A *stall* is a liveness failure: the system stops serving requests.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from splitbrain.histories.operation import Operation, Value
from splitbrain.nemesis.family import KILLS

from ..events.values import encode, words_in
from ..formatting.implied_values import refused
from ..formatting.operation_values import written
from ..formatting.text import format_key, format_value
from ..model.checked_run import CheckedRun
from ..model.failure import failure_of
from ..model.record import Crash, Finding
from ..model.suspects import one_key_of
from ..model.violation import HANDOUT

MOST_OTHERS: Final = 6
MOST_EXPECTED_WRITES: Final = 2
_BLOCKING: Final = frozenset({"partition", "messages.loss", "messages.hold", "links.hold", "old-messages", *KILLS})


@dataclass(frozen=True, kw_only=True)
class Focus:
    """`time` is when the failure was observed. In a stall, `culprit` is the first operation without a response."""

    time: int
    culprit: Operation | None = None
    conflicting: tuple[Operation, ...] = ()
    """The operation that the culprit contradicts, and the write whose value it returned."""
    expected_writes: tuple[Operation, ...] = ()
    """The writes of the values that the culprit should have observed."""
    others: tuple[Operation, ...] = ()
    """The last of the counterexample's other operations."""
    keys: tuple[str, ...] = ()
    source: Crash | Finding | None = None
    stalled_since: int | None = None
    last_success: int = 0
    """In a stall, when an operation on the same key last succeeded. The system may have been stuck since then."""
    blocking_faults: frozenset[int] = frozenset()
    """The ids of the faults that had an effect, and can drop or hold a message."""

    @property
    def operations(self) -> tuple[Operation, ...]:
        return (*filter(None, [self.culprit]), *self.conflicting, *self.expected_writes, *self.others)


def focus_of(run: CheckedRun) -> Focus:
    """Return the focus of a run, which must have failed."""
    blocking = frozenset(effect.unit for effect in run.record.effects if effect.count and effect.family in _BLOCKING)
    return replace(_of_failure(run), blocking_faults=blocking)


def expected_writes(run: CheckedRun) -> tuple[Operation, ...]:
    """Return the write behind the contradicted operation, and then the writes of the other allowed results."""
    culprit = run.culprit
    if culprit is None or run.violation is None:
        return ()
    contradicted = [each for each in run.history.operations if each.index == run.violation.contradicts]
    writes = [each for each in contradicted if written(each) is not None] or list(_writers(run, [*contradicted]))
    missing = set(run.violation.allowed) - {format_value(written(each)) for each in writes}
    for other in reversed(run.history.operations):
        is_candidate = other.key == culprit.key and other.invoked <= (culprit.completed or 0)
        if (
            is_candidate
            and not refused(other)
            and written(other) is not None
            and format_value(written(other)) in missing
        ):
            missing.remove(format_value(written(other)))
            writes.append(other)
    return tuple(each for each in writes if each is not culprit)[:MOST_EXPECTED_WRITES]


def _of_failure(run: CheckedRun) -> Focus:
    failure, record, operations = failure_of(run), run.record, run.history.operations
    assert failure is not None
    source = failure.source if isinstance(failure.source, Crash | Finding) else None
    if isinstance(source, Finding) and source.monitor == HANDOUT:
        waiting = next((each for each in operations if each.node == source.node and each.outcome == "info"), None)
        faults = (time for effect in record.effects for time in (effect.started, effect.stopped) if time)
        since = waiting.invoked if waiting else max((time for time in faults if time < record.ended_at), default=0)
        return Focus(time=record.ended_at, culprit=waiting, keys=_keys(waiting), source=source, stalled_since=since)
    if failure.kind == "liveness":
        waiting = next((each for each in operations if each.invoked >= failure.time and each.outcome != "ok"), None)
        on_key = (each for each in operations if waiting is None or each.key == waiting.key)
        successes = (each.invoked for each in on_key if each.outcome == "ok" and each.invoked < failure.time)
        return Focus(
            time=record.ended_at,
            culprit=waiting,
            keys=_keys(waiting),
            stalled_since=failure.time,
            last_success=max(successes, default=0),
        )
    if failure.evidence is None:
        return Focus(time=failure.time, source=source)

    by_index = {operation.index: operation for operation in operations}
    counterexample = {
        each.index: by_index[each.index] for each in failure.evidence.operations if each.index in by_index
    }
    culprit = by_index.get(failure.evidence.culprit)
    contradicted = [
        each for each in counterexample.values() if run.violation and each.index == run.violation.contradicts
    ]
    conflicting = {each.index: each for each in (*contradicted, *_writers(run, [culprit, *contradicted]))}
    others = [each for each in counterexample.values() if each is not culprit and each.index not in conflicting]
    key = (one_key_of(failure.evidence) or failure.evidence).key
    return Focus(
        time=failure.time,
        culprit=culprit,
        conflicting=tuple(each for each in conflicting.values() if each is not culprit),
        expected_writes=expected_writes(run),
        others=tuple(others[-MOST_OTHERS:]),
        keys=_keys(culprit) if key is None else (format_key(key),),
    )


def _writers(run: CheckedRun, reads: list[Operation | None]) -> Iterator[Operation]:
    """For each read, yield the last operation that wrote all or part of its result."""
    for read in (each for each in reads if each is not None and each.output is not None):
        if isinstance(read.output, tuple) and read.key is None:  # A set has the elements of many writes.
            continue
        result = words_in(encode(read.output))
        for other in reversed(run.history.operations):
            is_candidate = other.key == read.key and other.invoked <= (read.completed or 0)
            if is_candidate and written(other) is not None and words_in(encode(written(other))) <= result:
                yield other
                break


def _keys(operation: Operation | None) -> tuple[str, ...]:
    if operation is None:
        return ()
    if operation.key is not None:
        return (format_key(operation.key),)
    parts: tuple[Value, ...] = operation.input if isinstance(operation.input, tuple) else ()
    if operation.f == "txn":
        return tuple(dict.fromkeys(format_key(step[1]) for step in parts if isinstance(step, tuple) and step[1:]))
    return tuple(format_key(part) for part in parts if isinstance(part, str))
