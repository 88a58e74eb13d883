"""The interface through which the observer inspects a platform whose nodes are whole in-process programs."""

from collections.abc import Callable, Sequence
from typing import Protocol, runtime_checkable

from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.systems.node import Node

from ..assertions.collector import Collector
lazy from ..crashes.watcher import LogWatcher


@runtime_checkable
class Programs(Protocol):
    """A `Platform` that knows the files and lines of its programs. Lines are texts such as `store.py:25`."""

    def report_to(self, assertions: Collector) -> None:
        """Send the assertions of the next run's servers to this collector."""
        ...

    def watch_logs(
        self, now: Callable[[], int], injector: FaultInjector, options: Sequence[tuple[str, str]]
    ) -> LogWatcher:
        """Return a watcher of the next run's nodes. `options` are those of `-o`."""
        ...

    def has_dying_task(self) -> bool:
        """Return whether a task has failed, and its server must still retrieve the exception."""
        ...

    def record_deaths(self) -> None:
        """Pass the exceptions that were never retrieved to the watcher."""
        ...

    def is_own(self, filename: str) -> bool:
        """Return whether the file belongs to the program rather than to a library."""
        ...

    def at_line(self, node: Node, line: str) -> None:
        """Record the line that the node is about to run, or "" when control leaves the program's own code."""
        ...

    def line_of_write(self, node: Node, key: str) -> str:
        """Return the source line of the file operation stored under this key, or "" if it was not traced."""
        ...

    def waits(self, node: Node) -> Sequence[str]:
        """Return the source locations at which the node's tasks are waiting."""
        ...
