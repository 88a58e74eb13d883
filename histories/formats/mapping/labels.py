"""Finds the names that a file has for the processes of its history, and the kind of its times."""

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
    reading: FieldMapping, table: Table, layout: Layout, processes: Iterable[int], rows: Sequence[int]
) -> Labels:
    """The labels of a history. For each operation there is its process, and the row of the table where it begins."""
    named = table.joined(reading.fields.get("client", ()))
    clients = dict(zip(processes, map(named.__getitem__, rows), strict=True))
    own = tuple(
        (process, _name(client)) for process, client in sorted(clients.items()) if client not in (None, process)
    )
    meaning = next((each for each in ("time", "call", "return") if reading.fields.get(each)), "time")
    first = next((each for each in table.first(reading.fields.get(meaning, ())) if each is not None), None)
    unit, zone = UNITS[reading.units.get(meaning, "ns")], zone_of(first) if layout.has_times else None
    times: Times = "numbers"
    if not layout.has_times:
        times, unit = "positions", 1
    elif zone is not None:
        times = "dates"
    elif (unit == 1 and table.format in _IN_NANOSECONDS) or str(first)[-1].isalpha():  # such as `1.5s`
        times = "nanoseconds"
    anonymous = sum(client is None for client in clients.values())
    return Labels(times, unit, zone or 0, own, anonymous)


def _name(client: Any) -> int | str:
    return client if type(client) is int else text_of(client)
