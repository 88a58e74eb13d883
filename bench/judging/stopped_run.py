"""Names the violation of a run that was stopped at it, so that nobody has looked at the key again."""

from dataclasses import replace
from typing import Final

import msgspec

from splitbrain.checkers.verdict import Evidence, Verdict
from splitbrain.systems.database import READS

from .stages import Verdicts

LOST: Final = "lost write"
UNDECIDED: Final = "stale read or lost write"


def without_later_reads(judged: Verdicts) -> Verdicts:
    """The verdicts, in which a read that misses a write no longer counts as proof that the write is gone."""
    return msgspec.structs.replace(judged, verdicts=tuple(map(_renamed, judged.verdicts)))


def _renamed(verdict: Verdict) -> Verdict:
    evidence = tuple(replace(each, anomaly=UNDECIDED) if _rests_on_a_read(each) else each for each in verdict.evidence)
    if evidence and evidence[0].anomaly != UNDECIDED:
        return replace(verdict, evidence=evidence)
    return replace(verdict, evidence=evidence, reason=verdict.reason.replace(LOST, UNDECIDED, 1))


def _rests_on_a_read(evidence: Evidence) -> bool:
    is_read = any(each.index == evidence.culprit and each.f in READS for each in evidence.operations)
    return evidence.anomaly == LOST and is_read
