"""Reads the compressed data in a run report."""

import base64
import gzip
import html
import re
from itertools import accumulate

import msgspec

from splitbrain.reports.events.rows import Row
from splitbrain.reports.html.viewer.data import RunData

RUN_DATA = re.compile(r'(?<=<script class="run-data" type="text/plain">)[^<]+')


def runs_in(page: str) -> list[RunData]:
    """The data of each run, the minimized one first."""
    return [unpacked(text) for text in RUN_DATA.findall(page)]


def unpacked(text: str) -> RunData:
    data, columns, operations = msgspec.json.decode(gzip.decompress(base64.b64decode(text)))
    rows = []
    for values in zip(*columns.values(), strict=True):
        event = {name: value for name, value in zip(columns, values, strict=True) if value is not None}
        rows.append((event, [event[name] for name in Row._fields]))
    rows.sort(key=lambda row: row[0]["id"])
    operations["index"] = accumulate(operations["index"])
    operations["start"] = list(accumulate(operations["start"]))
    operations["end"] = [
        None if duration is None else start + duration
        for start, duration in zip(operations["start"], operations["end"], strict=True)
    ]
    records = [dict(zip(operations, values, strict=True)) for values in zip(*operations.values(), strict=True)]
    return msgspec.convert(data | {"rows": rows, "operations": records}, RunData)


def all_text(page: str) -> str:
    """The page, followed by its data as JSON."""
    return html.unescape(page) + msgspec.json.encode(runs_in(page)).decode()
