"""Finds the rows that a SQL statement reads or writes. It is loaded only for SQL, because sqlglot is slow to import."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from itertools import count
from typing import Any, Final

import sqlglot
from sqlglot import exp

from .accesses import Access
from .protocols.messages import Cell, Row

_ON_ROWS: Final = re.compile(r"\s*(/\*.*?\*/\s*)?(SELECT|INSERT|UPDATE|DELETE|WITH)\b", re.IGNORECASE | re.DOTALL)


def accesses_of_statement(sql: str, parameters: Row) -> Iterator[Access]:
    """Yield an access per table. `UPDATE stock SET n = 4 WHERE id = 7` overwrites the row `{"id": {"7"}}`."""
    if (tree := _parsed(sql)) is None:
        return
    # Each write, by its target table. In sqlglot, `this` is a node's main operand.
    changes = {id(node.this.find(exp.Table)): node for node in tree.find_all(exp.Insert, exp.Update, exp.Delete)}
    placeholders = {f"p{number}": value for number, value in enumerate(parameters, 1)}
    for table in tree.find_all(exp.Table):
        change = changes.get(id(table))
        pairs = _inserted(change) if isinstance(change, exp.Insert) else _required(change or table.parent_select)
        known = {column: [_constant(node, placeholders) for node in nodes] for column, nodes in pairs}
        row = {column: {*values} for column, values in known.items() if values and None not in values}
        assigned = [node.expression for node in change.expressions] if isinstance(change, exp.Update) else []
        # `SET n = 4` overwrites the old value, but `SET n = n - 1` does not.
        overwrites = bool(assigned) and not any(node and node.find(exp.Column) for node in assigned)
        yield Access(table.name.lower(), change is not None, row, overwrites)


@lru_cache(maxsize=1_000)
def _parsed(sql: str) -> Any:
    """Parse a statement, rewriting `$1` and the first `?` as `:p1`. Return None unless it is valid DML or a query."""
    numbers = count(1)
    sql = re.sub(r"^\s*TABLE\b", "SELECT * FROM", sql, flags=re.IGNORECASE)
    sql = re.sub(r"('(?:[^']|'')*')|\$(\d+)|\?", lambda match: match[1] or f":p{match[2] or next(numbers)}", sql)
    if not _ON_ROWS.match(sql):
        return None
    for dialect in ("postgres", "mysql"):
        with suppress(Exception):  # On unusual input, sqlglot also raises built-in exceptions.
            tree = sqlglot.parse_one(sql, read=dialect)
            return tree if all(node.this for node in tree.find_all(exp.Insert, exp.Update, exp.Delete)) else None
    return None


def _inserted(insert: exp.Insert) -> Iterator[tuple[str | int, Any]]:
    """Yield the columns and values of a single-row insert."""
    rows = insert.expression.expressions if isinstance(insert.expression, exp.Values) else []
    if len(rows) == 1:
        names = [node.name.lower() for node in insert.this.expressions]
        values = [[node] for node in rows[0].expressions]
        yield from zip(names, values, strict=False) if names else enumerate(values)


def _required(statement: Any) -> Iterator[tuple[str | int, Any]]:
    """Yield the column and values of each `column = value` and `column IN (…)` that every matching row satisfies."""
    where = statement and statement.args.get("where")
    if where and where.this:
        whole = where.this.unnest()
        conditions = whole.flatten() if isinstance(whole, exp.And) else [whole]
        for term in conditions:
            if isinstance(term, exp.EQ | exp.In) and isinstance(term.this, exp.Column):
                yield term.this.name.lower(), [term.expression] if isinstance(term, exp.EQ) else term.expressions


def _constant(node: Any, placeholders: Mapping[str, Cell]) -> Cell:
    """Return the value of a literal or a placeholder, or None if it is unknown."""
    node = node.this if isinstance(node, exp.Cast) else node
    if isinstance(node, exp.Placeholder):
        return placeholders.get(node.name)
    return node.name if isinstance(node, exp.Literal) else None
