"""Parses the line that the GNU C library prints before it aborts a process."""

import re
from collections.abc import Sequence
from typing import Final

from splitbrain.reports.model.origin import ABORT

from .error_kinds import ErrorKind
from .report import Frame, Owner, Report, Stack

ASSERTION_HEADER: Final = re.compile(
    r"[\w.+-]+: (?P<path>[^\s:]+):(?P<line>\d+): (?P<function>.+?): (?P<error>Assertion `.*' failed)\.$"
)
CORRUPTION_HEADER: Final = re.compile(
    r"(?:(?:free|malloc|realloc|munmap_chunk|malloc_consolidate)\(\): (?:double free|invalid|corrupted|unaligned) .+"
    r"|double free or corruption \(.+\)|corrupted (?:size vs\. prev_size|double-linked list).*"
    r"|\*\*\* (?:stack smashing|buffer overflow) detected \*\*\*: terminated)$"
)


def parse_assertion(header: re.Match[str], lines: Sequence[str]) -> Report:
    """Parse ``kvd: kvd.c:31: serve: Assertion `entry' failed.``"""
    frame = Frame(Owner.PROGRAM, header["path"], int(header["line"]), header["function"])
    return Report(ABORT, header["error"], [Stack([frame])], is_in_main_thread=True, error_kind=ErrorKind.PROGRAMMING)


def parse_corruption(header: re.Match[str], lines: Sequence[str]) -> Report:
    """Parse `free(): double free detected in tcache 2`."""
    return Report(ABORT, header[0], is_in_main_thread=True, error_kind=ErrorKind.PROGRAMMING)
