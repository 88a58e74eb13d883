"""One execution of a query, with its constants, table and result.

`update t set v = 11 where id = 1` has the query `update t set v = ? where id = ?`, which refers to the constants 11 and
1 by index. `sql_steps.py` sets `response`, `table` and the later fields. In a row, None is an unknown value, and `NULL`
is SQL's null.
"""

from collections.abc import Iterator
from functools import lru_cache
from itertools import product

from msgspec import Struct

from splitbrain.errors import HistoryError

from ...operation import Value
from ..predicates import NULL, Predicate, literal_of, meets, parse
from .query import DEFAULT, Query, Term
from .responses import StatementResult
from .statement import Statement
from .table import Key, Row, Table


class Execution(Struct, gc=False):
    """A statement with its parts. `rows` is None unless the log has the rows of its result."""

    statement: Statement
    query: Query
    constants: list[Value]
    response: StatementResult = None  # type: ignore[assignment]
    table: Table = None  # type: ignore[assignment]
    rows: list[Row] | None = None
    only_key: Key | None = None
    """The key of a statement whose whole condition is `id = 1`."""

    def test(self, column: str, name: str = "value") -> str:
        """Return the condition on one column as a scan predicate, in which the column is called `name`."""
        template = self.query.where.tests.get(column)  # As in `{column} > {0}`.
        return template.format(*map(literal_of, self.constants), column=name) if template else ""

    def opaque(self) -> str:
        """The part of the condition that is not evaluated."""
        where = self.query.where
        # A constant part has one operand, as in `true`, or two, as in `1 = 1`.
        parts = ([self.constants[index] for index in indices] for indices in where.constant)
        is_true = all(left == (right[0] if right else True) for left, *right in parts)
        return where.opaque or ("" if is_true else "(false)")

    def listed_keys(self) -> list[Key] | None:
        """The keys in a condition such as `id in (1, 2) and v > 5`; None if it does not list them."""
        listed, constants = self.query.where.listed, self.constants
        if not all(map(listed.__contains__, self.table.key)):
            return None
        return [*dict.fromkeys(product(*([constants[index] for index in listed[name]] for name in self.table.key)))]

    def value_of(self, term: Term, column: str) -> Value:
        """Return the value that the statement writes to a column, or None if it is not a constant."""
        if type(term) is int:
            return self.constants[term]
        return self.table.defaults.get(column) if term is DEFAULT else None

    def assigned(self) -> Row:
        """Return the cells that an update writes, with None for values that are not constants."""
        return {name: self.value_of(term, name) for name, term in self.query.assigned.items()}

    def inserted(self) -> Iterator[Row]:
        """The rows of an insert, with None for the cells that neither it nor its result shows. Raises HistoryError."""
        table = self.table
        returned = self.rows or []
        names = self.query.insert_columns or table.columns
        by_key = {table.key_of(row): row for row in returned}
        for index, terms in enumerate(self.query.inserted):
            if len(terms) > len(names):
                raise HistoryError(f"this insert has {len(terms)} values for {len(names)} columns")
            row = {name: table.defaults.get(name) for name in table.columns}
            row |= {name: self.value_of(term, name) for name, term in zip(names, terms, strict=False)}
            if table.has_primary_key is not False:  # for a key, null lets the engine choose
                row |= {name: None for name in table.key if row[name] == NULL}
            if returned:
                key = table.key_of(row)
                # Match the rows of `returning` by key if all keys are known, and otherwise by position.
                returned_row = by_key.get(key, {}) if key and None not in by_key else returned[index % len(returned)]
                row |= {name: value for name, value in returned_row.items() if row[name] is None}
            yield row


def holds(test: str, value: Value) -> bool | None:
    """Whether a value passes the test of its column; None if that is not known, or if the value is not."""
    predicate = predicate_of(test)
    return None if predicate is None or (test and value is None) else meets(predicate.of_value, value)


@lru_cache(4096)
def predicate_of(text: str) -> Predicate | None:
    return parse(text)


def all_of(*tests: str) -> str:
    return " and ".join(filter(None, tests))
