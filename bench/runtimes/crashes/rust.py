"""Parses the panic of a Rust thread or task."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from .error_kinds import kind_of
from .report import Frame, Owner, Report, Stack

HEADER: Final = re.compile(r"thread '(?P<thread>[^']*)' (?:\(\d+\) )?panicked at (?P<rest>.+)")
MAX_MESSAGE_LINES: Final = 50

_LOCATION_FIRST: Final = re.compile(r"(?P<path>[^'\n]+):(?P<line>\d+):\d+:\n(?P<error>.*)")
_MESSAGE_FIRST: Final = re.compile(r"'(?P<error>(?s:.*?))', (?P<path>[^'\n]+):(?P<line>\d+):\d+$", re.MULTILINE)
"""The format before Rust 1.73."""
_FUNCTION: Final = re.compile(r" +\d+: +(?:0x[0-9a-f]+ - )?(.+)")
_SYMBOL_HASH: Final = re.compile(r"::h[0-9a-f]{16}$|\[[0-9a-f]{8,16}\]")
_LOCATION: Final = re.compile(r" +at (.+?):(\d+)(?::\d+)?$")
_RUNTIME_PATH: Final = re.compile(r"(^|/)library/(core|std|alloc)/|^/rustc/|\.[cS]$")


def parse(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse this, and the backtrace that follows it with RUST_BACKTRACE=1:

    thread 'expiry' (7) panicked at src/store.rs:42:9:
    attempt to subtract with overflow
    """
    text = "\n".join((header["rest"], *lines[:MAX_MESSAGE_LINES]))
    panic = _LOCATION_FIRST.match(text) or _MESSAGE_FIRST.match(text)
    if panic is None:
        return None
    location = Frame(_owner(panic["path"]), panic["path"], int(panic["line"]))
    # The location stands for its frame in the backtrace, so that RUST_BACKTRACE does not change the origin.
    callers = (frame for frame in _backtrace(lines) if (frame.file, frame.line) != (location.file, location.line))
    error = panic["error"].partition("\n")[0]
    return Report(
        "panic",
        error,
        [Stack([location, *callers])],
        is_in_main_thread=header["thread"] == "main",
        error_kind=kind_of(panic["error"]),
    )


def _backtrace(lines: Sequence[str]) -> Iterator[Frame]:
    for first, second in pairwise(lines):
        if (function := _FUNCTION.match(first)) and (location := _LOCATION.match(second)):
            yield Frame(_owner(location[1]), location[1], int(location[2]), _SYMBOL_HASH.sub("", function[1]))


def _owner(path: str) -> Owner:
    if _RUNTIME_PATH.search(path):
        return Owner.RUNTIME
    return Owner.DEPENDENCY if "cargo/registry/" in path or "cargo/git/" in path else Owner.PROGRAM
