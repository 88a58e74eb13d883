"""Finds Python tracebacks in a server's log by their structure, because an exception class can have any name."""

import re
from collections.abc import Sequence
from typing import Final

from msgspec import Struct

_GROUP_MARGIN: Final = re.compile(r"^\s+[|+] ")
_EXCEPTION: Final = re.compile(r"[\w.<>]+(: |$)")
_FRAME_START: Final = '  File "'
_STRING: Final = re.compile(r"\"[^\"]*\"|'[^']*'")
_REPLACEMENT_FIELD: Final = re.compile(r"\{[^{}]*\}")
_WORD: Final = re.compile(r"\w+")


class LoggedTraceback(Struct, frozen=True):
    """`frames` are the indented lines, outermost first. `is_ignored` is true if Python printed "Exception ignored"."""

    frames: Sequence[str]
    is_ignored: bool

    def without_variable_words(self, error: str) -> str:
        """Mask the words of an error message that are not literals in the traceback's source lines.

        After `raise LogGap(f"no entry as {role}")`, the error `LogGap: no entry as leader` becomes
        `LogGap: no entry as …`. The literals of callers count too, because a helper such as
        `require(ok, "the log has a gap")` raises for many different bugs.
        """
        name, separator, message = error.partition(": ")
        innermost = max(number for number, line in enumerate(self.frames) if line.startswith(_FRAME_START))
        statement = " ".join(self.frames[innermost + 1 :]).strip()
        # With `raise LogGap(text)`, the source has no literal, and masking would erase a whole sentence.
        shows_message = _STRING.search(statement) or " " not in message
        if not (statement.startswith(("raise ", "assert ")) and shows_message):
            return error
        source = (line for line in self.frames if not line.startswith(_FRAME_START))
        literals = " ".join(literal for line in source for literal in _STRING.findall(line))
        literal_words = set(_WORD.findall(_REPLACEMENT_FIELD.sub(" ", literals)))
        words = (word if literal_words.issuperset(_WORD.findall(word)) else "…" for word in message.split())
        return name + separator + re.sub("…( …)+", "…", " ".join(words))


def traceback_ending_at(lines: Sequence[str], number: int) -> LoggedTraceback | None:
    """Return the traceback whose exception is in this line, if there is one."""
    if not _EXCEPTION.match(lines[number]):
        return None
    start = number
    while start and lines[start - 1].startswith("  "):
        start -= 1
    frames = lines[start:number]
    if not any(line.startswith(_FRAME_START) for line in frames):
        return None
    # The line before the frames is the "Traceback" header, and "Exception ignored" precedes that.
    return LoggedTraceback(frames, is_ignored=start >= 2 and lines[start - 2].startswith("Exception ignored"))


def without_group_margin(line: str) -> str:
    """Remove the `  | ` with which Python prefixes the tracebacks in an exception group."""
    return _GROUP_MARGIN.sub("", line)
