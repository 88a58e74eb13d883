"""Compresses the data of a run for its report. `static/viewer/run.js` unpacks it.

The events are sorted by label and stored column by column. That brings similar values within the 32 kB that gzip
looks back, and saves a third of the size.
"""

import gzip
import zlib
from base64 import b64decode, b64encode
from typing import Any

import msgspec
from msgspec.structs import replace

from ..trace.rows import Row
from .data import RunData


def packed(data: RunData) -> str:
    """Compressed JSON in base64, which has no character with a meaning in HTML."""
    by_label = sorted(data.rows, key=lambda pair: pair[1].label)
    records = [msgspec.to_builtins(event) | row._asdict() for event, row in by_label]
    names = sorted(set().union(*records) - {"position"})  # The viewer does not link to messages.jsonl.
    columns = {name: [record.get(name) for record in records] for name in names}
    document = msgspec.json.encode([replace(data, rows=[]), columns])
    return b64encode(gzip.compress(document, compresslevel=6, mtime=0)).decode()


def unpacked(text: str) -> RunData:
    """Raises ValueError if the text is damaged."""
    try:
        data, columns = msgspec.json.decode(gzip.decompress(b64decode(text)))
        rows = [(record, [record[name] for name in Row._fields]) for record in _records(columns)]
        return msgspec.convert(data | {"rows": rows}, RunData)
    except (OSError, EOFError, zlib.error, msgspec.DecodeError) as error:
        raise ValueError(f"damaged run data: {error}") from error


def _records(columns: dict[str, list[Any]]) -> list[dict[str, Any]]:
    records = (
        {name: value for name, value in zip(columns, values, strict=True) if value is not None}
        for values in zip(*columns.values(), strict=True)
    )
    return sorted(records, key=lambda record: record["id"])
