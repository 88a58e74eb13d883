"""Distinguishes a lost write, where an object reverted to an old value, from a stale read of an old copy.

After `write 1, write 2, read → 1`, a later `read → 2` shows a stale read, and a successful `cas(1, 3)` a lost write.
The `read → 1` is the *culprit*. `finds_new` and `finds_old` test whether an operation observed 2 or 1, respectively.
"""

from collections.abc import Callable, Sequence
from typing import Final

from splitbrain.histories.operation import Operation

LOST: Final = "lost write"
STALE: Final = "stale read"
UNDECIDED: Final = "stale read or lost write"
MAYBE_STALE: Final = (STALE, UNDECIDED)
"""These two names are one failure, because only a lucky later read separates them."""
VANISHED: Final = "read of a vanished write"
"""Replaces LOST or UNDECIDED if no missed write was acknowledged (see vanished_writes.py)."""

Predicate = Callable[[Operation], bool]


def name(
    culprit: Operation,
    operations: Sequence[Operation],
    *,
    missed: Sequence[Operation],
    finds_new: Predicate,
    finds_old: Predicate,
    changes: Predicate,
) -> str:
    """`stale read` if the newer value is seen again, `lost write` if a later update builds on the old one.

    Without either witness, a lagging replica and a lost write give the same history, however often the old value is
    read. `changes` tests whether an operation updated the value that it found. `missed` are the operations that wrote
    or observed the newer value. An update that began before all of them returned may rightly have found the old one.
    """
    completed = [each for each in operations if each.outcome == "ok" and each.index != culprit.index]
    since = [operation for operation in completed if not operation.precedes(culprit)]
    last_seen = max((operation.call for operation in since if finds_new(operation)), default=-1)
    updates = (each for each in (culprit, *filter(finds_old, since)) if changes(each) and each.call > last_seen)
    if any(earlier.precedes(update) for update in updates for earlier in missed):
        return LOST
    return STALE if last_seen >= 0 else UNDECIDED
