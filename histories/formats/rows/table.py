"""Records as a table: a column for each field, nested ones too.

`raw` has the cells as parsed, and `column` converts them to hashable history values. An *excerpt* is a subclass that
holds only a sample of a large file (`sampled/excerpt.py`).
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import chain
from typing import Any, Final, cast

from splitbrain.errors import HistoryError
from splitbrain.support.time_limit import check_deadline, with_deadline_checks

from ...value import SCALARS
from ..parsers.forms import value_of
from ..parsers.lines import Source
from ..vocabulary import is_blank

_MAX_NESTED_FIELDS: Final = 60
_MAX_NESTING_DEPTH: Final = 6
"""A map with more keys than this, or nested more deeply, is a value and is not split into columns."""


class Table:
    """The records of a file. `raw` has a column for each field, under a name such as `args.value`."""

    def __init__(self, source: Source, records: Iterable[dict[str, Any]], format: str = "records") -> None:
        self.source = source
        self.format = format
        numbered = [(record, source.number) for record in with_deadline_checks(records)]
        self.lines = [line for _, line in numbered]
        self.raw: dict[str, list[Any]] = {}
        self.types: dict[str, set[type]] = {}  # The types in each column, except that of null.
        self._cache: dict[str, Any] = {}
        self._add_columns("", [record for record, _ in numbered])

    def _add_columns(self, prefix: str, records: Sequence[dict[str, Any]]) -> None:
        names = dict.fromkeys(chain.from_iterable(records))
        if not prefix or (len(names) <= _MAX_NESTED_FIELDS and prefix.count(".") < _MAX_NESTING_DEPTH):
            for name in names:
                field = f"{prefix}{value_of(name)}"
                column = self.raw[field] = [record.get(name) for record in records]
                self.types[field] = {*map(type, column)} - {type(None)}
                if dict in self.types[field]:
                    self._add_columns(f"{field}.", [cell if type(cell) is dict else {} for cell in column])

    def __contains__(self, field: str) -> bool:
        outer, _, index = field.rpartition(".")
        return field in self.raw or (index.isdecimal() and outer in self.raw)

    def column(self, field: str, used: Collection[str] = ()) -> list[Any]:
        """Return a field's values. `args.0` is a list's first element. A map is null if one of its fields is `used`."""
        check_deadline(len(self.lines))
        if field not in self.raw:
            outer, _, index = field.rpartition(".")
            lists = (cell if type(cell) is tuple else (cell,) for cell in self.column(outer))
            return [items[int(index)] if int(index) < len(items) else None for items in lists]
        column = self.raw[field]
        if self.types[field] <= (SCALARS | {tuple} if self.format.startswith("jepsen") else SCALARS):  # values already
            return column
        # If `args.key` is used, `{"key": "x"}` in `args` only holds fields, and is not itself a value.
        if inner := {name[len(field) + 1 :].partition(".")[0] for name in used if name.startswith(f"{field}.")}:
            parts = (type(cell) is dict and (not cell or inner & {str(value_of(n)) for n in cell}) for cell in column)
            return [None if is_part else value_of(cell) for cell, is_part in zip(column, parts, strict=True)]
        return self.cached(field, lambda: [*map(value_of, column)])

    def first_filled(self, fields: Sequence[str], used: Collection[str] = ()) -> list[Any]:
        """For each record, the value of the first of the fields that has one."""
        values = self.column(fields[0], used) if fields else [None] * len(self.lines)
        for field in fields[1:]:
            both = zip(values, self.column(field, used), strict=True)
            values = [other if other is not None and is_blank(value) else value for value, other in both]
        return values

    def joined(self, fields: Sequence[str]) -> list[Any]:
        """For each record, the values of all the fields: a tuple if there are several."""
        if len(fields) <= 1:
            return self.first_filled(fields)
        rows = (
            tuple(value for value in row if value is not None) for row in zip(*map(self.column, fields), strict=True)
        )
        return [row if len(row) > 1 else next(iter(row), None) for row in rows]

    def spellings_of(self, field: str) -> list[str]:
        """The values of a field as the file spells them; empty where there is none."""
        both = zip(self.lines, self.column(field), strict=True)
        noted = self.source.spellings  # Texts that parsing lost, such as `1.10`, by line and field.
        return [
            str(value) if type(value) is str else noted.get(line, {}).get(field, "").strip() or _digits(value)
            for line, value in both
        ]

    def cells_with_spaces(self, field: str) -> dict[int, str]:
        """The original text of each cell from which the parser has removed outer spaces, by row."""
        noted = self.source.spellings if field in self.raw else {}
        texts = ((row, noted[line].get(field, "")) for row, line in enumerate(self.lines) if line in noted)
        return {row: text for row, text in texts if text != text.strip()}

    def reinterpret(self, fields: Iterable[str], text: str, value: Any) -> None:
        """Give the cells with this spelling another value than the one that they were parsed as."""
        for field in filter(self.raw.__contains__, fields):
            self.replace_cells(field, {row: value for row, each in enumerate(self.spellings_of(field)) if each == text})

    def replace_cells(self, field: str, values: Mapping[int, Any]) -> None:
        """Put these values into their rows of a field."""
        self.raw[field] = [values.get(row, value) for row, value in enumerate(self.raw[field])]
        self.types[field].update(map(type, values.values()))
        self._cache.clear()

    def cached[T](self, key: object, compute: Callable[[], T]) -> T:
        """Cache `compute()` by key, because both inference and mapping need the result."""
        if repr(key) not in self._cache:
            self._cache[repr(key)] = compute()
        return cast(T, self._cache[repr(key)])

    def count_times(self, fields: Sequence[str]) -> int | None:
        """For an excerpt, the number of numeric timestamps in these fields of the whole file; otherwise None."""
        return None

    def require_all_duplicates(self, fields: Sequence[str]) -> None:
        """An excerpt raises an error here if it may lack operations that share an id in these fields."""

    def error_at(self, row: int, reason: str) -> HistoryError:
        """An error that names the line of this record."""
        return HistoryError(reason, self.source.path, self.lines[row])


def _digits(value: Any) -> str:
    return str(value) if type(value) is int else ""


def values_at(column: Sequence[Any] | Mapping[int, Any], rows: Iterable[int | None]) -> list[Any]:
    """The values in these rows; null where there is no row."""
    check_deadline(len(column))
    return [None if row is None else column[row] for row in rows]
