"""Finds an operation's line in the file from which its history was loaded."""

from .column_functions import rows_with
from .history import History


def line_of(history: History, index: int, *, completion: bool) -> int | None:
    """Return the line of an operation's invocation, or of its `completion`, or None if unknown."""
    if not history.source.has_original_lines or history.columns.lines is None:
        return None
    invocation_lines, completion_lines = history.columns.lines
    return (completion_lines if completion else invocation_lines)[index] or None


def response_line(history: History, index: int) -> int | None:
    """Return the line of an operation's response, unless it is shared, as by all records nested in one object."""
    line = line_of(history, index, completion=True)
    if line is None or history.columns.lines is None:
        return None
    # `array.count` would create a Python integer for each operation.
    return line if len(rows_with(history.columns.lines[1], {line})) == 1 else None
