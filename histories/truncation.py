"""Loads files whose last line has no line break, because their recorder may have been killed while writing it.

The rule is the same for every format. A line that is certainly whole counts (`formats/last_line.py`). A line that is
visibly truncated, or that causes an error, is ignored with a warning. Any other line counts too, but the history can be
read again `WITHOUT_LAST_LINE` or `WITH_ENDING`, so that the check can tell whether its verdict depends on that line.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

from msgspec import Struct

from splitbrain.errors import HistoryError, NoTimesError

from .field_mapping import NO_OPTIONS, Options
from .formats.last_line import OpenLine, ends_with_latest_time, open_line, whole_fields
from .history import History
from .lost_records import with_lost_records
from .source import LastLine

WITHOUT_LAST_LINE: Final = ("last line", "")
"""The option of `History.reread` that ignores a doubtful last line."""
WITH_ENDING: Final = ("last line", "ending")
"""The option of `History.reread` that completes the doubtful last line of a single file with this text."""

type Contents = Mapping[str, bytes]
"""The text of each file of a history, by its path."""


def read_whole_lines(contents: Contents, read: Callable[[Contents, Options], History], options: Options) -> History:
    """Call `read` with the lines that count. Raises `HistoryError`."""
    lines = {path: line for path, data in contents.items() if (line := open_line(data))}
    if not lines:
        return read(contents, options)
    files = _Files(contents, read, lines)
    truncated = {path: line.damage for path, line in lines.items() if line.damage}
    try:
        return files.history(truncated, options)
    except HistoryError as error:
        first_error = error
    # Either a doubtful line causes the error, or a line that looked truncated completes an earlier one.
    has_doubts = len(truncated) < len(lines)
    try:
        return files.history(dict.fromkeys(lines, first_error.reason) | truncated if has_doubts else {}, options)
    except HistoryError as error:
        raise (error if isinstance(error, NoTimesError) or not has_doubts else first_error) from None


class _Files(Struct, frozen=True):
    """The files of one history, and the open last `lines` of some."""

    contents: Contents
    read: Callable[[Contents, Options], History]
    lines: Mapping[str, OpenLine]

    def history(self, ignored: Mapping[str, str], options: Options, more: Options = NO_OPTIONS) -> History:
        """Read the files. `ignored` maps each file whose last line is left out to the reason, if there is one."""
        if WITHOUT_LAST_LINE in more:
            ignored = {**dict.fromkeys(self.lines, ""), **ignored}
        options = {key: value for key, value in {**options, **more}.items() if key != WITHOUT_LAST_LINE}
        if WITH_ENDING in options:
            ending = f"{options.pop(WITH_ENDING)}\n".encode()
            return self.read({path: data + ending for path, data in self.contents.items()}, options)
        shortened = {path: self.contents[path][: self.lines[path].start] for path in ignored}
        history = self.read({**self.contents, **shortened}, options)
        if history.source.last_line and len(self.contents) == 1:  # The parser has found an unclosed record.
            return history
        doubtful = [
            path
            for path, line in self.lines.items()
            if path not in ignored and not ends_with_latest_time(self.contents[path], line, history)
        ]
        warnings = [self._warning(path, ignored) for path in (*ignored, *doubtful)]
        history = history.with_warnings((*warnings, *history.warnings))
        if ignored:
            path = next(iter(ignored))
            data, line = self.contents[path], self.lines[path]
            last_line = LastLine(self._location(path), is_doubtful=not any(ignored.values()))
            history = with_lost_records(history, last_line, data, partial(whole_fields, data, line), len(self.contents))
        if doubtful:
            word = self.lines[doubtful[0]].last_word if len(self.contents) == 1 else ""
            last_line = LastLine(self._location(doubtful[0]), is_ignored=False, is_doubtful=True, last_word=word)
            history = history.with_source(last_line=last_line)
        return history.with_reader(partial(self.history, ignored, options)) if doubtful or history.reread else history

    def _location(self, path: str) -> str:
        return f"line {self.lines[path].number}" + (f" of {path}" if len(self.contents) > 1 else "")

    def _warning(self, path: str, ignored: Mapping[str, str]) -> str:
        line = f"{self._location(path)}, the last,"
        if ignored.get(path):
            return f"{line} is truncated and was ignored: {ignored[path]}"
        return f"{line} has no line break and may be truncated" + (", so it was ignored" if path in ignored else "")
