"""The consistency levels for single operations. checker.py checks them."""

from typing import Final

LINEARIZABLE: Final = "linearizable"
SESSIONS: Final = "session-guarantees"

MEANINGS: Final = {
    "read-your-writes": "a process never reads a value older than its own last write to the key",
    "monotonic-reads": "a process never reads a value older than one it has already read from the key",
    "monotonic-writes": "the writes of a process become visible in the order it issued them",
    "writes-follow-reads": "a process that sees a write also sees everything the writer had read",
    SESSIONS: "all four guarantees together",
    "causal": "no read misses a write that causally precedes it",
    "sequential": "all operations fit one total order that respects each process's order",
    LINEARIZABLE: "sequential, and the order respects real time",
}
"""A one-line definition of each level."""

ALIASES: Final = {
    "session": SESSIONS,
    "sessions": SESSIONS,
    "causal-consistency": "causal",
    "sequential-consistency": "sequential",
    "linearizability": LINEARIZABLE,
}
