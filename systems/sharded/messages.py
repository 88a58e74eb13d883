"""The messages that clients, groups and the shard master send, and the intervals."""

from splitbrain.support.units import MILLISECOND

from ..key_value import Output, Snapshot
from ..node import Message
from ..replicated import Scalar
from .configuration import Argument, AsData

RETRY = 100 * MILLISECOND
"""How long a client waits for a response before it tries another server (nanoseconds)."""

MOVED = 20 * MILLISECOND
"""How long a client waits to retry after `NotServed`, while the shard may be in transit (nanoseconds)."""

TICK = 50 * MILLISECOND
"""How often a group's leader polls for the next configuration and resends outgoing shards (nanoseconds)."""

NEWEST = -1
"""A configuration number that selects the newest configuration."""


# Clients and groups, which also use Request, Reply and NotLeader from key_value.py


class NotServed(Message):
    """Rejects a request without executing it, because the group does not currently serve the key's shard."""

    number: int


# Clients and the shard master, which may also respond with NotLeader


class Order(Message):
    """A request to execute `f` (join, leave, move or query) at most once. `number` increases per client."""

    number: int
    f: str
    argument: Argument


class Done(Message):
    """The result of an `Order`."""

    number: int
    output: bool | AsData | None


# Any node and the shard master


class Ask(Message):
    """Requests a configuration by number, or NEWEST. The response is a `Configuration`, if it exists.

    Any master replica responds from local state. It may lag, but a numbered configuration never changes.
    """

    number: int


# Between groups


class Transfer(Message):
    """A shard's values and duplicate table, sent to its new owner in configuration `number`."""

    number: int
    shard: int
    items: tuple[tuple[Scalar, Scalar], ...]
    replies: tuple[tuple[str, int, Output], ...]

    @property
    def contents(self) -> Snapshot:
        """The shard as a store snapshot."""
        return self.items, self.replies


class Received(Message):
    """Confirms that the new owner has installed the shard that moved in configuration `number`."""

    number: int
    shard: int
