"""Identifies a run's failure. Only this module decides what failed, and whether two runs have the same failure.

Shrinking needs this to stay on one bug, and campaigns need it to group runs. A `get` with a stale result has:

    kind    "answer"                              A checker found it in the history.
    origin  Origin("linearizable", "stale read")  Compared between runs. Its first field is the *finder*.
    name    "stale read"                          Shown to the user.
    key     "linearizable: stale read"            Stored by regression tests.
    cause   "linearizable: stale read, of get"    Stored by campaigns, and matched against `known` patterns.

So that these are equal across runs, `normalize_message` replaces a message's run-specific details with `…`.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import Final, Literal, Protocol

from splitbrain.checkers.models.stale_or_lost import LOST, STALE, UNDECIDED, VANISHED
from splitbrain.checkers.verdict import Evidence, Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.fault import Effect

from ..formatting.crash_text import without_first_records
from ..formatting.normalize import normalize_message
from .causes import first_clause, in_cause_wording, origin_of
from .origin import CRASH, LIVENESS, Origin
from .pass_rule import permits_pass
from .record import Crash, Finding, Liveness, RunRecord
from .suspects import named_operations

FailureKind = Literal["answer", "crash", "invariant", "check", "liveness"]
FailureSource = Verdict | Crash | Finding | Liveness

MISSED_WRITES: Final = (LOST, STALE, UNDECIDED, VANISHED)  # UNDECIDED is "stale read or lost write".
"""The names for a read that misses a write. Later reads decide between them."""
MAX_TERM_WORDS: Final = 3
"""An anomaly of up to this many words is included in the failure's name, as in `set: lost`."""

IGNORED_PREFIX: Final = "ignored: "
"""The label of the warnings in `RunRecord.ignored`."""
CONTROL_PENDING_WARNING: Final = "the search used larger sizes, and no rerun has ruled that out as the cause"
"""The warning for the doubt `control-pending`."""


class Graded(Protocol):
    """A checked run: its record, its history and its checkers' verdicts."""

    @property
    def record(self) -> RunRecord: ...
    @property
    def history(self) -> History: ...
    @property
    def verdicts(self) -> Sequence[Verdict]: ...


@dataclass(frozen=True)
class Failure:
    """One failure in a run.

    Attributes:
        name: The name in all outputs, such as `stale read` or `crash: SIGSEGV`.
        time: When the failure was observed, in nanoseconds.
        cause: The message without details. Users' `known` patterns and old campaign histories are matched against this
            text. Nothing else may depend on it.
        source: The record of the failure. A liveness failure has none.
    """

    kind: FailureKind
    origin: Origin
    name: str
    time: int
    cause: str
    source: Verdict | Crash | Finding | None = None
    evidence: Evidence | None = None
    anomaly: str = ""
    operation: str = ""
    """The kind of operation whose response showed the anomaly, such as `get`."""

    @property
    def finder(self) -> str:
        return self.origin.finder

    @property
    def key(self) -> str:
        """A short label for files, such as `linearizable: lost write`. Several origins may share one."""
        if self.kind == "crash":
            return self.name
        return f"{self.finder}: {self.anomaly}" if self.anomaly else self.finder

    @property
    def operations(self) -> Sequence[Operation]:
        """The operations of the counterexample, if any."""
        return () if self.evidence is None else self.evidence.operations

    @property
    def missed_as(self) -> str:
        """The `VanishedWrite.missed_as` of the read of a vanished write, and otherwise ""."""
        return self.evidence.vanished.missed_as if self.evidence and self.evidence.vanished else ""

    def has_key(self, key: str) -> bool:
        """Return whether a regression test that stores this key guards against the failure."""
        anomalies = MISSED_WRITES if self.anomaly in MISSED_WRITES else ()
        return key in (self.key, *(f"{self.finder}: {anomaly}" for anomaly in anomalies))

    def is_same(self, other: Failure | None) -> bool:
        """Return whether the other failure is the same bug, so that its run may replace this one.

        A check reports only its name and its output, so half of the output's words must match too. For example, a check
        of orders also fails once a test is so small that it has no orders.
        """
        if other is None or other.origin != self.origin:
            return False
        return self.kind != "check" or 2 * len(other._words & self._words) >= len(other._words)

    def is_related(self, other: Failure | None, *, in_race: bool = False) -> bool:
        """Return whether this bug may appear as `other` in a run with different requests. `is_same` implies this.

        Later reads decide between a stale read and a lost write. One race can produce any anomaly of a checker.
        """
        if other is None or (other.kind, other.finder) != (self.kind, self.finder):
            return False
        if self.kind == "answer":
            return in_race or other.anomaly == self.anomaly or {other.anomaly, self.anomaly} <= {*MISSED_WRITES}
        return self.kind == "liveness" or other.origin == self.origin

    @property
    def _words(self) -> set[str]:
        """The words without digits in a failed check's output."""
        output = self.source.reason or self.source.sentence if isinstance(self.source, Finding) else ""
        return set(re.findall(r"\b[^\W\d]+\b", output))


def failure_of(run: Graded) -> Failure | None:
    """Return the failure to report and shrink, or None unless the run is invalid or crashed."""
    return next(failures_of(run), None)


def anomaly_of(run: Graded) -> str:
    """Return the anomaly of the run's failure, or "" if it has none."""
    failure = failure_of(run)
    return failure.anomaly if failure else ""


def failures_of(run: Graded) -> Iterator[Failure]:
    """Yield all failures: checker violations, then crashes, then broken invariants and checks, then liveness.

    A server's exit comes before a later violation, which it may have caused.
    """
    record = run.record
    if record.grade not in ("invalid", "crashed"):
        return
    invalid = [verdict for verdict in run.verdicts if verdict.validity is Validity.INVALID]
    invalid.sort(key=lambda verdict: not verdict.evidence)
    violations = [_of_verdict(verdict, run.history, record.ended_at) for verdict in invalid]

    def is_earlier_exit(failure: Failure) -> bool:
        is_exit = isinstance(failure.source, Crash) and failure.source.is_exit
        return is_exit and all(failure.time <= violation.time for violation in violations[:1])

    inner = [*inner_failures(record.crashes, record.findings)]
    earlier_exits = [*takewhile(is_earlier_exit, inner)]
    yield from (*earlier_exits, *violations, *inner[len(earlier_exits) :])
    if record.liveness.is_violated:
        yield _of_liveness(record.liveness, record.ended_at)


def failure_from(source: FailureSource, history: History, ended_at: int) -> Failure:
    """Identify one failure of a run that has no record yet."""
    match source:
        case Verdict():
            return _of_verdict(source, history, ended_at)
        case Crash():
            return failure_of_crash(source)
        case Finding():
            return _of_finding(source)
    return _of_liveness(source, ended_at)


def failed_checks(record: RunRecord, failed_checkers: Iterable[str]) -> tuple[str, ...]:
    """Name a run's failed checkers and invariants, and `crash`. A failed run with none of these lost liveness."""
    if record.grade not in ("invalid", "crashed"):
        return ()
    checks = {*failed_checkers, *(finding.monitor for finding in record.findings)}
    return tuple(sorted(checks | {CRASH} if record.grade == "crashed" else checks)) or (LIVENESS,)


def inner_failures(crashes: Sequence[Crash], findings: Sequence[Finding]) -> Iterator[Failure]:
    """Yield the crashes, broken invariants and failed checks that are not ignored. No history shows these."""
    yield from (failure_of_crash(crash) for crash in crashes if not crash.excuse)
    yield from (
        _of_finding(finding) for finding in sorted(findings, key=lambda finding: finding.time) if not finding.is_ignored
    )


def failure_of_crash(crash: Crash) -> Failure:
    sentence = in_cause_wording(without_first_records(crash.sentence, crash.log))
    message = f"crash: {normalize_message(sentence, (crash.node,))}"
    origin = crash.origin or origin_of(message, sentence)
    return Failure("crash", origin, crash_name(origin), crash.time, message, crash)


def crash_name(origin: Origin) -> str:
    """Return a name such as `crash: exit code 1: KeyError in load`."""
    name = ": ".join(filter(None, (CRASH, origin.error, _without_gaps(origin.reason))))
    return f"{name} in {origin.function}" if origin.file and origin.function else name


def underlying_failure(run: Graded) -> Failure | None:
    """Return a failed run's crash, broken invariant or failed check if it has one, or else its main failure.

    Runs are named and grouped by this, because a bug that breaks an invariant is visible to clients only in some runs.
    """
    failure = failure_of(run)
    return failure and next(inner_failures(run.record.crashes, run.record.findings), failure)


def faults_before_failure(run: Graded) -> list[Effect]:
    """Return the faults that had begun when the failure showed."""
    failure = failure_of(run)
    time = run.record.ended_at if failure is None else failure.time
    return [effect for effect in run.record.effects if effect.started is not None and effect.started <= time]


def has_bug_signal(run: Graded) -> bool:
    """Return whether a server died of a signal such as SIGSEGV, which no limit explains."""
    return any(failure.origin.is_bug_signal for failure in failures_of(run))


def has_same_failure(run: Graded, rerun: Graded) -> bool:
    """Return whether `run` failed and its rerun has the same failure."""
    failure = failure_of(run)
    return failure is not None and failure.is_same(failure_of(rerun))


def cause(run: Graded) -> str:
    """Return why the run did not pass, as campaigns store it, or "" for a valid run. For example:

    one-vote: … has voted for … in term … but its vote is now …
    linearizable: stale read, of get
    """
    record = run.record
    if underlying := underlying_failure(run):
        return underlying.cause
    if record.reason_code and not permits_pass(record):  # Their messages make no sense without the file names.
        return f"{record.grade}: {record.reason_code.replace('-', ' ')}"
    if record.grade == "unknown" and "lost-assertions" in record.doubts:
        return f"unknown: {first_clause(record.sentence)}"
    if record.grade == "valid":
        return ""
    return f"{record.grade}: {normalize_message(record.sentence.partition('; errors: ')[0])}"


def _of_verdict(verdict: Verdict, history: History, ended_at: int) -> Failure:
    """Build the failure for an invalid verdict. Without a counterexample, use its first finding or its reason."""
    evidence: Evidence | None
    if verdict.evidence:
        evidence = verdict.evidence[0]
        anomaly = reason = evidence.anomaly
        operation = next((op.f for op in evidence.operations if op.index == evidence.culprit), "")
    else:
        evidence = next(named_operations([verdict], history), None)
        findings = verdict.details.get("findings")
        first_finding = findings[0] if isinstance(findings, list) and findings else None
        anomaly = normalize_message(str(first_finding.get("anomaly", ""))) if isinstance(first_finding, dict) else ""
        reason = anomaly or normalize_message(first_clause(verdict.reason))
        operation = ""

    operations = evidence.operations if evidence else ()
    time = max((op.completed or op.invoked for op in operations), default=ended_at)
    message = f"{verdict.checker}: {reason}{_operation_suffix(operation)}"
    is_short_name = "…" not in reason and len(reason.split()) <= MAX_TERM_WORDS
    if operation:  # A counterexample's anomaly, such as `stale read`, needs no checker name.
        name = anomaly
    elif is_short_name:
        name = message
    else:
        name = verdict.checker
    # Whether later reads prove a read stale is a matter of chance, so it must not change the identity.
    origin = Origin(verdict.checker, STALE if reason == UNDECIDED else reason)
    return Failure("answer", origin, name, time, message, verdict, evidence, anomaly, operation)


def _of_finding(finding: Finding) -> Failure:
    name = finding.monitor
    if finding.is_assertion or finding.is_check:  # Their details differ from run to run.
        return Failure("check" if finding.is_check else "invariant", Origin(name), name, finding.time, name, finding)
    text = normalize_message(finding.sentence, (finding.node,))
    return Failure("invariant", Origin(name, finding.reason or text), name, finding.time, f"{name}: {text}", finding)


def _of_liveness(liveness: Liveness, ended_at: int) -> Failure:
    time = ended_at if liveness.since is None else liveness.since
    message = normalize_message(first_clause(liveness.sentence))
    return Failure("liveness", Origin(LIVENESS, liveness.reason), LIVENESS, time, f"liveness: {message}")


def _without_gaps(text: str) -> str:
    return " ".join(text.replace("…", "").split()).strip(": ")


def _operation_suffix(operation: str) -> str:
    return f", of {operation}" if operation else ""
