"""Finds the exceptions that the user has not declared. A race often shows only as one, in a thread that nobody joins.

Most of them fail the check. One that a correct object commonly raises from that operation only causes a warning.
"""

import asyncio
import concurrent.futures
import queue
from collections import defaultdict
from typing import Final

from msgspec import Struct

from splitbrain.histories.formats.vocabulary import words

from .call_log import Call, Return
from .specification import declares_error, standard_name
from .translation import Translation

_MISSING: Final = (LookupError, queue.Empty, asyncio.QueueEmpty)
_MISSING_CLASS_NAMES: Final = ("Empty", "NotFound", "NoSuch", "Miss", "NotExist")
_FULL: Final = (queue.Full, asyncio.QueueFull)
_INTERRUPTIONS: Final = (
    *(asyncio.CancelledError, concurrent.futures.CancelledError),
    *(GeneratorExit, KeyboardInterrupt, SystemExit),
)


class Undeclared(Struct, frozen=True):
    """Calls that raised the same undeclared exception. `traceback` belongs to the first."""

    summary: str
    traceback: str
    is_tolerated: bool


def undeclared_exceptions(translation: Translation) -> list[Undeclared]:
    specification = translation.specification
    groups = defaultdict[tuple[type[BaseException], str], list[Return]](list)
    for end in translation.log:
        if isinstance(end, Return) and end.error:
            missing = specification.missing if specification.own_model or translation.can_miss(end.call) else ()
            if not declares_error((*missing, *specification.failed, *specification.unknown), end.error):
                groups[end.error, _usual_meaning(translation, end.call, end.error)].append(end)

    total = sum(isinstance(event, Call) for event in translation.log)
    found = []
    for (error, meaning), ends in groups.items():
        name, method = error.__name__, ends[0].call.name
        if meaning:
            are_acquires = all(translation.is_acquire(end.call) for end in ends)
            effect = "they count as failed" if are_acquires else "their outcomes are unknown"
            summary = f"{len(ends):,} of {total:,} calls raised {name}, so {effect}: {meaning}={name}"
        else:
            may_miss = f"missing={name} (no value), " if translation.can_miss(ends[0].call) else ""
            summary = (
                f"{method}() raised {name} ({len(ends):,} of {total:,} calls): fix the object, or pass {may_miss}"
                f"failed={name} (no effect) or unknown={name} (possible effect) to Recorder"
            )
        found.append(Undeclared(summary, ends[0].traceback, is_tolerated=bool(meaning)))
    return found


def _usual_meaning(translation: Translation, call: Call, error: type[BaseException]) -> str:
    """Return the advice that precedes `=NAME` if the exception is normal for this call, and "" otherwise."""
    f = standard_name(translation.names.get(call.name, call.name))
    looks_missing = issubclass(error, _MISSING) or any(part in error.__name__ for part in _MISSING_CLASS_NAMES)
    if looks_missing and translation.can_miss(call):
        return "if it means a missing value, pass missing"
    is_full = issubclass(error, _FULL) and f in words("enqueue push put")
    is_timeout = issubclass(error, TimeoutError) or "Timeout" in error.__name__
    has_given_up = is_timeout and f in words("acquire dequeue pop enqueue push")
    is_interrupted = issubclass(error, _INTERRUPTIONS)
    if is_full or has_given_up or (is_interrupted and f == "acquire"):
        return "if it is expected and has no effect, pass failed"
    return "if it is expected, pass unknown" if is_interrupted else ""
