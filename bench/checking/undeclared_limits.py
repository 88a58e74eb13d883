"""Keeps a run from passing if only a guess excuses one of its failures.

For example, a server exits while its sync hangs. That may be a disk watchdog or a failed assertion, and neither its
exit code nor its log tells which. The runtime records the possible explanation (`Crash.excuse`) and continues the run.
The user's declaration then decides: the exit is ignored, a crash, or without a declaration inconclusive.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace as changed
from typing import NamedTuple

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.nemesis.injection.expected_exits import DISK_STALL
from splitbrain.reports.model import setup_codes
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import Failure, failure_of_crash, failures_of
from splitbrain.reports.model.origin import may_excuse
from splitbrain.reports.model.pass_rule import as_unconfirmed
from splitbrain.reports.model.record import Crash, RunRecord

from ..definition.catalogue import TESTS
from .expiry import ExpiryDeclarations
from .failed_programs import early_failure
from .finished_run import FinishedRun
from .run_metrics import RunMetrics


class _Unconfirmed(NamedTuple):
    code: str
    sentence: str
    failure_name: str


def with_definite_crashes(run: FinishedRun, expiry: ExpiryDeclarations) -> FinishedRun:
    """Remove the excuse of each exit whose signal, or whose server's declaration, rules it out."""

    def reviewed(crash: Crash) -> Crash:
        is_denied = crash.excuse == "idle" and expiry.of_server(crash.node) is False
        return crash if may_excuse(crash.excuse, crash.origin) and not is_denied else replace(crash, excuse="")

    return changed(run, summary=changed(run.summary, crashes=tuple(map(reviewed, run.summary.crashes))))


def with_undeclared_limits(record: RunRecord, run: RunMetrics) -> RunRecord:
    """Return the record as inconclusive if it needs a declaration. A failure or an interruption takes precedence."""
    unconfirmed = next(_unconfirmed_failures(run), None)
    if unconfirmed is None:
        return record
    if record.grade in ("invalid", "crashed", "interrupted"):
        return replace(record, warnings=(*record.warnings, unconfirmed.sentence))
    other_reasons = () if record.grade == "valid" else (record.sentence,)
    return replace(as_unconfirmed(record, *unconfirmed), warnings=(*other_reasons, *record.warnings))


def with_scheduled_expiry(record: RunRecord, run: RunMetrics, verdicts: Sequence[Verdict]) -> RunRecord:
    """Return the record as inconclusive if a schedule of only time skips broke a system that declares expiry.

    Unlike a search, such a run has no rerun without the skips that could pass instead.
    """
    aim = run.test.plan.aim if run.test.plan else None
    is_scheduled = aim is None or aim.most == 0  # The latter is a search's control run, which has no crash points.
    if not is_scheduled or {effect.family for effect in record.effects} != {"idle"}:
        return record
    failures = list(failures_of(CheckedRun(record, run.finished.history, verdicts)))
    skip_times = [effect.started for effect in record.effects if effect.started is not None]
    follows_skip = failures and skip_times and min(skip_times) <= min(failure.time for failure in failures)
    if not (follows_skip and ExpiryDeclarations.of(run.test).permits(failures)):
        return record
    sentence = (
        f"after skipped time, {record.sentence}; the declared `expiry` may explain this, so this run needs shorter "
        "`idle` faults or none"
    )
    return as_unconfirmed(record, setup_codes.SKIPPED_TIME, sentence, failures[0].name)


def with_failed_undo(record: RunRecord, run: FinishedRun, verdicts: Sequence[Verdict]) -> RunRecord:
    """Return the record as inconclusive if an operation that stayed in effect, such as read-only mode, may explain it.

    The checks after the heal assume that all faults have ended. Crashes and earlier violations do not depend on that.
    """
    if not run.runtime.failed_undo or record.healed_at is None:
        return record
    failures = list(failures_of(CheckedRun(record, run.history, verdicts)))
    if _has_definite_failure(failures, record.healed_at) or not failures:
        return record
    sentence = f"{run.runtime.failed_undo}; fix that step or the server{_may_explain(failures[0])}"
    record = replace(record, warnings=tuple(text for text in record.warnings if text != run.runtime.failed_undo))
    return as_unconfirmed(record, setup_codes.FAILED_UNDO, sentence, failures[0].name)


def with_failed_after_start(record: RunRecord, run: FinishedRun, verdicts: Sequence[Verdict]) -> RunRecord:
    """Return the record as inconclusive if `after_start` kept failing, for which the function may be to blame."""
    if not run.runtime.failed_after_start or record.healed_at is None or record.grade == "interrupted":
        return record
    failures = list(failures_of(CheckedRun(record, run.history, verdicts)))
    if _has_definite_failure(failures, record.healed_at):
        return replace(record, warnings=(*record.warnings, run.runtime.failed_after_start))
    sentence = f"{run.runtime.failed_after_start}; fix that function or the server"
    if failures:
        sentence += _may_explain(failures[0])
    return as_unconfirmed(record, setup_codes.FAILED_AFTER_START, sentence, failures[0].name if failures else "")


def is_undecided_exit(crash: Crash, run: RunMetrics) -> bool:
    """Return whether the exit's excuse needs a declaration that its server lacks."""
    if crash.excuse == DISK_STALL:
        return not run.tolerance_of(crash.node).watchdog
    return crash.excuse == "idle" and not run.tolerance_of(crash.node).expiry


def _may_explain(failure: Failure) -> str:
    return f", because this may explain the run's failure ({failure.name})"


def _unconfirmed_failures(run: RunMetrics) -> Iterator[_Unconfirmed]:
    for crash in run.finished.summary.crashes:
        if is_undecided_exit(crash, run):
            yield _undecided_exit(crash, run)
    if run.test.workload == TESTS and (program := early_failure(run.finished)):
        sentence = (
            f"{program.f} failed before any test had succeeded, and passed later ({program.error}); if the "
            "application was still starting, add a `healthcheck` that passes only once it is ready"
        )
        yield _Unconfirmed(setup_codes.EARLY_TEST_FAILURE, sentence, program.f)


def _undecided_exit(crash: Crash, run: RunMetrics) -> _Unconfirmed:
    name = failure_of_crash(crash).name
    if crash.excuse == "idle":
        advice = ExpiryDeclarations.of(run.test).advice()
        return _Unconfirmed(setup_codes.SKIPPED_TIME, f"after skipped time, {crash.sentence}; {advice}", name)
    sentence = (
        f"while its sync hung, {crash.sentence}; set `watchdog` in its Tolerance (or `x-splitbrain`) to True if it "
        "exits on a slow disk by design, or to False to count this as a crash"
    )
    return _Unconfirmed(setup_codes.DISK_STALL_EXIT, sentence, name)


def _has_definite_failure(failures: Sequence[Failure], healed_at: int) -> bool:
    """Whether a failure stands even if the heal was incomplete."""
    return any(failure.kind in ("crash", "invariant") or failure.time < healed_at for failure in failures)
