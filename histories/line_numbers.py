"""Finds an operation's line number. Some fast readers do not record lines, so the file is reread."""

import os
from array import array
from collections.abc import Sequence
from functools import cached_property
from typing import Final

from splitbrain.errors import HistoryError

from . import files
from .column_functions import rows_with
from .field_mapping import Options
from .general_reader import read_by_sample
from .history import History
lazy from .formats import jsonl
lazy from .formats.detect import detect, records_in
lazy from .formats.inference.infer import infer
lazy from .formats.mapping.apply import apply

MAX_REREAD_BYTES: Final = 20_000_000
"""The largest file to reread, in bytes. A larger file would delay the message too much."""

_NO_LINES: Final = (), ()


class LineNumbers:
    """The lines of a `history` that was loaded from `path` with this format and these options.

    `content` is that of a pipe or an archive member. An ordinary file is read again.
    """

    def __init__(
        self, history: History, path: str, format: str | None, options: Options, content: bytes | None
    ) -> None:
        self.history = history
        self._content = content
        self._path = path
        self._format = format
        self._options = options

    def of(self, index: int, *, completion: bool) -> int | None:
        """Return the line of an operation's invocation, or of its `completion`, or None if unknown."""
        column = self._column(completion=completion)
        return (column[index] or None) if column else None

    def of_response(self, index: int) -> int | None:
        """Return the line of an operation's response, unless it is shared, as by all records nested in one object."""
        line = self.of(index, completion=True)
        # `array.count` would create a Python integer for each operation.
        return line if line and len(rows_with(array("i", self._column(completion=True)), {line})) == 1 else None

    def _column(self, *, completion: bool) -> Sequence[int]:
        if not self.history.source.has_original_lines:
            return ()
        invocation_lines, completion_lines = self.history.columns.lines or self._reread
        column = completion_lines if completion else invocation_lines
        return column if len(column) == len(self.history) else ()

    @cached_property
    def _reread(self) -> tuple[Sequence[int], Sequence[int]]:
        if self._content is None and not os.path.isfile(self._path):
            return _NO_LINES
        try:
            data = self._content or files.read(self._path, MAX_REREAD_BYTES)
        except HistoryError:
            return _NO_LINES
        if len(data) >= MAX_REREAD_BYTES:
            return _NO_LINES
        if last_line := self.history.source.last_line:
            data = data[: last_line.start]
        return lines_in(self._path, data, self._format, self._options)


def lines_in(path: str, data: bytes, format: str | None, options: Options) -> tuple[Sequence[int], Sequence[int]]:
    """Return the lines of all invocations and completions, from a reader that records them. They may be empty."""
    try:
        format = format or detect(path, data)
        if format == "splitbrain":
            return jsonl.operation_lines(path, data)
        sampled = read_by_sample(path, data, format, options)
        if sampled and sampled.columns.lines:
            return sampled.columns.lines
        records = records_in(path, data, format, options, native=False)
        return apply(infer(records, options), records).columns.lines or _NO_LINES
    except HistoryError:
        return _NO_LINES
