"""File objects with a simulated raw layer, which the built-in `open` cannot create."""

import io
from collections.abc import Callable
from os import close, dup, dup2  # these, not what answers to nodes
from typing import Any

from ..machine.machine import Machine


class SynchronousFile(io.FileIO):
    """A file opened with O_DSYNC or O_SYNC, for which each write is durable when it returns."""

    machine: Machine
    number: int
    """The file number in the node's `Files`."""

    def write(self, data: Any, /) -> int:
        written = super().write(data)
        self.machine.sync(self.number)
        return written


def synchronous(machine: Machine, file: int, opened: Any, mode: str, closefd: bool) -> SynchronousFile:
    """Move the descriptor of `opened` to a new SynchronousFile. `file` is its file number in the node's `Files`."""
    descriptor = opened.fileno()
    spare = dup(descriptor)  # Closing `opened` may close the descriptor, so restore it from a copy.
    opened.close()
    dup2(spare, descriptor, inheritable=False)
    close(spare)
    raw = SynchronousFile(descriptor, mode, closefd)
    raw.machine = machine
    raw.number = file
    return raw


def buffered(
    new_raw: Callable[[str, bool], Any],
    mode: str,
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    closefd: bool = True,
    opener: Any = None,
) -> Any:
    """Add buffering and text layers to the raw file from `new_raw(mode, closefd)`, as `open` does."""
    raw = new_raw("".join(sorted(set(mode) - set("bt"))), closefd)
    if not buffering:
        return raw
    size = buffering if buffering > 1 else io.DEFAULT_BUFFER_SIZE
    binary: Any
    if "+" in mode:
        binary = io.BufferedRandom(raw, size)
    elif "r" in mode:
        binary = io.BufferedReader(raw, size)
    else:
        binary = io.BufferedWriter(raw, size)
    if "b" in mode:
        return binary
    return io.TextIOWrapper(binary, encoding, errors, newline, line_buffering=buffering == 1)
