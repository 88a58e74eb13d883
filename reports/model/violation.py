"""The first violation of a run, as one sentence and as data."""

from collections.abc import Sequence, Sized
from dataclasses import replace
from typing import Final, cast

import msgspec

from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.checkers.models.stale_or_lost import VANISHED
from splitbrain.checkers.verdict import Evidence, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..counterexample.cas_chains import skipped_write
from ..formatting.clients import client_names
from ..formatting.implied_values import observed_value, stored_value
from ..formatting.text import (
    OK,
    either,
    format_key,
    format_response,
    format_value,
    keyed_request,
    pluralize,
    sanitize_text,
    truncate_text,
)
from .failure import Failure, Graded, failure_of, underlying_failure
from .record import Crash, Finding, RunRecord
lazy from ..counterexample.explain import explanations

HANDOUT: Final = "handout"
"""The invariant name under which a run records an unmet requirement of a lab case."""

_STORED_RESPONSES: Final = {
    OK: "done",
    "failed": "refused",
    "no response": "no answer",
    "mismatch": "found another value",
}
"""The released values of the JSON field `answered`, for the responses that are displayed differently."""


class Violation(msgspec.Struct, frozen=True, kw_only=True):
    """A reported failure. docs/reference/json.md describes the fields."""

    kind: str  # An anomaly; `checker` without a counterexample; or `crash`, `invariant`, `check` or `liveness`.
    found_by: str
    sentence: str
    key: str | None = None
    node: str | None = None
    operation: int | None = None  # The index of the *culprit*, the operation with the invalid response.
    contradicts: int | None = None  # The index of the operation that this response contradicts.
    answered: str | None = None  # The culprit's response. `allowed` has the valid ones.
    allowed: tuple[str, ...] = ()
    evidence: tuple[str, ...] = ()  # The lines of the counterexample or traceback.
    crux: tuple[int, ...] = ()  # The positions in `evidence` of `operation` and `contradicts`.
    name: str = ""
    """The name of the run's failure in all outputs. A crash or an invariant behind a wrong response provides it."""
    summary: str = ""
    log: tuple[str, ...] = ()
    """The last lines that a crashed server logged, if there are several."""

    @property
    def title(self) -> str:
        """A self-contained version of `sentence`, without times."""
        return self.summary or self.sentence

    @property
    def label(self) -> str:
        """The failure in a few words, such as `stale read on x` or `invariant one-vote broken`."""
        if self.found_by == HANDOUT:
            return self.heading
        if self.kind == "checker":
            return f"the “{self.found_by}” checker found a violation"
        ending = {"liveness": " violation", "invariant": " broken", "check": " failed"}.get(self.kind, "")
        return self.heading + ending + ("" if self.key is None else f" on {self.key}")

    @property
    def mismatch(self) -> str:
        """For example `expected 1, got null`. It is "" if the allowed results are unknown, or are only booleans."""
        has_values = set(self.allowed) - {"true", "false"}
        if not has_values or self.suspect_read is not None:
            return ""
        return f"expected {either(self.allowed)}, got {self.response}"

    @property
    def suspect_read(self) -> int | None:
        """The index of a read that returned a vanished write. Reports mark it instead of the culprit."""
        return self.contradicts if self.kind == VANISHED else None

    @property
    def expected(self) -> str:
        """A line with the allowed responses; "" if they are unknown."""
        return f"Expected: {either(self.allowed)}" if self.mismatch else ""

    @property
    def response(self) -> str | None:
        """`answered` for display."""
        return next((text for text, stored in _STORED_RESPONSES.items() if stored == self.answered), self.answered)

    @property
    def heading(self) -> str:
        """The kind, with the name of the invariant or checker where the kind alone says little."""
        if self.found_by == HANDOUT:
            return "failed lab case"
        if self.kind not in ("invariant", "check", "checker"):
            return anomaly_name(self.kind)
        is_phrase = " " in self.found_by  # For example, an assertion's message.
        return f"{self.kind} “{self.found_by}”" if is_phrase else f"{self.kind} {self.found_by}"


def violation_of(run: Graded) -> Violation | None:
    """Describe the run's failure. Return None unless the run is invalid or crashed."""
    failure = failure_of(run)
    underlying = underlying_failure(run)  # A crash or broken invariant if there is one, or else `failure`.
    if failure is None or underlying is None:
        return None
    return msgspec.structs.replace(_described(failure, run), name=underlying.name)


def _described(failure: Failure, run: Graded) -> Violation:
    match failure.source:
        case Verdict() as verdict if verdict.evidence:
            return _with_counterexample(verdict, run)
        case Verdict() as verdict:
            return _without_counterexample(verdict, failure.evidence, run.history)
        case Crash() as crash:
            return _of_crash(crash)
        case Finding(node=node, sentence=sentence, stack=stack):
            return Violation(
                kind=failure.kind,
                found_by=failure.finder,
                sentence=sentence,
                summary=sentence,
                node=node,
                evidence=stack,
            )
    liveness = run.record.liveness
    prefix = f"{liveness.problem}: " if liveness.problem else f"the system did not {_violated_guarantee(run.record)}: "
    sentence = prefix + sanitize_text(liveness.sentence)
    summary = prefix + sanitize_text(liveness.summary or liveness.sentence)
    return Violation(kind="liveness", found_by="liveness", sentence=sentence, summary=summary)


def _of_crash(crash: Crash) -> Violation:
    return Violation(
        kind="crash",
        found_by="crash",
        sentence=crash.sentence,
        summary=crash.summary,
        node=crash.node or None,
        evidence=crash.traceback,
        log=crash.log if len(crash.log) > 1 else (),
    )


def _with_counterexample(verdict: Verdict, run: Graded) -> Violation:
    evidence = verdict.evidence[0]
    (explanation,) = explanations(replace(verdict, evidence=(evidence,)), run.history, run.record.started_at)
    sentence, *lines = explanation.lines()
    violation = _response_violation(verdict, evidence, evidence.anomaly, sentence, lines)

    # Find the lines of the two conflicting operations. Only the line about faults follows the rows.
    rows_end = len(lines) - 1 if explanation.faults else len(lines)
    rows = enumerate(explanation.rows, rows_end - len(explanation.rows))
    crux = tuple(line_index for line_index, row in rows if row.index in (violation.operation, violation.contradicts))
    return msgspec.structs.replace(violation, crux=crux, summary=explanation.title or sentence)


def _without_counterexample(verdict: Verdict, named: Evidence | None, history: History) -> Violation:
    """Describe a verdict without a counterexample. `named` has the operations that it mentions, if any."""
    if named is None:
        return Violation(kind="checker", found_by=verdict.checker, sentence=verdict.reason, summary=verdict.reason)
    culprit = next(op for op in named.operations if op.index == named.culprit)
    client = client_names(history.operations, history.labels)[culprit.process]
    description = f"{client}'s {truncate_text(keyed_request(culprit), 30)} returned {_short_response(culprit)}"
    finding = verdict.details.get("first_finding") or verdict.reason
    return _response_violation(verdict, named, "checker", f"{description} ({finding})")


def _violated_guarantee(record: RunRecord) -> str:
    """Return the liveness guarantee that the system violated, as a verb phrase."""
    since = record.liveness.since or 0
    # `absences` are outages after the fault phase. Was one still active at the first unserved request?
    if any(effect.stopped is None or effect.stopped > since for effect in record.absences(record.effects)):
        return "stay available during an outage that it must tolerate"
    return "recover after the faults had ended" if record.faults_begun else "serve its clients, even without faults"


def _short_response(operation: Operation) -> str:
    """Format the response. For a list that is too long to show, give only its length."""
    text = format_response(operation, 200)
    is_long = len(text) > 40 and isinstance(operation.output, tuple) and operation.f != "txn"
    return (
        f"a list of {pluralize(len(cast(Sized, operation.output)), 'element')}" if is_long else truncate_text(text, 40)
    )


def _value_after(operation: Operation) -> str | None:
    """Return the value that the operation wrote or read, in the notation of `Evidence.answers`."""
    known = stored_value(operation) or observed_value(operation)
    return None if known is None else format_value(known.value)


def _contradicted_index(evidence: Evidence, culprit: Operation | None) -> int | None:
    """Find the operation that the culprit contradicts: preferably the last earlier one with an allowed value."""
    if evidence.vanished is not None:
        return evidence.vanished.read
    # `context` operations only explain the counterexample, and `optional` ones may never have taken effect.
    unneeded = {evidence.culprit, *evidence.context, *evidence.optional}
    candidates = [op for op in evidence.operations if op.index not in unneeded and op.return_ is not None]
    if culprit is not None:
        # For a cas: a write that was acknowledged after the value that the cas replaced had been written.
        if skipped := skipped_write(culprit, candidates, evidence.operations):
            _, write = skipped
            return write.index
        candidates = [op for op in candidates if op.precedes(culprit)] or candidates
    candidates = [op for op in candidates if _value_after(op) in evidence.answers] or candidates
    return max(candidates, key=lambda op: op.return_ or 0).index if candidates else None


def _response_violation(
    verdict: Verdict, evidence: Evidence, kind: str, sentence: str, lines: Sequence[str] = ()
) -> Violation:
    culprit = evidence.culprit_operation
    response = None if culprit is None else format_response(culprit, 200, has_result=bool(evidence.answers))
    return Violation(
        kind=kind,
        found_by=verdict.checker,
        sentence=sentence,
        summary=sentence,
        key=None if evidence.key is None else format_key(evidence.key),
        operation=evidence.culprit,
        contradicts=_contradicted_index(evidence, culprit),
        answered=response and _STORED_RESPONSES.get(response, response),
        allowed=evidence.answers,
        evidence=tuple(lines),
    )
