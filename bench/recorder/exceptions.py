"""The usual meanings of exceptions. Any other exception fails the check, unless the user has declared it."""

import asyncio
import concurrent.futures
import queue
from typing import Final, Literal

type Meaning = Literal["missing", "failed", "unknown"]
"""The argument of `Recorder` that declares an exception."""

FULL: Final = (queue.Full, asyncio.QueueFull)

_MISSING: Final = (LookupError, queue.Empty, asyncio.QueueEmpty)
_MISSING_CLASS_NAMES: Final = ("Empty", "NotFound", "NoSuch", "Miss", "NotExist")
_INTERRUPTIONS: Final = (
    *(asyncio.CancelledError, concurrent.futures.CancelledError),
    *(GeneratorExit, KeyboardInterrupt, SystemExit),
)


def usual_meaning(error: type[BaseException], f: str, *, can_miss: bool) -> Meaning | None:
    """Return what a correct object commonly means by raising the exception from the operation `f`, if anything."""
    looks_missing = issubclass(error, _MISSING) or any(part in error.__name__ for part in _MISSING_CLASS_NAMES)
    if can_miss and (looks_missing or (is_timeout(error) and f in ("dequeue", "pop"))):
        return "missing"
    is_full = issubclass(error, FULL) and f in ("enqueue", "push", "put")
    if is_full or (is_timeout(error) and f in ("acquire", "enqueue", "push")):
        return "failed"
    if issubclass(error, _INTERRUPTIONS):  # The caller gave up, so there is no response.
        return "failed" if f == "acquire" else "unknown"
    return None


def is_timeout(error: type[BaseException]) -> bool:
    return issubclass(error, TimeoutError) or "Timeout" in error.__name__
