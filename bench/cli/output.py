"""Prints lines, and adjusts the exit code if the output could not be written."""

import sys
from contextlib import suppress

from splitbrain.support.standard_output import output_error

from ..exit_codes import BAD_INPUT, worst


def echo(text: str, *, err: bool = False) -> None:
    """Write a line to standard output or standard error, and flush it."""
    stream = sys.stderr if err else sys.stdout
    if stream is not None:
        stream.write(f"{text}\n")
        stream.flush()


def with_output_status(code: int) -> int:
    """Return `code`. If standard output failed, report why, and return the worse of `code` and `BAD_INPUT`."""
    reason = output_error()
    if not reason:
        return code
    with suppress(OSError):
        sys.stderr.write(f"splitbrain: standard output: {reason}\n")
    return worst((code, BAD_INPUT))
