"""The failure of a run as one value. Only this module decides what has failed, and whether two runs fail alike."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final, Literal, Protocol

from splitbrain.checkers.stats import ERRORS
from splitbrain.checkers.verdict import Evidence, Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from .assertions import MAY_BE_LOST
from .cause import alike, name_of
from .record import Crash, Finding, RunRecord
from .story.suspects import named_operations

FailureKind = Literal["answer", "crash", "invariant", "check", "liveness"]

LOST, STALE, UNDECIDED = "lost write", "stale read", "stale read or lost write"
MISSED_WRITES: Final = (LOST, STALE, UNDECIDED)
"""The names for a read that misses a write. Later reads decide between them."""

EXCUSED: Final = "excused: "
"""The start of a warning that gives the reason why a failure does not count. Such a warning is always printed."""
DOUBTED: Final = "it fails only with "
"""The start of the sentence of a run that is unknown, because its failure may be due to a risky move of the search."""
UNWEIGHED: Final = "the search had skipped time or chosen larger sizes, and no repeat has ruled that out as the cause"


class Graded(Protocol):
    """A run with its grade and its verdicts."""

    @property
    def record(self) -> RunRecord: ...
    @property
    def history(self) -> History: ...
    @property
    def verdicts(self) -> Sequence[Verdict]: ...


@dataclass(frozen=True)
class Failure:
    """One thing that was wrong in a run.

    `finder` is a checker, an invariant, a check, `crash` or `liveness`. `anomaly` is the name of a wrong answer, or the
    error of a crash. `time` is when the failure showed (nanoseconds). `cause` is its sentence without the details that
    differ from run to run. `source` is its record; lost liveness has none.
    """

    kind: FailureKind
    finder: str
    time: int
    cause: str
    anomaly: str = ""
    source: Verdict | Crash | Finding | None = None
    evidence: Evidence | None = None

    @property
    def key(self) -> str:
        """Its name, such as `linearizable: lost write`. It has no sentence in it, so it can be stored and compared."""
        return f"{self.finder}: {self.anomaly}" if self.anomaly else self.finder

    @property
    def operations(self) -> Sequence[Operation]:
        """The operations that show a wrong answer."""
        return () if self.evidence is None else self.evidence.operations

    def is_like(self, other: "Failure | None") -> bool:
        """Whether the failure of a repeat may stand for this one.

        An invariant or a check can fail for several reasons, which only its sentences tell apart. For example, a check
        also fails if so little is left of a test that it finds no order at all.
        """
        if other is None or other.key != self.key:
            return False
        if self.kind == "check":
            return 2 * len(other._words & self._words) >= len(other._words)
        return bool(self.anomaly) or other.cause == self.cause

    def resembles(self, other: "Failure | None") -> bool:
        """Whether the failures are the same, as far as runs with different requests can show that."""
        if other is None or other.finder != self.finder:
            return False
        return other.anomaly == self.anomaly or {other.anomaly, self.anomaly} <= {*MISSED_WRITES}

    @property
    def _words(self) -> set[str]:
        return set(re.findall(r"\b[^\W\d]+\b", self.source.sentence)) if isinstance(self.source, Finding) else set()


def failure_of(run: Graded) -> Failure | None:
    """The failure that is shown and shrunk; None unless the run is invalid or crashed."""
    return next(failures_of(run), None)


def failures_of(run: Graded) -> Iterator[Failure]:
    """All failures of a run: wrong answers, then crashes, then broken invariants and checks, then lost liveness."""
    record = run.record
    if record.grade not in ("invalid", "crashed"):
        return
    wrong = [verdict for verdict in run.verdicts if verdict.validity is Validity.INVALID]
    yield from (_of_answer(verdict, run) for verdict in sorted(wrong, key=lambda each: not each.evidence))
    yield from inner_failures(record.crashes, record.findings)
    liveness = record.liveness
    if liveness.promised and not liveness.met:
        time = record.ended_at if liveness.since is None else liveness.since
        yield Failure("liveness", "liveness", time, f"liveness: {alike(_first(liveness.sentence))}")


def inner_failures(crashes: Sequence[Crash], findings: Sequence[Finding]) -> Iterator[Failure]:
    """The failures that no history shows."""
    yield from (_of_crash(crash) for crash in crashes if not crash.excuse)
    yield from map(_of_finding, sorted(findings, key=lambda each: each.time))


def first_sign(run: Graded) -> Failure | None:
    """The crash or the broken invariant behind a wrong answer, if the run has one. Otherwise its failure.

    A campaign groups runs by it, because one bug gives a wrong answer in some runs, and only its sign in others.
    """
    failure = failure_of(run)
    return failure and next(inner_failures(run.record.crashes, run.record.findings), failure)


def fails_alike(run: Graded, repeat: Graded) -> bool:
    """Whether the run has failed, and the repeat has the same failure."""
    failure = failure_of(run)
    return failure is not None and failure.is_like(failure_of(repeat))


def cause(run: Graded) -> str:
    """Why the run did not pass, as campaigns store it; "" for a valid run. For example:

    one-vote: … has voted for … in term … but its vote is now …
    linearizable: stale read, of get
    """
    record = run.record
    if sign := first_sign(run):
        return sign.cause
    if record.grade == "unknown" and record.sentence.startswith(MAY_BE_LOST):
        return f"unknown: {_first(record.sentence)}"
    return "" if record.grade == "valid" else f"{record.grade}: {alike(record.sentence.partition(ERRORS)[0])}"


def cause_formerly(run: Graded) -> str:
    """The cause with the less exact name that earlier versions gave to its anomaly; "" if they gave the same."""
    sign = first_sign(run)
    if sign is None or sign.evidence is None or not sign.evidence.formerly:
        return ""
    return f"{sign.finder}: {sign.evidence.formerly}{_shown_by(sign.evidence)}"


def _of_answer(verdict: Verdict, run: Graded) -> Failure:
    """A checker without evidence may list findings, or only give a reason."""
    evidence: Evidence | None
    if verdict.evidence:
        evidence = verdict.evidence[0]
        anomaly, words = evidence.anomaly, evidence.anomaly + _shown_by(evidence)
    else:
        evidence = next(named_operations([verdict], run.history), None)
        findings = verdict.details.get("findings")
        first = findings[0] if isinstance(findings, list) and findings else None
        anomaly = alike(str(first.get("anomaly", ""))) if isinstance(first, dict) else ""
        words = anomaly or alike(_first(verdict.reason))
    answers = (each.completed or each.invoked for each in (evidence.operations if evidence else ()))
    time = max(answers, default=run.record.ended_at)
    return Failure("answer", verdict.checker, time, f"{verdict.checker}: {words}", anomaly, verdict, evidence)


def _of_crash(crash: Crash) -> Failure:
    words = f"crash: {alike(crash.sentence, (crash.node,))}"
    error = name_of(words, ["crash"]).removeprefix("crash: ").rpartition("ended by itself")[2].lstrip(": ")
    return Failure("crash", "crash", crash.time, words, error, crash)


def _of_finding(finding: Finding) -> Failure:
    is_named = finding.is_assertion or finding.is_check  # Their details differ from run to run.
    words = finding.monitor if is_named else f"{finding.monitor}: {alike(finding.sentence, (finding.node,))}"
    return Failure("check" if finding.is_check else "invariant", finding.monitor, finding.time, words, source=finding)


def _first(sentence: str) -> str:
    """The first thing that a sentence says."""
    return sentence.partition("; ")[0]


def _shown_by(evidence: Evidence) -> str:
    return next((f", of {each.f}" for each in evidence.operations if each.index == evidence.culprit), "")
