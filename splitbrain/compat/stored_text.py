"""Derives failure names and states from the sentences that releases up to 0.7 stored instead of fields.

A *cause* is a failure's message without run-specific details, such as `linearizable: stale read, of get`.

This is the only module that parses Splitbrain's own failure messages. Its patterns describe released files, so they
must not follow later changes of wording. The exceptions are `first_clause` and `without_errors`,
which translate current messages into the released text of histories and causes.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

MAX_TERM_WORDS: Final = 3
"""A finding of up to this many words is included in a failure's name, as in `set: lost`."""

_REASONS: Final = re.compile(r", because |, so |; ")
"""Where the details of a sentence begin."""
_ENDING: Final = re.compile(r"(?<=ended by itself)(?: at … s)?,? with code …(?: :)?")
"""Matches the time and the exit code in the cause of a crash, whose numbers are already replaced."""
_SIGNAL: Final = re.compile(r"ended by itself(?: at \S+ s)?,? with code (-\d+)")
_LOGGED_ERROR: Final = re.compile(r"assert|panic|fatal|error|exception|terminate|is not true", re.IGNORECASE)
_OPERATION: Final = re.compile(r"([^…]+), of (\S+)")
_DOUBTS: Final[Mapping[str, str]] = {
    "risky-move": "it fails only with ",
    "overloaded": "overloaded: ",
    "unchecked": "the check was interrupted; ",
    "lost-assertions": "assertions may have been lost",
}
_DOUBTS_IN_WARNINGS: Final[Mapping[str, str]] = {
    "control-pending": "the search had skipped time or chosen larger sizes",
    "partial-workload": "this trial has only some of the requests",
}
_AT: Final = r"at (?:[\d.]+ s\b|(?:time|event) -?\d+(?:\.\d+)?|\d\d:[\d:]+\.\d+)"
_TIMES: Final = re.compile(rf'("(?:[^"\\]|\\.)*")| \({_AT}, {_AT}\)| {_AT}')


def states_of(sentence: str, warnings: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """Derive the fields `doubts` and `ignored` for a record or a campaign row that was stored without them."""
    doubts = [doubt for doubt, start in _DOUBTS.items() if sentence.startswith(start)]
    doubts += [doubt for doubt, start in _DOUBTS_IN_WARNINGS.items() for text in warnings if text.startswith(start)]
    ignored = tuple(text for text in warnings if text.startswith("excused: "))
    return {"doubts": tuple(doubts), "ignored": ignored}


def violation_title(sentence: str) -> str:
    """Derive the title of a violation that a release up to 0.8 stored, by removing the times from its sentence."""
    if re.match(r"T\d+ comes before", sentence):
        return f"the transactions form a cycle: {sentence}"
    return _TIMES.sub(lambda match: match[1] or "", sentence)


def first_clause(sentence: str) -> str:
    """Return the part of a message that goes into a cause. Do not change it: users' `known` patterns match causes."""
    return sentence.partition("; ")[0]


def without_errors(sentence: str) -> str:
    """Return the part of an inconclusive run's verdict that goes into its cause."""
    return sentence.partition("; errors: ")[0]


def findings_in(reason: str) -> list[dict[str, list[int]]]:
    """Derive findings from each `operation N` in the reason of a verdict that has none, as from a user's checker."""
    return [{"operations": [int(index)]} for index in re.findall(r"\boperation (\d+)\b", reason)]


def server_count(facts: Mapping[str, str]) -> int:
    """Parse the number of servers from a run's facts. Return 0 if they do not state it."""
    match = re.search(r"(\d+) servers?$", facts.get("world", ""))
    return int(match[1]) if match else 0


def signal_exit_code(sentence: str) -> int | None:
    """Return the negative exit code in a crash message, unless the log that it quotes has an error."""
    killed = _SIGNAL.search(sentence)
    return int(killed[1]) if killed and not _LOGGED_ERROR.search(sentence, killed.end()) else None


def operation_of(cause: str) -> str:
    """Return the operation that showed the anomaly, such as `get`, or "" if the cause names none."""
    match = _OPERATION.fullmatch(cause)
    return match[2] if match else ""


def name_of_run(cause: str) -> str:
    """Return the name of a stored run's failure."""
    return name_of(cause, [cause.partition(": ")[0]])


def name_of(cause: str, found_by: Sequence[str]) -> str:
    """Return a cause's short name: its invariant, anomaly or exception. `found_by` lists the run's finders.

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
    if match := _OPERATION.fullmatch(finding):
        return match[1]
    is_short = "…" not in finding and len(finding.split()) <= MAX_TERM_WORDS
    return cause if is_short else finder


def finder_of(cause: str, found_by: Sequence[str]) -> str:
    """Return the cause's prefix: a checker, an invariant, `crash` or `liveness`. Return "" if the run did not fail."""
    return max((name for name in found_by if f"{cause}: ".startswith(f"{name}: ")), key=len, default="")


def title(cause: str) -> str:
    """Format a cause for display. The cause itself is stored and compared, so it cannot be reworded."""
    if match := re.fullmatch(r"linearizable: (.+), of (\S+)", cause):
        return match[1] if match[2] in ("read", "get") else f"{match[1]}, seen by {match[2]}"
    if cause.startswith("vacuous: hardly anything"):
        return "too few operations succeeded under faults"
    if cause.startswith("vacuous: only … of … operations"):
        return "vacuous: too few operations succeeded before the final requests"
    if cause.startswith(("vacuous: no fault was tested", "vacuous: no operation succeeded during")):
        return re.sub(r" ([,:])", r"\1", cause)  # Removing the faults in parentheses left a space.
    return "no fault had an effect" if re.match(r"inert: … faults? w\w+ planned", cause) else cause


def _without_gaps(text: str) -> str:
    return re.sub(r"(?::? …)+(?=:|$)| …", "", text)
