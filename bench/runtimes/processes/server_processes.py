"""Starts, finds, pauses and kills all the processes of an external server.

A program may start processes that leave its process group and outlive it. They are found by a *mark*, an inherited
environment variable. Processes that overwrite their environment with a title are found through their ancestors.
"""

import os
import signal
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from splitbrain.reports.model.origin import BUG_SIGNALS

from .throttling import process_tree
from .workspace import MARK_VARIABLE, Process, marked_pids, start_time_of, state

POLL_INTERVAL_SECONDS: Final = 0.002
"""Seconds between polls while waiting for processes to stop or exit."""


class ServerProcesses:
    """The processes of one server. `mark` identifies them, and `log` receives their output."""

    def __init__(self, mark: str, log: Path) -> None:
        self._mark = mark
        self._log = log
        self._started: list[subprocess.Popen[bytes]] = []
        self._daemon_pids: list[int] = []
        self._terminated: set[int] = set()

    def start(self, command: Sequence[str], environment: Mapping[str, str], directory: Path) -> int:
        """Start a command, and return its pid."""
        return self._spawn(command, environment, directory, has_pipes=False).pid

    def start_with_pipes(
        self, command: Sequence[str], environment: Mapping[str, str], directory: Path
    ) -> subprocess.Popen[bytes]:
        """Start a command with pipes as its standard input and output."""
        return self._spawn(command, environment, directory, has_pipes=True)

    @property
    def exit_code(self) -> int | None:
        """The exit code of a command that has exited, or None if all are running.

        A daemonized command, which exited with 0 and left background processes, counts as running.
        """
        codes = (process.poll() for process in self._started)
        return next((code for code in codes if code or (code == 0 and not self._in_background())), None)

    @property
    def bug_signal(self) -> int:
        """The signal, such as SIGSEGV, of which a command has died, or 0. Only a parent sees how a process ends."""
        codes = {process.poll() for process in self._started}
        return next((number for number in BUG_SIGNALS if -number in codes), 0)

    def live_pids(self) -> Iterator[int]:
        """Search for the processes, once the result is iterated."""
        return marked_pids(self._mark, {process.pid for process in self._started})

    def all(self) -> list[Process]:
        """Return all the server's live processes, with their start times."""
        found = ((pid, start_time_of(pid)) for pid in self.live_pids())
        return [Process(pid, started) for pid, started in found if started is not None]

    def terminate(self, number: int) -> bool:
        """Signal each process without a parent among them, unless it was signaled before. Return whether any remain."""
        running = set(self.live_pids())
        descendants = {descendant.pid for pid in running for descendant in process_tree(pid)[1:]}
        for pid in running - descendants - self._terminated:
            self._terminated.add(pid)
            with suppress(ProcessLookupError):
                os.kill(pid, number)
        return bool(running)

    def kill(self) -> None:
        """End all of them at once (SIGKILL), and wait until they are gone."""
        self.pause()  # Prevents them from forking meanwhile.
        while self._signal(signal.SIGKILL):
            for process in self._started:
                process.poll()
            time.sleep(POLL_INTERVAL_SECONDS)
        for process in self._started:
            process.wait()
        self._started.clear()
        self._daemon_pids.clear()
        self._terminated.clear()

    def pause(self) -> None:
        """Stop all of them (SIGSTOP), and wait until they have stopped."""
        # The states in /proc: T and t are stopped, Z and X have exited.
        while any(state(pid) not in "TtZX" for pid in self._signal(signal.SIGSTOP)):
            time.sleep(POLL_INTERVAL_SECONDS)

    def resume(self) -> None:
        """Resume all processes (SIGCONT)."""
        self._signal(signal.SIGCONT)

    def _spawn(
        self, command: Sequence[str], environment: Mapping[str, str], directory: Path, *, has_pipes: bool
    ) -> subprocess.Popen[bytes]:
        with self._log.open("ab") as log:
            process = subprocess.Popen(
                command,
                stdin=subprocess.PIPE if has_pipes else subprocess.DEVNULL,
                stdout=subprocess.PIPE if has_pipes else log,
                stderr=log,
                bufsize=0,
                cwd=directory,
                start_new_session=True,
                env={**os.environ, **environment, MARK_VARIABLE: self._mark},
            )
        self._started.append(process)
        return process

    def _in_background(self) -> bool:
        """Return whether a process is alive that does not descend from a running command."""
        if not any(state(pid) not in "ZX" for pid in self._daemon_pids):  # Scan again only if no known daemon is alive.
            running = [process.pid for process in self._started if process.poll() is None]
            descendants = {descendant.pid for pid in running for descendant in process_tree(pid)}
            self._daemon_pids = [pid for pid in self.live_pids() if pid not in descendants]
        return bool(self._daemon_pids)

    def _signal(self, number: int) -> list[int]:
        """Signal all live processes, and return their pids."""
        pids = list(self.live_pids())
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, number)
        return pids
