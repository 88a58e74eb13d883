"""Decides between a stale read and a lost write with what a run knows beyond its operations."""

from collections.abc import Callable
from dataclasses import replace

import msgspec

from splitbrain.checkers.verdict import Evidence, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.selection import on_keys
from splitbrain.nemesis.family import KILLS, STORAGE
from splitbrain.reports.failure import LOST, STALE, UNDECIDED
from splitbrain.reports.faults import active, spans
from splitbrain.reports.implied_values import refused, shown
from splitbrain.reports.operation_values import mentions, written
from splitbrain.systems.database import READS

from .stages import Verdicts


def without_later_reads(judged: Verdicts) -> Verdicts:
    """The verdicts of a run that was stopped, in which a read that misses a write is no proof that it is gone."""

    def undecided(evidence: Evidence) -> Evidence:
        is_read = any(each.index == evidence.culprit and each.f in READS for each in evidence.operations)
        return replace(evidence, anomaly=UNDECIDED) if evidence.anomaly == LOST and is_read else evidence

    return _renamed(judged, undecided)


def of_single_server(judged: Verdicts, history: History) -> Verdicts:
    """The verdicts of a run of one server. No replica can lag there, so a write that a restart took is lost."""

    def lost(evidence: Evidence) -> Evidence:
        is_lost = evidence.anomaly in (STALE, UNDECIDED) and _is_gone_since_restart(evidence, history)
        return replace(evidence, anomaly=LOST, formerly=evidence.anomaly) if is_lost else evidence

    return _renamed(judged, lost)


def _is_gone_since_restart(evidence: Evidence, history: History) -> bool:
    """Whether the server restarted between the missed write and the read, and nobody has found a missed value since.

    If the run was stopped at the read, the server may still have been loading its data. Then only a fault that harms
    the disk counts.
    """
    culprit = next(each for each in evidence.operations if each.index == evidence.culprit)
    old = shown(culprit)
    newer = [each for each in evidence.operations if each.outcome == "ok" and each.precedes(culprit)]
    if old is None or not newer:
        return False
    missed = max(newer, key=lambda each: each.invoked)
    families = KILLS if evidence.anomaly == STALE else (*STORAGE, "power")
    answered, asked = missed.completed or 0, culprit.completed or 0
    kills = [each for each in active(spans(history.nemesis), answered, asked) if each.family in families]
    restart = max((each.stop for each in kills if each.stop is not None and each.stop <= asked), default=None)
    if restart is None:
        return False
    operations = on_keys(history, (culprit.key,))[culprit.key]
    before = [each for each in operations if each.invoked < restart and not each.precedes(missed)]
    values = [written(each) for each in before if not refused(each)]
    values += [seen.value] if (seen := shown(missed)) else []
    gone = [value for value in values if value is not None and not mentions(old.value, value)]
    later = (shown(each) for each in operations if (each.completed or 0) > restart)
    return bool(gone) and not any(mentions(found.value, value) for found in later if found for value in gone)


def _renamed(judged: Verdicts, rename: Callable[[Evidence], Evidence]) -> Verdicts:
    def renamed(verdict: Verdict) -> Verdict:
        evidence = tuple(map(rename, verdict.evidence))
        if not evidence:
            return verdict
        reason = verdict.reason.replace(verdict.evidence[0].anomaly, evidence[0].anomaly, 1)
        return replace(verdict, evidence=evidence, reason=reason)

    return msgspec.structs.replace(judged, verdicts=tuple(map(renamed, judged.verdicts)))
