"""Writes results to standard output, and progress to standard error."""

import os
import sys
import textwrap
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from splitbrain.reports.formatting.text import pluralize, printable
from splitbrain.reports.terminal.verbose import STYLES, Line, paint
from splitbrain.support.units import SECOND

from ..definition.paths import shown_path as shown_path
from .output import echo
from .verbosity import verbosity

if TYPE_CHECKING:
    from rich.live import Live

    from ..run import Progress

LIVE_EVERY = 0.1
"""Seconds between two updates of the progress on a terminal."""
PLAIN_EVERY = {"verbose": (1.0, 10.0), "normal": (60.0, 600.0), "quiet": (60.0, 600.0)}
"""Seconds between two lines of progress in a file: at first, and at most. They grow, so that logs stay short."""

COLOURS = ("FORCE_COLOR", "TTY_COMPATIBLE")
"""Variables that say that a file is to be written like a terminal."""

ANSI = {"bold": "1", "dim": "2", "red": "31", "green": "32", "yellow": "33", "cyan": "36"}

RUNNING = {
    "warm-up": "warming up",
    "faults": "running the workload",
    "probes": "checking recovery",
    "away": "checking availability",
    "final": "running final operations",
}
"""The phases in which clients ask."""


class Status:
    """One line on stderr that says how far it is: in place on a terminal, else each time a new one."""

    def __init__(self) -> None:
        self._console = None
        self._quiet = verbosity() == "quiet"
        self._live: Live | None = None
        if (sys.stderr is not None and sys.stderr.isatty()) or any(map(os.environ.get, COLOURS)):
            from rich.console import Console

            self._console = Console(stderr=True)

    @property
    def in_place(self) -> bool:
        return self._console is not None and self._console.is_terminal

    def say(self, text: str) -> None:
        """Show this from now on."""
        if self._quiet:
            return
        if not self.in_place:
            echo(printable(text), err=True)
            return
        from rich.live import Live
        from rich.text import Text

        if self._live is None:
            self._live = Live(console=self._console, auto_refresh=False, transient=True)
            self._live.start()
        self._live.update(Text(printable(text), style="dim"), refresh=True)

    def clear(self) -> None:
        """Make place for something else; on a terminal the line disappears."""
        live, self._live = self._live, None
        if live is not None:
            live.stop()

    def show(self, lines: Sequence[Line]) -> None:
        self.clear()
        show(lines)

    def announce(self, text: str) -> None:
        self.clear()
        announce(text)

    def complain(self, text: str) -> None:
        self.clear()
        echo(f"splitbrain: {printable(text)}", err=True)


class Reporter:
    """Says what is being done, now and then: in place on a terminal, line by line elsewhere.

    A thread of its own does that, so that the user hears something even while one step takes long.
    """

    def __init__(self, label: str) -> None:
        self.label = label
        self._status = Status()
        self._intervals = (LIVE_EVERY, LIVE_EVERY) if self._status.in_place else PLAIN_EVERY[verbosity()]
        self._lock = threading.Lock()
        self._over = threading.Event()
        self._progress: Progress | None = None
        self._since = time.monotonic()
        self._thread = threading.Thread(target=self._go, daemon=True)
        self._thread.start()

    def __call__(self, progress: "Progress") -> None:
        """Take in how far the run is, to be shown when it is time."""
        if progress.waits.startswith(("warning: ", "note: ")):  # it is needed before the run, so it stays on the screen
            with self.silent():
                echo(printable(progress.waits), err=True)
            return
        if self._progress is None or self._progress.phase != progress.phase:
            self._since = time.monotonic()
        self._progress = progress

    @contextmanager
    def silent(self) -> Iterator[None]:
        """Show no progress in this block, in which something else is printed."""
        with self._lock:
            self._status.clear()
            yield

    def close(self) -> None:
        """Say no more; the last line on a terminal disappears."""
        self._over.set()
        self._thread.join()
        self._status.clear()

    def _go(self) -> None:
        every, slowest = self._intervals
        while not self._over.wait(every):
            every = min(every * 1.5, slowest)
            if self._progress is not None:
                with self._lock, suppress(OSError):
                    self._status.say(f"{self.label}: {self._words(self._progress)}")

    def _words(self, progress: "Progress") -> str:
        if progress.phase in RUNNING:
            return (
                f"{pluralize(progress.operations, 'operation')}, {RUNNING[progress.phase]}, "
                f"{progress.now / SECOND:.1f} s into the run"
            )
        of = f", {pluralize(progress.operations, 'operation')}" if progress.operations else ""
        waits = f" ({progress.waits})" if progress.waits else ""
        seconds = time.monotonic() - self._since
        phase = "checking" if progress.phase == "judging" else progress.phase
        return f"{phase}{of}{f', {seconds:.0f} s elapsed' if seconds >= 1 else ''}{waits}"


@contextmanager
def reporter(label: str) -> Iterator[Reporter]:
    """A reporter; its last line on a terminal disappears at the end."""
    made = Reporter(label)
    try:
        yield made
    finally:
        made.close()


def announce(text: str) -> None:
    """Say on standard error what begins now, unless the command is quiet."""
    if verbosity() != "quiet":
        line = Line(printable(text), "strong")
        parts = folded(line) if sys.stderr is not None and sys.stderr.isatty() else [line]
        echo("\n".join(part.text for part in parts), err=True)


def show(lines: Sequence[Line]) -> None:
    """Print lines to stdout: in colour and folded on a terminal, as they are elsewhere. `-q` prints only verdicts."""
    quiet = verbosity() == "quiet"
    lines = [line for line in lines if line.verdict or not quiet]
    if not lines:
        return
    safe = [Line(printable(line.text), line.tone) for line in lines]
    if quiet or not (sys.stdout.isatty() or any(map(os.environ.get, COLOURS))):
        echo("\n".join(line.text for line in safe))
        return
    if _is_usual_terminal():
        echo("\n".join(_coloured(part) for line in safe for part in folded(line)))
        return
    from rich.console import Console  # which takes as long to load as a small check

    console = Console(highlight=False, soft_wrap=True)
    shown = [part for line in safe for part in folded(line)] if console.is_terminal else safe
    console.print(paint(shown), soft_wrap=True)


def _is_usual_terminal() -> bool:
    """Whether the terminal certainly shows ANSI colours, and no variable asks for anything else."""
    is_known = os.name == "posix" and os.environ.get("TERM", "").startswith(("xterm", "screen", "tmux"))
    return is_known and os.environ.keys().isdisjoint(("NO_COLOR", *COLOURS))


def _coloured(line: Line) -> str:
    codes = ";".join(ANSI[word] for word in STYLES[line.tone].split())
    return f"\x1b[{codes}m{line.text}\x1b[0m" if codes and line.text else line.text


def folded(line: Line) -> list[Line]:
    """The line on as many lines as it needs, indented alike. A command stays one line, so that it can be copied."""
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
    """How many columns text may take: those of the terminal, but no more than can be read well."""
    from shutil import get_terminal_size  # which loads the modules of all kinds of archives

    return max(40, min(get_terminal_size().columns, 120))
