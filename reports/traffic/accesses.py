"""Finds the rows or keys that a request reads or writes, as far as its text shows them."""

import re
from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import dropwhile
from typing import Final

from splitbrain.support.loading import resolve

from .protocols.messages import Cell, Request, Row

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

    def conflicts_with(self, other: "Access") -> bool:
        """Return whether both accesses may touch the same row, and at least one is a write."""
        is_same = self.item == other.item and self._may_have(other.row) and other._may_have(self.row)
        return is_same and (self.writes or other.writes)

    def _may_have(self, row: Mapping[str | int, Set[Cell]]) -> bool:
        if 0 in self.row:
            return all(any(values & own_values for own_values in self.row.values()) for values in row.values())
        return all(self.row.get(column, values) & values for column, values in row.items())


@lru_cache(maxsize=10_000)
def accesses_of(request: Request | None) -> tuple[Access, ...]:
    """Return a request's accesses. HTTP requests and unparsable statements have none."""
    if request is None or request.language == "http":
        return ()
    if request.language == "redis":
        return tuple(_of_command(request.text, request.parameters))
    of_statement = resolve("splitbrain.reports.traffic.sql_accesses:accesses_of_statement")
    return tuple(of_statement(request.text, request.parameters))


def _of_command(name: str, arguments: Row) -> Iterator[Access]:
    if name in ("DEL", "UNLINK", "MGET", "EXISTS", "WATCH"):
        keys = arguments
    elif name.startswith("XREAD"):  # … STREAMS a b 0 0
        streams = tuple(dropwhile(lambda each: str(each).upper() != "STREAMS", arguments))[1:]
        keys = streams[: len(streams) // 2]
    elif name.startswith(("EVAL", "FCALL")):
        keys = arguments[2 : 2 + int(number)] if (number := "".join(map(str, arguments[1:2]))).isdecimal() else ()
    else:
        keys = arguments[::2] if name == "MSET" else arguments[: 2 if _TWO_KEYS.fullmatch(name) else 1]
    writes = name.startswith("ZREM") or not _READS.fullmatch(name)
    has_one_field = name in ("HGET", "HSET", "HINCRBY", "HDEL") and len(arguments) in (2, 3)
    for key in keys:
        yield Access(str(key), writes, {"field": {arguments[1]}} if has_one_field else {}, overwrites="SET" in name)
