"""Parsed SQL statements.

A query refers to each constant by its index in `Execution.constants`. Statements that differ only in their constants
therefore share one query.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from msgspec import Struct

from ...operation import Value
from ..predicates import NULL

SELECT: Final = "select"
INSERT: Final = "insert"
UPDATE: Final = "update"

STAR: Final = "*"
NULL_INDEX: Final = -1
"""The index of null, which is appended to every statement's constants."""


class Formula(Struct, frozen=True):
    """`v + 1`: a column, alone or with an operator and the index of a constant. In `1 - v`, the column `is_second`."""

    column: str
    operator: str = "+"
    operand: int | None = None
    is_second: bool = False

    def linear_function(self, constants: list[Value]) -> LinearFunction | None:
        """Return the formula as a linear function, or None if its constant is not a number."""
        operand: Any = 0 if self.operand is None else constants[self.operand]
        if type(operand) not in (int, float):
            return None
        if self.operator == "-":
            return LinearFunction(-1, operand) if self.is_second else LinearFunction(1, -operand)
        return LinearFunction(operand, 0) if self.operator == "*" else LinearFunction(1, operand)


class LinearFunction(Struct, frozen=True):
    """The function `factor * old + term`."""

    factor: int | float = 1
    term: int | float = 0

    def apply(self, old: Any) -> Value:
        """Compute the new value, or return None if that is impossible.

        Rounds to 9 digits, to match decimal arithmetic.
        """
        if old == NULL or self == LinearFunction():
            return old  # type: ignore[no-any-return]
        if type(old) not in (int, float):
            return None
        new: float = round(self.factor * old + self.term, 9)
        return int(new) if new % 1 == 0 else new

    def invert(self, new: Any) -> Value:
        """Invert the function. Return None if the old value is uncertain, as it is with floats."""
        if new == NULL or self == LinearFunction():
            return new  # type: ignore[no-any-return]
        if {type(new), type(self.factor), type(self.term)} != {int} or not self.factor:
            return None
        old, rest = divmod(new - self.term, self.factor)
        return None if rest else old


class Opaque(Struct, frozen=True):
    """An expression that is not evaluated, such as `now()`. It may depend on the row, as `v * v` does."""

    text: str
    reads_row: bool = False


DEFAULT: Final = Opaque("default")

type Term = int | Formula | Opaque
"""The expression that a statement writes to a column. An integer is the index of a constant."""


@dataclass(frozen=True, eq=False)
class Where:
    """A condition: all `tests` must hold, and the `opaque` rest too, which is not evaluated."""

    tests: Mapping[str, str] = field(default_factory=dict)
    """For each column, a predicate such as `{column} > {0} and {column} <> {1}`."""
    listed: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    """The constants of each column whose only test is `=` or `in`."""
    compared: Mapping[int, str] = field(default_factory=dict)
    """The column with which each constant is compared."""
    opaque: str = ""
    constant: tuple[tuple[int, ...], ...] = ()
    """The constants of each part such as `true` or `1 = 1`."""

    def key_indices(self, key: tuple[str, ...]) -> list[int] | None:
        """Return the indices of the key's constants if the whole condition is one equality per key column, or None."""
        per_column = [self.listed.get(name, ()) for name in key]
        is_key_lookup = self.tests.keys() == {*key} and all(len(indices) == 1 for indices in per_column)
        return (
            [indices[0] for indices in per_column] if is_key_lookup and not self.opaque and not self.constant else None
        )


@dataclass(frozen=True, eq=False)
class Query:
    """The shape of a statement that reads or changes the rows of one table."""

    verb: str  # `select`, `insert`, `update` or `delete`.
    table: str
    where: Where = field(default_factory=Where)
    assigned: Mapping[str, Term] = field(default_factory=dict)  # The `set` clause of an update.
    insert_columns: tuple[str, ...] = ()
    """The columns that an insert lists."""
    inserted: tuple[tuple[Term, ...], ...] = ()  # The rows after `values`.
    result_columns: tuple[str, ...] = ()
    """The columns of the result, or `STAR` alone. The name of a constant, as in `select 1`, is empty."""
    labels: tuple[str, ...] = ()
    """The names that the result gives to these columns."""
    is_count: bool = False  # Whether it selects `count(*)`.
    order: str = ""  # The first column of `order by`.
    descends: bool = False
    limit: int | None = None  # Like `offset`, the index of a constant and not its value.
    offset: int | None = None
    negated: tuple[int, ...] = ()
    """The indices of the constants with a unary minus."""

    @property
    def names(self) -> list[str]:
        """All columns that the statement names."""
        sources = (term.column for term in self.assigned.values() if isinstance(term, Formula))
        columns = (*self.insert_columns, *self.result_columns, *self.where.tests, *self.assigned, *sources)
        return [name for name in dict.fromkeys(columns) if name not in ("", STAR)]


@dataclass(frozen=True)
class Definition:
    """A parsed `create table`."""

    table: str
    columns: tuple[str, ...]
    key: tuple[str, ...]
    """The primary key, or else the first unique one. It is empty if there is neither."""
    defaults: Mapping[str, Value]
    """The value of each column that an insert leaves out, if it is a constant."""
    generated: frozenset[str]
    """The columns that the engine computes or updates automatically."""
    cascades_from: frozenset[str]
    """The tables whose deletes change this one, as with `on delete cascade`."""
    types: Mapping[str, str]
    """The kind of each declared type: see `column_types.py`."""
    has_second_key: bool
    """Whether there is a unique constraint other than the key."""
    spelling: str
    """The table name in its original case."""
