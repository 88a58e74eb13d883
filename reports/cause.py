"""Names the cause of a failure in so few words that runs which fail for the same reason get the same name."""

import re
from collections.abc import Iterable, Sequence
from typing import Final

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
