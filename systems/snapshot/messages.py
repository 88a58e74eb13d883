"""The messages between clients and nodes."""

from ..node import Message


class Tokens(Message):
    """Transfers tokens to the receiver."""

    amount: int


class Snapshot(Message):
    """A snapshot ID: the client and its request number."""

    client: str
    number: int


class Marker(Message):
    """Separates a channel's messages from before and after the snapshot. Nodes send their parts to `collector`."""

    snapshot: Snapshot
    collector: str


class Begin(Message):
    """Take a snapshot. `number` grows with every operation of a client."""

    number: int


class Part(Message):
    """One node's part of a snapshot: its tokens, its message counts per channel, and the tokens in flight to it."""

    snapshot: Snapshot
    node: str
    tokens: int
    sent: tuple[tuple[str, int], ...]
    received: tuple[tuple[str, int], ...]
    channels: tuple[tuple[str, tuple[int, ...]], ...]


class Picture(Message):
    """A complete snapshot, with the parts of all nodes."""

    number: int
    parts: tuple[Part, ...]
