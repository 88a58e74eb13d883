"""Applies a field mapping to all operations of a scan, by applying it to one example of each shape.

The example's ordinary values are replaced by placeholders first. The general reader then turns the record
`op=cas old=<old> new=<new> ok=true` into the *templates* `input=(<old>, <new>)` and `output=True`, which are filled
from the columns. The rules of the mapping therefore exist only once.

Operations have one *shape* if they differ only in ordinary values, as `write 7 ok` and `write 8 ok` do. A *cell number*
identifies a distinct text in the scanned file, and `scan.types` has an entry for each.
"""

from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from itertools import repeat
from typing import Any, Final

from ...column_functions import group_equal_rows, rows_with, scatter, take_rows
from ...columns import NO_TIME, intern_values
from ...field_mapping import FieldMapping
from ...operation import Value
from ...value import to_value
from ..mapping.cells import Cells
from ..mapping.layout import Layout
from ..mapping.operations import operation_fields
from ..parsers.lines import Record
from ..rows.table import Table
from .excerpt import Excerpt
from .scan import ABSENT, Scan, is_special, require, row_numbers
from .selection import Selection
from .timeline import Timeline

VALUE_COLUMNS: Final = ("f", "key", "input", "output", "node", "error")


class _Placeholder(str):
    """A field name that substitutes for the field's value in an invocation. Being a string, it is a valid value."""

    __slots__ = ()

    def __repr__(self) -> str:
        return f"{type(self).__name__}({str.__repr__(self)})"


class _CompletionPlaceholder(_Placeholder):
    """A placeholder for a value in a completion event."""

    __slots__ = ()


def templates_of(
    mapping: FieldMapping, excerpt: Excerpt, timeline: Timeline, selection: Selection
) -> dict[str, Sequence[Any]]:
    """Return each operation field's template for each shape. `stated` marks outputs from a separate field."""
    record_in = dict(zip(excerpt.rows, excerpt.records, strict=True))
    records = list[Record]()
    layout = Layout()
    for index in selection.examples:
        first = timeline.invocations[index]
        last = timeline.completions[index]
        end = timeline.completed[index]
        layout.invocation_rows.append(len(records))
        records.append(_with_placeholders(record_in[first], _Placeholder, selection.literal_fields))
        if last != first:
            records.append(_with_placeholders(record_in[last], _CompletionPlaceholder, selection.literal_fields))
        # In an event log (`mapping.invocations`), an operation with only one record never completed.
        layout.completion_rows.append(None if mapping.invocations and last == first else len(records) - 1)
        layout.invoked.append(timeline.invoked[index])
        layout.completed.append(None if end == NO_TIME else end)

    table = Table(excerpt.source, records, excerpt.format)
    used = (field for meaning, fields in mapping.fields.items() if meaning != "none" for field in fields)
    require(all(field in table for field in used), "a field that no operation has")
    cells = Cells(mapping, table, layout)
    return operation_fields(cells, ()) | {"stated": [output is not None for output in cells.at_completion("output")]}


def fill_templates(
    templates: Mapping[str, Sequence[Any]],
    shapes: array[int],
    scan: Scan,
    invocations: array[int],
    completions: array[int],
) -> tuple[dict[str, array[int]], Sequence[Value]]:
    """Return the `VALUE_COLUMNS` of the operations with these shapes and rows, and the value table that they index."""
    filler = _Filler(scan, shapes, invocations, completions)
    filled = [name for name in VALUE_COLUMNS if any(template is not None for template in templates[name])]
    columns = {name: filler.column(templates[name]) for name in filled}
    # Only the cells in use are decoded, and not those of fields such as request ids.
    is_used = array("B", [0]) * len(filler.values)
    is_used[ABSENT] = True  # The value table must begin with None.
    for column in columns.values():
        scatter(is_used, column, True)
    used = rows_with(is_used, {True})
    renumbered = array("i", [0]) * len(is_used)
    scatter(renumbered, used, row_numbers(len(used)))
    scanned = bisect_left(used, len(scan.types))
    values = scan.value_table(used[:scanned], [*map(filler.values.__getitem__, used[scanned:])])
    nulls = {name: array("i", [0]) * len(shapes) for name in VALUE_COLUMNS if name not in filled}
    return nulls | {name: take_rows(renumbered, columns.pop(name)) for name in filled}, values


class _Filler:
    """Fills templates with cell numbers. Constants and tuples get new numbers, after the scan's numbers."""

    def __init__(self, scan: Scan, shapes: array[int], invocations: array[int], completions: array[int]) -> None:
        self._scan = scan
        self._invocations = invocations
        self._completions = completions
        self._shapes = shapes
        self.values: list[Value] = [None] * len(scan.types)
        self._numbers: dict[Any, int] = {None: ABSENT}

    def column(self, templates: Sequence[Any]) -> array[int]:
        """Return each operation's cell number, given one template per shape."""
        if isinstance(templates[0], _Placeholder) and len({*map(repr, templates)}) == 1:
            return take_rows(*self._source(templates[0]))
        constants = [None if [*_placeholders_in(template)] else to_value(template) for template in templates]
        column = take_rows(intern_values(constants, self.values, self._numbers), self._shapes)
        shapes_by_template = defaultdict(set)
        for shape, template in enumerate(templates):
            if [*_placeholders_in(template)]:
                shapes_by_template[repr(template)].add(shape)  # Unlike `==`, this tells placeholders from strings.
        for shapes in shapes_by_template.values():
            indices = rows_with(self._shapes, shapes)
            scatter(column, indices, self._cells(templates[min(shapes)], indices))
        return column

    def _cells(self, template: Any, indices: array[int]) -> array[int]:
        """Fill the template for these operations, and return cell numbers. Each distinct tuple is built once."""
        if isinstance(template, _Placeholder):
            cells, rows = self._source(template)
            return take_rows(cells, take_rows(rows, indices))
        combination, first = group_equal_rows(
            *(self._cells(placeholder, indices) for placeholder in _placeholders_in(template))
        )
        tuples = [*self._instances(template, take_rows(indices, first))]
        return take_rows(intern_values(tuples, self.values, self._numbers), combination)

    def _source(self, placeholder: _Placeholder) -> tuple[array[int], array[int]]:
        """Return the cells of the placeholder's field, and each operation's row in them."""
        require(placeholder in self._scan.cells.keys() - self._scan.times.keys(), "a timestamp with another use")
        is_completion = isinstance(placeholder, _CompletionPlaceholder)
        return self._scan.cells[placeholder], self._completions if is_completion else self._invocations

    def _instances(self, template: Any, indices: array[int]) -> Iterable[Any]:
        """Like `_cells`, but return decoded values."""
        if isinstance(template, _Placeholder):
            return self._scan.values(self._cells(template, indices))
        if type(template) is tuple and template:
            return zip(*(self._instances(part, indices) for part in template), strict=True)
        return repeat(template, len(indices))


def _with_placeholders(record: Record, kind: type[_Placeholder], literal: Container[str], prefix: str = "") -> Record:
    replaced: Record = {}
    for name, value in record.items():
        field = f"{prefix}{name}"
        if type(value) is dict:
            replaced[name] = _with_placeholders(value, kind, literal, f"{field}.")
        else:
            # The mapping interprets names, statuses, and special values such as null and 0, so it must see them.
            stays = field in literal or is_special(to_value(value))
            replaced[name] = value if stays else kind(field)
    return replaced


def _placeholders_in(template: Any) -> Iterator[_Placeholder]:
    if isinstance(template, _Placeholder):
        yield template
    elif type(template) is tuple:
        for part in template:
            yield from _placeholders_in(part)
