"""Scans all records of a file natively, without creating a Python object for each value.

A *cell* is the text of one value. Each distinct text gets a *cell number*, and each field a column of these numbers:

    {"op": "write", "value": 7}       cells["op"]    = [3, 5, 5]
    {"op": "read", "value": 7}        cells["value"] = [4, 4, ABSENT]
    {"op": "read"}

Columns are compared and grouped by number. `Scan.values` decodes only the cells that are needed. Objects in the
records of the process `nemesis` need not be split into fields, because the sample has all these records.
"""

from array import array
from collections.abc import Hashable, Mapping, Sequence
from enum import IntEnum
from functools import cached_property
from typing import Any, Final

from splitbrain.support.threads import reader_threads

from ...column_functions import distinct, filter_rows, group_equal_rows, rows_with, scatter, take_rows
from ...value import to_value
from ..detect import is_edn
from ..parsers import edn
from ..parsers.forms import value_of
from ..parsers.records import Records
from ..parsers.tables import cell_of
from ..rows.lazy_values import LazyValues, mentions_transactions
from ..rows.plain import decoded_values
from ..vocabulary import is_blank
lazy from ..._native import _reader

ABSENT: Final = 0
OBJECT: Final = 1
NULL: Final = 2
"""The fixed cell numbers of a missing field, a nested object and null."""

_SPECIAL_VALUES: Final = (0, 1, -1, ())
_MAX_DISTINGUISHED_LENGTH: Final = 6  # Longer lists are categorized as if they had this length.
_MAX_CATEGORIES: Final = 256  # A category is a byte.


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
    STEPS = 4
    """A plain step list (see `rows/lazy_values.py`). The scanner itself reports it as irregular."""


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
    """The records of JSON Lines, of a JSON array, of EDN, or of CSV if there is a `delimiter`.

    Attributes:
        cells: A column for each field, such as `args.value`. Equal texts have equal numbers in all columns.
        times: The nanoseconds of each field that `units` names. The `cells` of such a field hold its `TimeType`.
        extreme_rows: The rows with the earliest and the latest time of each such field.
        lines: The line on which each record begins.
        types: The `CellType` of each cell number.
    """

    def __init__(self, data: bytes, delimiter: str, units: Mapping[str, int], max_records: int = -1) -> None:
        """`units` maps each timestamp field to its nanoseconds per unit."""
        self.is_edn = is_edn(data)
        scanned = _reader.scan_records(
            data, delimiter, dict(units), max_records, self.is_edn, reader_threads(len(data))
        )
        if scanned is None:
            raise NeedsGeneralReaderError("a malformed record, or unusual syntax")
        # `_offsets` are where each record starts in `data`, and where the last ends. `_spans` locate each cell's text.
        fields, (self._offsets, self.lines, self.types), self._spans = scanned
        self.data = data
        self.delimiter = delimiter
        self.cells = {name.decode(): cells for name, (cells, _), _ in fields}
        self.times = {name.decode(): times for name, (_, times), _ in fields if times}
        self.extreme_rows = [row for _, (_, times), extremes in fields if times for row in extremes]
        require(self.lines and self.times.keys() == units.keys(), "no records, or a renamed timestamp field")
        self._step_counts = array("i", [0]) * len(self.types)
        if not delimiter and not self.is_edn and mentions_transactions(data):
            self._find_step_lists()

    def _find_step_lists(self) -> None:
        cells = rows_with(self.types, {CellType.IRREGULAR})
        counts = _reader.count_steps(self.data, *self._locations(cells))
        scatter(self._step_counts, cells, counts)
        scatter(self.types, filter_rows(cells, self._step_counts, distinct(counts) - {0}), CellType.STEPS)

    def _locations(self, cells: array[int]) -> tuple[array[int], array[int]]:
        """Return the offsets and the lengths of these cells' texts."""
        spans = array("q", self._spans)
        return take_rows(spans[::2], cells), take_rows(spans[1::2], cells)

    def __len__(self) -> int:
        return len(self.lines)

    def excerpt(self, path: str, rows: Sequence[int]) -> Records:
        """A file in the same notation, with only these records."""
        offsets = self._offsets
        records = [self.data[offsets[row] : offsets[row + 1]] for row in rows]
        if self.is_edn:
            return Records(path, b"".join(records))
        header = self.data[: offsets[0]]
        is_json_array = not self.delimiter and b"[" in header
        if is_json_array:
            return Records(path, b"[%s]" % b",".join(record.rstrip(b", \t\r\n") for record in records))
        return Records(path, header + b"".join(records))

    def column(self, field: str) -> array[int]:
        """The cells of a field that holds neither timestamps nor objects."""
        require(field in self.cells and field not in self.times, "a derived field, or a timestamp with another use")
        require(not self.nested_fields(field), "an object as a name or an id")
        return self.cells[field]

    def nested_fields(self, field: str) -> list[str]:
        """The fields that are nested in this one."""
        return [name for name in self.cells if name.startswith(f"{field}.")]

    def values(self, cells: array[int]) -> list[Any]:
        """Decode these cells. Raises one of `NOT_PLAIN` for a malformed one."""
        # Irregular cells are decoded only once, because they are slow, and `categories` needs them all.
        irregular = rows_with(take_rows(self.types, cells), {CellType.IRREGULAR})
        regular_cells = cells[:]
        scatter(regular_cells, irregular, NULL)
        values = self._decoded_natively(regular_cells)
        for index in irregular:
            values[index] = self._irregular_values[cells[index]]
        return values

    def value_table(self, cells: array[int], more: list[Any]) -> Sequence[Any]:
        """Return the `values` of these cells, followed by `more`. Step lists are decoded only when they are used."""
        if CellType.STEPS not in self.types.tobytes():
            values = self.values(cells)
            values += more
            return values
        others = self.values(filter_rows(cells, self._step_counts, {0})) + more
        padded = cells + array("i", [NULL]) * len(more)
        return LazyValues(self.data, *self._locations(padded), take_rows(self._step_counts, padded), others)

    def unparsed_texts(self, irregular_cells: array[int]) -> set[str]:
        """Return the texts of a table's irregular cells, without their quotes."""
        return {*self._decoded_natively(irregular_cells)}

    @cached_property
    def _irregular_values(self) -> dict[int, Any]:
        cells = rows_with(self.types, {CellType.IRREGULAR})
        values = dict(zip(cells, self._decoded_natively(cells), strict=True))
        if self.delimiter:
            return {cell: to_value(cell_of(text.strip(), self.delimiter)) for cell, text in values.items()}
        if self.is_edn:
            values |= {cell: self._edn_value(cell) for cell, value in values.items() if value is None and cell > NULL}
        return values

    def _decoded_natively(self, cells: array[int]) -> list[Any]:
        """Irregular CSV cells stay unparsed strings, and EDN forms that JSON cannot express become None."""
        is_json = not self.delimiter
        return decoded_values(_reader.cells_as_json(self.data, self._spans, self.types, cells, is_json, self.is_edn))

    def _edn_value(self, cell: int) -> Any:
        offset, length = memoryview(self._spans).cast("q")[2 * cell : 2 * cell + 2]
        forms = edn.read("", 1, self.data[offset : offset + length].decode())
        require(len(forms) == 1, "a malformed form")
        return to_value(value_of(forms[0]))

    def merge_equal_values(self, column: array[int]) -> array[int]:
        """Return the column with one cell number for equal values, such as `1` and `1.0`, and with ABSENT for null."""
        cell_types = take_rows(self.types, column)
        if not rows_with(cell_types, {CellType.IRREGULAR, CellType.DECIMAL, CellType.STEPS}):
            return column  # Plain integers and strings have only one spelling.

        row_groups, first_rows = group_equal_rows(column)
        distinct_cells = take_rows(column, first_rows)
        first_cell_by_value: dict[Hashable, int] = {None: ABSENT}
        merged_cells = array(
            "i", map(first_cell_by_value.setdefault, self.values(distinct_cells), distinct_cells, strict=False)
        )
        return take_rows(merged_cells, row_groups)

    @cached_property
    def categories(self) -> array[int]:
        """A category number for each cell number.

        The field mapping treats the cells of one category alike, except as names or statuses. For example, 7 and 8
        share a category, but 0 has its own, because it may mean false. A regular scalar's category is its `CellType`.
        """
        irregular_cells = rows_with(self.types, {CellType.IRREGULAR})
        keys = map(_category, irregular_cells, self._irregular_values.values(), strict=False)
        number_by_key: dict[object, int] = {int: CellType.INTEGER, float: CellType.DECIMAL, str: CellType.STRING}
        # New categories are numbered from 4, after these three.
        irregular_categories = [number_by_key.setdefault(key, len(number_by_key) + 1) for key in keys]
        # Step lists have the category of any other list of so many lists.
        step_cells = rows_with(self.types, {CellType.STEPS})
        step_counts = take_rows(self._step_counts, step_cells)
        step_keys = (_list_category(tuple, tuple, n) for n in range(max(distinct(step_counts), default=-1) + 1))
        category_by_count = [number_by_key.setdefault(key, len(number_by_key) + 1) for key in step_keys]
        require(len(number_by_key) < _MAX_CATEGORIES, "too many kinds of values")
        categories = self.types[:]
        scatter(categories, irregular_cells, array("B", irregular_categories))
        scatter(categories, step_cells, take_rows(array("B", category_by_count), step_counts))
        return categories


def is_special(value: object) -> bool:
    """Return whether the value may represent null, true or false."""
    return is_blank(value) or value in _SPECIAL_VALUES


def may_hold_record(value: object) -> bool:
    """Whether the value may be a log line with a record in it."""
    return type(value) is str and ("{" in value or "=" in value)


def row_numbers(count: int) -> array[int]:
    """Return `array("i", range(count))`, without creating a Python integer for each element."""
    return rows_with(array("B", [0]) * count, {0})


def _category(cell: int, value: Any) -> object:
    """Return a key that is equal for the irregular cells of one category."""
    if type(value) is tuple and value:
        is_variant = value[0] in ("ok", "error")  # An Erlang result, such as `["ok", 5]`.
        return _list_category(type(value[0]), type(value[-1]), len(value), is_variant=is_variant)
    if is_special(value):
        return cell
    return "record" if may_hold_record(value) else type(value)


def _list_category(first: type, last: type, length: int, *, is_variant: bool = False) -> object:
    return is_variant, first, last, min(length, _MAX_DISTINGUISHED_LENGTH)
