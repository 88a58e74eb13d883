"""Extracts a file's client names and timestamp format for reports.

A history has process numbers and nanoseconds. With labels, a report can show `worker-a` and dates, as the file does.
"""

from collections.abc import Iterable, Sequence
from typing import Any, Final

from ...field_mapping import FieldMapping
from ...labels import Labels, Times
from ..parsers.forms import text_of
from ..parsers.times import zone_of
from ..rows.table import Table
from ..vocabulary import UNITS
from .layout import Layout

_IN_NANOSECONDS: Final = ("jepsen", "elle", "etcd")


def labels_of(
    mapping: FieldMapping, table: Table, layout: Layout, processes: Iterable[int], rows: Sequence[int]
) -> Labels:
    """Build the labels. `processes` and `rows` give each operation's process and the table row of its invocation."""
    named = table.joined(mapping.fields.get("client", ()))
    clients = dict(zip(processes, map(named.__getitem__, rows), strict=True))
    renamed = tuple(
        (process, _name(client)) for process, client in sorted(clients.items()) if client not in (None, process)
    )

    meaning = next((name for name in ("time", "call", "return") if mapping.fields.get(name)), "time")
    first = next((time for time in table.first_filled(mapping.fields.get(meaning, ())) if time is not None), None)
    unit = UNITS[mapping.units.get(meaning, "ns")]
    zone = zone_of(first) if layout.has_times else None  # None unless the time is a date
    times: Times = "numbers"
    if not layout.has_times:
        times, unit = "positions", 1
    elif zone is not None:
        times = "dates"
    elif (unit == 1 and table.format in _IN_NANOSECONDS) or str(first)[-1].isalpha():  # such as `1.5s`
        times = "nanoseconds"

    anonymous = sum(client is None for client in clients.values())
    return Labels(times, unit, zone or 0, renamed, anonymous)


def _name(client: Any) -> int | str:
    return client if type(client) is int else text_of(client)
