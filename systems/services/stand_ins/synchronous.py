"""Files opened with O_DSYNC or O_SYNC, for which each write is durable when it returns."""

import io
import os
from typing import Any

from ..machine.machine import Machine


class SynchronousFile(io.FileIO):
    """What is below Python's buffers then."""

    machine: Machine
    number: int
    """That of the file for its node."""

    def write(self, data: Any, /) -> int:
        written = super().write(data)
        self.machine.sync(self.number)
        return written


def synchronous(
    machine: Machine,
    file: int,
    opened: Any,
    mode: str,
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    closefd: bool = True,
    opener: Any = None,
) -> Any:
    """The same as `opened`, which `open` has given for these arguments, with a SynchronousFile below.

    `file` is the number of the file for its node.
    """
    number = opened.fileno()
    spare = os.dup(number)
    opened.close()
    os.dup2(spare, number, inheritable=False)
    os.close(spare)
    raw = SynchronousFile(number, "".join(sorted(set(mode) - set("bt"))), closefd)
    raw.machine, raw.number = machine, file
    if not buffering:
        return raw
    size = buffering if buffering > 1 else io.DEFAULT_BUFFER_SIZE
    binary = io.BufferedRandom(raw, size) if "+" in mode else io.BufferedWriter(raw, size)
    if "b" in mode:
        return binary
    return io.TextIOWrapper(binary, encoding, errors, newline, line_buffering=buffering == 1)
