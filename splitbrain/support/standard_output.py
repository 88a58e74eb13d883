"""Keeps a process going when its standard output cannot be written."""

import io
import os
import sys
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

STANDARD: Final = 3
"""How many standard streams there are, numbered from 0."""


def keep_output() -> None:
    """Discard output instead of failing when stdout or stderr is closed or unwritable.

    This handles `splitbrain check … | head -1` and `2>&-`. `output_error` reports other errors, such as a full disk.
    """
    _fill_gaps()
    sys.stdout = _kept(sys.stdout, 1)
    sys.stderr = _kept(sys.stderr, 2)


def lost() -> str:
    """Return the error that made stdout unwritable, or "" if there was none or only a broken pipe."""
    raw = getattr(getattr(sys.stdout, "buffer", None), "raw", None)
    return raw.lost if isinstance(raw, _Kept) else ""


def _fill_gaps() -> None:
    """Open the null device on closed standard descriptors, so that no other file takes one and receives the output."""
    number = os.open(os.devnull, os.O_RDWR)
    while number < STANDARD:
        number = os.open(os.devnull, os.O_RDWR)
    os.close(number)


def _kept(stream: object, number: int) -> io.TextIOWrapper:
    raw = _Kept(number, "w", closefd=False)
    if not isinstance(stream, io.TextIOWrapper):
        return io.TextIOWrapper(io.BufferedWriter(raw), "utf-8")
    return io.TextIOWrapper(
        io.BufferedWriter(raw),
        stream.encoding,
        stream.errors,
        line_buffering=stream.line_buffering,
        write_through=stream.write_through,
    )


class _Kept(io.FileIO):
    """A file that discards all output after its first write error."""

    lost = ""
    """The write error, unless it was a broken pipe."""

    def write(self, data: "ReadableBuffer", /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            self.lost = "" if isinstance(error, BrokenPipeError) else error.strerror or str(error)
            nowhere = os.open(os.devnull, os.O_WRONLY)
            os.dup2(nowhere, self.fileno())
            os.close(nowhere)
            return memoryview(data).nbytes
