"""Starts launcher.py for a solution, and reuses it across runs because it is slow to start."""

import atexit
import os
import socket
import struct
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import msgspec

from ...runtimes.nodes.host import HandlerError
from . import wire

REPLY_TIMEOUT_SECONDS: Final = 60
"""The seconds that the simulator waits for a process. An endless loop ends sooner, by its processor time."""

_IDLE: Final[dict[int, Launcher]] = {}
"""The idle launcher, keyed by the pid of the process that started it."""


class Launcher:
    """The process that forks the nodes of one solution. It keeps nothing of a run, since it runs no student's code.

    Raises HandlerError if the sources cannot be compiled, and OSError or EOFError if the machine is at fault.
    """

    def __init__(self, sources: Mapping[str, bytes]) -> None:
        self._sources = sources
        # `-S` and `-P` hide site-packages and the working directory, so PYTHONPATH must locate these two packages.
        packages = (sys.modules[__name__.partition(".")[0]], msgspec)
        folders = os.pathsep.join(str(Path(str(package.__file__)).absolute().parents[1]) for package in packages)
        loader = {name: os.environ[name] for name in ("LD_LIBRARY_PATH", "PYTHONHOME") if name in os.environ}
        self._control, theirs = _socket_pair()
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-S", "-m", f"{__package__}.launcher"],
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env={"PYTHONHASHSEED": "0", "PYTHONPATH": folders, **loader},
                cwd="/",
                start_new_session=True,
            )
        try:
            wire.receive(self._control.recv)
            self._compile()
        except BaseException:
            self._kill()
            raise

    @classmethod
    def acquire(cls, sources: Mapping[str, bytes]) -> Launcher:
        """The idle launcher if it has these sources, else a new one."""
        idle = _IDLE.get(os.getpid())
        if idle is not None and idle._sources == sources and idle._process.poll() is None:
            return _IDLE.pop(os.getpid())
        kill_idle_launcher()
        return cls(sources)

    def fork(self, name: str) -> socket.socket:
        """The channel to a new process, which replaces the one of this name."""
        ours, theirs = _socket_pair()
        with theirs:
            socket.send_fds(self._control, [name.encode()], [theirs.fileno()])
        return ours

    def release(self) -> None:
        """End all nodes, and wait for the next run."""
        try:
            self._control.sendall(b"all")  # Any name without a socket means "kill all nodes".
            wire.receive(self._control.recv)
        except OSError, EOFError:
            self._kill()
        else:
            kill_idle_launcher()
            _IDLE[os.getpid()] = self

    def _compile(self) -> None:
        try:
            wire.send(self._control, self._sources)
            wire.receive(self._control.recv)
        except OSError, EOFError:
            raise HandlerError("the Python files cannot be compiled within the time and memory limits") from None

    def _kill(self) -> None:
        self._control.close()
        self._process.kill()  # A copy of this process may have the socket too. On Linux the nodes die with it.
        self._process.wait()


@atexit.register
def kill_idle_launcher() -> None:
    """End the idle launcher of this process, if there is one."""
    if idle := _IDLE.pop(os.getpid(), None):
        idle._kill()


def _socket_pair() -> tuple[socket.socket, socket.socket]:
    """Return a socket pair whose first socket raises BlockingIOError after `REPLY_TIMEOUT_SECONDS`.

    Python's socket timeout would cost an extra system call.
    """
    ours, theirs = socket.socketpair()
    for option in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
        ours.setsockopt(socket.SOL_SOCKET, option, struct.pack("ll", REPLY_TIMEOUT_SECONDS, 0))
    return ours, theirs
