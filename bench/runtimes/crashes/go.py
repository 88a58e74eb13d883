"""Parses the panics that Go's HTTP server and its frameworks recover from, and the reports of Go's race detector."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise, takewhile
from typing import Final

from .error_kinds import GO_RUNTIME_ERROR, kind_of
from .report import Catcher, Frame, Owner, Report, Stack

PANIC_HEADER: Final = re.compile(r"""(?:[^"']{0,200}?)http2?: panic serving \S+: (?P<error>.*)""")
"""A logger may put a time or a level first. A quote there means that the line only quotes a value."""
STRUCTURED_PANIC_HEADER: Final = re.compile(
    r"""(?:\{.{0,300}?"(?:msg|message)": ?|[^']{0,300}?\bmsg=)"(?P<message>http2?: panic serving .*)"""
)
"""The same as the message of a JSON or logfmt record, as `log/slog` writes it."""
RACE_HEADER: Final = re.compile(r"WARNING: DATA RACE$")
GIN_HEADER: Final = re.compile(r"""[^"']{0,200}?\[Recovery\] [\d/ :-]+ panic recovered:$""")
CHI_HEADER: Final = re.compile(r" panic: (?P<error>.*)")
GORILLA_HEADER: Final = re.compile(rf"\d{{4}}/\d\d/\d\d [\d:.]+ (?P<error>{GO_RUNTIME_ERROR})$")
"""It logs nothing but the panic's value, so only the runtime's own errors are recognizable."""

_GIN_LOCATION: Final = re.compile(r"(\S.*):(\d+) \(0x[0-9a-f]+\)$")
_GIN_FUNCTION: Final = re.compile(r"\t([^\s:]+): ")
_GIN_RUNTIME_PATH: Final = re.compile(r"(^|/src/)(runtime|net/http|reflect|sync|strings|encoding/\w+)/\w+\.(go|s)$")
_CHI_FUNCTION: Final = re.compile(r" (?:->|  ) (\S+)$")
_CHI_LOCATION: Final = re.compile(r" (?:->|  )   (.+\.go):(\d+)$")
_GOROUTINE: Final = re.compile(r"goroutine \d+ .*\[running.*\]:$")
_FUNCTION: Final = re.compile(r"\s*(\S+)\([^()]*\)$")
_LOCATION: Final = re.compile(r"\s+(.+):(\d+)(?: \+0x[0-9a-f]+)?(?: fp=.*)?$")
_ACCESS: Final = re.compile(r"((?:Previous )?(?i:(?:atomic )?(?:read|write))) at 0x[0-9a-f]+ (by .*):$")
_STANDARD_PACKAGE: Final = re.compile(
    r"(archive|bufio|bytes|compress|container|context|crypto|database/sql|encoding|errors|fmt|hash|html|internal|io"
    r"|iter|log|maps|math|mime|net|os|path|reflect|regexp|runtime|slices|sort|strconv|strings|sync|syscall|text|time"
    r"|unicode)[./]|panic$"
)
_DEPENDENCY_PATH: Final = re.compile(r"/vendor/|@v\d|/gocode/src/")


def parse_panic(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse this:

    2025/01/01 12:00:00 http: panic serving 10.0.0.1:4000: assignment to entry in nil map
    goroutine 20 [running]:
    net/http.(*conn).serve.func1()
        /usr/lib/go/src/net/http/server.go:1850 +0xbf
    panic({0x6551c0, 0x705270})
        /usr/lib/go/src/runtime/panic.go:890 +0x262
    main.(*store).charge(...)
        /src/store.go:17
    """
    start = next((index for index, line in enumerate(lines) if _GOROUTINE.match(line)), len(lines))
    frames = list(_frames(lines[start + 1 :]))
    callers = _panicking(frames)
    return _panic(header["error"], callers, Catcher.RUNTIME) if callers and "http" in frames[0].function else None


def parse_structured_panic(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    first, *rest = header["message"].replace("\\t", "\t").replace('\\"', '"').split("\\n")
    plain_header = PANIC_HEADER.match(first)
    return parse_panic(plain_header, rest) if plain_header else None


def parse_gin(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse this. In debug mode, the request and an empty line come before the error.

    2025/01/01 12:00:00 [Recovery] 2025/01/01 - 12:00:00 panic recovered:
    assignment to entry in nil map
    /src/store.go:17 (0x76b044)
        charge: quotas[key] = 1
    """
    start = next((index for index, line in enumerate(lines) if _GIN_LOCATION.match(line)), 0)
    message = [*takewhile(bool, reversed(lines[:start]))]
    frames = []
    for line, next_line in pairwise((*takewhile(bool, lines[start:]), "")):
        if location := _GIN_LOCATION.match(line):
            function = _GIN_FUNCTION.match(next_line)  # It is missing if the source file is.
            owner = Owner.RUNTIME if _GIN_RUNTIME_PATH.search(location[1]) else _owner("", location[1])
            frames.append(Frame(owner, location[1], int(location[2]), function[1] if function else ""))
    return _panic(message[-1], frames, Catcher.FRAMEWORK) if message else None


def parse_chi(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse this:

    panic: assignment to entry in nil map

    -> main.charge
    ->   /src/store.go:17
    """
    frames = [
        Frame(_owner(function[1], location[1]), location[1], int(location[2]), function[1])
        for first, second in pairwise(lines)
        if (function := _CHI_FUNCTION.match(first)) and (location := _CHI_LOCATION.match(second))
    ]
    return _panic(header["error"], frames, Catcher.FRAMEWORK) if frames else None


def parse_gorilla(header: re.Match[str], lines: Sequence[str]) -> Report:
    """Parse `2025/01/01 12:00:00 assignment to entry in nil map`, and the stack trace of `PrintRecoveryStack`."""
    has_stack = bool(lines and _GOROUTINE.search(lines[0]))
    return _panic(header["error"], _panicking([*_frames(lines[1:])]) if has_stack else (), Catcher.FRAMEWORK)


def parse_race(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse the two accesses. Each begins like `Read at 0x00c000100088 by goroutine 9:`, and ends at an empty line."""
    stacks = []
    for index, line in enumerate(lines):
        if (access := _ACCESS.match(line)) and (frames := list(_frames(lines[index + 1 :]))):
            stacks.append(Stack(frames, f"{access[1]} {access[2]}"))
        if len(stacks) == 2:
            break
    return Report("race detector", "data race", stacks) if stacks else None


def _panic(error: str, frames: Sequence[Frame], catcher: Catcher) -> Report:
    return Report("panic", error, [Stack(frames)] if frames else (), error_kind=kind_of(error), catcher=catcher)


def _panicking(frames: Sequence[Frame]) -> Sequence[Frame]:
    """Drop the deferred calls before the `panic`, such as a middleware that logs the panic and repeats it."""
    panics = [index for index, frame in enumerate(frames) if frame.function in ("panic", "runtime.gopanic")]
    return frames[panics[-1] + 1 :] if panics else ()


def _frames(lines: Sequence[str]) -> Iterator[Frame]:
    """Yield the frames of one goroutine. Each has two lines."""
    for first, second in pairwise(lines):
        if not first or first.startswith("created by ") or _ACCESS.match(first):
            return
        if (function := _FUNCTION.match(first)) and (location := _LOCATION.match(second)):
            yield Frame(_owner(function[1], location[1]), location[1], int(location[2]), function[1])


def _owner(function: str, path: str) -> Owner:
    if _STANDARD_PACKAGE.match(function) or path == "<autogenerated>":
        return Owner.RUNTIME
    return Owner.DEPENDENCY if _DEPENDENCY_PATH.search(path) else Owner.PROGRAM
