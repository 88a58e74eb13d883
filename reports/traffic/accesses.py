"""Finds the rows or keys that a request reads or writes, as far as its text shows them."""

import re
from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import dropwhile
from typing import Final

from .protocols.messages import Cell, Request, Row
lazy from .sql_accesses import accesses_of_statement

# The Redis commands that only read, and below, those whose first two arguments are keys.
_READS: Final = re.compile(
    r"[HM]{,2}GET(ALL|RANGE|BIT)?|H?EXISTS|P?TTL|TYPE|.*(LEN|CARD|COUNT|SCAN|SCORE|RANK|MEMBERS?)|H?KEYS|HVALS|WATCH"
    r"|[LXZ](REV)?RANGE(BYLEX)?|LINDEX|LPOS|XPENDING|XREAD"
)
_TWO_KEYS: Final = re.compile(r"B?RPOPLPUSH|B?LMOVE|SMOVE|RENAME(NX)?|COPY")


@dataclass(frozen=True)
class Access:
    """A read or a write of a table or a key. `row` has the possible values of columns, such as `{"id": {"1"}}`.

    An insert without column names uses column indices instead. A write that `overwrites` ignores the old value.
    """

    item: str
    writes: bool
    row: Mapping[str | int, Set[Cell]] = field(default_factory=dict)
    overwrites: bool = False

    def conflicts_with(self, other: Access) -> bool:
        """Return whether both accesses may touch the same row, and at least one is a write."""
        is_same = self.item == other.item and self._may_have(other.row) and other._may_have(self.row)
        return is_same and (self.writes or other.writes)

    def _may_have(self, row: Mapping[str | int, Set[Cell]]) -> bool:
        if 0 in self.row:  # The columns are unnamed, so a value may be in any of them.
            return all(any(values & own_values for own_values in self.row.values()) for values in row.values())
        return all(self.row.get(column, values) & values for column, values in row.items())


@lru_cache(maxsize=10_000)
def accesses_of(request: Request | None) -> tuple[Access, ...]:
    """Return a request's accesses. HTTP requests and unparsable statements have none."""
    if request is None or request.language == "http":
        return ()
    if request.language == "redis":
        return tuple(_redis_accesses(request.text, request.parameters))
    return tuple(accesses_of_statement(request.text, request.parameters))


def _redis_accesses(name: str, arguments: Row) -> Iterator[Access]:
    writes = name.startswith("ZREM") or not _READS.fullmatch(name)  # ZREMRANGEBYSCORE would match `.*SCORE`.
    has_one_field = name in ("HGET", "HSET", "HINCRBY", "HDEL") and len(arguments) in (2, 3)
    for key in _redis_keys(name, arguments):
        yield Access(str(key), writes, {"field": {arguments[1]}} if has_one_field else {}, overwrites="SET" in name)


def _redis_keys(name: str, arguments: Row) -> Row:
    if name in ("DEL", "UNLINK", "MGET", "EXISTS", "WATCH"):
        return arguments
    if name.startswith("XREAD"):  # … STREAMS a b 0 0
        keys_and_ids = tuple(dropwhile(lambda argument: str(argument).upper() != "STREAMS", arguments))[1:]
        return keys_and_ids[: len(keys_and_ids) // 2]
    if name.startswith(("EVAL", "FCALL")):  # script 2 a b …
        key_count = str(arguments[1]) if len(arguments) > 1 else ""
        return arguments[2 : 2 + int(key_count)] if key_count.isdecimal() else ()
    if name == "MSET":
        return arguments[::2]
    return arguments[:2] if _TWO_KEYS.fullmatch(name) else arguments[:1]
