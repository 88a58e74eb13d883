"""Reads the compressed data in a run report."""

import html

import msgspec

from splitbrain.reports.viewer.data import RunData
from splitbrain.reports.viewer.packing import unpacked
from splitbrain.reports.viewer.redaction import RUN_DATA


def runs_in(page: str) -> list[RunData]:
    """The data of each run, the minimized one first."""
    return [unpacked(text) for text in RUN_DATA.findall(page)]


def all_text(page: str) -> str:
    """The page, followed by its data as JSON."""
    return html.unescape(page) + msgspec.json.encode(runs_in(page)).decode()
