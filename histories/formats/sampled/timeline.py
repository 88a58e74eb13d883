"""Finds the records and the times of each operation in a large file, working on whole columns for speed.

A file has one record per operation or, if `mapping.invocations` is set, one per event. Events must be paired:

    row 0: client 1 invokes at 10      invocations = [0, 1]    invoked   = [10, 20]
    row 1: client 2 invokes at 20      completions = [2, 1]    completed = [30, NO_TIME]
    row 2: client 1 completes at 30    incomplete  = [1]

The `scan` has a column per field, whose numbers stand for the cells' texts. In NumPy's notation, `take_rows(a, rows)`
is `a[rows]`, and `scatter(a, rows, b)` is `a[rows] = b`. `rows_with(a, values)` finds the rows with one of the values.
If a `require` fails, the slower general reader (`mapping/layout.py`) takes over.
"""

from array import array
from collections.abc import Callable, Mapping, Sequence
from itertools import accumulate
from operator import sub
from typing import Any

from msgspec import Struct

from ...column_functions import (
    GREATER,
    LESS,
    compare_columns,
    distinct,
    filter_rows,
    group_equal_rows,
    rows_with,
    scatter,
    take_rows,
    time_differences,
    time_range,
)
from ...columns import NO_TIME
from ...field_mapping import FieldMapping, option_token
from ..mapping.fault_records import client_field, is_fault_name
from ..mapping.layout import JEPSEN_SLACK_DIVISOR
from ..mapping.rounding import TIMES
from ..vocabulary import CONNECT_ERROR, NEMESIS
from .scan import ABSENT, NULL, NeedsGeneralReaderError, Scan, TimeType, require, row_numbers
lazy from ..._native import _reader


class Timeline(Struct, frozen=True):
    """Columns with an entry for each operation."""

    invocations: array[int]
    completions: array[int]
    """The rows of the operation's records. Without a separate completion, both are the same."""
    invoked: array[int]
    completed: array[int]
    incomplete: array[int]
    """The indices of the operations whose invocation event has no completion."""
    other_rows: array[int]
    """The records that are not operations, such as faults."""
    unsorted_rows: Sequence[int] = ()
    """Two events whose lines are not in time order, if there are any."""

    @property
    def row_columns(self) -> tuple[array[int], ...]:
        """The invocations, and the completions if they are separate records."""
        return (self.invocations,) if self.completions is self.invocations else (self.invocations, self.completions)

    @property
    def are_all_records(self) -> bool:
        """Whether the operations are exactly the file's records."""
        return self.completions is self.invocations and not self.other_rows

    def at_invocation(self, column: array[int]) -> array[int]:
        """Convert a column of records to a column of operations. It may be the same array, so do not modify it."""
        return column if self.are_all_records else take_rows(column, self.invocations)

    def at_completion(self, column: array[int], missing: int = ABSENT) -> array[int]:
        if self.are_all_records:
            return column
        cells = take_rows(column, self.completions)
        scatter(cells, self.incomplete, missing)
        return cells


def timeline_of(scan: Scan, mapping: FieldMapping, format: str) -> Timeline:
    """The operations of the file. Raises NeedsGeneralReaderError."""
    names = _first_filled(scan, mapping.fields["f"])
    has_name = _flags(scan, names, lambda name: name not in (None, ""))
    if mapping.invocations:
        timeline = _event_timeline(scan, mapping, format, names, has_name)
    else:
        timeline = _operation_timeline(scan, mapping, _without_faults(scan, mapping, names, has_name))
    if "process" in scan.cells and not (mapping.invocations and mapping.fields["client"] == ("process",)):
        is_nemesis = _flags(scan, scan.column("process"), lambda process: process == NEMESIS)
        operation_rows = timeline.invocations + timeline.completions
        require(not filter_rows(operation_rows, is_nemesis, {True}), "an operation whose objects were not scanned")
    # NO_TIME, a missing end, is less than any start.
    early_ends = take_rows(timeline.completed, rows_with(compare_columns(timeline.completed, timeline.invoked), {LESS}))
    require(early_ends.count(NO_TIME) == len(early_ends), "an operation ends before it begins")
    return timeline


def positions(count: int) -> array[int]:
    """Return synthetic timestamps that represent line order."""
    return array("q", range(count))


def negated(times: array[int]) -> array[int]:
    """Return `-time` for each of the times, none of which may be missing."""
    return time_differences(array("q", [0]) * len(times), times)


def require_moderate_times(*columns: array[int]) -> None:
    """Require times of at most 2**62 ns (the year 2116) in either direction, so that a sum of two cannot overflow."""
    require(all(abs(time) < 2**62 for column in columns for time in time_range(column)), "a missing or a huge time")


def _without_faults(scan: Scan, mapping: FieldMapping, names: array[int], has_name: array[int]) -> array[int]:
    """For each record, whether it is an operation. This mirrors `fault_records.fault_rows`."""
    is_operation = has_name[:]
    for field in client_field(mapping, scan.cells):
        if rows := rows_with(_flags(scan, scan.column(field), lambda client: client == NEMESIS), {True}):
            scatter(is_operation, filter_rows(rows, _flags(scan, names, is_fault_name), {True}), False)
    return is_operation


def _operation_timeline(scan: Scan, mapping: FieldMapping, is_operation: array[int]) -> Timeline:
    fields = {meaning: mapping.fields[meaning] for meaning in TIMES if mapping.fields.get(meaning)}
    require([*map(len, fields.values())] == [1, 1], "not exactly two fields for the start, the end and the duration")
    rows, other_rows = rows_with(is_operation, {True}), rows_with(is_operation, {False})

    def of_operations(columns: Mapping[str, array[int]], meaning: str) -> array[int]:
        column = columns[fields[meaning][0]]
        return take_rows(column, rows) if other_rows else column

    times = {meaning: of_operations(scan.times, meaning) for meaning in fields}
    if "duration" in times:
        invoked, completed = _intervals_from_durations(times, of_operations(scan.cells, "duration"))
        return Timeline(rows, rows, invoked, completed, array("i"), other_rows)
    invoked, completed = times["call"], times["return"]
    # An end of 0 after a later start means no end.
    if zero_ends := rows_with(of_operations(scan.cells, "return"), {TimeType.ZERO}):
        completed = completed[:]
        scatter(completed, zero_ends, array("q", [NO_TIME if invoked[index] > 0 else 0 for index in zero_ends]))
    return Timeline(rows, rows, invoked, completed, array("i"), other_rows)


def _intervals_from_durations(
    times: Mapping[str, array[int]], duration_types: array[int]
) -> tuple[array[int], array[int]]:
    """Return the starts and the ends. `times` has the durations, and either the calls or the returns."""
    endless = rows_with(duration_types, {TimeType.MISSING, TimeType.NEVER})
    durations = times["duration"][:]
    scatter(durations, endless, 0)
    recorded = times["call" if "call" in times else "return"]
    require(time_range(durations)[0] >= 0 and TimeType.DATE not in distinct(duration_types), "an invalid duration")
    require_moderate_times(recorded, durations)  # This also rules out a missing time.
    if "return" in times:
        require(not endless, "an operation without a start")
        return time_differences(recorded, durations), recorded
    completed = time_differences(recorded, negated(durations))
    scatter(completed, endless, NO_TIME)
    return recorded, completed


def _event_timeline(
    scan: Scan, mapping: FieldMapping, format: str, names: array[int], has_name: array[int]
) -> Timeline:
    fields = mapping.fields
    types = _first_filled(scan, fields["type"])
    is_event = _event_flags(scan, mapping, types, has_name)
    rows = rows_with(is_event, {True})
    is_invocation = take_rows(_flags(scan, types, lambda value: option_token(value) in mapping.invocations), rows)
    times = _event_times(scan, fields.get("time", ()), rows)
    sort_keys = times
    if fields.get("index"):
        sort_keys = _indices(scan, fields["index"], rows)
    elif format == "jepsen":
        require(_are_nearly_sorted(times), "EDN events that need sorting")
        sort_keys = positions(len(rows))

    pairs = _reader.pair_events(_owners(scan, fields.get("id") or fields["client"], rows), is_invocation, sort_keys)
    if pairs is None:
        raise NeedsGeneralReaderError("events that do not pair")
    # Each operation's invocation and completion, as indices into `rows`.
    (call_events, end_events), is_sorted, has_abandoned = pairs
    require(not has_abandoned or format != "events", "a process has several operations open")

    # A missing completion is -1. Point it at the invocation instead, and give it no end time.
    incomplete = rows_with(compare_columns(end_events, call_events), {LESS})
    scatter(end_events, incomplete, take_rows(call_events, incomplete))
    completed = take_rows(times, end_events)
    scatter(completed, incomplete, NO_TIME)
    first_unsorted = len(rows) if is_sorted else compare_columns(times[:-1], times[1:]).index(GREATER)

    timeline = Timeline(
        invocations=take_rows(rows, call_events),
        completions=take_rows(rows, end_events),
        invoked=take_rows(times, call_events),
        completed=completed,
        incomplete=incomplete,
        other_rows=rows_with(is_event, {False}),
        unsorted_rows=rows[first_unsorted : first_unsorted + 2],
    )

    _require_matching_completions(timeline, names)
    if "key" in scan.cells:
        _require_matching_completions(timeline, scan.column("key"))
    return timeline


def _event_flags(scan: Scan, mapping: FieldMapping, types: array[int], has_name: array[int]) -> array[int]:
    """For each record, whether it belongs to an operation."""
    require(mapping.fields.get("client"), "events without clients")
    is_event = _flags(scan, types, lambda value: value not in (None, CONNECT_ERROR))
    require(not filter_rows(rows_with(is_event, {False}), has_name, {True}), "an event without a type")
    clients = scan.column(mapping.fields["client"][0])
    scatter(is_event, rows_with(_flags(scan, clients, lambda client: client == NEMESIS), {True}), False)
    return is_event


def _event_times(scan: Scan, fields: Sequence[str], rows: array[int]) -> array[int]:
    """Return each event's time from the first field that has one."""
    if not fields:
        return positions(len(rows))
    times = take_rows(scan.times[fields[0]], rows)
    missing = row_numbers(len(rows))
    for number, field in enumerate(fields):
        if number:
            scatter(times, missing, take_rows(scan.times[field], take_rows(rows, missing)))
        require(TimeType.NEVER not in distinct(scan.cells[field]), "an event at a time that never came")
        missing = filter_rows(missing, take_rows(scan.cells[field], rows), {TimeType.MISSING})
    require(not missing, "an event without a time")
    return times


def _are_nearly_sorted(times: array[int]) -> bool:
    """Whether the times go back only as far as Jepsen's racing threads explain, so that line order applies."""
    if GREATER not in compare_columns(times[:-1], times[1:]):
        return True
    longest_delay: int = max(map(sub, accumulate(times, max), times, strict=False))
    return longest_delay <= (max(times) - min(times)) // JEPSEN_SLACK_DIVISOR


def _indices(scan: Scan, fields: Sequence[str], rows: array[int]) -> array[int]:
    """Return the events' recorded sequence numbers, which the scan stores like times. They must increase."""
    indices = take_rows(scan.times[fields[0]], rows)
    are_integers = distinct(take_rows(scan.cells[fields[0]], rows)) <= {TimeType.ZERO, TimeType.INTEGER}
    increases = len(rows_with(compare_columns(indices[:-1], indices[1:]), {LESS})) == len(rows) - 1
    require(are_integers and increases, "indices that do not increase")
    return indices


def _owners(scan: Scan, fields: Sequence[str], rows: array[int]) -> array[int]:
    """Number the request ids or clients, by which completions are matched to invocations."""
    columns = [scan.merge_equal_values(take_rows(scan.column(field), rows)) for field in fields]
    require(not any(rows_with(column, {ABSENT}) for column in columns), "an event without a client or an id")
    return columns[0] if len(columns) == 1 else group_equal_rows(*columns)[0]


def _require_matching_completions(timeline: Timeline, column: array[int]) -> None:
    """A completion may omit a cell of its invocation, but not contradict it."""
    repeated = timeline.at_completion(column)
    differing = rows_with(compare_columns(timeline.at_invocation(column), repeated), {LESS, GREATER})
    require(distinct(take_rows(repeated, differing)) <= {ABSENT, NULL}, "a completion of another operation")


def _first_filled(scan: Scan, fields: Sequence[str]) -> array[int]:
    """Return each record's cell from the first of these fields that is neither missing nor null."""
    column = scan.column(fields[0])
    for field in fields[1:]:
        column, gaps = column[:], rows_with(column, {ABSENT, NULL})
        scatter(column, gaps, take_rows(scan.column(field), gaps))
    return column


def _flags(scan: Scan, column: array[int], test: Callable[[Any], bool]) -> array[int]:
    """The result of the test for each row. Each distinct value is tested once."""
    cells = array("i", distinct(column))
    flags = array("B", [0]) * len(scan.types)
    scatter(flags, cells, array("B", map(test, scan.values(cells))))
    return take_rows(flags, column)
