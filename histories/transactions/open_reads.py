"""Wrappers for values that do not identify a single write: a key's absence, and values written more than once."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from msgspec import Struct

from ..operation import Value

INITIAL: Final = -1
"""The pseudo-transaction that wrote a key's initial value."""


class Numbered(Struct, frozen=True):
    """A written value, with a number that distinguishes it from equal ones. A delete writes None."""

    value: Value
    number: int


@dataclass(frozen=True, eq=False)
class AmbiguousRead:
    """The result of a read that several writes would explain, such as a key that is absent and was deleted twice."""

    value: Value
    """The value that was read; None if the key was absent, or if a scan left it out."""
    writers: Mapping[int, Value]
    """The transactions whose last write of the key explains the read, each with that write. INITIAL may be one."""
    is_internal: bool = False
    """Whether the read contradicts a write or another read in the same transaction."""
    exists: bool = False
    """Whether the read found a row without showing its value, as an update does."""


class Impossible(Struct, frozen=True):
    """A result that no write explains. It is reported as "T1 `verb` key 5 `rest`"."""

    anomaly: str
    verb: str
    rest: str


def recorded(value: object) -> Value:
    """Unwrap a value to its recorded form."""
    return value.value if isinstance(value, Numbered | AmbiguousRead) else value  # type: ignore[return-value]
