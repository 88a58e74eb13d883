"""Writes results to standard output, and progress to standard error."""

import os
import sys
import textwrap
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
lazy from shutil import get_terminal_size

lazy from rich.console import Console
lazy from rich.live import Live
lazy from rich.text import Text

from splitbrain.reports.formatting.text import printable
from splitbrain.reports.terminal.line import STYLES, Line, paint
from splitbrain.support.background import PeriodicThread

from ..definition.paths import display_path as display_path
from .output import echo
from .verbosity import verbosity
lazy from ..runner.progress import Progress

LIVE_INTERVAL_SECONDS = 0.1
"""Seconds between two updates of the progress on a terminal."""
LOG_INTERVAL_SECONDS = {"verbose": (1.0, 10.0), "normal": (60.0, 600.0), "quiet": (60.0, 600.0)}
"""The initial and maximum seconds between progress lines in a file. The interval grows, to keep logs short."""

COLOURS = ("FORCE_COLOR", "TTY_COMPATIBLE")
"""Environment variables that force terminal-style output."""

ANSI = {"bold": "1", "dim": "2", "red": "31", "green": "32", "yellow": "33", "cyan": "36"}


class Status:
    """A progress line on stderr. It is updated in place on a terminal; elsewhere each update is a new line."""

    def __init__(self) -> None:
        self._console = None
        self._quiet = verbosity() == "quiet"
        self._live: Live | None = None
        if (sys.stderr is not None and sys.stderr.isatty()) or any(map(os.environ.get, COLOURS)):
            self._console = Console(stderr=True)

    @property
    def is_live(self) -> bool:
        return self._console is not None and self._console.is_terminal

    def set_progress(self, text: str) -> None:
        """Set the progress text."""
        if self._quiet:
            return
        if not self.is_live:
            echo(printable(text), err=True)
            return
        if self._live is None:
            self._live = Live(console=self._console, auto_refresh=False, transient=True)
            self._live.start()
        self._live.update(Text(printable(text), style="dim"), refresh=True)

    def clear(self) -> None:
        """Erase the progress line from a terminal."""
        live, self._live = self._live, None
        if live is not None:
            live.stop()

    def show(self, lines: Sequence[Line]) -> None:
        self.clear()
        show(lines)

    def announce(self, text: str) -> None:
        self.clear()
        announce(text)

    def warn(self, text: str) -> None:
        self.clear()
        echo(f"splitbrain: {printable(text)}", err=True)


class Reporter:
    """Displays a run's progress periodically. A background thread keeps the updates coming during long steps."""

    def __init__(self, label: str) -> None:
        self.label = label
        self._status = Status()
        self._intervals = (
            (LIVE_INTERVAL_SECONDS, LIVE_INTERVAL_SECONDS)
            if self._status.is_live
            else LOG_INTERVAL_SECONDS[verbosity()]
        )
        self._lock = threading.Lock()
        self._progress: Progress | None = None
        self._phase_started_at = time.monotonic()
        self._thread = PeriodicThread(self._updates())
        self._thread.start()

    def __call__(self, progress: Progress) -> None:
        """Record the progress for the next update.

        `progress.waits` is a free-form detail, such as the server that the startup is waiting for.
        """
        if progress.waits.startswith(("warning: ", "note: ")):  # Print these immediately and permanently.
            with self.silent():
                echo(printable(progress.waits), err=True)
            return
        if self._progress is None or self._progress.phase != progress.phase:
            self._phase_started_at = time.monotonic()
        self._progress = progress

    def note(self, text: str) -> None:
        """Print a note above the progress line. Any thread may call this."""
        with self.silent():
            announce(f"note: {text}")

    @contextmanager
    def silent(self) -> Iterator[None]:
        """Suspend progress updates while the block prints other output."""
        with self._lock:
            self._status.clear()
            yield

    def close(self) -> None:
        """Stop the updates, and clear the progress line."""
        self._thread.stop()
        self._status.clear()

    def _updates(self) -> Iterator[float]:
        interval, max_interval = self._intervals
        while True:
            yield interval
            interval = min(interval * 1.5, max_interval)
            # Skip an update instead of waiting for the lock, because a `silent` block may wait for this thread to stop.
            if self._progress is not None and self._lock.acquire(blocking=False):
                try:
                    text = self._progress.text(time.monotonic() - self._phase_started_at)
                    with suppress(OSError):
                        self._status.set_progress(f"{self.label}: {text}")
                finally:
                    self._lock.release()


@contextmanager
def reporter(label: str) -> Iterator[Reporter]:
    """Provide a `Reporter`, and close it on exit."""
    progress = Reporter(label)
    try:
        yield progress
    finally:
        progress.close()


def announce(text: str) -> None:
    """Print a status message to standard error, unless the command is quiet."""
    if verbosity() != "quiet":
        line = Line(printable(text), "strong")
        parts = wrap_line(line) if sys.stderr is not None and sys.stderr.isatty() else [line]
        echo("\n".join(part.text for part in parts), err=True)


def show(lines: Sequence[Line]) -> None:
    """Print lines to stdout, coloured and wrapped on a terminal. With `-q`, print only verdicts."""
    quiet = verbosity() == "quiet"
    lines = [line for line in lines if line.verdict or not quiet]
    if not lines:
        return
    safe = [Line(printable(line.text), line.tone) for line in lines]
    if quiet or not (sys.stdout.isatty() or any(map(os.environ.get, COLOURS))):
        echo("\n".join(line.text for line in safe))
        return
    if _is_usual_terminal():
        echo("\n".join(_coloured(part) for line in safe for part in wrap_line(line)))
        return
    console = Console(highlight=False, soft_wrap=True)
    wrapped = [part for line in safe for part in wrap_line(line)] if console.is_terminal else safe
    console.print(paint(wrapped), soft_wrap=True)


def _is_usual_terminal() -> bool:
    """Return whether the terminal is known to support ANSI colours, and no environment variable overrides that."""
    is_known = os.name == "posix" and os.environ.get("TERM", "").startswith(("xterm", "screen", "tmux"))
    return is_known and os.environ.keys().isdisjoint(("NO_COLOR", *COLOURS))


def _coloured(line: Line) -> str:
    codes = ";".join(ANSI[word] for word in STYLES[line.tone].split())
    return f"\x1b[{codes}m{line.text}\x1b[0m" if codes and line.text else line.text


def wrap_line(line: Line) -> list[Line]:
    """Wrap a line to the terminal width, preserving its indent. Commands stay on one line, so they can be copied."""
    if len(line.text) <= width() or line.tone == "command":
        return [line]
    indent = " " * (len(line.text) - len(line.text.lstrip()))
    if indent or line.tone != "plain":
        indent += "  "
    parts = textwrap.wrap(line.text, width(), subsequent_indent=indent, break_on_hyphens=False)
    return [Line(part, line.tone) for part in parts]


def table_width() -> int:
    """The number of columns for a table. A file has more room than most terminals."""
    return width() if sys.stdout.isatty() or "COLUMNS" in os.environ else 120


def width() -> int:
    """Return the terminal width, clamped to a readable 40 to 120 columns."""
    return max(40, min(get_terminal_size().columns, 120))
