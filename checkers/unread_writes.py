"""Decides what acknowledged writes that no read covered mean for a verdict. Any of them may have been lost.

    add 1 ─ read ─ add 2 ─ read (timed out)     unknown
    add 1 ─ read ─ add 2                        unknown, but only a caveat in a Jepsen history, as Jepsen passes it
    add 1 ─ read ────────┤
              add 2 ─┤                          a caveat, if there are few such writes

A run ends with writes that only test liveness. No fault follows them, so they need not be read.
"""

from collections.abc import Iterable, Sequence
from heapq import nlargest
from operator import attrgetter
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from .findings import Doubt
from .models.values import format_model_value

FEW_WRITES: Final = 10
FEW_WRITES_SHARE: Final = 0.05
"""Unread writes are few if there are at most `FEW_WRITES`, or at most this share of all operations."""


def unread_writes(history: History, objects: Iterable[tuple[Sequence[Operation], Sequence[Operation]]]) -> list[Doubt]:
    """Return at most one doubt. Each object is given as its unread writes, and its reads of any outcome."""
    is_jepsen = is_from_jepsen(history)
    healed_at = _end_of_faults(history)
    missed: list[Operation] = []
    too_late: list[Operation] = []
    for writes, reads in objects:
        last_call = max((read.call for read in reads), default=None)
        last_return = max((read.return_ or 0 for read in reads if read.outcome == "ok"), default=None)
        for write in writes:
            if write.index < 0:  # It stands for an initial value.
                continue
            if last_call is not None and (write.return_ or 0) < last_call:
                missed.append(write)
            elif healed_at is not None and write.invoked >= healed_at:
                continue
            elif last_return is not None and (write.call <= last_return or is_jepsen):
                too_late.append(write)
            else:
                missed.append(write)

    if missed:
        return [Doubt(f"{_describe(missed + too_late)}, so a loss would go unnoticed")]
    if too_late:
        are_few = len(too_late) <= max(FEW_WRITES, FEW_WRITES_SHARE * len(history))
        return [Doubt(f"{_describe(too_late)}, because the last read began too early", is_caveat=are_few or is_jepsen)]
    return []


def last_reads(reads: Sequence[Operation]) -> list[Operation]:
    """Return the reads that `unread_writes` needs, for objects that share many: the last to be called and to return."""
    succeeded = [read for read in reads if read.outcome == "ok"]
    return [*nlargest(1, reads, key=attrgetter("call")), *nlargest(1, succeeded, key=lambda read: read.return_ or 0)]


def is_from_jepsen(history: History) -> bool:
    """Whether the history was read from a file whose events have Jepsen's fields."""
    mapping = history.source.reading
    return mapping is not None and {("process",), ("type",), ("f",)} <= set(mapping.fields.values())


def _end_of_faults(history: History) -> int | None:
    """Return the time at which a run's fault phase ended, or None if the history has no such phase."""
    healed_at = max((event.time for event in history.nemesis if event.what == "heal"), default=None)
    return healed_at if healed_at is not None and any(each.invoked < healed_at for each in history) else None


def _describe(writes: Sequence[Operation]) -> str:
    first = writes[0]
    on_key = "" if first.key is None else f" on key {format_model_value(first.key)}"
    example = f"operation {first.index}{on_key}"
    if len(writes) == 1:
        return f"1 acknowledged write was not read back ({example})"
    return f"{len(writes):,} acknowledged writes were not read back (such as {example})"
