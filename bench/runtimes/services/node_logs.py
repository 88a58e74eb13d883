"""Passes the output of simulated nodes to a `LogWatcher`, so that their errors count as those of real processes do."""

import traceback
from collections.abc import Container
from dataclasses import replace

from splitbrain.systems.log_patterns import LogPatterns

from ..crashes.error_kinds import kind_of
from ..crashes.python import ASYNCIO_HEADER, parse_traceback
from ..crashes.report import Catcher, Report
from ..crashes.watcher import LogWatcher
from .machine.machine import outside


class NodeLogs:
    """The nodes call this from their own code. `patterns` apply to the `servers`."""

    def __init__(self, watcher: LogWatcher, servers: Container[str], patterns: LogPatterns) -> None:
        self._watcher = watcher
        self._servers = servers
        self._patterns = patterns
        self._has_ended_connection: dict[str, bool] = {}

    def boot(self, name: str) -> None:
        if name not in self._has_ended_connection:
            is_client = name not in self._servers
            patterns = LogPatterns(ignored=self._patterns.ignored) if is_client else self._patterns
            self._watcher.watch_output(name, patterns, lambda: self._has_ended_connection[name], is_client=is_client)
        self._has_ended_connection[name] = False

    def end_connection(self, name: str) -> None:
        self._has_ended_connection[name] = True

    def write(self, name: str, line: str) -> None:
        with outside():
            self._watcher.feed(name, line)

    def record_exception(self, name: str, message: str, error: BaseException) -> None:
        """Record an exception that asyncio logs. The program's logging settings may reformat or discard that."""
        with outside():
            lines = "".join(traceback.format_exception(error)).splitlines()
            # An exception that was never raised has no traceback.
            kind = kind_of(lines[-1], error_class=type(error).__name__)
            bare = Report("uncaught exception", lines[-1], error_kind=kind, catcher=Catcher.UNKNOWN)
            report = parse_traceback(lines) or bare
            header = ASYNCIO_HEADER.match(message)
            if header is None or header["future"]:  # For example, the program has failed a future whose waiter is gone.
                report = replace(report, catcher=Catcher.UNKNOWN)
            self._watcher.record(name, report, "\n".join((message, *lines)))
