"""The terminal of a running campaign, and the timing of its progress line."""

import time
from collections.abc import Callable, Sequence
from typing import Final, Protocol

from splitbrain.reports.terminal.line import Line

from .execution.loop import Executor
from .grouping.tally import Tally

LIVE_INTERVAL_SECONDS: Final = 0.2
LOG_INTERVAL_SECONDS: Final = 60.0
MAX_LOG_INTERVAL_SECONDS: Final = 600.0
"""When the output is not a terminal, the interval between progress reports doubles up to this maximum."""


class Screen(Protocol):
    """The terminal. `set_progress` sets the progress line, which the other methods clear."""

    @property
    def is_live(self) -> bool: ...
    def set_progress(self, text: str) -> None: ...
    def clear(self) -> None: ...
    def show(self, lines: Sequence[Line]) -> None: ...
    def show_table(self, tally: Tally) -> None: ...
    def announce(self, text: str) -> None: ...
    def warn(self, text: str) -> None: ...


class ProgressLine:
    """Shows the progress of the campaign's current step, followed by that of its oldest running job."""

    def __init__(self, screen: Screen, executor: Executor, tally: Tally) -> None:
        self._screen = screen
        self._executor = executor
        self._tally = tally
        self._interval = LIVE_INTERVAL_SECONDS if screen.is_live else LOG_INTERVAL_SECONDS
        self._due_at = time.monotonic() + self._interval

    def update(self, describe_step: Callable[[], str]) -> None:
        """Show the progress if a report is due."""
        now = time.monotonic()
        if now < self._due_at:
            return
        text = describe_step()
        if oldest := self._executor.oldest_progress:
            job, progress = oldest
            text += f"; {self._tally.name_of(job.test.system)}, seed {job.test.seed}: {progress.text()}"
        self._screen.set_progress(text)
        if not self._screen.is_live:
            self._interval = min(2 * self._interval, MAX_LOG_INTERVAL_SECONDS)
        self._due_at = now + self._interval
