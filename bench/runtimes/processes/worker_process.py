"""The child process in which campaigns, the shrinker and labs run their work.

A worker runs a function `main(requests, responses)`, whose arguments are pipes from and to the parent. It is either a
fork of the parent, or a new Python that runs a module which calls `serve(main)`. In both cases:

- Ctrl-C at the terminal reaches only the parent, which may pass it on with `interrupt`. It stays pending in the worker,
  except inside `with unblocked()`, where it raises KeyboardInterrupt.
- On Linux, the worker dies with its parent, even if that is killed. Elsewhere, it sees the end of its requests.
- If the worker dies, the parent sees the end of the responses.
"""

import os
import signal
import subprocess
import sys
import time
import traceback
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import IO, NoReturn, Self

from splitbrain.support.background import fork
from splitbrain.support.interrupts import blocked
from splitbrain.support.module_path import PYTHON, child_variables

from .workspace import die_with

type Main = Callable[[IO[bytes], IO[bytes]], None]


class WorkerProcess:
    """The parent's side of a worker. Create it with `spawned` or `forked`, and always call `end`."""

    def __init__(self, process: subprocess.Popen[bytes] | _Fork) -> None:
        assert process.stdin is not None
        assert process.stdout is not None
        self.pid = process.pid
        self.requests: IO[bytes] = process.stdin
        self.responses: IO[bytes] = process.stdout
        self._process = process

    @classmethod
    def spawned(
        cls,
        module: str,
        *arguments: str,
        log: IO[bytes] | None = None,
        directory: Path | None = None,
        path_variables: Mapping[str, str] | None = None,
    ) -> Self:
        """Run a module in a new Python, with the fixed hash seed of deterministic runs.

        Its output goes to `log`, or else to our standard error. `path_variables` replaces our module search path.
        """
        with blocked():  # The worker inherits this. Ctrl-C during Python's startup would print a traceback.
            process = subprocess.Popen(
                [*PYTHON, "-m", module, str(os.getpid()), *arguments],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                cwd=directory,
                env={**os.environ, "PYTHONHASHSEED": "0", **(path_variables or child_variables())},
                start_new_session=True,
                creationflags=getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0),  # the same on Windows
            )
            return cls(process)

    @classmethod
    def forked(cls, main: Main) -> Self:
        """Run the function in a copy of this process, which has its modules loaded already. Requires `os.fork`."""
        with blocked():
            return cls(_Fork(main))

    def interrupt(self) -> None:
        """Send Ctrl-C. Windows cannot send it to a single process."""
        self._process.send_signal(signal.SIGINT)

    def kill(self) -> None:
        self._process.kill()

    def end(self, timeout: float | None) -> int:
        """Close the requests, and wait for the worker's exit code. Kill it after `timeout` seconds, unless None."""
        with suppress(OSError):
            self.requests.close()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(timeout)
        self.kill()
        return self._process.wait()


def serve(main: Main) -> None:
    """Run `main` in a spawned worker. The arguments of `WorkerProcess.spawned` are `sys.argv[2:]`."""
    _attach_to(int(sys.argv[1]))
    requests, responses = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    redirect_standard_streams(2)
    main(requests, responses)


def redirect_standard_streams(log: int) -> None:
    """Give the code under test an empty input and this descriptor for all output, so that it cannot touch the pipes."""
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(log, 1)
    os.dup2(log, 2)


def _attach_to(parent: int) -> None:
    die_with(parent)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # Background processes inherit an ignored SIGINT.


class _Fork:
    """A forked process, with the part of `subprocess.Popen` that `WorkerProcess` uses."""

    def __init__(self, main: Main) -> None:
        parent = os.getpid()
        requests, to_worker = os.pipe()
        from_worker, responses = os.pipe()
        sys.stdout.flush()  # Otherwise the child would print the buffered output again.
        self.pid = fork()
        if not self.pid:
            os.close(to_worker)
            os.close(from_worker)
            _serve_forked(main, parent, requests, responses)
        os.close(requests)
        os.close(responses)
        self.stdin = os.fdopen(to_worker, "wb")
        self.stdout = os.fdopen(from_worker, "rb")
        self._exit_code: int | None = None

    def send_signal(self, number: int) -> None:
        if self._exit_code is None:
            os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)

    def wait(self, timeout: float | None = None) -> int:
        deadline = time.monotonic() + (timeout or 0)
        while self._exit_code is None:
            ended, status = os.waitpid(self.pid, 0 if timeout is None else os.WNOHANG)
            if ended:
                self._exit_code = os.waitstatus_to_exitcode(status)
            elif time.monotonic() >= deadline:
                raise subprocess.TimeoutExpired("fork", timeout or 0)
            else:
                time.sleep(0.01)
        return self._exit_code


def _serve_forked(main: Main, parent: int, requests: int, responses: int) -> NoReturn:
    """Run `main`, and never return into the parent's call stack."""
    try:
        os.setsid()
        _attach_to(parent)
        # The descriptors stay open until the exit, so that the end of the responses follows any traceback.
        main(os.fdopen(requests, "rb", closefd=False), os.fdopen(responses, "wb", closefd=False))
        os._exit(0)
    except BaseException:
        traceback.print_exc()
        sys.stderr.flush()
    finally:
        os._exit(1)
