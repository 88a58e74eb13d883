"""Runs a command of another tool, and describes its failure."""

import os
import re
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import IO, Final

import msgspec

from splitbrain.systems.running.engine import SHELL

from .containers.differences import Difference

MAX_OUTPUT_BYTES: Final = 16 << 20
"""Bytes that are kept of the end of a command's output."""


class Result(msgspec.Struct, frozen=True):
    """The error messages and output of commands. `differences` is set only by a restore."""

    problems: tuple[str, ...] = ()
    output: str = ""
    differences: tuple[Difference, ...] = ()


def execute(
    command: Sequence[str],
    directory: str,
    environment: Mapping[str, str],
    too_long: Callable[[float], bool],
    lock: IO[str] | None = None,
) -> tuple[str, str]:
    """Run a command until it ends, or until `too_long(seconds)`. Returns how it failed ("" if not), and its output.

    The file `lock` stays open as long as the command runs, even if this process is killed. A shell around the command
    holds it, so that the command's own children do not.
    """
    with tempfile.TemporaryFile() as output:  # not a pipe, which a server that the command starts would keep open
        try:
            process = subprocess.Popen(
                # The lock is the shell's stdin. `exit` keeps the shell from replacing itself with the command.
                (*SHELL, '"$@" < /dev/null; exit $?', "-", *command) if lock else command,
                cwd=directory,
                env=environment,
                stdin=lock or subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        except OSError as error:
            return f"could not be started: {error.filename}: {error.strerror}", ""
        failure = _wait(process, too_long)
        output.seek(max(0, os.fstat(output.fileno()).st_size - MAX_OUTPUT_BYTES))
        return failure, output.read().decode(errors="replace")


def missing_program(text: str, directory: str) -> str:
    """The first word of a shell command, if that is a plain word which the shell cannot run; otherwise ""."""
    word = re.match(r"\s*([\w./-]+)(\s|$)", text)
    if word is None:
        return ""
    program = word[1]
    test = 'test -x "$0"' if "/" in program else 'command -v "$0"'
    result = subprocess.run([*SHELL, test, program], cwd=directory, capture_output=True)
    return program if result.returncode else ""


def _wait(process: subprocess.Popen[bytes], too_long: Callable[[float], bool]) -> str:
    begun = time.monotonic()
    while not too_long(seconds := time.monotonic() - begun):
        with suppress(subprocess.TimeoutExpired):
            code = process.wait(0.05)
            return f"failed with code {code}" if code else ""
    for number in (signal.SIGTERM, signal.SIGKILL):
        with suppress(OSError, subprocess.TimeoutExpired):
            os.killpg(process.pid, number)
            process.wait(0.5)
    return f"did not finish within {seconds:.0f} s"
