"""Records which source lines an external server runs, so that a failure's report can show the code behind each event.

The result is a list of `Step`s per server, such as: read a request, ran kv.c:41, changed a file, sent data, went idle.

The tracer (_native/lines/) observes lines with breakpoints, which are slow. So a failure's replay records only within
time *windows*: around key events, around their context, and after restarts. A server runs in *slices*, each until all
its threads wait, and the tracer sends these queries to `Recorder.on_query`:

    lines.table  a program was loaded   returns a table number and the file offsets for breakpoints
    lines.hook   Python is starting     returns the source of python_hook.py
    lines.begin  a slice begins         returns the type of window, or nothing outside all windows
    lines.end    a slice has ended      carries its records
"""

import os
import struct
from collections import Counter, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from enum import IntEnum
from io import BytesIO
from itertools import count
from pathlib import Path
from typing import Final

from splitbrain.reports.traffic.execution import Line, Step, StepKind, Windows
from splitbrain.support.units import MILLISECOND

from .tables import LineTable, LineTables

MAX_CONTEXT_HITS: Final = 40_000
MAX_RESTART_HITS: Final = 60_000
MAX_KEY_HITS: Final = 200_000
"""The breakpoint hits of a run, by type of window. Separate limits keep early events from crowding out key events."""
RESTART_WINDOW_NS: Final = 200 * MILLISECOND

_RECORD: Final = struct.Struct("<iiqQ")
"""(kind, subject, value, thread or goroutine). The subject and the value depend on the kind (see `_parse`)."""


class _RecordKind(IntEnum):
    LINE, PYTHON_LINES, READ, SEND, FILE, SUSPEND, POLL, SLEEP, IDLE = range(9)


_PLAIN_STEPS: Final[dict[int, StepKind]] = {
    _RecordKind.SUSPEND: "suspend",
    _RecordKind.POLL: "poll",
    _RecordKind.SLEEP: "sleep",
    _RecordKind.IDLE: "idle",
}


@dataclass
class LineRecording:
    """The recording of one replay. Its history starts at the simulated time `origin`.

    `steps` receives each server's steps. `check_time` is called before each slice, and may raise.
    """

    tables: LineTables
    windows: Windows
    origin: int
    check_time: Callable[[], None]
    steps: dict[str, list[Step]] = field(default_factory=dict)
    hits_left: dict[str, int] = field(
        default_factory=lambda: {"key": MAX_KEY_HITS, "restart": MAX_RESTART_HITS, "context": MAX_CONTEXT_HITS}
    )

    def recorder(self, server: str, locate: Callable[[Path], Path], connection_of: Callable[[int], int]) -> Recorder:
        return Recorder(self, server, locate, connection_of)


class Recorder:
    """Records one server. Its public methods take simulation times, and its steps have times since `origin`.

    `locate` maps the server's paths to this machine's. `connection_of` maps a connection end to its connection.
    """

    def __init__(
        self, recording: LineRecording, server: str, locate: Callable[[Path], Path], connection_of: Callable[[int], int]
    ) -> None:
        self._recording = recording
        self._server = server
        self._locate = locate
        self._connection_of = connection_of
        self._steps = recording.steps[server] = []
        self._tables: list[LineTable] = []
        self._located: dict[str, str] = {}
        self._bytes_read: Counter[int] = Counter()  # by connection end
        self._file_times: deque[int] = deque()
        """The times of the file calls whose FILE records have not been parsed yet."""
        self._file_numbers = count(1)
        self._slice_start = 0
        self._restarted: int | None = None  # when the latest restart window opened
        self._window = ""  # the type of the open window, if any
        self._is_idle = True

    def note_start(self, time: int) -> None:
        self._is_idle = True
        time -= self._recording.origin
        self._steps.append(Step("start", time))
        if self._recording.windows.restarts.has(self._server, time):
            self._restarted = time

    def note_file_call(self, time: int) -> None:
        self._file_times.append(time - self._recording.origin)

    def on_query(self, query: str, details: bytes, time: int) -> bytes:
        if query == "lines.table":
            return self._table(os.fsdecode(details))
        if query == "lines.hook":
            return _python_hook()
        if query == "lines.begin":
            self._begin_slice(time - self._recording.origin)
            return self._window.encode()
        self._end_slice(details, time - self._recording.origin)
        return b""

    def _table(self, path: str) -> bytes:
        table = self._recording.tables.of(self._local_path(path))
        if not table.lines:
            return b""
        self._tables.append(table)
        offsets = [*table.lines, *table.scheduler]
        return struct.pack(f"<i{len(offsets)}I", len(self._tables) - 1, *offsets)

    def _begin_slice(self, time: int) -> None:
        """Windows open and close only while the server is idle, so that they do not cut a handler in two."""
        self._recording.check_time()
        self._slice_start = time
        if self._is_idle:
            self._window = next(
                (window for window in self._windows_at(time) if self._recording.hits_left[window] > 0), ""
            )
        if not self._window and self._steps and self._steps[-1].kind != "gap":
            self._steps.append(Step("gap", time))

    def _windows_at(self, time: int) -> Iterator[str]:
        if self._restarted is not None and time <= self._restarted + RESTART_WINDOW_NS:
            yield "restart"
        if self._recording.windows.key.has(self._server, time):
            yield "key"
        if self._recording.windows.context.has(self._server, time):
            yield "context"

    def _end_slice(self, records: bytes, time: int) -> None:
        steps = list(self._parse(records, time))
        self._is_idle = steps[-1].kind == "idle"
        if self._window:
            self._recording.hits_left[self._window] -= len(steps)
            # Omit "lines" steps that have none of the project's lines.
            self._steps += (step for step in steps if step.lines or step.kind != "lines")

    def _parse(self, records: bytes, slice_end: int) -> Iterator[Step]:
        stream = BytesIO(records)
        time = self._slice_start
        while stream.tell() < len(records):
            kind, subject, value, task = _RECORD.unpack(stream.read(_RECORD.size))
            if kind == _RecordKind.LINE:  # a breakpoint at file offset `value` of table `subject`
                table = self._tables[subject]
                yield Step(table.scheduler.get(value, "lines"), time, task, table.lines.get(value, ()))
            elif kind == _RecordKind.PYTHON_LINES:  # followed by `value` bytes of `file:line` entries
                yield Step("lines", time, task, list(self._python_lines(stream.read(value))))
            elif kind == _RecordKind.READ:  # `value` bytes from the connection end `subject`
                offsets = range(self._bytes_read[subject], self._bytes_read[subject] + value)
                self._bytes_read[subject] = offsets.stop
                yield Step("read", time, task, connection=self._connection_of(subject), offsets=offsets)
            elif kind == _RecordKind.SEND:  # Data leaves at the end of the slice.
                yield Step("send", slice_end, task, connection=self._connection_of(subject))
            elif kind == _RecordKind.FILE:
                yield Step("file", self._file_times.popleft(), task, file_call=next(self._file_numbers))
            else:
                yield Step(_PLAIN_STEPS[kind], time, task)

    def _python_lines(self, entries: bytes) -> Iterator[Line]:
        for entry in os.fsdecode(entries).splitlines():
            path, _, number = entry.rpartition(":")
            if file := self._recording.tables.project.source(self._local_path(path)):
                yield Line(file, int(number))

    def _local_path(self, path: str) -> str:
        if path not in self._located:
            self._located[path] = str(self._locate(Path(path)))
        return self._located[path]


def _python_hook() -> bytes:
    source = Path(__file__).with_name("python_hook.py").read_text()
    return f"\nexec({source!r}, {{'__name__': 'splitbrain_hook'}})\n".encode()
