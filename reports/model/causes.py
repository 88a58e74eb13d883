"""Builds and parses *causes*: messages without their run-specific details, such as `linearizable: stale read, of get`.

Campaigns store causes, and users copy them into `known` patterns, so their wording is fixed. A cause starts with its
*finder*: a checker, an invariant, `crash`, `liveness`, or the verdict of a run that did not fail. A run without an
`Origin`, such as one whose system did not start, is identified by its cause.
"""

import re
from collections.abc import Sequence
from typing import Final

from .origin import CRASH, Origin, exit_name

_CRASH_PHRASES: Final = (
    (r"exited unexpectedly(?=(?: at \S+ s)?,? with code )", "ended by itself"),
    (r"before it responded to (?=\w+: )", "before it had answered "),
    (r"it did not respond(?=\. It listens at )", "it gave no answer"),
    (r"is in a restart loop(?=: )", "ends again and again"),
)
_DETAILS: Final = re.compile(r", because |, so |; ")
_EXIT: Final = re.compile(r"(?<=ended by itself)(?: at … s)?,? with code …(?: :)?")
_SIGNAL: Final = re.compile(r"ended by itself(?: at \S+ s)?,? with code (-\d+)")
_LOGGED_ERROR: Final = re.compile(r"assert|panic|fatal|error|exception|terminate|is not true", re.IGNORECASE)
_OPERATION: Final = re.compile(r"([^…]+), of (\S+)")


def in_cause_wording(message: str) -> str:
    """Reword a crash message for its cause. Only first matches are replaced, because the rest quotes a log."""
    for phrase, replacement in _CRASH_PHRASES:
        message = re.sub(phrase, replacement, message, count=1)
    return message


def first_clause(message: str) -> str:
    return message.partition("; ")[0]


def operation_of(cause: str) -> str:
    """Return the operation that showed the anomaly, such as `get`, or "" if the cause names none."""
    match = _OPERATION.fullmatch(cause)
    return match[2] if match else ""


def finder_of(cause: str, found_by: Sequence[str] = ()) -> str:
    """Return the cause's prefix. `found_by` lists the run's finders, whose names may contain colons."""
    finders = (name for name in found_by if f"{cause}: ".startswith(f"{name}: "))
    return max(finders, key=len, default=cause.partition(": ")[0])


def origin_of(cause: str, sentence: str = "", found_by: Sequence[str] = ()) -> Origin:
    """Derive an origin from a cause and its full `sentence`. That of a crash lacks the location.

    >>> origin_of("linearizable: stale read, of get").reason
    'stale read'
    """
    finder = finder_of(cause, found_by)
    if finder != CRASH:
        reason = cause.removeprefix(finder).removeprefix(": ")
        return Origin(finder, reason.removesuffix(f", of {operation_of(cause)}"))
    killed = _SIGNAL.search(sentence)
    if killed and not _LOGGED_ERROR.search(sentence, killed.end()):
        return Origin(CRASH, error=exit_name(int(killed[1])))
    return Origin(CRASH, _without_gaps(_EXIT.sub(":", cause)).rstrip(": ").removeprefix("crash: "))


def inconclusive_name(cause: str) -> str:
    """Return the short name of a run that neither passed nor failed.

    >>> inconclusive_name("not started: … exited, because its port is in use")
    'not started: exited'
    """
    if cause.startswith("vacuous: only … of … operations"):
        return "vacuous: too few operations succeeded before the final requests"
    if re.match(r"inert: … faults? w\w+ planned", cause):
        return "no fault had an effect"
    if cause.startswith(("vacuous: no fault was tested", "vacuous: no operation succeeded during")):
        cause = re.sub(r" ([,:])", r"\1", cause)  # Removing the faults in parentheses left a space.
    return _without_gaps(_DETAILS.split(cause)[0])


def _without_gaps(text: str) -> str:
    return re.sub(r"(?::? …)+(?=:|$)| …", "", text)
