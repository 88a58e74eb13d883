"""Runs commands in alternating time slices, so that changes in machine speed affect them equally."""

import os
import shlex
import signal
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from time import sleep

import click
from simulated_servers import megabytes

TURN_SECONDS = 0.2


class Command:
    """A command that runs only during its time slices. Its tracer and servers are not stopped, but wait for it."""

    def __init__(self, words: Sequence[str], folder: Path) -> None:
        self.cpu = 0.0
        """The CPU seconds of all its processes, once it has ended."""
        self.megabytes = 0.0
        """The largest sum of the proportional set sizes of its processes."""
        self.output = ""
        self._words = words
        self._output = tempfile.TemporaryFile("w+")  # noqa: SIM115
        self._process = subprocess.Popen(
            words, cwd=folder, stdout=self._output, stderr=subprocess.STDOUT, process_group=0
        )
        os.killpg(self._process.pid, signal.SIGSTOP)
        os.sched_setaffinity(self._process.pid, {max(os.sched_getaffinity(0))})  # Cores differ in speed too.

    def take_turn(self) -> bool:
        """Returns whether it needs another turn. Raises ClickException if it fails."""
        pid = self._process.pid
        os.killpg(pid, signal.SIGCONT)
        sleep(TURN_SECONDS)
        os.killpg(pid, signal.SIGSTOP)
        has_ended, status, usage = os.wait4(pid, os.WNOHANG)
        if not has_ended:
            self.megabytes = max(self.megabytes, megabytes(pid))
            return True
        self._process.returncode = os.waitstatus_to_exitcode(status)
        self._output.seek(0)
        self.cpu, self.output = usage.ru_utime + usage.ru_stime, self._output.read()
        if status:
            raise click.ClickException(f"{shlex.join(self._words)} has failed:\n{self.output}")
        return False

    def close(self) -> None:
        if self._process.returncode is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        self._output.close()


def in_turns(commands: Sequence[Sequence[str]], folder: Path) -> list[Command]:
    """Run the commands in the folder, until all have ended."""
    with ExitStack() as stack:
        running = started = [stack.enter_context(closing(Command(words, folder))) for words in commands]
        while running:
            running = [command for command in running if command.take_turn()]
    return started
