"""The effects of transactions, as pure functions of the values that they read.

A transaction's keys are known in advance (UW dslabs, lab 4, part 3: read and write sets).

- `multi_get` (keys): returns their values.
- `multi_put` ((key, value), …): sets them.
- `swap` (key, key): exchanges their values, and returns the new values.
- `read_write`, `read_append` (keys to read and (key, value) to write, in any order): returns the key's value after each
  step. A list is stored as a string, with a space before each element.
"""

from collections.abc import Mapping

from ..key_value import Output
from ..replicated import Scalar
from ..sharded.configuration import shard_of

type Pairs = tuple[tuple[str, Scalar], ...]
"""Keys with their values."""

type Argument = tuple[str | tuple[str, Scalar], ...]
"""Keys, or keys with values."""

FUNCTIONS = frozenset({"multi_get", "multi_put", "swap"})

MISSING = ""
"""The value of a key that nothing was written to."""


def keys_of(argument: Argument) -> tuple[str, ...]:
    """Return a transaction's distinct keys, sorted. The owner of the first is the coordinator."""
    return tuple(sorted({part if isinstance(part, str) else part[0] for part in argument}))


def home_of(argument: Argument) -> int:
    """The shard of the first key. The transaction's reply is in its duplicate table."""
    return shard_of(keys_of(argument)[0])


def effect(f: str, argument: Argument, values: Mapping[str, Scalar]) -> tuple[Output, dict[str, Scalar]]:
    """Return a transaction's output and writes, given the values of all its keys."""
    if f == "multi_put":
        return None, {part[0]: part[1] for part in argument if not isinstance(part, str)}
    if f in ("read_write", "read_append"):
        return _steps(argument, values, appends=f == "read_append")
    keys = [part for part in argument if isinstance(part, str)]
    if f == "multi_get":
        return tuple(values[key] for key in keys), {}
    first, second = keys
    return (values[second], values[first]), {first: values[second], second: values[first]}


def _steps(argument: Argument, values: Mapping[str, Scalar], *, appends: bool) -> tuple[Output, dict[str, Scalar]]:
    outputs, writes = [], dict[str, Scalar]()
    for part in argument:
        key = part if isinstance(part, str) else part[0]
        if not isinstance(part, str):
            writes[key] = f"{writes.get(key, values[key])} {part[1]}" if appends else part[1]
        outputs.append(writes.get(key, values[key]))
    return tuple(outputs), writes
