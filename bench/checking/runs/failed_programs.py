"""Finds the test programs of an application that have failed although no fault explains it.

Each operation runs one program, named by `op.f`. Programs may fail between the first fault and the recovery.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import REQUESTS
from splitbrain.reports.model.record import Finding

from .finished_run import FinishedRun

_FAILED: Final = re.compile(r"(?:\w+: )?exit code (?!12[67]\b)")  # 126 and 127 mean not executable and not found.
"""Matches the error of a program that exited with a failure. One that could not start, or was cut short, has no
verdict.
"""


def with_failed_programs(run: FinishedRun) -> FinishedRun:
    """Add each unexplained program failure to the run, as a violation."""
    summary = run.summary
    findings = (*summary.findings, *_findings(run))
    return replace(run, summary=replace(summary, findings=findings))


def early_failure(run: FinishedRun) -> Operation | None:
    """Return a failure before any fault that is no violation, because the application may have been starting."""
    first_fault = _first_fault_at(run)
    before_faults = (op for op in _failures(run.history.operations) if (op.completed or op.invoked) < first_fault)
    return next((op for op in before_faults if _is_too_early(op, run)), None)


def _findings(run: FinishedRun) -> tuple[Finding, ...]:
    """The first failure of each program before the first fault, or after the recovery."""
    first_fault = _first_fault_at(run)
    recovered = _recovered_at(run)
    findings: dict[str, Finding] = {}
    asserted = {finding.monitor for finding in run.summary.findings}  # They have printed VIOLATION.
    for op in _failures(run.history.operations):
        ended = op.completed or op.invoked
        if (ended < first_fault or op.invoked >= recovered) and not _is_too_early(op, run):
            when = "before any fault" if ended < first_fault else "after the recovery"
            sentence = f"{when}, with $ID {op.input}: {op.error}"
            finding = Finding(
                monitor=op.f,  # the name of the check that failed
                sentence=sentence,
                node=op.node or "",
                time=ended,
                is_check=True,
                reason=op.error or "",
            )
            findings.setdefault(op.f, finding)
    return tuple(finding for finding in findings.values() if finding.monitor not in asserted)


def _first_fault_at(run: FinishedRun) -> float:
    # A request delay or loss that hit no request explains nothing.
    effective_faults = [effect for effect in run.effects if effect.count or effect.family not in REQUESTS]
    return min((effect.started for effect in effective_faults if effect.started is not None), default=inf)


def _failures(operations: Sequence[Operation]) -> Iterator[Operation]:
    return (op for op in operations if _FAILED.match(op.error or ""))


def _is_too_early(failed: Operation, run: FinishedRun) -> bool:
    """Return whether the operation began before any program had succeeded, and its program succeeded later."""
    operations = run.history.operations
    is_warm = any(op.outcome == "ok" and op.precedes(failed) for op in operations)
    return not is_warm and any(op.outcome == "ok" and op.f == failed.f for op in operations)


def _recovered_at(run: FinishedRun) -> float:
    """Return the time by which each program had succeeded for each client that ran it after the last fault, or inf."""
    healed = run.summary.healed_at  # the end of fault injection, or None if the run did not get that far
    if healed is None:
        return inf
    faults_end = max((healed, *(effect.stopped or inf for effect in run.effects if effect.started is not None)))
    successes: dict[object, float] = {}
    for op in run.history.operations:
        if op.invoked < faults_end:
            continue
        time = (op.completed or inf) if op.outcome == "ok" else inf
        successes[op.node, op.f] = min(time, successes.get((op.node, op.f), inf))
    return max(successes.values(), default=inf)
