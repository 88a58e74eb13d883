"""A file's records as native code scans them: one column of cell numbers per field, with values decoded on demand."""

from array import array
from collections.abc import Hashable, Mapping, Sequence
from enum import IntEnum
from functools import cached_property
from typing import Any, Final

from ..._native import _reader
from ...column_functions import kinds, rows_with, scatter, take_rows
from ...value import to_value
from ..parsers.records import Records
from ..parsers.tables import cell_of
from ..rows.plain import decoded_values
from ..vocabulary import is_blank

ABSENT, OBJECT, NULL = range(3)
"""The cells with a fixed number."""

_SPECIAL_VALUES: Final = (0, 1, -1, ())
_LONGEST_TELLING_LIST: Final = 6


class NeedsGeneralReaderError(Exception):
    """The sample does not determine how the file is read. The argument says why."""


def require(condition: object, reason: str) -> None:
    """Leave the file to the general reader unless the condition holds."""
    if not condition:
        raise NeedsGeneralReaderError(reason)


class CellType(IntEnum):
    """Native code validates and classifies the usual cells. The irregular ones are decoded in Python."""

    IRREGULAR = 0
    INTEGER = 1
    DECIMAL = 2
    STRING = 3


class TimeType(IntEnum):
    """The cells of a timestamp field. `NEVER` is a value such as -1."""

    MISSING = 0
    NEVER = 1
    ZERO = 2
    INTEGER = 3
    WHOLE_DECIMAL = 4
    DECIMAL = 5
    DATE = 6


class Scan:
    """The records of JSON Lines, of a JSON array, or of CSV if there is a `delimiter`.

    Attributes:
        cells: A column for each field, such as `args.value`. Equal texts have equal numbers in all columns.
        times: The nanoseconds of each field that `units` names. The `cells` of such a field hold its `TimeType`.
        extreme_rows: The rows with the earliest and the latest time of each such field.
        lines: The line on which each record begins.
        types: The `CellType` of each cell number.
    """

    def __init__(self, data: bytes, delimiter: str, units: Mapping[str, int], max_records: int = -1) -> None:
        scanned = _reader.scan_records(data, delimiter, dict(units), max_records)
        if scanned is None:
            raise NeedsGeneralReaderError("a malformed record, or unusual syntax")
        fields, offsets, lines, self._spans, types = scanned
        self.data, self.delimiter = data, delimiter
        self._offsets, self.lines, self.types = memoryview(offsets).cast("q"), array("i", lines), array("B", types)
        self.cells: dict[str, array[int]] = {}
        self.times: dict[str, array[int]] = {}
        self.extreme_rows: list[int] = []
        while fields:  # Frees each column as soon as it is copied.
            name, cells, times, extremes = fields.pop(0)
            self.cells[name.decode()] = array("i", cells)
            if times:
                self.times[name.decode()] = array("q", times)
                self.extreme_rows += extremes
        require(self.lines and self.times.keys() == units.keys(), "no records, or a renamed timestamp field")
        self._csv_values: dict[str, Any] = {}

    def __len__(self) -> int:
        return len(self.lines)

    def excerpt(self, path: str, rows: Sequence[int]) -> Records:
        """A file in the same notation, with only these records."""
        offsets = self._offsets
        records = [self.data[offsets[row] : offsets[row + 1]] for row in rows]
        header = self.data[: offsets[0]]
        if not self.delimiter and b"[" in header:
            return Records(path, b"[%s]" % b",".join(each.rstrip(b", \t\r\n") for each in records))
        return Records(path, header + b"".join(records))

    def column(self, field: str) -> "array[int]":
        """The cells of a field that holds neither timestamps nor objects."""
        require(field in self.cells and field not in self.times, "a derived field, or a timestamp with another use")
        require(not self.inside(field), "an object as a name or an id")
        return self.cells[field]

    def inside(self, field: str) -> list[str]:
        """The fields that are nested in this one."""
        return [name for name in self.cells if name.startswith(f"{field}.")]

    def values(self, cells: "array[int]") -> list[Any]:
        """Decode these cells. Raises one of `NOT_PLAIN` for a malformed one."""
        values = decoded_values(_reader.cells_as_json(self.data, self._spans, self.types, cells, not self.delimiter))
        if self.delimiter:
            for index in rows_with(take_rows(self.types, cells), {CellType.IRREGULAR}):
                text = values[index]
                if text not in self._csv_values:
                    self._csv_values[text] = to_value(cell_of(text.strip(), self.delimiter))
                values[index] = self._csv_values[text]
        return values

    def by_value(self, column: "array[int]") -> "array[int]":
        """The column with one number for equal values, such as `1` and `1.0`, and with ABSENT for null."""
        irregular = take_rows(column, rows_with(take_rows(self.types, column), {CellType.IRREGULAR, CellType.DECIMAL}))
        if not irregular:
            return column
        numbers, first_rows = kinds(column)
        cells = take_rows(column, first_rows)
        first_cell: dict[Hashable, int] = {None: ABSENT}
        return take_rows(array("i", map(first_cell.setdefault, self.values(cells), cells)), numbers)

    @cached_property
    def categories(self) -> "array[int]":
        """A number for each cell. The field mapping treats cells of one category alike, except as names or statuses."""
        categories = take_rows(array("i", CellType), array("i", self.types))
        irregular = rows_with(self.types, {CellType.IRREGULAR})
        numbers: dict[object, int] = {int: CellType.INTEGER, float: CellType.DECIMAL, str: CellType.STRING}
        labels = map(_category, irregular, self.values(irregular))
        scatter(categories, irregular, array("i", [numbers.setdefault(each, len(numbers) + 1) for each in labels]))
        return categories


def is_special(value: object) -> bool:
    """Return whether the value may represent null, true or false."""
    return is_blank(value) or value in _SPECIAL_VALUES


def may_hold_record(value: object) -> bool:
    """Whether the value may be a log line with a record in it."""
    return type(value) is str and ("{" in value or "=" in value)


def row_numbers(count: int) -> "array[int]":
    """0, 1, 2 and so on, without an object for each."""
    return rows_with(array("B", [0]) * count, {0})


def _category(cell: int, value: Any) -> object:
    if is_special(value):
        return cell
    if type(value) is tuple:
        is_variant = value[0] in ("ok", "error")
        return is_variant, type(value[0]), type(value[-1]), min(len(value), _LONGEST_TELLING_LIST)
    return "record" if may_hold_record(value) else type(value)
