"""Infers whether records are events or whole operations: first by known names, then by their values alone.

A whole operation looks like `op=read start=5 end=9`. Events come in pairs, such as `type=invoke` and `type=ok`, and set
`builder.invocations`. The results are stored in the builder as field meanings: `f`, `call`, `return` and so on.
"""

import re
from collections.abc import Sequence
from typing import Any, Final

from splitbrain.errors import HistoryError, NoTimesError

from ...field_mapping import spelled_fields
from ..field_names import EXPORTED_COLUMNS, candidate_meanings, fields_suggesting
from ..mapping.fault_records import fault_rows
from ..mapping.layout import functions_of
from ..parsers.lines import EXAMPLE_RECORD
from ..parsers.times import is_time
from ..rows.table import Table, values_at
from ..vocabulary import UNITS, normalize_name
from .builder import MappingBuilder
from .events import SAMPLE_RECORDS, EventSearch
from .exported_table import map_exported_table
from .function_field import infer_function_field

_TIMES: Final = frozenset(("time", "call", "return", "duration"))
_TIME_FORMAT_ADVICE: Final = "write numbers, or dates as in 2024-05-31T12:00:00.5Z"


def infer_layout(builder: MappingBuilder, table: Table) -> None:
    """Infer the fields that `mapping.layout` needs. Raises `HistoryError` if the records are not a history."""
    if table.source.truncation_error and not table.lines:
        raise table.source.truncation_error
    if table.raw.keys() >= EXPORTED_COLUMNS:
        map_exported_table(builder, table)
    apply_field_options(builder, table)
    search = EventSearch(builder, table)
    infer_function_field(builder, search.columns)
    f = functions_of(builder.build(), table)
    if not any(f):
        if not builder.is_user_specified("f") and not any(map(_may_name_operations, search.columns.items())):
            why = f"no field holds operation names: write one line per operation, as in {EXAMPLE_RECORD}"
            raise HistoryError(why, table.source.path)
        raise search.missing_field_error("the operation name", "f=NAME")

    named_rows = [row for row, name in enumerate(f) if name]
    faults = fault_rows(builder.build(), table)
    rows = ([row for row in named_rows if row not in faults] or named_rows)[:SAMPLE_RECORDS]
    is_whole = bool(builder.fields_for("call", "return")) or table.format == "paired"
    are_events = bool(builder.fields_for("type")) and not is_whole
    for by_name in (True, False):
        if not are_events and search.find_interval(rows, by_name=by_name):
            require_readable_times(builder, table)
            return
        if not is_whole and search.find_events(f, by_word=by_name):
            require_readable_times(builder, table)
            return

    if builder.is_user_specified("call") and not builder.fields_for("call", "return", "duration", "type"):
        return  # `--fields call=` selects line order.
    for field in fields_suggesting("call", search.columns)[:1]:
        _require_valid_times(table, field, rows)
    error = search.missing_field_error("the start and end times", "call=NAME,return=NAME", for_events="type=NAME")
    raise NoTimesError(error.reason, error.path)


def _may_name_operations(column: tuple[str, Sequence[Any]]) -> bool:
    """Whether `--fields f=NAME` could help: the field's name is not data, and it holds names, codes or calls."""
    name, cells = column
    values = [str(cell) for cell in cells[:SAMPLE_RECORDS] if cell is not None]
    is_data = re.search(r"\d:\d\d|\w: \w|^(?:DEBUG|INFO|WARN)$", name)  # The first line of a log, taken for a header.
    return bool(values) and not is_data and all(re.fullmatch(r"[\w ./:-]{1,60}(?:\(.*\))?", each) for each in values)


def require_readable_times(builder: MappingBuilder, table: Table) -> None:
    """Raise `HistoryError` if time fields are missing, and a field such as `started_at` has unparsable timestamps.

    Only warn for events, which can use line order, and for a single time field, which cannot define intervals.
    """
    _reject_spreadsheet_days(builder, table)
    has_times = (
        builder.fields_for("time") if builder.invocations else len(builder.fields_for("call", "return", "duration")) > 1
    )
    if has_times:
        return

    recognized = filter(candidate_meanings, builder.free(table.raw))
    time_fields = [field for field in recognized if candidate_meanings(field).keys() <= _TIMES]
    may_be_interval = not builder.invocations and len(time_fields) + len(builder.fields_for(*_TIMES)) > 1
    for field in time_fields:
        for row, cell in enumerate(table.column(field)[:SAMPLE_RECORDS]):
            if not re.search(r"\d", str(cell)) or is_time(cell):
                continue
            why = f"`{field}` is {cell!r}, which is not a recognized timestamp"
            if may_be_interval:
                option = spelled_fields("none", field)
                raise table.error_at(row, f"{why}: {_TIME_FORMAT_ADVICE}, or pass {option}")
            table.source.warnings.append(f"{why}, so line order is used")
            break


def _reject_spreadsheet_days(builder: MappingBuilder, table: Table) -> None:
    """Reject spreadsheet dates in days, such as 46085.41667. Read as seconds, all operations would seem to overlap."""
    clocks = builder.fields_for("call", "return")
    durations = table.first_filled(builder.fields_for("duration"))[:SAMPLE_RECORDS]
    if (
        len(clocks) != 1
        or builder.is_user_specified("call")
        or builder.is_user_specified("return")
        or normalize_name(clocks[0])[1]  # The name states a unit, as in `start_ms`.
    ):
        return
    days = table.column(clocks[0])[:SAMPLE_RECORDS]
    if len(days) > 2 and all(type(day) is float and 40_000 < day < 60_000 for day in days):  # the years 2009 to 2064
        unit = UNITS[builder.units.get("duration", "ns")] / UNITS["s"]
        longest = max((duration for duration in durations if type(duration) in (int, float)), default=0)
        if max(days) - min(days) < unit * longest:  # As seconds, all times would fit within one operation.
            meaning = "call" if builder.fields_for("call") else "return"
            option = spelled_fields(meaning, clocks[0], unit="s")
            advice = f"write dates as in 2024-05-31T12:00:00.5Z, or pass {option} if these are seconds"
            raise table.error_at(0, f"`{clocks[0]}` may count days, as in a spreadsheet: {advice}")


def _require_valid_times(table: Table, field: str, rows: Sequence[int]) -> None:
    """Raise `HistoryError` for the first invalid or empty cell in a time field such as `start`."""
    if len(candidate_meanings(field)) > 1:  # A field such as `request` need not be a time.
        return
    cells = dict(zip(rows, values_at(table.column(field), rows), strict=True))
    for row, cell in cells.items():
        if cell and not is_time(cell):
            why = f"`{field}` is {cell!r}, which is not a recognized timestamp"
            raise table.error_at(row, f"{why}: {_TIME_FORMAT_ADVICE}")
    empty = [row for row, cell in cells.items() if cell is None]
    if 0 < 2 * len(empty) < len(rows):
        raise table.error_at(empty[0], f"`{field}` is empty: record the operation's start time")


def apply_field_options(builder: MappingBuilder, table: Table) -> None:
    """Apply the user's `--fields` options. Raises `HistoryError` for a field that no record has."""
    for (flag, name), text in builder.options.items():
        if flag == "none":
            _apply_field_option(builder, table, "none", name)
        elif flag == "fields":
            _apply_field_option(builder, table, name, text)


def _apply_field_option(builder: MappingBuilder, table: Table, meaning: str, text: str) -> None:
    """Apply one entry, whose `text` is like `start`, `start:ms` or `host+thread`."""
    if ":" in text and text.rpartition(":")[2] in UNITS:
        text, _, builder.units[meaning] = text.rpartition(":")
    builder.fields.setdefault(meaning, ())  # An empty `--fields key=` means that no field has this meaning.

    field_names = [text] if text in table else filter(None, text.split("+"))
    for field in field_names:
        if field in table:
            builder.fields[meaning] += (field,)
            continue
        normalized, unit = normalize_name(field)
        matches = [name for name in table.raw if normalize_name(name) == (normalized, "")]
        if not matches:
            option = spelled_fields(meaning, field)
            why = f"{option}: no record has that field; available fields: {', '.join(table.raw)}"
            raise HistoryError(why, table.source.path)
        if unit:  # `duration=latency_ms` adds a unit to `latency`.
            builder.units[meaning] = unit
        builder.fields[meaning] += (matches[0],)
