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
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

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


def undeclared_exceptions(translation: Translation, history: History) -> list[Undeclared]:
    specification = translation.specification
    certain_hits = _reads_of_present_keys(translation, history)
    groups = defaultdict[tuple[type[BaseException], str], list[Return]](list)
    for end in translation.log:
        if isinstance(end, Return) and end.error:
            missing = specification.missing if specification.own_model or translation.can_miss(end.call) else ()
            if not declares_error((*missing, *specification.failed, *specification.unknown), end.error):
                # An undeclared eviction can explain a KeyError after a write, but a cache raises no IndexError.
                is_defect = issubclass(end.error, IndexError) and end.call in certain_hits
                groups[end.error, "" if is_defect else _usual_meaning(translation, end.call, end.error)].append(end)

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


def is_timeout(error: type[BaseException]) -> bool:
    return issubclass(error, TimeoutError) or "Timeout" in error.__name__


def _reads_of_present_keys(translation: Translation, history: History) -> set[Call]:
    """Return the reads that began after a successful write of their key, if that key is only read and written."""
    if translation.specification.own_model or translation.specification.evicts:
        return set()
    first_writes: dict[Value, Operation] = {}
    removable = set[Value]()
    for operation in history:
        is_write = operation.f == "write" and operation.input is not None
        if is_write and operation.outcome == "ok":
            first_writes.setdefault(operation.key, operation)
        elif not is_write and operation.f != "read":
            removable.add(operation.key)
    return {
        call
        for call, read in zip(translation.arguments, history, strict=True)
        if read.f == "read" and read.key not in removable
        if read.key in first_writes and first_writes[read.key].precedes(read)
    }


def _usual_meaning(translation: Translation, call: Call, error: type[BaseException]) -> str:
    """Return the advice that precedes `=NAME` if the exception is normal for this call, and "" otherwise."""
    f = standard_name(translation.names.get(call.name, call.name))
    looks_missing = issubclass(error, _MISSING) or any(part in error.__name__ for part in _MISSING_CLASS_NAMES)
    if looks_missing and translation.can_miss(call):
        return "if it means a missing value, pass missing"
    is_full = issubclass(error, _FULL) and f in words("enqueue push put")
    has_given_up = is_timeout(error) and f in words("acquire dequeue pop enqueue push")
    is_interrupted = issubclass(error, _INTERRUPTIONS)
    if is_full or has_given_up or (is_interrupted and f == "acquire"):
        return "if it is expected and has no effect, pass failed"
    return "if it is expected, pass unknown" if is_interrupted else ""
