"""Parses the reports of the sanitizers of GCC and Clang."""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby, islice
from typing import Final

from .report import Frame, Owner, Report, Stack

HEADER: Final = re.compile(
    r"(?:==(?:\S+==)?\d+== ?(?:ERROR|WARNING): |WARNING: (?=.*\(pid=\d+\)$))(?P<error>\w+Sanitizer: .+)"
)
UNDEFINED_BEHAVIOR_HEADER: Final = re.compile(
    r"(?P<path>[\w./+@~-]+\.(?:[ch](?:c|h|pp|xx|\+\+)?|C|inc|inl|ipp|tcc|y|l)|/[\w./+-]+/c\+\+/[\w./+-]+)"
    r":(?P<line>\d+)(?::\d+)?: runtime error: (?P<error>.+)"
)

_ERROR_DETAILS: Final = re.compile(r":? (?:on (?:unknown )?(?:address|0x)|\(pid=|\(0x|\(pc ).*|: memory ranges.*")
_FRAME: Final = re.compile(r" +#\d+ +(?:0x[0-9a-f]+ +)?(?:in )?(.+?)(?: \(BuildId: \w+\))? *$")
_BINARY: Final = re.compile(r"\(([^()]+)\+(0x[0-9a-f]+)\)$")
_SOURCE: Final = re.compile(r"([^:]+):(\d+)(?::\d+)?")
_ACCESS: Final = re.compile(r" +((?:Previous )?(?i:(?:atomic )?(?:read|write)) of size \d+) at \S+ (by [^:(]*[^:( ])")
_RUNTIME_PATH: Final = re.compile(
    r"libsanitizer/|compiler-rt/|sysdeps/|(^|/)(csu|nptl)/|/include/c\+\+/|^/usr/include/"
    r"|(^|/)lib(c|pthread|stdc\+\+|c\+\+|\w+san|clang_rt[\w.-]*)\.so"
)
_RUNTIME_FUNCTION: Final = re.compile(r"_+(interceptor|\w?[a-z]san|sanitizer|libc)_|_start$")


def parse(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse this. A data race has a second stack trace, for the earlier access.

    ==7==ERROR: AddressSanitizer: heap-buffer-overflow on address 0x602000000020 at pc 0x7f7078047681
    WRITE of size 18 at 0x602000000020 thread T0
        #0 0x559e7351f25c in copy /src/store.c:9
    """
    stacks = list(islice(_stacks(lines), 2))
    accesses = [stack for stack in stacks if stack.title]
    return Report("sanitizer", _ERROR_DETAILS.sub("", header["error"]), accesses or stacks[:1]) if stacks else None


def parse_undefined_behavior(header: re.Match[str], lines: Sequence[str]) -> Report:
    """Parse `store.c:13:32: runtime error: division by zero`, and the stack trace that `print_stacktrace=1` adds."""
    location = Frame(_owner(header["path"], ""), header["path"], int(header["line"]))
    stack = next(_stacks(lines), None)
    is_own_stack = stack is not None and (stack.frames[0].file, stack.frames[0].line) == (location.file, location.line)
    callers = stack.frames[1:] if stack and is_own_stack else ()
    # The rest of the message has the operands, as in `signed integer overflow: 2 + 2147483647 cannot be…`.
    reason = header["error"].partition(": ")[0] if ": " in header["error"] else ""
    return Report("undefined behavior", header["error"], [Stack([location, *callers])], reason)


def _stacks(lines: Sequence[str]) -> Iterator[Stack]:
    """Yield the stack traces. Those of a race's accesses have titles."""
    title = ""
    for is_frame, group in groupby(lines, key=lambda line: bool(_FRAME.match(line))):
        if is_frame:
            yield Stack([_frame(match[1]) for match in map(_FRAME.match, group) if match], title)
        else:
            access = _ACCESS.match([*group][-1])
            title = f"{access[1]} {access[2]}" if access else ""


def _frame(text: str) -> Frame:
    """Parse `copy /src/store.c:9:40 (store+0x1230)`. Any of the three parts may be missing, or `<null>`."""
    binary = _BINARY.search(text)
    symbol = text[: binary.start() if binary else None].replace("<null>", "").strip()
    function, _, last_word = symbol.rpartition(" ")
    if source := _SOURCE.fullmatch(last_word):
        return Frame(_owner(source[1], function), source[1], int(source[2]), function)
    path, offset = binary.groups() if binary else ("?", "")
    # Clang links its replacements of functions such as `memcpy` into the program, without source lines.
    return Frame(max(Owner.DEPENDENCY, _owner(path, symbol)), path, 0, symbol or offset)


def _owner(path: str, function: str) -> Owner:
    return Owner.RUNTIME if _RUNTIME_PATH.search(path) or _RUNTIME_FUNCTION.match(function) else Owner.PROGRAM
