"""Levels of isolation by name, and which of them imply which others.

Definitions: read uncommitted, read committed and repeatable read after Adya, Liskov & O'Neil, "Generalized isolation
level definitions" (ICDE 2000); read atomic, causal and snapshot isolation after Cerone, Bernardi & Gotsman,
"A framework for transactional consistency models with atomic visibility" (CONCUR 2015). A `strong-session-` level
also keeps the order of each process, a `strong-` one that of real time.
"""

from collections.abc import Collection, Mapping
from typing import Final

from splitbrain.errors import UsageError

STRICT: Final = "strict-serializable"
UNCOMMITTED: Final = "read-uncommitted"
MONOTONIC: Final = "monotonic-atomic-view"
REPEATABLE: Final = "adya-repeatable-read"
ITEM_LEVELS: Final = frozenset((MONOTONIC, REPEATABLE))
"""The levels that require only read committed for the keys that a scan did not return."""

IMPLIES: Final[Mapping[str, tuple[str, ...]]] = {
    "read-uncommitted": (),
    "read-committed": ("read-uncommitted",),
    "strong-session-read-committed": ("read-committed",),
    "strong-read-committed": ("strong-session-read-committed",),
    MONOTONIC: ("read-committed",),
    "read-atomic": (MONOTONIC,),
    "strong-session-read-atomic": ("read-atomic", "strong-session-read-committed"),
    "causal": ("strong-session-read-atomic",),
    "snapshot-isolation": ("read-atomic",),
    "strong-session-snapshot-isolation": ("snapshot-isolation", "causal"),
    "strong-snapshot-isolation": ("strong-session-snapshot-isolation", "strong-read-committed"),
    REPEATABLE: ("read-committed",),
    "serializable": ("snapshot-isolation", REPEATABLE),
    "strong-session-serializable": ("serializable", "strong-session-snapshot-isolation"),
    STRICT: ("strong-session-serializable", "strong-snapshot-isolation"),
}
"""Each level, weakest first, with the levels that it directly implies."""

EVERY: Final = tuple(IMPLIES)

LEVELS: Final = tuple(level for level in EVERY if level not in (UNCOMMITTED, *ITEM_LEVELS))
"""The levels that are checked by default. Few databases guarantee only read uncommitted, and only scans distinguish
repeatable read from serializable.
"""

VISIBILITY: Final = ("read-atomic", "strong-session-read-atomic", "causal")
"""The levels that are defined by the writes that a transaction must see."""

DEFINITIONS: Final[Mapping[str, str]] = {
    "read-uncommitted": "transactions never overwrite each other in a cycle, and every value read was written",
    "read-committed": "reads return only values that were committed",
    "strong-session-read-committed": "read committed, respecting each process's order",
    "strong-read-committed": "read committed, respecting real-time order",
    MONOTONIC: "after a transaction has seen one write of another transaction, its later reads see all of them",
    "read-atomic": "a transaction that sees one write of another transaction sees all of them",
    "strong-session-read-atomic": "read atomic, and a transaction sees the earlier ones of its process",
    "causal": "strong session read atomic, and a transaction that sees T also sees everything that T saw",
    "snapshot-isolation": "a transaction reads one snapshot, and of two concurrent writers of a key one fails",
    "strong-session-snapshot-isolation": "snapshot isolation, and a snapshot has the earlier commits of its process",
    "strong-snapshot-isolation": "snapshot isolation, and a snapshot has all commits that returned before the call",
    REPEATABLE: "PL-2.99: serializable, except that phantoms are allowed",
    "serializable": "transactions appear to run one at a time, in any order",
    "strong-session-serializable": "serializable, respecting each process's order",
    STRICT: "serializable, respecting real-time order",
}
"""A one-line definition of each level."""

ALIASES: Final = {
    "strong-serializable": STRICT,
    "strict": STRICT,
    "pl-2.99": REPEATABLE,
    "snapshot": "snapshot-isolation",
    "session-serializable": "strong-session-serializable",
}

_AMBIGUOUS_LEVEL_ERROR: Final = (
    "repeatable read is ambiguous: use snapshot-isolation for PostgreSQL's level, or adya-repeatable-read for "
    "PL-2.99, which is serializable except for phantoms"
)


class UnknownLevelError(UsageError):
    """No isolation level has the given name."""


def level_named(name: str) -> str:
    """Normalize a level's name, ignoring case and separators. Raise UsageError if it is unknown or ambiguous."""
    level = "-".join(name.lower().replace("_", " ").replace("-", " ").split())
    level = ALIASES.get(level, level)
    if level == "repeatable-read":
        raise UsageError(_AMBIGUOUS_LEVEL_ERROR)
    if level not in IMPLIES:
        raise UnknownLevelError(f"unknown isolation level {name!r}: the levels are {', '.join(EVERY)}")
    return level


def display_name(level: str) -> str:
    """Return the level's display name."""
    return "repeatable read (PL-2.99)" if level == REPEATABLE else level.replace("-", " ")


def respects_sessions(level: str) -> bool:
    """Return whether the level respects process order."""
    return level.startswith("strong-") or level in ("causal", STRICT)


def respects_time(level: str) -> bool:
    """Return whether the level respects real-time order."""
    return level in ("strong-read-committed", "strong-snapshot-isolation", STRICT)


def without_time(level: str) -> str:
    """Return the level with real-time order weakened to session order."""
    if not respects_time(level):
        return level
    return "strong-session-serializable" if level == STRICT else level.replace("strong-", "strong-session-")


def weaker(level: str) -> frozenset[str]:
    """All levels that a level implies."""
    below = IMPLIES[level]
    return frozenset(below).union(*map(weaker, below))


def stronger(level: str) -> frozenset[str]:
    """All levels that imply a level."""
    return frozenset(each for each in EVERY if level in weaker(each))


def strongest(levels: Collection[str]) -> str | None:
    """The last of them in the order of EVERY; None if there is none."""
    return max(levels, key=EVERY.index, default=None)


def weakest(levels: Collection[str]) -> str | None:
    """The first of them in the order of EVERY; None if there is none."""
    return min(levels, key=EVERY.index, default=None)
