"""Selects a sample of a large file, from which field inference draws the same conclusions as from the whole file.

A random sample could miss the file's only timeout. Instead, operations are grouped by *shape*, and the sample has one
of each. `write 7 ok` and `write 8 ok` have one shape, because they differ only in ordinary values of one type. `write 8
timeout` and `write null ok` each have another. The sample also has the operations that inference would examine if it
had the whole file (`inference/sample.py`).

A *row* numbers a record in the `scan`, and an *index* numbers an operation (one or two records) in the `timeline`.
`group_equal_rows([5, 8, 5])` returns each entry's group, `[0, 1, 0]`, and each group's first entry, `[0, 1]`.
"""

from array import array
from collections.abc import Iterable
from typing import Final

from ...column_functions import distinct, group_equal_rows, outermost_rows, rows_with, sort_into_groups, take_rows
from ...field_mapping import FieldMapping
from ..field_names import candidate_meanings
from ..inference.events import SAMPLE_RECORDS
from ..inference.sample import OPERATIONS_PER_KIND, VALUES_PER_FIELD
from .scan import ABSENT, NULL, OBJECT, Scan, require
from .timeline import Timeline

MAX_RECORDS: Final = 5_000
MAX_SHARE: Final = 0.25
"""A sample that exceeds both limits saves too little time."""
_SPARE_VALUES: Final = 10
"""Extra values to sample per field, because different cells may decode to one value, as null and a missing field do."""


class Selection:
    """The sampled operations, identified by their indices in the timeline.

    Attributes:
        indices: The operations in the sample.
        shapes: The shape of each operation, numbered from 0.
        examples: The first operation of each shape.
        literal_fields: The fields whose values are equal within each shape.
    """

    def __init__(self, scan: Scan, timeline: Timeline, mapping: FieldMapping) -> None:
        self._scan = scan
        self._timeline = timeline
        self.literal_fields = {*mapping.fields["f"], *mapping.fields.get("type", ())}
        self.shapes, self.examples = self._record_shapes()
        if not timeline.are_all_records:
            self.shapes, self.examples = group_equal_rows(
                *(take_rows(self.shapes, rows) for rows in timeline.row_columns)
            )
        self.indices = {*self.examples}

        # Add the operations that inference would examine in the whole file.
        self._add_rows(self._layout_rows())
        self._add_first_of_each_name(mapping)
        for field in scan.cells.keys() - scan.times.keys() - self.literal_fields:
            self._add_rare_values(field)

    def rows(self) -> list[int]:
        """Return the rows of the sample, including all records that are not operations."""
        timeline = self._timeline
        indices = array("i", self.indices)
        rows = {
            *take_rows(timeline.invocations, indices),
            *take_rows(timeline.completions, indices),
            *timeline.other_rows,
        }
        require(len(rows) <= max(MAX_RECORDS, MAX_SHARE * len(self._scan)), "too many different records")
        return sorted(rows)

    def distinguish(self, fields: Iterable[str]) -> None:
        """Split the shapes by the values of these fields, and of the fields inside them."""
        scan, timeline = self._scan, self._timeline
        names = {name for field in fields for name in (field, *scan.nested_fields(field))}
        for name in names & scan.cells.keys():
            cells = timeline.at_invocation(scan.cells[name]), timeline.at_completion(scan.cells[name])
            self.shapes, self.examples = group_equal_rows(self.shapes, *cells)
            self.literal_fields.add(name)
        self.indices.update(self.examples)

    def add_values(self, field: str, like: Iterable[int]) -> None:
        """Add each value that the field has in operations with the same shapes as the operations in `like`."""
        indices = rows_with(self.shapes, {self.shapes[index] for index in like})
        names = {field, *self._scan.nested_fields(field)} & self._scan.cells.keys()
        columns = [self.shapes, *(self._timeline.at_completion(self._scan.cells[name]) for name in names)]
        _, first_of_each_value = group_equal_rows(*(take_rows(column, indices) for column in columns))
        self.indices.update(take_rows(indices, first_of_each_value))

    def _record_shapes(self) -> tuple[array[int], array[int]]:
        """Group the records by shape. Literal fields are compared by value, and others by category, such as integer."""
        scan = self._scan
        compared_by_cell = self.literal_fields | scan.times.keys()  # A time's cell holds only its type.
        columns = (
            cells if name in compared_by_cell else take_rows(scan.categories, cells)
            for name, cells in scan.cells.items()
        )
        return group_equal_rows(*columns)

    def _layout_rows(self) -> list[int]:
        """The first records, the extreme times, and each value of the fields that may hold names or remarks."""
        scan, timeline = self._scan, self._timeline
        rows = [
            *range(min(len(scan), SAMPLE_RECORDS + len(timeline.other_rows))),
            *scan.extreme_rows,
            *timeline.unsorted_rows,
        ]
        for field in scan.cells.keys() - scan.times.keys() - self.literal_fields:
            if candidate_meanings(field).keys() & {"f", "remark"}:
                rows += group_equal_rows(scan.cells[field])[1]
        return rows

    def _add_rows(self, rows: Iterable[int]) -> None:
        """Add the operations to which these records belong."""
        for column in self._timeline.row_columns:
            self.indices.update(rows_with(column, {*rows}))

    def _add_first_of_each_name(self, mapping: FieldMapping) -> None:
        """Add the first `OPERATIONS_PER_KIND` operations with each name."""
        rows = take_rows(self._timeline.invocations, self.examples)  # Each shape has only one name.
        names, first = group_equal_rows(*(take_rows(self._scan.cells[field], rows) for field in mapping.fields["f"]))
        indices, ends = sort_into_groups(take_rows(names, self.shapes), len(first))
        for begin, end in zip((0, *ends), ends, strict=False):
            self.indices.update(indices[begin : min(end, begin + OPERATIONS_PER_KIND)])

    def _add_rare_values(self, field: str) -> None:
        """Add the first and the last operation with each of the field's first few distinct values."""
        scan = self._scan
        nested = scan.nested_fields(field)
        if nested and distinct(scan.cells[field]) <= {ABSENT, OBJECT, NULL}:
            nested = []  # Inference samples objects as values only if the field also has other values.
        columns = [self._timeline.at_completion(scan.cells[name]) for name in (field, *nested)]
        values = group_equal_rows(*columns)[0] if nested else columns[0]
        self.indices.update(outermost_rows(values, VALUES_PER_FIELD + _SPARE_VALUES))
