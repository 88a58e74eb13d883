"""Finds reports in a stream of log output, in linear time and bounded memory.

A report begins with a *header* line, such as `WARNING: DATA RACE`. The scanner collects the lines after it, up to the
next header, and passes them to that format's parser. A parser accepts only a complete report, so
a value that a server quotes in its log is not mistaken for one.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from . import glibc, go, java, node, python, rust, sanitizers
from .crash import MAX_TAIL_CHARS
from .report import Report

type Parser = Callable[[re.Match[str], Sequence[str]], Report | None]

PATTERN_MATCH: Final = "log pattern"
"""The kind of a report that is a match of `fail_on_log`."""
MAX_LINE_BYTES: Final = 1 << 16
"""A longer line is scanned in pieces, which overlap by `OVERLAP_BYTES`."""
OVERLAP_BYTES: Final = 1 << 10
MAX_REPORT_CHARS: Final = 1 << 18
MAX_STACK_LINE_CHARS: Final = 1 << 11

_FORMATS: Final[Sequence[tuple[re.Pattern[str], Parser]]] = (
    (go.PANIC_HEADER, go.parse_panic),
    (go.STRUCTURED_PANIC_HEADER, go.parse_structured_panic),
    (go.RACE_HEADER, go.parse_race),
    (go.GIN_HEADER, go.parse_gin),
    (go.CHI_HEADER, go.parse_chi),
    (go.GORILLA_HEADER, go.parse_gorilla),
    (rust.HEADER, rust.parse),
    (java.HEADER, java.parse),
    (sanitizers.HEADER, sanitizers.parse),
    (sanitizers.UNDEFINED_BEHAVIOR_HEADER, sanitizers.parse_undefined_behavior),
    (python.HEADER, python.parse),
    (python.ASYNCIO_HEADER, python.parse_asyncio),
    (python.FRAMEWORK_HEADER, python.parse_framework),
    (node.FASTIFY_HEADER, node.parse_fastify),
    (glibc.ASSERTION_HEADER, glibc.parse_assertion),
    (glibc.CORRUPTION_HEADER, glibc.parse_corruption),
)
_KEYWORDS: Final = (
    *("panic serving ", " panicked at ", "WARNING: DATA RACE", "Sanitizer: ", " runtime error: "),
    *("Exception in ", " in thread started by", " during processing of request", "exception was never retrieved"),
    *("in client_connected_cb", "() call failed", "Process "),
    *("Exception on /", "Error handling request", "Server Error: /", "Uncaught exception ", "Exception calling "),
    *("panic recovered:", " panic: ", " in nil map", "interface conversion: ", " closed channel", " nil channel"),
    *('"statusCode":5', node.FRAME_START, "Assertion `", "(): ", "double free or", "corrupted ", " detected ***"),
)
"""Every header has one of these. Most output has none, and then needs no regular expression."""
_COLOR: Final = re.compile(r"\x1b\[[\d;]{0,20}m")
_ELLIPSIS: Final = "…".encode()


class Found[Stamp](NamedTuple):
    """A report, its `text` in the log, and the stamp of its first line."""

    report: Report
    text: str
    stamp: Stamp


@dataclass
class _Candidate[Stamp]:
    header: re.Match[str]
    parser: Parser
    stamp: Stamp
    lines: list[str] = field(default_factory=list)
    chars: int = 0


class Scanner[Stamp]:
    """Scans one log. Each line that matches one of the user's `patterns` is a report too."""

    def __init__(self, patterns: Sequence[re.Pattern[str]] = ()) -> None:
        self._patterns = patterns
        self._partial_line = b""
        self._previous_line = ""
        self._candidate: _Candidate[Stamp] | None = None

    @property
    def pending_stamp(self) -> Stamp | None:
        """The stamp of a header whose report may still grow."""
        return self._candidate.stamp if self._candidate else None

    def feed(self, data: bytes, stamp: Callable[[], Stamp]) -> Iterator[Found[Stamp]]:
        """Scan more output. `stamp` is called at the first line of each possible report."""
        complete, newline, self._partial_line = (self._partial_line + data).rpartition(b"\n")
        if newline:
            yield from self._scan(complete, stamp)
        if len(self._partial_line) > MAX_LINE_BYTES:
            # The ellipses keep `^` and `$` from matching at the cut.
            piece, self._partial_line = self._partial_line, _ELLIPSIS + self._partial_line[-OVERLAP_BYTES:]
            yield from self._scan(piece + _ELLIPSIS, stamp)

    def conclude(self) -> Iterator[Found[Stamp]]:
        """Yield the pending report if it is complete. Otherwise keep collecting, because its writer may be paused."""
        candidate = self._candidate
        if candidate and (report := candidate.parser(candidate.header, candidate.lines)):
            self._candidate = None
            yield Found(report, "\n".join((candidate.header.string, *candidate.lines)), candidate.stamp)

    def finish(self, stamp: Callable[[], Stamp]) -> Iterator[Found[Stamp]]:
        """End the stream, because its writer has ended. More output then begins a new stream."""
        yield from self._close_candidate()  # Without the partial line: `ConnectionRes` would look like another error.
        last_line, self._partial_line = self._partial_line, b""
        if last_line:
            yield from self._matches(last_line.decode(errors="replace"), stamp)

    def _scan(self, data: bytes, stamp: Callable[[], Stamp]) -> Iterator[Found[Stamp]]:
        text = data.decode(errors="replace")
        if "\x1b" in text:
            text = _COLOR.sub("", text)
        keywords = [keyword for keyword in _KEYWORDS if keyword in text]
        if not (keywords or self._candidate or self._patterns):
            self._previous_line = text[text.rfind("\n") + 1 :].removesuffix("\r")
            return
        for line in text.removesuffix("\r").replace("\r\n", "\n").split("\n"):
            if keywords and any(map(line.__contains__, keywords)) and (header := self._header_in(line)):
                yield from self._close_candidate()
                self._candidate = _Candidate(*header, stamp())
            elif candidate := self._candidate:
                candidate.lines.append(line[:MAX_STACK_LINE_CHARS])
                candidate.chars += len(line) + 1
                if candidate.chars > MAX_REPORT_CHARS:
                    yield from self._close_candidate()
            if self._patterns:
                yield from self._matches(line, stamp)
            self._previous_line = line

    def _header_in(self, line: str) -> tuple[re.Match[str], Parser] | None:
        line = line[:MAX_LINE_BYTES]
        if line.startswith(node.FRAME_START):  # This header has two lines.
            header = node.STACK_HEADER.match(f"{self._previous_line[:MAX_LINE_BYTES]}\n{line}")
            return (header, node.parse_stack) if header else None
        return next(((header, parser) for pattern, parser in _FORMATS if (header := pattern.match(line))), None)

    def _matches(self, line: str, stamp: Callable[[], Stamp]) -> Iterator[Found[Stamp]]:
        for pattern in self._patterns:
            if match := pattern.search(line):
                start = match.start() if match.end() > MAX_TAIL_CHARS else 0
                excerpt = line[start : start + MAX_TAIL_CHARS].strip()
                yield Found(Report(PATTERN_MATCH, excerpt, reason=pattern.pattern), line, stamp())
                return

    def _close_candidate(self) -> Iterator[Found[Stamp]]:
        yield from self.conclude()
        self._candidate = None
