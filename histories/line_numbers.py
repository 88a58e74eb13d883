"""Finds an operation's line number for error messages. The fast readers do not record lines, so the file is reread."""

import os
from contextlib import suppress
from typing import Final

from splitbrain.errors import HistoryError

from . import files
from .field_mapping import Options
from .formats import jsonl
from .formats.detect import detect, records_in
from .formats.inference.infer import infer
from .formats.mapping.apply import apply
from .history import History

MAX_REREAD_BYTES: Final = 20_000_000
"""The largest file to reread, in bytes. A larger file would delay the message too much."""


def line_of(
    history: History, index: int, completion: bool, path: str, format: str | None, options: Options
) -> int | None:
    """Return the line of an operation's invocation, or of its `completion`, or None if unknown.

    `history` must have been loaded from `path` with this format and these options.
    """
    lines = history.columns.lines
    if lines is None and os.path.isfile(path):
        with suppress(HistoryError):
            data = files.read(path, MAX_REREAD_BYTES)
            if len(data) < MAX_REREAD_BYTES:
                format = format or detect(path, data)
                if format == "splitbrain":
                    return jsonl.line_of(path, data, index, completion)
                records = records_in(path, data, format, options, native=False)
                lines = apply(infer(records, options), records).columns.lines
    if lines is None:
        return None
    invocation_lines, completion_lines = lines
    column = completion_lines if completion else invocation_lines
    if len(column) != len(history):
        return None
    return column[index] or None
