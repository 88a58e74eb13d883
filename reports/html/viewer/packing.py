"""Compresses the data of a run for its report. `static/viewer/run.js` unpacks it.

The events are sorted by label and stored column by column. That brings similar values within the 32 kB that gzip
looks back, and saves a third of the size. Operations are stored by column too, with differences for their numbers.

JavaScript rounds numbers above 2**53, such as nanoseconds since 1970. Such times are stored relative to a `base`.
"""

import gzip
from base64 import b64encode
from operator import attrgetter, sub
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from splitbrain.support.masking import masked

from .data import OperationRow, RunData

TIME_FIELDS: Final = frozenset({"time", "sent", "start", "end", "origin", "warmed_at"})


def packed(data: RunData) -> str:
    """Encode the data as gzipped JSON in base64, which needs no escaping in HTML."""
    by_label = sorted(data.rows, key=lambda pair: pair[1].label)  # Pairs of an event and its formatted row.
    records = [msgspec.to_builtins(event) | row._asdict() for event, row in by_label]
    content = msgspec.to_builtins(replace(data, rows=[], operations=[]))
    base = data.span[0] if max(map(abs, data.span)) > 2**53 else 0
    if base:
        _subtract_base(base, content, records)
    names = sorted(set().union(*records) - {"position"})  # The viewer does not link to messages.jsonl.
    events = {name: [record.get(name) for record in records] for name in names}
    document = msgspec.json.encode([content | {"base": str(base)}, events, _operation_columns(data.operations, base)])
    level = 6 if len(document) < 2_000_000 else 4  # Twice as fast, and 5% larger.
    return b64encode(gzip.compress(masked(document), compresslevel=level, mtime=0)).decode()


def _subtract_base(base: int, content: dict[str, Any], events: list[dict[str, Any]]) -> None:
    intervals = (*content["roles"], *content["faults"], *content["trace"].get("ownership", ()))
    for record in (content, *events, *intervals, *content["logs"]):
        record.update({name: record[name] - base for name in TIME_FIELDS & record.keys()})
    spans = [[time - base for time in span] for span in (content["span"], *content["omitted_spans"])]
    content.update(span=spans[0], omitted_spans=spans[1:])


def _operation_columns(operations: list[OperationRow], base: int) -> dict[str, list[Any]]:
    """`index` and `start` are relative to the previous operation, and `end` is relative to `start`."""
    columns = {name: list(map(attrgetter(name), operations)) for name in OperationRow.__struct_fields__}
    columns["end"] = [None if row.end is None else row.end - row.start for row in operations]
    for name, first in (("index", 0), ("start", base)):
        columns[name] = list(map(sub, columns[name], [first, *columns[name]], strict=False))
    return columns
