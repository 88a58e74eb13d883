"""A table with some records of a scanned file, as the general reader parses them.

Inference runs on this table instead of the whole file. The `scan` has all records as columns of cell numbers, and the
`timeline` pairs them into operations. If a `require` fails, the general reader takes over.
"""

from array import array
from collections.abc import Iterable, Sequence

from ...column_functions import GREATER, compare_columns, group_equal_rows, rows_with, take_rows
from ..jepsen import history as jepsen
from ..parsers.lines import Record
from ..parsers.records import Records, are_operations
from ..rows.table import Table
from .scan import ABSENT, Scan, TimeType, may_hold_record, require
from .timeline import Timeline


class Excerpt(Table):
    """The `records` in these `rows` of the scan, with their lines in the whole file."""

    def __init__(self, path: str, format: str, scan: Scan, rows: Sequence[int], timeline: Timeline | None) -> None:
        self.scan = scan
        self.rows = rows
        self.timeline = timeline
        source = scan.excerpt(path, rows)
        numbered = [(source.number, record) for record in records_of(source, scan)]
        self.records: list[Record] = [record for _, record in numbered]

        # The general reader must see the same records and fields as the scan.
        require(len(numbered) == len(rows) and not source.warnings, "a row that is no record")
        if not scan.is_edn:
            _require_no_rewriting(self.records)
        super().__init__(source, self.records, format)
        require(not scan.delimiter or self._has_scanned_columns(), "a renamed column")

        self.lines = [scan.lines[row] for row in rows]
        line_in_file = {number: line for (number, _), line in zip(numbered, self.lines, strict=True)}
        source.spellings = {line_in_file[number]: texts for number, texts in source.spellings.items()}

    def _has_scanned_columns(self) -> bool:
        """Whether the CSV parser kept the header's names, and found no objects in cells."""
        leaves = {field for field, types in self.types.items() if types != {dict}}
        return leaves <= self.scan.cells.keys() and not any(dict in self.types[field] for field in leaves)

    def with_rows(self, rows: Sequence[int]) -> Excerpt:
        """An excerpt of other rows, with the warnings so far."""
        if rows == self.rows:
            return self
        other = Excerpt(self.source.path, self.format, self.scan, rows, self.timeline)
        other.source.warnings = self.source.warnings
        return other

    def count_times(self, fields: Sequence[str]) -> int | None:
        """Count the numeric timestamps in the whole file, or return None if a field was not scanned as a time."""
        if not self.scan.times.keys() >= {*fields}:
            return None
        numbers = {TimeType.INTEGER, TimeType.WHOLE_DECIMAL, TimeType.DECIMAL}
        return sum(len(rows_with(self.scan.cells[field], numbers)) for field in fields)

    def require_all_duplicates(self, fields: Sequence[str]) -> None:
        """Require unique request ids, because the sample might lack an operation that shares one."""
        assert self.timeline is not None
        if fields[-1] in self.raw.keys() - self.scan.cells.keys():
            return  # Only the nemesis has this field.
        columns = [
            self.scan.merge_equal_values(self.timeline.at_invocation(self.scan.column(field))) for field in fields
        ]
        # The operations with a value in the last field. It must be unique alone, or together with the other fields.
        filled = rows_with(compare_columns(columns[-1], array("i", [ABSENT]) * len(columns[-1])), {GREATER})
        ids = [take_rows(column, filled) for column in columns]
        is_unique = any(len(group_equal_rows(*scope)[1]) == len(filled) for scope in (ids[-1:], ids))
        require(is_unique, "a repeated request id")


def records_of(source: Records, scan: Scan) -> Iterable[Record]:
    """Parse a part of the scanned file."""
    return jepsen.records(source) if scan.is_edn else source.as_written()


def _require_no_rewriting(records: list[Record]) -> None:
    require([*Records.rewritten(records)] == records, "a variant, or a record inside another")
    # The general reader searches a record's strings for records, unless it is an operation. Like that reader, test
    # only the first record with each set of fields.
    with_messages = {tuple(record): record for record in reversed(records) if _has_message(record)}
    require(all(are_operations([record]) for record in with_messages.values()), "a text may hold a record")


def _has_message(record: Record) -> bool:
    return any(map(may_hold_record, record.values()))
