"""Compresses the data of a run for its report. `static/viewer/run.js` unpacks it.

The events are sorted by label and stored column by column. That brings similar values within the 32 kB that gzip
looks back, and saves a third of the size.
"""

import gzip
from base64 import b64encode

import msgspec
from msgspec.structs import replace

from splitbrain.support.masking import masked

from .data import RunData


def packed(data: RunData) -> str:
    """Encode the data as gzipped JSON in base64, which needs no escaping in HTML."""
    by_label = sorted(data.rows, key=lambda pair: pair[1].label)  # Pairs of an event and its formatted row.
    records = [msgspec.to_builtins(event) | row._asdict() for event, row in by_label]
    names = sorted(set().union(*records) - {"position"})  # The viewer does not link to messages.jsonl.
    columns = {name: [record.get(name) for record in records] for name in names}
    document = msgspec.json.encode([replace(data, rows=[]), columns])
    return b64encode(gzip.compress(masked(document), compresslevel=6, mtime=0)).decode()
