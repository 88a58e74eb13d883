"""Prints lines, and gives the exit code of a command whose output could not be written."""

import sys
from contextlib import suppress

from splitbrain.support.standard_output import lost

from ..exit_codes import BAD_INPUT, worst


def echo(text: str, *, err: bool = False) -> None:
    """Print a line at once, to standard output or standard error."""
    stream = sys.stderr if err else sys.stdout
    if stream is not None:
        stream.write(f"{text}\n")
        stream.flush()


def unless_lost(code: int) -> int:
    """The exit code, which is no pass if standard output could not be written: then the reason is told."""
    reason = lost()
    if not reason:
        return code
    with suppress(OSError):
        sys.stderr.write(f"splitbrain: standard output: {reason}\n")
    return worst((code, BAD_INPUT))
