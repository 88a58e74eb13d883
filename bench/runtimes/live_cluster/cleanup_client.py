"""Starts the guardian (cleanup_process.py), and sends it requests.

The *guardian* is a process that runs the fault commands, and undoes them even if Splitbrain is killed. Requests are
numbered JSON lines, because their responses can arrive in any order.
"""

import os
import subprocess
import threading
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from contextlib import suppress
from itertools import count
from typing import Final

import msgspec

from splitbrain.support.module_path import PYTHON, child_variables

from . import cleanup_process
from .cleanup_process import Request, Verb
from .shell import Result
from .undo_log import UndoableCommand, UndoLog

GUARDIAN_EXITED: Final = Result(("the cleanup process, which also runs the fault commands, has exited",))


class GuardianClient:
    """A thread-safe connection to the guardian, which runs in a new session to avoid signals from the terminal."""

    def __init__(self, undo_log: UndoLog, secrets: Mapping[str, str]) -> None:
        self.has_exited = False
        self._process = subprocess.Popen(
            [*PYTHON, "-m", cleanup_process.__name__, undo_log.name],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            env={**os.environ, **child_variables()},
        )
        self._numbers = count()
        self._pending: dict[int, Future[Result]] = {}
        self._lock = threading.Lock()
        self._send(secrets)  # The undo log on disk has no passwords.
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def request(self, verb: Verb, steps: Sequence[UndoableCommand] = ()) -> Future[Result]:
        """Call a method of the guardian. The result is `GUARDIAN_EXITED` if it exits before it responds."""
        future: Future[Result] = Future()
        with self._lock:
            if self.has_exited:
                future.set_result(GUARDIAN_EXITED)
            else:
                request = Request(next(self._numbers), verb, tuple(steps))
                self._pending[request.number] = future
                self._send(request)
        return future

    def close(self) -> None:
        """Close the connection. The guardian then restores the cluster, unless already asked to, and exits."""
        assert self._process.stdin is not None
        with self._lock, suppress(OSError):
            busy = bool(self._pending)
            self._process.stdin.close()
        if not busy:  # Do not wait for a command that is still running.
            self._reader.join()

    def _send(self, value: object) -> None:
        assert self._process.stdin is not None
        with suppress(OSError, ValueError):  # it has ended, which the reader notices
            self._process.stdin.write(msgspec.json.encode(value) + b"\n")
            self._process.stdin.flush()

    def _read(self) -> None:
        assert self._process.stdout is not None
        with self._process.stdout as lines, suppress(msgspec.DecodeError):
            for line in lines:
                number, result = msgspec.json.decode(line, type=tuple[int, Result])
                self._pending.pop(number).set_result(result)
        self._process.wait()
        with self._lock:
            self.has_exited = True
            for future in self._pending.values():
                future.set_result(GUARDIAN_EXITED)
