"""Turns the reports in the servers' logs into `Crashed` events.

    log file  ──►  Tail  ──►  Scanner  ──►  go.py, python.py, …  ──►  Report  ──►  LogWatcher  ──►  Crashed

The watcher decides no verdict. It records when a report was logged, and what may explain it: a fault that permits the
server to exit, or the user's `ignore_in_log`. It sets no timers, so watching does not change a simulated run.
"""

import re
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple, Protocol

from splitbrain.reports.model.origin import Origin
from splitbrain.support.units import SECOND
from splitbrain.systems.framework import Framework
from splitbrain.systems.log_patterns import IGNORE_IN_LOG, LogPatterns

from ..actions import Crashed, RuntimeEvent
from .crash import MAX_TAIL_CHARS
from .report import Owner, Report
from .scanner import PATTERN_MATCH, Found, Scanner
from .tail import Tail

SETTLE_NS: Final = SECOND
"""How long a report is held back, so that it can be completed, and the server can exit because of it."""
MAX_REPORTS: Final = 10
"""The number of distinct reports to keep for each server and explanation."""

_DESCRIPTIONS: Final = {
    "panic": "a panic",
    "race detector": "a race detector report",
    "sanitizer": "a sanitizer report",
    "undefined behavior": "undefined behavior",
    "uncaught exception": "an uncaught exception",
    PATTERN_MATCH: "a match of fail_on_log",
}


class LoggingServer(Protocol):
    name: str
    log: Path
    """The file that receives its output."""
    log_start_offset: int
    """The position in that file at which its latest processes began to write."""


class Circumstances(NamedTuple):
    """The state of the run when a report was logged. In real time, it is read somewhat later."""

    time: int
    read_at: int
    excuse: str
    may_exit: bool


@dataclass
class _Log:
    """`name` is that of a log file, or "" for the server's output."""

    name: str
    tail: Tail
    scanner: Scanner[Circumstances]
    concluded_at: int = 0


@dataclass
class _Watched:
    server: LoggingServer
    patterns: LogPatterns
    may_exit: Callable[[], bool]
    logs: Sequence[_Log]
    start_offset: int = 0
    held: list[Found[Circumstances]] = field(default_factory=list)
    seen: set[tuple[Origin, str]] = field(default_factory=set)
    counts: Counter[str] = field(default_factory=Counter)


class LogWatcher:
    """The runtime calls `settled` whenever it has events for the runner, and `remaining` when the run ends.

    `now` returns the time in nanoseconds, and `excuse_for` the fault type that permits a server to exit now, or "".
    """

    def __init__(
        self,
        now: Callable[[], int],
        excuse_for: Callable[[str], str],
        *,
        is_simulated: bool,
        framework: Framework | None = None,
    ) -> None:
        self._now = now
        self._excuse_for = excuse_for
        self._is_simulated = is_simulated
        self._framework = framework
        self._servers: dict[str, _Watched] = {}
        self._advice: dict[str, str] = {}
        """The warning for each suggested setting."""
        self._truncations: dict[Origin, str] = {}

    def watch(
        self, server: LoggingServer, patterns: LogPatterns, directory: Path, may_exit: Callable[[], bool] = bool
    ) -> None:
        """Watch a server's output, and the log files that `patterns` names in its `directory`.

        While `may_exit` is true, as under a restart policy, the end of the main thread is only that exit.
        """
        logs = [_Log("", Tail(server.log), Scanner(patterns.failing))]
        logs += (_Log(file.name, Tail(directory / file.path), Scanner(file.failing)) for file in patterns.files)
        self._servers[server.name] = _Watched(server, patterns, may_exit, logs)

    def read(self, name: str, delay: int = 0) -> None:
        """Scan a server's new output. The simulator calls this after each write, which ends `delay` ns from now."""
        if (watched := self._servers.get(name)) is None:
            return
        start_offset = watched.server.log_start_offset
        if watched.start_offset != start_offset:  # A kill may have cut a report, which the new output must not extend.
            watched.start_offset = start_offset
            self._read(watched, watched.logs[0], delay, until=start_offset)
            self._finish(watched)
        for log in watched.logs:
            self._read(watched, log, delay)

    def settled(self, events: Sequence[RuntimeEvent]) -> list[Crashed]:
        """Return the reports that have settled. `events` are the runtime's other new events, which follow them."""
        crashed = {event.node: event for event in events if isinstance(event, Crashed)}
        reports: list[Crashed] = []
        now = self._now()
        for name, watched in self._servers.items():
            if not self._is_simulated:
                self.read(name)
            self._conclude(watched, now, is_forced=name in crashed)
            if name in crashed:
                self._forget_fatal_report(watched, crashed[name], now)
            if watched.held:
                reports += self._release(watched, now if name in crashed else now - SETTLE_NS)
        return reports

    def remaining(self, events: Sequence[RuntimeEvent] = ()) -> list[Crashed]:
        """Like `settled`, but for the end of the run: return all reports."""
        for name, watched in self._servers.items():
            self.read(name)
            self._finish(watched)
        reports = self.settled(events)
        return reports + [report for watched in self._servers.values() for report in self._release(watched, None)]

    def warnings(self) -> Iterator[str]:
        """Yield the setting that would ignore each failure, the doubtful reports, and the missing log files."""
        yield from self._advice.values()
        yield from self._truncations.values()
        files = [log for watched in self._servers.values() for log in watched.logs if log.name]
        for name in sorted({log.name for log in files} - {log.name for log in files if log.tail.has_existed}):
            yield f"fail_on_log: no server has created {name}, so its patterns were not checked"

    def _read(self, watched: _Watched, log: _Log, delay: int, until: int | None = None) -> None:
        if log.tail.has_changed():
            if not self._is_simulated:
                delay = min(0, log.tail.modified_at - time.time_ns())
            stamp = partial(self._circumstances, watched, delay)
            for data in log.tail.read(until):
                self._hold(watched, log.scanner.feed(data, stamp))

    def _circumstances(self, watched: _Watched, delay: int) -> Circumstances:
        now = self._now()
        return Circumstances(now + delay, now, self._excuse_for(watched.server.name), watched.may_exit())

    def _conclude(self, watched: _Watched, now: int, *, is_forced: bool) -> None:
        """Parse the reports that have had time to be completed. Retry an incomplete one only once per period."""
        for log in watched.logs:
            pending = log.scanner.pending_stamp
            if pending and (is_forced or now >= max(pending.read_at, log.concluded_at) + SETTLE_NS):
                log.concluded_at = now
                self._hold(watched, log.scanner.conclude())

    def _finish(self, watched: _Watched) -> None:
        for log in watched.logs:
            self._hold(watched, log.scanner.finish(partial(self._circumstances, watched, 0)))

    def _hold(self, watched: _Watched, reports: Iterable[Found[Circumstances]]) -> None:
        """Keep the first report of each origin and explanation."""
        for logged, text, circumstances in reports:
            if logged.is_in_main_thread and circumstances.may_exit:
                continue
            report = self._without_framework(logged)
            is_ignored = any(_matches(pattern, report, text) for pattern in watched.patterns.ignored)
            if report.may_be_truncation:
                if not is_ignored:
                    self._warn_of_truncation(watched, report)
                continue
            excuse = IGNORE_IN_LOG if is_ignored else circumstances.excuse
            if watched.counts[excuse] < MAX_REPORTS and (key := (report.origin, excuse)) not in watched.seen:
                watched.seen.add(key)
                watched.counts[excuse] += 1
                watched.held.append(Found(report, text, circumstances._replace(excuse=excuse)))

    def _warn_of_truncation(self, watched: _Watched, report: Report) -> None:
        if len(self._truncations) < MAX_REPORTS:
            warning = (
                f"{watched.server.name} logged {report.summary}, which does not count because a closed connection can "
                "cause it; if its input came from elsewhere, add it to fail_on_log"
            )
            self._truncations.setdefault(report.origin, warning)

    def _without_framework(self, report: Report) -> Report:
        """Treat the code of a course's framework as part of the runtime."""
        if (framework := self._framework) is None:
            return report
        stacks = []
        for stack in report.stacks:
            frames = [f._replace(owner=Owner.RUNTIME) if framework.contains(f.path) else f for f in stack.frames]
            stacks.append(stack._replace(frames=frames))
        return replace(report, stacks=stacks)

    def _forget_fatal_report(self, watched: _Watched, crash: Crashed, now: int) -> None:
        """A crash already quotes the report that directly precedes it. An excuse of only the exit must not hide it."""
        if not watched.held or watched.held[-1].stamp.read_at <= now - SETTLE_NS:
            return
        report, _, circumstances = watched.held[-1]
        if report.is_in_main_thread or crash.ignore_reason in ("", circumstances.excuse):
            watched.held.pop()
            watched.seen.remove((report.origin, circumstances.excuse))
            watched.counts[circumstances.excuse] -= 1

    def _release(self, watched: _Watched, until: int | None) -> list[Crashed]:
        """Return events for the held reports that were read by the time `until`."""
        due = [found for found in watched.held if until is None or found.stamp.read_at <= until]
        watched.held = [found for found in watched.held if found not in due]
        return [self._event(watched, found) for found in sorted(due, key=lambda found: found.stamp.time)]

    def _event(self, watched: _Watched, found: Found[Circumstances]) -> Crashed:
        report, text, circumstances = found
        name = watched.server.name
        if not circumstances.excuse:
            setting = watched.patterns.setting_to_ignore(report.ignore_pattern)
            self._advice.setdefault(setting, f"to ignore the report of {name}, {setting}")
        lines = text.split("\n")
        error_line = next((line for line in lines if report.error in line), lines[0])
        return Crashed(
            name,
            f"{name} logged {_DESCRIPTIONS[report.kind]}",
            circumstances.excuse,
            report.traceback,
            details=f": {report.summary}",
            origin=report.origin,
            log=(error_line.strip()[:MAX_TAIL_CHARS],),
            age=self._now() - circumstances.time,
        )


def _matches(pattern: re.Pattern[str], report: Report, text: str) -> bool:
    """Match the summary, the first line or a frame. The rest of the `text` may include unrelated output."""
    frames = (frame for stack in report.stacks for frame in stack.frames if frame.owner != Owner.RUNTIME)
    locations = (f"{frame.path}:{frame.line} in {frame.function}" for frame in frames)
    return any(map(pattern.search, (report.summary, text.partition("\n")[0], *locations)))
