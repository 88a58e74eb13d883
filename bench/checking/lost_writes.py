"""Distinguishes lost writes from stale reads, using a run's faults and the server of each operation."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial

import msgspec

from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.checkers.checker import Budget, Checker, model_in
from splitbrain.checkers.linearizability.counterexample.witnessed_losses import evidence_of_loss
from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.models.stale_or_lost import LOST, MAYBE_STALE
from splitbrain.checkers.models.values import on_key
from splitbrain.checkers.verdict import Evidence, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.histories.selection import on_keys
from splitbrain.nemesis.family import KILLS, STORAGE
from splitbrain.reports.formatting.fault_spans import active, spans
from splitbrain.reports.formatting.implied_values import observed_value, refused
from splitbrain.reports.formatting.operation_values import mentions, written
from splitbrain.systems.database import READS

from .stages import Verdicts


def of_single_server(judged: Verdicts, history: History, *, is_stopped: bool = False) -> Verdicts:
    """Reclassify a stale read after a restart as a lost write. A single server has no replica that could lag."""

    def lost(evidence: Evidence) -> Evidence:
        is_lost = evidence.anomaly in MAYBE_STALE and _is_gone_since_restart(evidence, history, is_stopped)
        return replace(evidence, anomaly=LOST) if is_lost else evidence

    return _with_verdicts(judged, (_renamed(verdict, lost) for verdict in judged.verdicts))


def with_final_reads(
    judged: Verdicts, history: History, checkers: Sequence[Checker], servers: Collection[str], asked: Mapping[int, str]
) -> Verdicts:
    """Report a lost write if every server misses it after recovery. `asked` maps operation indices to servers."""
    if not any(event.what == "heal" for event in history.nemesis):
        return judged
    recovered_at = min(event.time for event in history.nemesis if event.what == "heal")
    models = {checker.name: model_in(checker) for checker in checkers}

    def lost(model: Model | None, evidence: Evidence) -> Evidence:
        if model is None or evidence.anomaly not in MAYBE_STALE:
            return evidence
        operations = on_keys(history, (evidence.key,)).get(evidence.key, [])
        reads = [each for each in operations if each.f in READS and each.outcome == "ok"]
        final_reads = [each for each in reads if each.invoked >= recovered_at]
        for write, missing in _missed_writes(final_reads, operations).items():
            is_everywhere = len(servers) == 1 or {asked.get(each.index) for each in missing} >= set(servers)
            later = (observed_value(each) for each in operations if not each.precedes(missing[0]))
            if is_everywhere and not any(mentions(found.value, written(write)) for found in later if found):
                # The model must confirm this, because a value is also absent after a delete.
                loss = evidence_of_loss(model, operations, (write, missing[0]), Deadline(Budget()))
                if loss is None or loss.anomaly != LOST:
                    return evidence
                return replace(evidence, anomaly=LOST) if write in evidence.operations else loss
        return evidence

    return _with_verdicts(judged, (_renamed(each, partial(lost, models.get(each.checker))) for each in judged.verdicts))


def named_as(judged: Verdicts, anomaly: str) -> Verdicts:
    """Give a shrunk run's stale read the name that it has in the original run, which may have the only witness."""

    def renamed(evidence: Evidence) -> Evidence:
        return replace(evidence, anomaly=anomaly) if {evidence.anomaly, anomaly} <= {*MAYBE_STALE} else evidence

    return _with_verdicts(judged, (_renamed(verdict, renamed) for verdict in judged.verdicts))


def _missed_writes(reads: Sequence[Operation], operations: Sequence[Operation]) -> dict[Operation, list[Operation]]:
    """Return the acknowledged writes that are newer than the state that a read found, each with those reads."""
    writes = [each for each in operations if each.f not in READS and not refused(each) and written(each) is not None]
    missed: dict[Operation, list[Operation]] = {}
    for read in reads:
        found = {each for each in writes if mentions(read.output, written(each))}
        overwrites = [each for each in found if each.f != "append"]
        if read.output and not found:  # The value is corrupt, or has an unknown format.
            continue
        for write in reversed(writes):
            if write not in found and write.precedes(read) and all(each.precedes(write) for each in overwrites):
                missed.setdefault(write, []).append(read)
    return missed


def _is_gone_since_restart(evidence: Evidence, history: History, is_stopped: bool) -> bool:
    """Return whether the server restarted between the missed write and the read, and no missed value was seen since.

    If the run was stopped at the read, the server may still have been loading its data. Then only storage faults and
    power failures count.
    """
    culprit = next(each for each in evidence.operations if each.index == evidence.culprit)
    old = observed_value(culprit)
    newer = [each for each in evidence.operations if each.outcome == "ok" and each.precedes(culprit)]
    if old is None or not newer:
        return False
    missed = max(newer, key=lambda each: each.invoked)
    families = (*STORAGE, "power") if is_stopped else KILLS
    write_end, read_end = missed.completed or 0, culprit.completed or 0
    kills = [each for each in active(spans(history.nemesis), write_end, read_end) if each.family in families]
    restart = max((each.stop for each in kills if each.stop is not None and each.stop <= read_end), default=None)
    if restart is None:
        return False
    operations = on_keys(history, (culprit.key,))[culprit.key]
    before = [each for each in operations if each.invoked < restart and not each.precedes(missed)]
    values = [written(each) for each in before if not refused(each)]
    values += [seen.value] if (seen := observed_value(missed)) else []
    missing_values = [value for value in values if value is not None and not mentions(old.value, value)]
    later = (observed_value(each) for each in operations if (each.completed or 0) > restart)
    return bool(missing_values) and not any(
        mentions(observed.value, value) for observed in later if observed for value in missing_values
    )


def _renamed(verdict: Verdict, rename: Callable[[Evidence], Evidence]) -> Verdict:
    """Reclassify the counterexamples and update the reason. A lost write is listed before a stale read."""
    evidence = [*map(rename, verdict.evidence)]
    if not evidence:
        return verdict
    if evidence[0].anomaly in MAYBE_STALE:
        evidence.sort(key=lambda each: each.anomaly != LOST)
    old, new = (f"{anomaly_name(each.anomaly)}{on_key(each.key)}" for each in (verdict.evidence[0], evidence[0]))
    return replace(verdict, evidence=tuple(evidence), reason=verdict.reason.replace(old, new, 1))


def _with_verdicts(stage: Verdicts, verdicts: Iterable[Verdict]) -> Verdicts:
    return msgspec.structs.replace(stage, verdicts=tuple(verdicts))
