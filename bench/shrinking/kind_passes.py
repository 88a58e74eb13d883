"""Removes whole kinds of faults from a pinned test. A few attempts thus show what the failure needs."""

from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.family import type_of
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.fault_kinds import FAULT_KINDS, FaultKind, distinguishing, kinds_of
from splitbrain.reports.model.failure import faults_before_failure

from ..pipeline.run import RunResult
from .checkpoint import Checkpoint
from .passes import Candidates, without_orphans
from .weakened_faults import with_family

MAX_FAULTS: Final = 12
"""With more faults, any removal may lose the failure merely because it changes the timing of all the others."""


def has_only_required_kinds(smallest: RunResult, checkpoint: Checkpoint) -> bool:
    """Return whether the attempts have shown that the failure needs each kind of the smallest run's faults."""
    faults = [effect for effect in faults_before_failure(smallest) if effect.count]
    kinds = kinds_of(faults)
    is_conclusive = len(faults) <= MAX_FAULTS or len(kinds) == 1 or not distinguishing(kinds)
    return checkpoint.has_tried_kinds and is_conclusive


def fewer_fault_kinds(result: RunResult) -> Candidates:
    """Propose the test without each kind. If a power failure must stay, a kill may be enough in its place."""
    test = result.test
    # The fault model may have weakened a fault, such as a `disk.loss` to a kill.
    injected = {effect.unit: effect.family for effect in result.record.effects}
    kinds = {fault.unit: type_of(injected.get(fault.unit, fault.family)).kind for fault in test.schedule}

    def as_kill(fault: Fault, kind: FaultKind) -> Fault:
        return with_family(fault, "kill") if kinds[fault.unit] == kind and type_of(fault.family).kills else fault

    for kind in FAULT_KINDS:
        removed = without_orphans(tuple(fault for fault in test.schedule if kinds[fault.unit] != kind))
        weakened = test.schedule if kind == "kill" else tuple(as_kill(fault, kind) for fault in test.schedule)
        for schedule in (removed, weakened):
            if schedule != test.schedule and (yield replace(test, schedule=schedule)):
                test = replace(test, schedule=schedule)
                kinds |= {fault.unit: "kill" for fault in schedule if fault.family == "kill"}
                break
