"""An uncaught error of a server that does not count, with the reason."""

from typing import Final, Literal

import msgspec

type IgnoreReason = Literal[
    "connection", "disk", "shutdown", "routine-exit", "ambiguous", "framework", "maybe-handled", "client", "planner"
]
"""These are stored, so do not reword them."""

_EXPLANATIONS: Final[dict[IgnoreReason, str]] = {
    "connection": "a connection failed",
    "disk": "the disk was full or failing",
    "shutdown": "a shutdown interrupted it",
    "routine-exit": "the server was allowed to exit",
    "ambiguous": "a closed connection can cause it",
    "framework": "a framework caught it, and it is no programming error",
    "maybe-handled": "the server may have handled it",
    "client": "a client raised it",
    "planner": "a rule of an earlier release did not count it",
}


class IgnoredError(msgspec.Struct, frozen=True):
    """Equal errors of one server. `error` describes the first, as in `EOFError (store.py:42 in serve)`."""

    node: str
    reason: IgnoreReason
    error: str
    count: int = 1

    @property
    def explanation(self) -> str:
        return _EXPLANATIONS[self.reason]

    @property
    def sentence(self) -> str:
        times = f" {self.count:,} times" if self.count > 1 else ""
        return f"{self.node} logged {self.error}{times}; {self.explanation}"
