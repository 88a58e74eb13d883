"""A forked worker process, which starts with its modules already loaded."""

import os
import signal
import sys
import time
import traceback
from typing import IO, NoReturn

from splitbrain.support.background import fork

from .worker import main


class ForkedWorker:
    """A worker that writes its errors to `log`. It has the methods of `subprocess.Popen` that the pool uses."""

    def __init__(self, log: IO[bytes]) -> None:
        parent = os.getpid()
        jobs, to_worker = os.pipe()
        from_worker, results = os.pipe()
        sys.stdout.flush()  # Otherwise the child would print the buffered output again.
        self.pid = fork()
        if not self.pid:
            _serve(parent, (jobs, results, log.fileno()))
        os.close(jobs)
        os.close(results)
        self.stdin = os.fdopen(to_worker, "wb")
        self.stdout = os.fdopen(from_worker, "rb")
        self._exit_code: int | None = None

    def send_signal(self, number: int) -> None:
        if self._exit_code is None:
            os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)

    def wait(self, timeout: float | None = None) -> int:
        """Return the exit code, or 0 if the worker is still running after `timeout` seconds."""
        end = time.monotonic() + (timeout or 0)
        while self._exit_code is None:
            ended, status = os.waitpid(self.pid, 0 if timeout is None else os.WNOHANG)
            if ended:
                self._exit_code = os.waitstatus_to_exitcode(status)
            elif time.monotonic() >= end:
                return 0
            else:
                time.sleep(0.01)
        return self._exit_code


def _serve(parent: int, streams: tuple[int, int, int]) -> NoReturn:
    """Run the worker loop on these standard streams. Never return into the parent's call stack."""
    try:
        os.setsid()  # The parent handles Ctrl-C.
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_DFL)
        for standard, stream in enumerate(streams):
            os.dup2(stream, standard)
        main(parent, {})
    except BaseException:
        traceback.print_exc()
        sys.stderr.flush()
    finally:
        os._exit(1)
