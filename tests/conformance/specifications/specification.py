"""The form of an atomic implementation, and building blocks for its random requests."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

ACK = "<ack>"
"""The output of an update without a result. A recorder replaces it with its own convention, such as null or 1."""


class Call(NamedTuple):
    """One operation. `id` is unique within a history, and `start` and `end` are times."""

    id: int
    process: int
    f: str
    key: Any = None
    input: Any = None
    output: Any = None
    outcome: str = "ok"
    start: int = 0
    end: int = 0


@dataclass(frozen=True)
class Specification:
    """A state machine with immutable states, and the requests to send to it. A request is a pair (f, input).

    Attributes:
        apply: Maps (state, call) to (output, next state), or to None if it rejects the call.
        draw: Maps (client, state) to a random request. The client has `random`, `process` and `new_value()`.
        final: The requests that read the whole state.
        write: Maps a value to the request that stores it.
        has_keys: Whether requests have keys.
        shares_state: Whether all keys share one state. Otherwise each key is a separate object.
        has_opaque_values: Whether values are only stored and compared, so that they can be renamed.
        keeps_process: Whether a client keeps its process number after a timeout, as the holder of a lock must.
    """

    name: str
    initial: Any
    apply: Callable
    draw: Callable
    final: tuple = ()
    write: Callable | None = None
    has_keys: bool = True
    shares_state: bool = False
    has_opaque_values: bool = True
    keeps_process: bool = False

    def object_of(self, key):
        return None if self.shares_state else key

    def variant(self, name, **changes):
        return replace(self, name=name, **changes)


def one_of(inputs):
    """Return a `draw` function, from a dictionary that has an input generator for each operation name."""

    def draw(client, state):
        f = client.random.choice(list(inputs))
        return f, inputs[f](client, state)

    return draw


def no_input(client, state):
    return None


def new_value(client, state):
    return client.new_value()


def small_number(client, state):
    return client.random.randrange(3)


def written_with(f):
    return lambda value: (f, value)


def read_at_each_server(specification):
    """Convergence is checked with final reads whose input names a server."""
    return replace(specification, final=(("read", "s1"), ("read", "s2")))


def same(a, b):
    """Compare types too, because 0 == False in Python."""
    return repr(a) == repr(b)
