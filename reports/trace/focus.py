"""Finds the operations and keys that a failure concerns. The selection of key events starts from them.

A *stall* is a liveness failure: the system stops serving requests.

In other failures, the *culprit* is the operation with the invalid result. After `write 1`, `write 2`, `read → 1`, it is
the read. It *contradicts* `write 2`, which is also the expected write. Both writes are `conflicting`.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.selection import on_key, with_indexes
from splitbrain.nemesis.fault import Effect

from ..events.values import encode, words_in
from ..formatting.fault_spans import Span, spans
from ..formatting.implied_values import expected_base, refused
from ..formatting.operation_values import written
from ..formatting.text import format_key, format_value
from ..model.checked_run import CheckedRun
from ..model.failure import failure_of
from ..model.record import Crash, Finding
from ..model.suspects import one_key_of
from ..model.violation import HANDOUT

MAX_OTHERS: Final = 6
MAX_EXPECTED_WRITES: Final = 2


@dataclass(frozen=True, kw_only=True)
class Focus:
    """`time` is when the failure was observed. In a stall, `culprit` is the first operation without a response."""

    time: int
    culprit: Operation | None = None
    conflicting: tuple[Operation, ...] = ()
    """The operation that the culprit contradicts, and the write whose value it returned."""
    suspect_read: int | None = None
    """The index of a read that returned a vanished write."""
    expected_writes: tuple[Operation, ...] = ()
    """The writes of the values that the culprit should have observed."""
    others: tuple[Operation, ...] = ()
    """The last of the counterexample's other operations."""
    keys: tuple[str, ...] = ()
    source: Crash | Finding | None = None
    stalled_since: int | None = None
    last_success: int = 0
    """In a stall, when an operation on the same key last succeeded. The system may have been stuck since then."""
    first_violation: int | None = None
    """When an invariant first broke. That can be long before a client notices."""
    faults: tuple[Span, ...] = ()
    effects: tuple[Effect, ...] = ()

    @property
    def operations(self) -> tuple[Operation, ...]:
        return (*filter(None, [self.culprit]), *self.conflicting, *self.expected_writes, *self.others)


def focus_of(run: CheckedRun) -> Focus:
    """Return the focus of a run, which must have failed."""
    effects = run.record.effects
    faults = spans(run.history)
    first_violation = min((finding.time for finding in run.record.findings), default=None)
    read = run.violation.suspect_read if run.violation else None
    return replace(_of_failure(run), suspect_read=read, first_violation=first_violation, faults=faults, effects=effects)


def expected_writes(run: CheckedRun) -> tuple[Operation, ...]:
    """Return the write behind the contradicted operation, and then the writes of the other allowed results."""
    culprit = run.culprit
    if culprit is None or run.violation is None:
        return ()
    contradicted = with_indexes(run.history, [run.violation.contradicts])
    writes = [op for op in contradicted if written(op) is not None] or list(_writers(run, [*contradicted]))
    same_key = on_key(run.history, culprit.key)
    base = expected_base(culprit, run.violation.allowed, same_key)
    if base is not None and base not in writes:
        writes.append(base)
    missing = set(run.violation.allowed) - {format_value(written(op)) for op in writes}
    for other in reversed(same_key):
        is_candidate = other.invoked <= (culprit.completed or 0)
        if not is_candidate or refused(other) or written(other) is None:
            continue
        value_text = format_value(written(other))
        if value_text in missing:
            missing.remove(value_text)
            writes.append(other)
    return tuple(op for op in writes if op.index != culprit.index)[:MAX_EXPECTED_WRITES]


def _of_failure(run: CheckedRun) -> Focus:
    failure = failure_of(run)
    assert failure is not None
    source = failure.source if isinstance(failure.source, Crash | Finding) else None
    if isinstance(source, Finding) and source.monitor == HANDOUT:  # An unmet requirement of a lab case.
        return _of_lab_case(run, source)
    if failure.kind == "liveness":
        return _of_stall(run, failure.time)
    if failure.evidence is None:
        return Focus(time=failure.time, source=source)
    return _of_counterexample(run, failure.evidence, failure.time)


def _of_lab_case(run: CheckedRun, finding: Finding) -> Focus:
    """Treat an unmet requirement as a stall since the client began to wait, or else since faults last changed."""
    end = run.record.ended_at
    waiting = next((op for op in run.history.operations if op.node == finding.node and op.outcome == "info"), None)
    fault_times = (time for effect in run.record.effects for time in (effect.started, effect.stopped) if time)
    since = waiting.invoked if waiting else max((time for time in fault_times if time < end), default=0)
    return Focus(time=end, culprit=waiting, keys=_keys(waiting), source=finding, stalled_since=since)


def _of_stall(run: CheckedRun, since: int) -> Focus:
    operations = run.history.operations
    waiting = next((op for op in operations if op.invoked >= since and op.outcome != "ok"), None)
    on_key = (op for op in operations if waiting is None or op.key == waiting.key)
    last_success = max((op.invoked for op in on_key if op.outcome == "ok" and op.invoked < since), default=0)
    return Focus(
        time=run.record.ended_at, culprit=waiting, keys=_keys(waiting), stalled_since=since, last_success=last_success
    )


def _of_counterexample(run: CheckedRun, evidence: Evidence, time: int) -> Focus:
    by_index = {op.index: op for op in run.history.operations}
    counterexample = {op.index: by_index[op.index] for op in evidence.operations if op.index in by_index}
    culprit = by_index.get(evidence.culprit)
    contradicted = [op for op in counterexample.values() if run.violation and op.index == run.violation.contradicts]
    conflicting = {op.index: op for op in (*contradicted, *_writers(run, [culprit, *contradicted]))}
    others = [op for op in counterexample.values() if op is not culprit and op.index not in conflicting]
    key = (one_key_of(evidence) or evidence).key  # Of a transaction's keys, the one with the suspect read.
    return Focus(
        time=time,
        culprit=culprit,
        conflicting=tuple(op for op in conflicting.values() if op is not culprit),
        expected_writes=expected_writes(run),
        others=tuple(others[-MAX_OTHERS:]),
        keys=_keys(culprit) if key is None else (format_key(key),),
    )


def _writers(run: CheckedRun, reads: list[Operation | None]) -> Iterator[Operation]:
    """For each read, yield the last operation that wrote all or part of its result."""
    for read in reads:
        if read is None or read.output is None:
            continue
        if isinstance(read.output, tuple) and read.key is None:  # A set has the elements of many writes.
            continue
        result = words_in(encode(read.output))
        for other in reversed(on_key(run.history, read.key)):
            is_candidate = other.invoked <= (read.completed or 0)
            if is_candidate and written(other) is not None and words_in(encode(written(other))) <= result:
                yield other
                break


def _keys(operation: Operation | None) -> tuple[str, ...]:
    """Return the operation's key, or else the keys in its input, such as those of `(function, key, value)` steps."""
    if operation is None:
        return ()
    if operation.key is not None:
        return (format_key(operation.key),)
    parts: tuple[Value, ...] = operation.input if isinstance(operation.input, tuple) else ()
    if operation.f == "txn":
        return tuple(dict.fromkeys(format_key(step[1]) for step in parts if isinstance(step, tuple) and step[1:]))
    return tuple(format_key(part) for part in parts if isinstance(part, str))
