"""Names the cause of a failure in so few words that runs which fail for the same reason get the same name."""

import re
from collections.abc import Iterable, Sequence
from typing import Final, Protocol

from splitbrain.checkers.stats import ERRORS
from splitbrain.checkers.verdict import Evidence, Validity, Verdict

from .assertions import MAY_BE_LOST
from .record import Finding, RunRecord

LOOKED_AT: Final = 1000
"""How many characters of a sentence are looked at: it may quote a large value."""
LONGEST: Final = 160
"""How many of them are kept, once what differs from run to run is left out."""
WORDS: Final = 3
"""A finding of so few words is part of a name, as in `set: lost`."""

_INSIDE: Final = re.compile(r"\([^()]*\)")
_WHEN: Final = re.compile(r" at (?:\d+ ns|\d+\.\d{3} s(?=: ))\b")
_PARTICULAR: Final = re.compile(r"'[^']*'|\"[^\"]*\"|\b(?:None|True|False)\b|\S*\d\S*")
"""Values, and whatever has a digit in it: numbers, times, names of nodes."""
_REASONS: Final = re.compile(r", because |, so |; ")
"""Where the details of a sentence begin."""
_ENDING: Final = re.compile(r"(?<=ended by itself)(?: at … s)?,? with code …(?: :)?")
"""Matches the time and the exit code in the cause of a crash, whose numbers are already replaced."""
_GAP: Final = re.compile(r"[\s…,]*…[\s…,]*")


class Graded(Protocol):
    """A run with its grade and its verdicts."""

    @property
    def record(self) -> RunRecord: ...
    @property
    def verdicts(self) -> Sequence[Verdict]: ...


def cause(result: Graded) -> str:
    """What kept the run from passing: a short line, equal for runs that fail alike; "" for one that is valid.

    Of several things that went wrong it is the one nearest to the root: a crash, else the invariant that broke first,
    else what clients saw, else that operations were not answered once all faults were over:

        one-vote: … has voted for … in term … but goes by …
        linearizable: stale read, of get

    It does not depend on the test (seed, length, faults, a planted bug), only on what came of it. So whoever makes a
    failing test smaller can ask whether it still fails for the same reason, and a campaign can count its causes.
    """
    record = result.record
    if record.grade == "valid":
        return ""
    if record.grade == "unknown" and record.sentence.startswith(MAY_BE_LOST):
        return f"unknown: {_first(record.sentence)}"
    if record.grade not in ("invalid", "crashed"):
        return f"{record.grade}: {alike(record.sentence.partition(ERRORS)[0])}"
    crashes = [crash for crash in record.crashes if not crash.excuse]
    if crashes:
        return f"crash: {alike(crashes[0].sentence, (crashes[0].node,))}"
    if record.findings:
        return _of_invariant(min(record.findings, key=lambda finding: finding.time))
    for verdict in result.verdicts:
        if verdict.validity is Validity.INVALID:
            return _of_clients(verdict)
    return f"liveness: {alike(_first(record.liveness.sentence))}"


def cause_formerly(result: Graded) -> str:
    """The cause with the less exact name that earlier versions gave to its anomaly; "" if they gave the same."""
    now = cause(result)
    for verdict in result.verdicts:
        for evidence in verdict.evidence[:1]:
            if evidence.formerly and now == _of_clients(verdict):
                return f"{verdict.checker}: {evidence.formerly}{_shown_by(evidence)}"
    return ""


def name_of(cause: str, found_by: Sequence[str]) -> str:
    """The short name of a cause: its invariant, its anomaly, or its exception. `found_by` is that of the run.

    >>> name_of("one-vote: … has voted for … in term …", ["one-vote"])
    'one-vote'
    >>> name_of("linearizable: stale read, of get", ["linearizable"])
    'stale read'
    >>> name_of("crash: … Server.on_Ask: KeyError: …", ["crash"])
    'crash: Server.on_Ask: KeyError'
    """
    finder = finder_of(cause, found_by)
    if not finder:
        return _without_gaps(_REASONS.split(title(cause))[0])
    finding = cause.removeprefix(finder).removeprefix(": ")
    if finder == "crash":
        return _without_gaps(_ENDING.sub(":", cause)).rstrip(": ")
    if shown := re.fullmatch(r"([^…]+), of \S+", finding):
        return shown[1]
    is_short = "…" not in finding and len(finding.split()) <= WORDS
    return cause if is_short else finder


def finder_of(cause: str, found_by: Sequence[str]) -> str:
    """The checker or invariant with which the cause begins, or `crash` or `liveness`; "" if the run has not failed."""
    return max((name for name in found_by if f"{cause}: ".startswith(f"{name}: ")), key=len, default="")


def title(cause: str) -> str:
    """A cause in full, for people. The cause itself is stored and compared, so its wording stays."""
    if found := re.fullmatch(r"linearizable: (.+), of (\S+)", cause):
        return found[1] if found[2] in ("read", "get") else f"{found[1]}, seen by {found[2]}"
    if cause.startswith("vacuous: hardly anything"):
        return "too few operations succeeded under faults"
    if cause.startswith("vacuous: only … of … operations"):
        return "vacuous: too few operations succeeded before the final requests"
    if cause.startswith(("vacuous: no fault was tested", "vacuous: no operation succeeded during")):
        return re.sub(r" ([,:])", r"\1", cause)  # where the faults stood in brackets
    return "no fault had an effect" if re.match(r"inert: … faults? w\w+ planned", cause) else cause


def alike(sentence: str, names: Iterable[str] = ()) -> str:
    """The sentence without what differs from run to run: numbers, values, these names, what stands in brackets."""
    sentence = sentence[:LOOKED_AT]
    while (shorter := _INSIDE.sub("", sentence)) != sentence:
        sentence = shorter
    sentence = _WHEN.sub("", sentence)
    for name in filter(None, names):
        sentence = re.sub(rf"(?<!\w){re.escape(name)}(?!\w)", "…", sentence)
    return " ".join(_GAP.sub(" … ", _PARTICULAR.sub("…", sentence)).split())[:LONGEST].rstrip()


def _without_gaps(text: str) -> str:
    return re.sub(r"(?::? …)+(?=:|$)| …", "", text)


def _of_invariant(finding: Finding) -> str:
    if finding.is_assertion or finding.is_check:  # Its name says it all. The details differ from run to run.
        return finding.monitor
    return f"{finding.monitor}: {alike(finding.sentence, (finding.node,))}"


def _of_clients(verdict: Verdict) -> str:
    """What a checker found: by its evidence the kind of anomaly and of the operation that shows it, else the first kind
    of finding, or its reason. How many there are of it is chance."""
    if not verdict.evidence:
        findings = verdict.details.get("findings")
        first = findings[0] if isinstance(findings, list) and findings else None
        found = first["anomaly"] if isinstance(first, dict) and "anomaly" in first else _first(verdict.reason)
        return f"{verdict.checker}: {alike(str(found))}"
    evidence = verdict.evidence[0]
    return f"{verdict.checker}: {evidence.anomaly}{_shown_by(evidence)}"


def _first(sentence: str) -> str:
    """The first thing that a sentence says."""
    return sentence.partition("; ")[0]


def _shown_by(evidence: Evidence) -> str:
    return next((f", of {each.f}" for each in evidence.operations if each.index == evidence.culprit), "")
