"""Finds the test programs of an application that have failed although no fault explains it."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import REQUESTS
from splitbrain.reports.model.failure import IGNORED_PREFIX
from splitbrain.reports.model.record import Finding

from .finished_run import FinishedRun

_FAILED: Final = re.compile(r"(?:\w+: )?exit code (?!12[67]\b)")
"""Matches the error of a program that exited with a failure. One that could not start, or was cut short, has no
verdict.
"""


def with_failed_programs(played: FinishedRun) -> FinishedRun:
    """Add each unexplained program failure to the run, as a violation or as an ignored failure."""
    summary = played.summary
    findings = (*summary.findings, *_findings(played))
    return replace(played, summary=replace(summary, findings=findings, ignored=_excuses(played)))


def _findings(run: FinishedRun) -> tuple[Finding, ...]:
    """The first failure of each program before the first fault, or after the recovery."""
    effective_faults = [each for each in run.effects if each.count or each.family not in REQUESTS]
    first_fault = min((each.started for each in effective_faults if each.started is not None), default=inf)
    recovered = _recovered_at(run)
    findings: dict[str, Finding] = {}
    asserted = {each.monitor for each in run.summary.findings}  # They have printed VIOLATION.
    for each in _failures(run.history.operations):
        ended = each.completed or each.invoked
        if (ended < first_fault or each.invoked >= recovered) and not _is_too_early(each, run):
            when = "before any fault" if ended < first_fault else "after the recovery"
            sentence = f"{when}, with $ID {each.input}: {each.error}"
            finding = Finding(
                monitor=each.f,
                sentence=sentence,
                node=each.node or "",
                time=ended,
                is_check=True,
                reason=each.error or "",
            )
            findings.setdefault(each.f, finding)
    return tuple(each for each in findings.values() if each.monitor not in asserted)


def _excuses(run: FinishedRun) -> tuple[str, ...]:
    """Return the reasons for ignoring programs that failed while the application was starting."""
    early = {each.f: each.error for each in _failures(run.history.operations) if _is_too_early(each, run)}
    return tuple(
        f"{IGNORED_PREFIX}{name} failed before any test had succeeded, and passed later ({error}); "
        "a `healthcheck` lets the tests wait until the application is ready"
        for name, error in early.items()
    )


def _failures(operations: Sequence[Operation]) -> Iterator[Operation]:
    return (each for each in operations if _FAILED.match(each.error or ""))


def _is_too_early(failed: Operation, run: FinishedRun) -> bool:
    """Return whether the operation began before any program had succeeded, and its program succeeded later."""
    operations = run.history.operations
    is_warm = any(each.outcome == "ok" and each.precedes(failed) for each in operations)
    return not is_warm and any(each.outcome == "ok" and each.f == failed.f for each in operations)


def _recovered_at(run: FinishedRun) -> float:
    """Return the time by which each program had succeeded for each client that ran it after the last fault, or inf."""
    healed = run.summary.healed_at
    if healed is None:
        return inf
    faults_end = max((healed, *(each.stopped or inf for each in run.effects if each.started is not None)))
    successes: dict[object, float] = {}
    for each in (each for each in run.history.operations if each.invoked >= faults_end):
        time = (each.completed or inf) if each.outcome == "ok" else inf
        successes[each.node, each.f] = min(time, successes.get((each.node, each.f), inf))
    return max(successes.values(), default=inf)
