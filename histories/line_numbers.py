"""Finds the line of an operation in its file, for a message. The quick readers keep no lines, so it reads again."""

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

LARGEST: Final = 20_000_000
"""The size in bytes up to which a file is read again. For a larger one the user would wait too long for a message."""


def line_of(history: History, index: int, answer: bool, path: str, format: str | None, options: Options) -> int | None:
    """The line with the invocation of an operation, or with its `answer`; None if it cannot be found.

    `history` was loaded from the file at `path`, with this format and these options.
    """
    lines = history.columns.lines
    if lines is None and os.path.isfile(path):
        with suppress(HistoryError):
            data = files.read(path, LARGEST)
            if len(data) < LARGEST:
                format = format or detect(path, data)
                if format == "splitbrain":
                    return jsonl.line_of(path, data, index, answer)
                records = records_in(path, data, format, options, native=False)
                lines = apply(infer(records, options), records).columns.lines
    if lines is None or len(lines[answer]) != len(history):
        return None
    return lines[answer][index] or None
