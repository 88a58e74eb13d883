"""The one table of a log in SQL: the names of its two columns, and the types of their values."""

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import HistoryError

from ...operation import Value
from ..predicates import KEYS, VALUES
from .sql import INSERT, Query

KEY: Final = "key"
VALUE: Final = "value"

Row = tuple[Value, Value]

_TRUTHS: Final = {"t": 1, "true": 1, "f": 0, "false": 0}


class Plan(Struct, frozen=True):
    """A query with `key` and `value` for the names of columns, and with `{}` for each constant."""

    where: str
    new: str
    columns: tuple[str | None, ...]
    """For each constant of `new` and then of `where`, the column that it is assigned to or compared with."""
    is_by_key: bool
    """Whether the condition is just `key = constant`."""


class Table:
    """The table of a log. The names of its columns come from `create table`, and from statements that list them."""

    def __init__(self) -> None:
        self.name = ""
        self.columns = dict.fromkeys(KEYS, KEY) | dict.fromkeys(VALUES, VALUE)
        self.has_primary_key: bool | None = None
        """Whether the first column is the primary key; None if the log does not create the table."""

    def learn(self, query: Query) -> None:
        """Note the names in a query. Raises HistoryError if they do not fit the earlier ones."""
        self.name = self.name or query.table
        for column, name in ((KEY, query.key), *((VALUE, each) for each in query.values)):
            if name and self.columns.setdefault(name, column) != column:
                raise HistoryError(f"{name} stands in the place of the {column}: list the key, then the value")
        names = self.columns.keys() - {*KEYS, *VALUES}
        if self.name != query.table or len({self.columns[name] for name in names}) < len(names):
            raise HistoryError("SQL is read for one table of two columns: record reads and writes with key and value")

    def create(self, columns: Sequence[str], primary: Sequence[str]) -> None:
        """Note the columns of `create table`. Raises HistoryError if the primary key is not the first of two."""
        if len(columns) == 2:
            if primary and primary != columns[:1]:
                raise HistoryError("the primary key must be the first column alone: record reads and writes instead")
            self.columns |= {columns[0]: KEY, columns[1]: VALUE}
            self.has_primary_key = bool(primary)

    def plan(self, query: Query) -> Plan:
        """The plan of a query, once all names are known."""
        where, new = (
            re.sub(r"\w+", lambda name: self.columns.get(name[0], name[0]), t) for t in (query.where, query.new)
        )
        columns: list[str | None] = [VALUE] * new.count("?")
        column = None
        for token in re.findall(r"% ?\?|\?|\bkey\b|\bvalue\b", where):
            column = token if token in (KEY, VALUE) else column
            columns += [column] if token == "?" else [None] if token[0] == "%" else []
        is_by_key = query.verb != INSERT and re.fullmatch(r"key ?= ?\?", where) is not None
        return Plan(_template(where), _template(new), tuple(columns), is_by_key)

    def rows(self, result: Any, key: Value, width: int) -> tuple[Row, ...]:
        """The rows in a result as pairs. `key` is that of a statement about one row. Raises HistoryError.

        A driver gives a list of rows, one row, or one value. A row is a list, or an object with the names of columns.
        """
        if result is None:
            return ()
        if isinstance(result, dict):
            result = [result] if self.columns.keys() & {str(name).lower() for name in result} else [*result.items()]
        elif not isinstance(result, list | tuple):
            may_be_other = type(result) is str or result in (0, 1)  # a printed row, or a count
            result = [[]] if width == 2 and may_be_other else [[result]]
        elif result and not isinstance(result[0], list | tuple | dict):
            result = [result] if width == 2 else [[each] for each in result]
        if {*map(type, result)} <= {list, tuple} and {*map(len, result)} <= {2}:
            return tuple(map(tuple, result))
        return tuple(self._row(row, key) for row in result)

    def is_ordered(self, rows: Sequence[Row], query: Query) -> bool:
        """Whether the rows obey the query's `order by`. Texts may be sorted as such, without case, or as numbers."""
        places = {KEY: (0,), VALUE: (1,)}.get(self.columns.get(query.order, ""), (0, 1))
        columns = ([row[place] for row in (rows[::-1] if query.descends else rows)] for place in places)
        return any(map(_ascends, columns))

    def _row(self, row: Any, key: Value) -> Row:
        cells: dict[str | None, Any] = {}
        if isinstance(row, dict):
            cells = {self.columns.get(str(name).lower()): cell for name, cell in row.items()}
            if len(row) == 2 and None in cells and len(cells) == 2:  # one name tells both
                cells[VALUE if KEY in cells else KEY] = cells.pop(None)
        elif isinstance(row, list | tuple) and len(row) in (1, 2):
            cells = dict(zip((VALUE, KEY), reversed(row), strict=False))
        cells.setdefault(KEY, key)
        if cells[KEY] is None or VALUE not in cells:
            advice = "for a word that stands for no rows, say --answers WORD=null"
            raise HistoryError(f"the result must be rows of key and value, such as [[1, 10], [2, 20]]; {advice}")
        return cells[KEY], cells[VALUE]


def one_type(values: Iterable[Value]) -> Callable[[Value], Value]:
    """The function that gives the values of one column one type.

    A column has one type, but SQL compares '1' and 1.0 with 1, and some drivers give every value as a text.
    """
    types = {*map(type, values)}
    if len(types) == 1 and float not in types:
        return lambda value: value
    return (lambda value: as_number(_TRUTHS.get(str(value).lower(), value))) if bool in types else as_number


def as_number(value: Value) -> Value:
    """The number that a text spells, and an integer if it is whole. Any other value stays."""
    if isinstance(value, str) and re.fullmatch(r"-?(?:0|[1-9][0-9]{0,39})(?:\.[0-9]{1,40})?", value):
        whole, _, fraction = value.partition(".")
        return float(value) if fraction.strip("0") else int(whole)
    return int(value) if isinstance(value, float) and value.is_integer() else value


def _ascends(cells: Sequence[Any]) -> bool:
    forms: list[Sequence[Any]] = [[*map(as_number, cells)]]
    if str in map(type, cells):
        forms += [[*map(str, cells)], [str(each).casefold() for each in cells]]
    comparable = (form for form in forms if len({type(each) is str for each in form}) == 1)
    return any(form == sorted(form) for form in comparable)


def _template(text: str) -> str:
    return text.replace("{", "{{").replace("}", "}}").replace("?", "{}")
