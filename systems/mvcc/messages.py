"""The messages between clients and the server."""

from ..node import Message

type Content = int | tuple[int, ...] | None
"""The value of a register, or the elements of a list."""
type Write = tuple[str, int, int]
"""The name of a step that writes, a key, and a value."""
type Rows = tuple[tuple[int, Content], ...]
"""Keys with their contents."""


class Read(Message):
    """Read a key as it was after `snapshot` commits; None for the latest state."""

    transaction: int
    step: int
    key: int
    snapshot: int | None


class Found(Message):
    """The content of the key after `snapshot` commits."""

    transaction: int
    step: int
    content: Content
    snapshot: int


class Scan(Message):
    """Read the keys in the range [low, high), like `Read`."""

    transaction: int
    step: int
    low: int
    high: int
    snapshot: int | None


class Scanned(Message):
    """The keys of the range that existed after `snapshot` commits."""

    transaction: int
    step: int
    rows: Rows
    snapshot: int


class Commit(Message):
    """Apply the writes, unless one of the `guarded` keys has changed since the snapshot."""

    transaction: int
    snapshot: int
    guarded: tuple[int, ...]
    writes: tuple[Write, ...]


class Decided(Message):
    """The response to a `Commit`."""

    transaction: int
    committed: bool


def applied(content: Content, write: Write) -> Content:
    """The content of a key after a write."""
    f, _, value = write
    if f != "append":
        return None if f == "delete" else value
    return (*content, value) if isinstance(content, tuple) else (value,)
