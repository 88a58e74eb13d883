"""The names of the levels of consistency for single operations. Their checker is in checker.py."""

from typing import Final

LINEARIZABLE: Final = "linearizable"
SESSIONS: Final = "session-guarantees"

MEANINGS: Final = {
    "read-your-writes": "a process never reads an older value of a key than it wrote",
    "monotonic-reads": "a process never reads an older value of a key than it has read",
    "monotonic-writes": "others see the writes of a process in their order",
    "writes-follow-reads": "who sees a write also sees what its process had read before",
    SESSIONS: "all four guarantees together",
    "causal": "no read misses a write that comes causally before it",
    "sequential": "all operations fit one order that keeps the order of each process",
    LINEARIZABLE: "sequential, in the order of real time",
}
"""The promise of each level, in a line."""

WITHOUT_TIMES: Final = MEANINGS.keys() - {LINEARIZABLE}
"""The levels for which real time does not count."""

ALIASES: Final = {
    "session": SESSIONS,
    "sessions": SESSIONS,
    "causal-consistency": "causal",
    "sequential-consistency": "sequential",
    "linearizability": LINEARIZABLE,
}
"""Other names."""
