"""Writes results to standard output, and progress to standard error."""

import os
import sys
import textwrap
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from ...checkers.checker import Budget
from ...errors import SplitbrainError
from ...reports.summary import STYLES, Line, details, headline, paint
from ...reports.words import counted, printable
from ...support.units import SECOND
from ..worlds.choice import kind_of_test
from .output import echo

if TYPE_CHECKING:
    from pathlib import Path

    from rich.live import Live

    from ...reports.judged_run import JudgedRun
    from ...reports.record import RunRecord
    from ..definition.test import Test
    from ..run import Progress, Recording, RunResult

PLAIN_EVERY, LIVE_EVERY = 1.0, 0.1
"""Seconds between two lines of progress where stderr is a file, and between two updates where it is a terminal."""
SLOWEST = 10.0
"""The former grow up to this, so that a long run leaves no long log."""

COLOURS = ("FORCE_COLOR", "TTY_COMPATIBLE")
"""Variables that say that a file is to be written like a terminal."""

ANSI = {"bold": "1", "dim": "2", "red": "31", "green": "32", "yellow": "33", "cyan": "36"}

RUNNING = ("faults", "probes", "away", "final")
"""The phases in which clients ask."""


class Status:
    """One line on stderr that says how far it is: in place on a terminal, else each time a new one."""

    def __init__(self) -> None:
        self._console = None
        self._live: Live | None = None
        if (sys.stderr is not None and sys.stderr.isatty()) or any(map(os.environ.get, COLOURS)):
            from rich.console import Console

            self._console = Console(stderr=True)

    @property
    def in_place(self) -> bool:
        return self._console is not None and self._console.is_terminal

    def say(self, text: str) -> None:
        """Show this from now on."""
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


class Reporter:
    """Says what is being done, now and then: in place on a terminal, line by line elsewhere.

    A thread of its own does that, so that the user hears something even while one step takes long.
    """

    def __init__(self, label: str) -> None:
        self.label = label
        self._status = Status()
        self._lock = threading.Lock()
        self._over = threading.Event()
        self._progress: Progress | None = None
        self._since = time.monotonic()
        self._thread = threading.Thread(target=self._go, daemon=True)
        self._thread.start()

    def __call__(self, progress: "Progress") -> None:
        """Take in how far the run is, to be shown when it is time."""
        if progress.waits.startswith("warning: "):  # it is needed before the run, and must stay on the screen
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
        every = LIVE_EVERY if self._status.in_place else PLAIN_EVERY
        while not self._over.wait(every):
            every = every if self._status.in_place else min(every * 1.5, SLOWEST)
            if self._progress is not None:
                with self._lock, suppress(OSError):
                    self._status.say(f"{self.label}: {self._words(self._progress)}")

    def _words(self, progress: "Progress") -> str:
        if progress.phase in RUNNING:
            return (
                f"{counted(progress.operations, 'operation')}, {progress.phase} phase, "
                f"{progress.now / SECOND:.1f} s of the system's time"
            )
        of = f", {counted(progress.operations, 'operation')}" if progress.operations else ""
        waits = f" ({progress.waits})" if progress.waits else ""
        return f"{progress.phase}{of}, for {time.monotonic() - self._since:.0f} s{waits}"


@contextmanager
def reporter(label: str) -> Iterator[Reporter]:
    """A reporter; its last line on a terminal disappears at the end."""
    made = Reporter(label)
    try:
        yield made
    finally:
        made.close()


def run_and_show(
    test: "Test",
    place: "Path",
    label: str,
    *,
    budget: Budget,
    pcap: bool = False,
    keep_data: bool = False,
    recording: "Recording | None" = None,
    shrink_seconds: float = 0.0,
) -> "RunResult":
    """Run a test, and show it: the verdict as soon as it is known, then what shows it. After the verdict neither Ctrl-C
    nor a reader that has gone away changes what comes of it."""
    from ..run import run

    told: list[RunResult] = []
    failed: list[OSError] = []

    def tell(result: "RunResult") -> None:
        if not told:
            try:
                with progress.silent():
                    show([headline(result.record)])
            except OSError as error:
                failed.append(error)
        told.append(result)

    with reporter(label) as progress:
        try:
            result = run(
                test,
                place,
                progress,
                budget,
                pcap,
                tell=tell,
                keep_data=keep_data,
                recording=recording,
                trials=not shrink_seconds,
            )
        except KeyboardInterrupt:
            if not told:
                raise
            result, shrink_seconds = told[-1], 0.0
        smallest, remarks = None, list[Line]()
        whole = not (result.interrupted or result.unwritten)
        can_shrink = result.found_by and whole and kind_of_test(test).repeatable
        if shrink_seconds and can_shrink and result.directory is not None and not failed:
            smallest, remarks = shrunk(result, result.directory, shrink_seconds, progress)
    if failed:
        raise failed[0]
    with suppress(KeyboardInterrupt):
        show((*details(result.record, result.history, result.verdicts, smallest), *remarks, *where(result)))
    return result


def shrunk(
    result: "RunResult", directory: "Path", seconds: float, progress: Reporter
) -> "tuple[JudgedRun | None, list[Line]]":
    """Shrink a failing run. Returns the smallest run, and remarks for the user if the search did not end."""
    from ...reports.judged_run import JudgedRun
    from ..shrinking.smallest import keep_smallest

    try:
        small, finished = keep_smallest(result, directory, seconds, progress)
    except KeyboardInterrupt:
        small, finished = None, False
    except SplitbrainError as error:
        return None, [Line(f"warning: the run was not shrunk: {error}", "unsure")]
    advice = [
        Line(f"Shrinking did not finish (its time limit is {seconds:g} s). This shrinks without a time limit:", "dim"),
        Line(f"  {_command('shrink', directory)}", "command"),
    ]
    return None if small is None else JudgedRun(small.record, small.history, small.verdicts), [] if finished else advice


def explain_hint(record: "RunRecord", directory: "Path") -> list[Line]:
    """The line that names `splitbrain explain`, if that command has more to show."""
    has_events = record.story is not None and record.story.events
    return [Line(f"Events and state changes: {_command('explain', directory)}", "dim")] if has_events else []


def _command(name: str, directory: "Path") -> str:
    from shlex import join

    return join(["splitbrain", name, shown_path(directory)])


def show(lines: Sequence[Line]) -> None:
    """Print lines to stdout: in colour and folded on a terminal, as they are elsewhere."""
    if not lines:
        return
    safe = [Line(printable(line.text), line.tone) for line in lines]
    if not (sys.stdout.isatty() or any(map(os.environ.get, COLOURS))):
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


def where(result: "RunResult") -> Sequence[Line]:
    """The lines that name the files of a run."""
    from ..directories.directory import DATA, LOGS, REPORT

    if result.directory is None:
        return ()
    cut_short = ("interrupted after the verdict, which holds",) if result.interrupted else ()
    lost = tuple(Line(f"warning: {text}", "unsure") for text in (*cut_short, *result.unwritten))
    history = shown_path(result.directory / "history.jsonl")
    if result.record.grade == "interrupted":
        kept = f"The history so far is kept; check it with: splitbrain check {history}"
        return (*lost, Line(""), Line(kept, "strong"))
    if not (result.directory / REPORT).exists():
        return (*lost, Line(""), Line(f"History: {history}", "dim"))
    beside = [("Data", DATA)] if (result.directory / DATA).is_dir() else []
    if kind_of_test(result.test).inspect is None:
        beside.append(("Logs", LOGS))
    more = (Line(f"{what}: {shown_path(result.directory / name)}", "dim") for what, name in beside)
    events = explain_hint(result.record, result.directory)
    return (*lost, Line(""), *events, Line(f"Report: {shown_path(result.directory / REPORT)}", "dim"), *more)


def width() -> int:
    """How many columns text may take: those of the terminal, but no more than can be read well."""
    from shutil import get_terminal_size  # which loads the modules of all kinds of archives

    return max(40, min(get_terminal_size().columns, 120))


def shown_path(path: "Path") -> str:
    """The path, relative to where the user is if it is below."""
    try:
        return os.fspath(path.resolve().relative_to(os.getcwd()))
    except (ValueError, OSError):
        return os.fspath(path)
