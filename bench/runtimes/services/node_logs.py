"""Passes the output and the exceptions of simulated nodes to a `LogWatcher`, so that they count as in real mode."""

import traceback
from collections import defaultdict
from collections.abc import Container, Hashable, Iterator
from dataclasses import replace
from typing import NamedTuple

from splitbrain.support.units import SECOND
from splitbrain.systems.log_patterns import LogPatterns

from ..crashes.connection_loss import ConnectionLoss
from ..crashes.error_kinds import kind_of
from ..crashes.explanation import Circumstances, ignore_reason
from ..crashes.python import ASYNCIO_HEADER, parse_traceback, with_catcher_of_future
from ..crashes.report import Catcher, Report
from ..crashes.watcher import LogWatcher
from .failed_tasks import UNRETRIEVED, FailedTask
from .machine.machine import Machine, outside


class _Death(NamedTuple):
    """The exception of a failed task that its server has not retrieved so far."""

    name: str
    task: FailedTask
    report: Report
    text: str
    circumstances: Circumstances


class NodeLogs:
    """The nodes call this from their own code. `patterns` apply to the `servers`."""

    def __init__(self, watcher: LogWatcher, servers: Container[str], patterns: LogPatterns) -> None:
        self._watcher = watcher
        self._servers = servers
        self._patterns = patterns
        self._machines: dict[str, Machine] = {}
        self._failed_tasks: defaultdict[str, dict[FailedTask, Circumstances]] = defaultdict(dict)
        self._killed: list[_Death] = []
        self._handled: set[Hashable] = set()
        """The `key` of each failed task whose exception a server has retrieved."""

    def boot(self, machine: Machine) -> None:
        name = machine.name
        if name not in self._machines:
            is_client = name not in self._servers
            patterns = LogPatterns(ignored=self._patterns.ignored) if is_client else self._patterns
            self._watcher.watch_output(name, patterns, lambda: self._machines[name].network.loss, is_client=is_client)
        self._machines[name] = machine

    def write(self, name: str, line: str) -> None:
        with outside():
            self._watcher.feed(name, line)

    def record_exception(self, name: str, message: str, error: BaseException) -> None:
        """Record an exception that asyncio logs. The program's logging settings may reformat or discard that."""
        with outside():
            self._watcher.record(name, *_report_of(message, error))

    def record_failed_task(self, name: str, task: FailedTask) -> None:
        with outside():
            circumstances = self._watcher.circumstances(name)
        self._failed_tasks[name][task] = circumstances
        if circumstances.connection_loss is ConnectionLoss.CURRENT:  # asyncio may log the exception much later.
            self._machines[name].network.has_broken_connection = True

    def record_kill(self, machine: Machine) -> None:
        """Keep the deaths of a node that is about to be killed. It might have retrieved the recent ones."""
        for death in self._deaths(machine.name):
            is_certain = death.task.is_abandoned(machine.clock / SECOND)
            report = death.report if is_certain else replace(death.report, catcher=Catcher.UNKNOWN)
            self._killed.append(death._replace(report=report))
        self._failed_tasks[machine.name].clear()

    def has_dying_task(self) -> bool:
        """Return whether a server must still retrieve an exception for the run to pass."""
        deaths = [death for name in self._failed_tasks for death in self._deaths(name)]
        unhandled = (death for death in deaths if death.task.key not in self._handled)
        return any(ignore_reason(death.report, death.circumstances) is None for death in unhandled)

    def record_deaths(self) -> None:
        """At the end of the run, report the unretrieved exceptions, unless the service has handled others like them."""
        for death in (*self._killed, *(death for name in self._failed_tasks for death in self._deaths(name))):
            if death.task.key not in self._handled:
                self._watcher.record(death.name, death.report, death.text, death.circumstances)
        self._killed.clear()
        self._failed_tasks.clear()

    def close(self) -> None:
        self._machines.clear()

    def _deaths(self, name: str) -> Iterator[_Death]:
        tasks = self._failed_tasks[name]
        for task, circumstances in [*tasks.items()]:
            if (error := task.error) is None:
                self._handled.add(task.key)
                del tasks[task]
            else:
                yield _Death(name, task, *_report_of(UNRETRIEVED, error), circumstances)


def _report_of(message: str, error: BaseException) -> tuple[Report, str]:
    """Return the report and the text for an exception that asyncio logs with this message."""
    lines = "".join(traceback.format_exception(error)).splitlines()
    # An exception that was never raised has no traceback.
    kind = kind_of(lines[-1], error_class=type(error).__name__)
    report = parse_traceback(lines) or Report("uncaught exception", lines[-1], error_kind=kind, catcher=Catcher.UNKNOWN)
    header = ASYNCIO_HEADER.match(message)
    if header is None:
        report = replace(report, catcher=Catcher.UNKNOWN)
    elif header["future"]:
        report = with_catcher_of_future(report)
    return report, "\n".join((message, *lines))
