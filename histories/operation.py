"""One operation: a request by one process, from its invocation to its completion."""

from typing import Final, Literal

import msgspec

type Value = bool | int | float | str | tuple[Value, ...] | None
"""The type of keys, inputs and outputs. JSON lists become tuples, so that every value is hashable."""

Outcome = Literal["ok", "fail", "info"]
"""`ok`: completed. `fail`: definitely did not take effect. `info`: may take effect at any time, or never."""


BY_KEY: Final = "#by-key"
"""Marks per-key initial values: `(BY_KEY, (("x", 5), ("y", 6)))`."""


def is_lock_operation(f: str) -> bool:
    """Return whether `f` acquires or releases a lock.

    A lock's holder is identified by its process, so the process keeps its number after an unknown outcome. For other
    operations, the client continues as a new process.
    """
    return f.lower().replace("_", "").replace("-", "") in _LOCKS


ACQUIRES: Final = "lock trylock tryacquire getlock acquirelock takelock obtain"
RELEASES: Final = "unlock releaselock droplock relinquish"
"""Other names of lock operations, in lowercase and without separators."""

_LOCKS: Final = frozenset(("acquire", "release", *ACQUIRES.split(), *RELEASES.split()))


class Operation(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One operation of a history.

    `call` and `return_` are positions in the order of the history's events: operation a precedes b in real time if and
    only if `a.return_ is not None and a.return_ < b.call`. `return_` is None when the outcome is unknown, even if a
    completion saying so was recorded. `invoked` and `completed` are times in nanoseconds on the run's clock, for
    display only.
    """

    index: int = 0
    """Position among the operations of the history, in the order of their invocations."""
    process: int
    f: str
    key: Value = None
    input: Value = None
    output: Value = None
    outcome: Outcome = "info"
    call: int
    return_: int | None = None
    invoked: int = 0
    completed: int | None = None
    node: str | None = None
    """The server or client node that the operation was sent through, where one is known."""
    error: str | None = None

    def precedes(self, other: Operation) -> bool:
        """Whether this operation had returned before `other` was called."""
        return self.return_ is not None and self.return_ < other.call
