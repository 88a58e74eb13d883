"""Distinguishes lost writes from stale reads, using a run's faults and the server of each operation.

Suppose that the write of x = 2 is acknowledged, and a later read returns 1. A checker sees only the history, so it
reports "stale read" or "stale read or lost write" (the two names in `MAYBE_STALE`). This module renames the anomaly to
`LOST` if 2 is never seen again, and either:
- the only server restarted between the write and the read (`reclassify_for_single_server`), or
- every server still returns 1 after recovery, and caching does not explain that (`reclassify_by_final_reads`).
The history stays invalid in any case.

`a.precedes(b)` means that a completed before b was invoked. `mentions(result, value)` means that the result equals or
contains the value, as a list contains an appended element. `refused(op)` means that op reportedly had no effect.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Final

import msgspec

from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.checkers.checker import Budget, Checker, model_in
from splitbrain.checkers.data_types.final_reads import split_by_key
from splitbrain.checkers.linearizability.counterexample.witnessed_losses import evidence_of_loss
from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.models.stale_or_lost import LOST, MAYBE_STALE, VANISHED
from splitbrain.checkers.models.values import on_key
from splitbrain.checkers.verdict import Evidence, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.selection import on_keys
from splitbrain.nemesis.family import KILLS, STORAGE
from splitbrain.reports.formatting.fault_spans import Span, active, spans
from splitbrain.reports.formatting.implied_values import observed_value, refused
from splitbrain.reports.formatting.operation_values import mentions, written
from splitbrain.systems.database import READS

from ..stages import Verdicts

OVERWRITES: Final = ("write", "put", "cas")
MAX_LOOKAHEAD: Final = 100
"""How many of a key's operations after a write are searched for its late appearance."""


def reclassify_for_single_server(checked: Verdicts, history: History, *, is_stopped: bool = False) -> Verdicts:
    """Reclassify a stale read after a restart as a lost write. A single server has no replica that could lag.

    `is_stopped` means that the run was stopped at its first violation, so it has no later reads.
    """

    def lost(evidence: Evidence) -> Evidence:
        is_lost = evidence.anomaly in MAYBE_STALE and _is_gone_since_restart(evidence, history, is_stopped)
        return replace(evidence, anomaly=LOST) if is_lost else evidence

    return _with_verdicts(checked, (_reclassified(verdict, lost) for verdict in checked.verdicts))


def reclassify_by_final_reads(
    checked: Verdicts,
    history: History,
    checkers: Sequence[Checker],
    servers: Collection[str],
    server_by_operation: Mapping[int, str],
) -> Verdicts:
    """Report a lost write if every server misses it after recovery.

    Servers that cache their responses miss a recent write too. The write must therefore have been read before, or a
    fault must have followed it, and no other write may have reappeared after all servers had missed it. Only a restart
    counts as a fault of a single server. It also empties any cache.
    """
    recovered_at = min((event.time for event in history.nemesis if event.what == "heal"), default=None)
    if recovered_at is None:
        return checked
    models = {checker.name: model_in(checker) for checker in checkers}
    all_faults = spans(history)

    def cover_all_servers(reads: Sequence[Operation]) -> bool:
        return len(servers) == 1 or {server_by_operation.get(read.index) for read in reads} >= set(servers)

    @cache
    def has_caches() -> bool:
        return any(map(cover_all_servers, _temporary_misses(history)))

    def is_gone(write: Operation, stale_reads: Sequence[Operation], operations: Sequence[Operation]) -> bool:
        later = (op for op in operations if not op.precedes(stale_reads[0]))
        if not cover_all_servers(stale_reads) or _is_any_observed([written(write)], later):
            return False
        read_at = stale_reads[-1].invoked
        if len(servers) == 1 and _last_restart(history, KILLS, write.completed or 0, read_at):
            return True
        follows_fault = len(servers) > 1 and bool(active(all_faults, write.invoked, read_at))
        return (follows_fault or _is_any_observed([written(write)], operations)) and not has_caches()

    def reclassify(model: Model | None, evidence: Evidence) -> Evidence:
        if model is None or evidence.anomaly not in MAYBE_STALE:
            return evidence
        operations = on_keys(history, (evidence.key,)).get(evidence.key, [])
        final_reads = [op for op in operations if op.f in READS and op.outcome == "ok" and op.invoked >= recovered_at]
        for write, stale_reads in _missed_writes(final_reads, operations).items():
            if is_gone(write, stale_reads, operations):
                # The model must confirm this, because a value is also absent after a delete.
                loss = evidence_of_loss(model, operations, (write, stale_reads[0]), Deadline(Budget()))
                if loss is None or loss.anomaly != LOST:
                    return evidence
                # Keep the original counterexample if it already shows this write.
                return replace(evidence, anomaly=LOST) if write in evidence.operations else loss
        return evidence

    verdicts = (
        _reclassified(verdict, partial(reclassify, models.get(verdict.checker))) for verdict in checked.verdicts
    )
    return _with_verdicts(checked, verdicts)


def reclassify_as(checked: Verdicts, anomaly: str) -> Verdicts:
    """Switch between the `MAYBE_STALE` names. Shrinking may remove the read that decided the original `anomaly`."""

    def renamed(evidence: Evidence) -> Evidence:
        return replace(evidence, anomaly=anomaly) if {evidence.anomaly, anomaly} <= {*MAYBE_STALE} else evidence

    return _with_verdicts(checked, (_reclassified(verdict, renamed) for verdict in checked.verdicts))


def _missed_writes(reads: Sequence[Operation], operations: Sequence[Operation]) -> dict[Operation, list[Operation]]:
    """Map each acknowledged write to the `reads` that should have seen it but did not. All are on one key."""
    writes = [op for op in operations if op.f not in READS and not refused(op) and written(op) is not None]
    missed: dict[Operation, list[Operation]] = {}
    for read in reads:
        visible = {write for write in writes if mentions(read.output, written(write))}
        # A visible write may have replaced an invisible one, unless it came first or is an append.
        overwrites = [write for write in visible if write.f != "append"]
        if read.output and not visible:  # The value is corrupt, or has an unknown format.
            continue
        for write in reversed(writes):
            if write not in visible and write.precedes(read) and all(op.precedes(write) for op in overwrites):
                missed.setdefault(write, []).append(read)
    return missed


def _temporary_misses(history: History) -> Iterator[list[Operation]]:
    """For each write that was read only after other reads had missed it, yield those stale reads."""
    for operations in split_by_key(op for op in history.operations if op.outcome == "ok"):
        write_counts = Counter(written(op) for op in operations)
        for position, write in enumerate(operations):
            value = written(write)
            if write.f in READS or value is None or write_counts[value] > 1:
                continue
            following = operations[position : position + MAX_LOOKAHEAD]
            reads = [op for op in following if op.f in READS and write.precedes(op)]
            last_hit = next((read for read in reversed(reads) if mentions(read.output, value)), None)
            if last_hit and (
                misses := [op for op in reads if op.precedes(last_hit) and not mentions(op.output, value)]
            ):
                yield misses


def _is_gone_since_restart(evidence: Evidence, history: History, is_stopped: bool) -> bool:
    """Return whether the server restarted between the missed write and the read, and no missed value was seen since.

    If the run was stopped at the read, the server may still have been loading its data. Then only storage faults and
    power failures count.
    """
    # 1. Find the stale read (`culprit`), and the latest operation that it contradicts: a write, or a newer read.
    read = next(op for op in evidence.operations if op.index == evidence.culprit)
    stale = observed_value(read)
    preceding = [op for op in evidence.operations if op.outcome == "ok" and op.precedes(read)]
    if stale is None or not preceding:
        return False
    missed = max(preceding, key=lambda op: op.invoked)

    # 2. Find a restart between the two.
    families = (*STORAGE, "power") if is_stopped else KILLS
    restart = _last_restart(history, families, missed.completed or 0, read.completed or 0)
    if restart is None:
        return False
    restarted_at = restart.stop or 0
    operations = on_keys(history, (read.key,))[read.key]
    # A read that began before the kill may have a response from before it.
    since_kill = (observed_value(op) for op in operations if op.invoked >= restart.start)
    if not any(seen and seen.value == stale.value for seen in since_kill):
        return False
    if not _was_replaced(stale.value, [op for op in operations if op.invoked < restarted_at]):
        return False

    # 3. Collect the newer values from before the restart that the read lacks. None of them may reappear after it.
    before_restart = [op for op in operations if op.invoked < restarted_at and not op.precedes(missed)]
    newer_values = [written(op) for op in before_restart if not refused(op)]
    if observed := observed_value(missed):
        newer_values.append(observed.value)
    missing_values = [value for value in newer_values if value is not None and not mentions(stale.value, value)]
    after_restart = (op for op in operations if (op.completed or 0) > restarted_at)
    return bool(missing_values) and not _is_any_observed(missing_values, after_restart)


def _was_replaced(result: Value, operations: Sequence[Operation]) -> bool:
    """Return whether a write that the result lacks certainly came after the result's own write.

    Of two concurrent writes, either may be the last one. The stale read is then perhaps the one before the restart.
    """
    writes = [op for op in operations if not refused(op) and written(op) is not None]
    source = next((op for op in reversed(writes) if op.f in OVERWRITES and mentions(result, written(op))), None)
    if source is None:
        return True
    observers = [op for op in operations if _is_any_observed([written(source)], [op])]
    return any(
        (write in observers or any(op.precedes(write) for op in (source, *observers)))
        and (write.outcome == "ok" or _is_any_observed([written(write)], operations))
        for write in reversed(writes)
        if not mentions(result, written(write))
    )


def _last_restart(history: History, families: Collection[str], start: int, end: int) -> Span | None:
    """Return the last fault of these types that ended between `start` and `end`."""
    kills = [span for span in active(spans(history), start, end) if span.family in families]
    ended = (kill for kill in kills if kill.stop is not None and kill.stop <= end)
    return max(ended, key=lambda kill: kill.stop or 0, default=None)


def _is_any_observed(values: Sequence[Value], operations: Iterable[Operation]) -> bool:
    observations = filter(None, map(observed_value, operations))
    return any(mentions(observed.value, value) for observed in observations for value in values)


def _reclassified(verdict: Verdict, rename: Callable[[Evidence], Evidence]) -> Verdict:
    """Reclassify the counterexamples and update the reason. A lost write is listed before a stale read."""
    evidence = [_renamed(each, rename) for each in verdict.evidence]
    if not evidence:
        return verdict
    if evidence[0].anomaly in (*MAYBE_STALE, VANISHED):
        evidence.sort(key=lambda item: (item.anomaly != LOST, _as_missed_write(item).anomaly != LOST))
    old, new = (f"{anomaly_name(item.anomaly)}{on_key(item.key)}" for item in (verdict.evidence[0], evidence[0]))
    return replace(verdict, evidence=tuple(evidence), reason=verdict.reason.replace(old, new, 1))


def _renamed(evidence: Evidence, rename: Callable[[Evidence], Evidence]) -> Evidence:
    """The read of a vanished write only changes its `missed_as`, unless it gives way to another counterexample."""
    renamed = rename(_as_missed_write(evidence))
    if evidence.vanished is None or renamed.operations != evidence.operations:
        return renamed
    return replace(evidence, vanished=replace(evidence.vanished, missed_as=renamed.anomaly))


def _as_missed_write(evidence: Evidence) -> Evidence:
    """Name the read of a vanished write after the operation that missed that write."""
    vanished = evidence.vanished
    return evidence if vanished is None else replace(evidence, anomaly=vanished.missed_as, vanished=None)


def _with_verdicts(stage: Verdicts, verdicts: Iterable[Verdict]) -> Verdicts:
    return msgspec.structs.replace(stage, verdicts=tuple(verdicts))
