"""Finds the rows or keys that a request reads or writes, as far as its text shows them."""

import re
from collections.abc import Iterator, Mapping, Set
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import count, dropwhile
from typing import Any, Final

import sqlglot
from sqlglot import exp

from .protocols.messages import Cell, Request, Row

_ON_ROWS: Final = re.compile(r"\s*(/\*.*?\*/\s*)?(SELECT|INSERT|UPDATE|DELETE|WITH)\b", re.IGNORECASE | re.DOTALL)
_READS: Final = re.compile(
    r"[HM]{,2}GET(ALL|RANGE|BIT)?|H?EXISTS|P?TTL|TYPE|.*(LEN|CARD|COUNT|SCAN|SCORE|RANK|MEMBERS?)|H?KEYS|HVALS|WATCH"
    r"|[LXZ](REV)?RANGE(BYLEX)?|LINDEX|LPOS|XPENDING|XREAD"
)
_TWO_KEYS: Final = re.compile(r"B?RPOPLPUSH|B?LMOVE|SMOVE|RENAME(NX)?|COPY")


@dataclass(frozen=True)
class Access:
    """A read or a write of a table or a key. `row` has the possible values of columns, such as `{"id": {"1"}}`.

    An insert without names of columns has them by their places. A write that `overwrites` ignores the old value.
    """

    item: str
    writes: bool
    row: Mapping[str | int, Set[Cell]] = field(default_factory=dict)
    overwrites: bool = False

    def conflicts_with(self, other: "Access") -> bool:
        """Whether they may concern the same row, and one of them writes."""
        is_same = self.item == other.item and self._may_have(other.row) and other._may_have(self.row)
        return is_same and (self.writes or other.writes)

    def _may_have(self, row: Mapping[str | int, Set[Cell]]) -> bool:
        if 0 in self.row:
            return all(any(values & own for own in self.row.values()) for values in row.values())
        return all(self.row.get(column, values) & values for column, values in row.items())


@lru_cache(maxsize=10_000)
def accesses_of(request: Request | None) -> tuple[Access, ...]:
    """Nothing for HTTP, and for a statement that cannot be parsed."""
    if request is None or request.language == "http":
        return ()
    if request.language == "redis":
        return tuple(_of_command(request.text, request.parameters))
    return tuple(_of_statement(request.text, request.parameters))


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


def _of_statement(sql: str, parameters: Row) -> Iterator[Access]:
    if (tree := _parsed(sql)) is None:
        return
    changes = {id(each.this.find(exp.Table)): each for each in tree.find_all(exp.Insert, exp.Update, exp.Delete)}
    for table in tree.find_all(exp.Table):
        change = changes.get(id(table))
        pairs = _inserted(change) if isinstance(change, exp.Insert) else _required(change or table.parent_select)
        known = {column: [_constant(node, parameters) for node in nodes] for column, nodes in pairs}
        row = {column: {*values} for column, values in known.items() if values and None not in values}
        assigned = [each.expression for each in change.expressions] if isinstance(change, exp.Update) else []
        overwrites = bool(assigned) and not any(each and each.find(exp.Column) for each in assigned)
        yield Access(table.name.lower(), change is not None, row, overwrites)


@lru_cache(maxsize=1_000)
def _parsed(sql: str) -> Any:
    """The tree, in which `$1` and the first `?` are the placeholder `:p1`. None if it is no statement on rows."""
    numbers = count(1)
    sql = re.sub(r"^\s*TABLE\b", "SELECT * FROM", sql, flags=re.IGNORECASE)
    sql = re.sub(r"('(?:[^']|'')*')|\$(\d+)|\?", lambda found: found[1] or f":p{found[2] or next(numbers)}", sql)
    for dialect in ("postgres", "mysql") if _ON_ROWS.match(sql) else ():
        with suppress(Exception):  # Odd text makes sqlglot raise more than its own errors.
            tree = sqlglot.parse_one(sql, read=dialect)
            return tree if all(each.this for each in tree.find_all(exp.Insert, exp.Update, exp.Delete)) else None
    return None


def _inserted(insert: exp.Insert) -> Iterator[tuple[str | int, Any]]:
    """The columns and values of a single new row."""
    rows = insert.expression.expressions if isinstance(insert.expression, exp.Values) else []
    if len(rows) == 1:
        names = [each.name.lower() for each in insert.this.expressions]
        values = [[each] for each in rows[0].expressions]
        yield from zip(names, values, strict=False) if names else enumerate(values)


def _required(statement: Any) -> Iterator[tuple[str | int, Any]]:
    """The columns and values of the conditions `column = value` and `column IN (…)` that all its rows meet."""
    where = statement and statement.args.get("where")
    if where and where.this:
        whole = where.this.unnest()
        for each in whole.flatten() if isinstance(whole, exp.And) else [whole]:
            if isinstance(each, exp.EQ | exp.In) and isinstance(each.this, exp.Column):
                yield each.this.name.lower(), [each.expression] if isinstance(each, exp.EQ) else each.expressions


def _constant(node: Any, parameters: Row) -> Cell:
    node = node.this if isinstance(node, exp.Cast) else node
    if isinstance(node, exp.Placeholder):
        return {f"p{place}": value for place, value in enumerate(parameters, 1)}.get(node.name)
    return node.name if isinstance(node, exp.Literal) else None
