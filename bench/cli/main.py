"""The command line: subcommands by name, loaded when they are used, and the exit codes."""

import importlib
import io
import os
import signal
import sys
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from types import FrameType
from typing import Final

import click

from ... import __version__
from ...errors import ContractError, SplitbrainError
from ...histories.collector import loading_modules
from ..exits import BAD_INPUT, NOT_A_PASS, OWN_ERROR
from ..interrupts import PRESSES

COMMANDS: Final = {
    "demo": "Find a planted split-brain bug, then test the same store without the bug.",
    "new": "Write a small project that works, to plug in a system of your own.",
    "run": "Run a system under a workload while faults are injected, and judge what happened.",
    "probe": "Judge a cluster that already runs while a command of yours disturbs it.",
    "campaign": "Run many tests on all cores, and sort their failures by cause.",
    "explore": "Try all orders of messages, timers and restarts, and show a shortest failing trace.",
    "check": "Judge recorded histories.",
    "explain": "Explain why a run failed: the violation, the needed faults, the state changes.",
    "serve": "Show the runs of a directory in a browser.",
    "replay": "Run a recorded test again, and compare the two runs.",
    "shrink": "Find the fewest faults and operations with which a run still fails.",
    "lab": "Start, check and grade the labs of a course on distributed systems.",
    "versions": "Repeat a finding with several versions of a database, and compare how often each shows it.",
    "maelstrom-node": "Serve as a node of Maelstrom: one of the bundled systems behind its protocol.",
    "skill": "Write a short guide for coding agents.",
    "clean": "Undo the faults and remove the processes and data that killed runs have left behind.",
    "list": "List systems, their options, workloads, faults, models, checkers, bugs, or the runs that are kept.",
}
TRACEBACK: Final = "SPLITBRAIN_TRACEBACK"


class LazyGroup(click.Group):
    """A group whose commands are modules of this package, imported when they are used."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in COMMANDS:
            return None
        with loading_modules():
            module = importlib.import_module(f".{cmd_name.replace('-', '_')}", __package__)
        command: click.Command = module.command
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        with formatter.section("Commands"):
            formatter.write_dl(list(COMMANDS.items()))


@click.group(
    cls=LazyGroup,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    epilog="Exit codes: 0 valid; 1 invalid or crashed; 2 unknown, vacuous, inert or interrupted; "
    "254 bad arguments or input, or a system that does not start; 255 an error of Splitbrain's own.",
)
@click.version_option(__version__, message="splitbrain %(version)s")
def cli() -> None:
    """Test distributed systems: inject faults, record what clients saw, and judge whether it was allowed."""


def run(arguments: Sequence[str]) -> int:
    """Run the command line and return the exit code; every error is one line on stderr."""
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")  # an arrow must not end a run where there are only letters
    try:
        with _ending_alike():
            code = cli.main(list(arguments), prog_name="splitbrain", standalone_mode=False)
        if sys.stdout is not None:  # as it is where the caller has closed it
            sys.stdout.flush()
        return code if isinstance(code, int) else 0
    except click.ClickException as error:
        with suppress(OSError):
            error.show()
        return BAD_INPUT
    except (click.Abort, KeyboardInterrupt):
        return _fail("interrupted", NOT_A_PASS)
    except OSError as error:
        from ..crash import OUT_OF_FILES, out_of_files

        if out_of_files(error):
            return _fail(OUT_OF_FILES, BAD_INPUT)
        _drop_output()
        return _fail(f"{error.filename or 'standard output'}: {error.strerror or error}", BAD_INPUT)
    except ContractError as error:
        return _fail(f"the system under test does not start: {error}", BAD_INPUT)
    except SplitbrainError as error:
        return _fail(str(error), BAD_INPUT)
    except Exception as error:
        hint = f"set {TRACEBACK}=1 for the traceback"
        return _fail(f"internal error: {type(error).__name__}: {_one_line(error)} ({hint})", OWN_ERROR)


@contextmanager
def _ending_alike() -> Iterator[None]:
    """SIGTERM and SIGHUP do what Ctrl-C does, unless whoever started this has them ignored."""

    def press(number: int, frame: FrameType | None) -> None:
        if PRESSES.is_new():
            raise KeyboardInterrupt

    def interrupt(number: int, frame: FrameType | None) -> None:
        whoever = signal.getsignal(signal.SIGINT)
        (whoever if callable(whoever) else press)(number, frame)  # Ctrl-C is ignored in a background job

    names = ("SIGINT", "SIGTERM", "SIGHUP") if threading.current_thread() is threading.main_thread() else ()
    before = {number: signal.getsignal(number) for number in (getattr(signal, name, None) for name in names) if number}
    mine = {number: was for number, was in before.items() if was in (signal.SIG_DFL, signal.default_int_handler)}
    PRESSES.taken()  # what nobody has taken was meant for the command before
    for number in mine:
        signal.signal(number, press if number == signal.SIGINT else interrupt)
    try:
        yield
    finally:
        for number, was in mine.items():
            signal.signal(number, was)


def _fail(message: str, code: int) -> int:
    from ...reports.words import printable

    if os.environ.get(TRACEBACK):
        import traceback

        for line in traceback.format_exc().splitlines():
            click.echo(printable(line), err=True)
    error = sys.exception()
    said = error.__cause__ if isinstance(error, click.Abort) else error
    notes = getattr(said, "__notes__", ())  # such as where the history is kept
    with suppress(OSError):  # the code is to be right even where the line cannot be written
        click.echo(f"splitbrain: {printable('; '.join((message, *notes)))}", err=True)
    return code


def _drop_output() -> None:
    """Send what is still buffered for standard output nowhere, so that writing it at exit cannot fail again."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)


def _one_line(error: Exception) -> str:
    return " ".join(str(error).split()) or "no message"
