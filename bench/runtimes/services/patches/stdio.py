"""The standard streams of a service. Output goes to the node's log, and input is empty."""

import io
import logging
import os
import sys
from copy import copy
from typing import Any, Final, TextIO

from ..machine.machine import Machine, here


class Output(io.TextIOBase):
    """Replaces stdout or stderr. It writes to the running node's log, or to the real stream outside nodes."""

    def __init__(self, real: TextIO) -> None:
        self._real = real
        self.buffer = OutputBuffer(self)

    @property
    def encoding(self) -> str:  # type: ignore[override]
        return self._real.encoding

    @property
    def errors(self) -> str | None:  # type: ignore[override]
        return self._real.errors

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def writable(self) -> bool:
        return True

    def isatty(self) -> bool:
        return here.machine is None and self._real.isatty()

    def fileno(self) -> int:
        return self._real.fileno()

    def reconfigure(self, **options: Any) -> None:
        """As `io.TextIOWrapper.reconfigure`, but ignored inside a node."""
        if here.machine is None:
            self._real.reconfigure(**options)  # type: ignore[attr-defined]

    def write(self, text: str) -> int:
        if here.machine is None:
            return self._real.write(text)
        here.machine.print(text)
        return len(text)

    def flush(self) -> None:
        if here.machine is None:
            self._real.flush()

    def close(self) -> None:
        """Do nothing: all nodes share this stream, and the real one may be closed when the finalizer calls this."""


class OutputBuffer(io.BufferedIOBase):
    """The binary `buffer` of an `Output`."""

    def __init__(self, output: Output) -> None:
        self._output = output

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._output.fileno()

    def write(self, data: Any) -> int:
        if here.machine is None:
            return self._output._real.buffer.write(data)
        here.machine.print(bytes(data).decode(errors="replace"))
        return len(data)

    def flush(self) -> None:
        self._output.flush()

    def close(self) -> None:
        """Do nothing, like `Output.close`."""


class ReopenedOutput(io.RawIOBase):
    """A standard stream that a node has reopened, for example as /dev/stdout."""

    def __init__(self, machine: Machine) -> None:
        self._machine = machine

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        self._machine.print(bytes(data).decode(errors="replace"))
        return len(data)


class Input(io.TextIOWrapper):
    """Replaces stdin. Inside a node, it is always at end of file."""

    def __init__(self, real: TextIO) -> None:
        super().__init__(io.BytesIO())
        self._real = real

    def read(self, size: int | None = -1, /) -> str:
        return self._real.read(-1 if size is None else size) if here.machine is None else ""

    def readline(self, size: int = -1, /) -> str:  # type: ignore[override]
        return self._real.readline(size) if here.machine is None else ""

    def isatty(self) -> bool:
        return here.machine is None and self._real.isatty()

    def fileno(self) -> int:
        return self._real.fileno() if here.machine is None else os.open(os.devnull, os.O_RDONLY)


def _emit(machine: Machine, handler: Any, record: logging.LogRecord) -> None:
    """As `StreamHandler.emit`, but redirect a handler that captured the real stream before the run."""
    if any(isinstance(stream, Output) and stream._real is handler.stream for stream in (sys.stdout, sys.stderr)):
        handler = copy(handler)
        handler.stream = sys.stderr
    REAL_EMIT(handler, record)


REAL_EMIT: Final = logging.StreamHandler.emit
METHODS: Final = {(logging.StreamHandler, "emit"): _emit}
