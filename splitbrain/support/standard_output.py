"""Masks the secrets in standard output, and keeps a process going when that cannot be written."""

import io
import os
import sys
from typing import Final

lazy from _typeshed import ReadableBuffer

from .masking import masked

STANDARD_STREAM_COUNT: Final = 3
"""How many standard streams there are, numbered from 0."""


def ignore_output_errors(*, masks_secrets: bool = False) -> None:
    """Discard output instead of failing when stdout or stderr is closed or unwritable.

    This handles `splitbrain check … | head -1` and `2>&-`. `output_error` reports other errors, such as a full disk.
    """
    _reopen_closed_descriptors()
    writer: type[io.BufferedWriter] = _MaskingWriter if masks_secrets else io.BufferedWriter
    sys.stdout = _tolerant_stream(sys.stdout, 1, writer)
    sys.stderr = _tolerant_stream(sys.stderr, 2, writer)


def output_error() -> str:
    """Return the error that made stdout unwritable, or "" if there was none or only a broken pipe."""
    raw = getattr(getattr(sys.stdout, "buffer", None), "raw", None)
    return raw.error_text if isinstance(raw, _TolerantFile) else ""


def _reopen_closed_descriptors() -> None:
    """Open the null device on closed standard descriptors, so that no other file takes one and receives the output."""
    number = os.open(os.devnull, os.O_RDWR)
    while number < STANDARD_STREAM_COUNT:
        number = os.open(os.devnull, os.O_RDWR)
    os.close(number)


def _tolerant_stream(stream: object, number: int, writer: type[io.BufferedWriter]) -> io.TextIOWrapper:
    raw = _TolerantFile(number, "w", closefd=False)
    if not isinstance(stream, io.TextIOWrapper):
        return io.TextIOWrapper(writer(raw), "utf-8")
    return io.TextIOWrapper(
        writer(raw),
        stream.encoding,
        stream.errors,
        line_buffering=stream.line_buffering or stream.write_through,  # With `-u`, the new buffer must not hold lines.
        write_through=stream.write_through,
    )


class _MaskingWriter(io.BufferedWriter):
    """Masks the data before it is buffered, because a full buffer can end in the middle of a secret."""

    def write(self, data: ReadableBuffer, /) -> int:
        return super().write(masked(bytes(data)))


class _TolerantFile(io.FileIO):
    """A file that discards all output after its first write error."""

    error_text = ""
    """The write error, unless it was a broken pipe."""

    def write(self, data: ReadableBuffer, /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            self.error_text = "" if isinstance(error, BrokenPipeError) else error.strerror or str(error)
            nowhere = os.open(os.devnull, os.O_WRONLY)
            os.dup2(nowhere, self.fileno())
            os.close(nowhere)
            return memoryview(data).nbytes
