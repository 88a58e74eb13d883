"""Describes a suspension point in source terms, using the program's symbols and line tables."""

import re
import subprocess
from functools import cache
from pathlib import PurePath
from typing import Final

from .code import ATOMIC, INDIRECT_CALL, Code, CodePoint
from .names import without_hash

_LIBRARY_FILE: Final = re.compile(
    r"/usr/(include|lib)/|/include/c\+\+/|/rustc/|/rust/deps/|library/(std|core|alloc)/|^\?\?"
)
_GO_OPERATIONS: Final = {
    "runtime.chansend1": "a send on a channel",
    "runtime.chanrecv1": "a receive from a channel",
    "runtime.chanrecv2": "a receive from a channel",
    "runtime.selectgo": "a `select`",
    "runtime.newproc": "a `go` statement",
}


def symbol_of(code: Code, point: CodePoint) -> str:
    """Return the symbol of the point's function, or `file+address` if it has none."""
    return without_hash(point.function.name) or f"{code.path.name}+{point.function.start:#x}"


def function_of(code: Code, point: CodePoint) -> str:
    return _source(code, point)[0]


def describe_point(code: Code, point: CodePoint) -> str:
    """Describe the point, for example: in `store` (kv.c:41), before `pthread_mutex_lock`."""
    function, line, inlined = _source(code, point)
    step = point.step
    if step == ATOMIC and inlined:
        step += f" of `{inlined}`"
    elif step not in (ATOMIC, INDIRECT_CALL):
        step = _GO_OPERATIONS.get(step) or f"`{_demangle(step)}`"
    location = f"`{function}` ({line})" if line else f"`{function}`"
    return f"in {location}, {'after' if point.is_after else 'before'} {step}"


@cache
def _source(code: Code, point: CodePoint) -> tuple[str, str, str]:
    """Return the point's function, its `file:line`, and the standard library function inlined there, if any."""
    # A point after a step is at the next instruction, which may belong to another line. So go back one byte.
    address = point.address - point.is_after
    symbol = symbol_of(code, point)
    if code.go:
        file = PurePath(code.go.file_of(point.function)).name
        return _demangle(symbol), f"{file}:{code.go.line_of(point.function, address)}", ""
    has_lines = not code.elf.sections.keys().isdisjoint((".debug_line", ".gnu_debuglink"))
    frames = _binutils("addr2line", "-fie", str(code.path), hex(address)) if has_lines else []
    inlined = ""
    # addr2line prints a function and a location for each inlined frame, innermost first.
    for function, line in zip(frames[::2], frames[1::2], strict=False):
        if (match := re.match(r".*:[1-9]\d*", line)) and not _LIBRARY_FILE.search(line):
            return _demangle(function), PurePath(match[0]).name, _demangle(inlined)
        inlined = function
    return _demangle(symbol), "", ""


@cache
def _demangle(symbol: str) -> str:
    """Demangle a symbol, and remove its parameters, template arguments and package path."""
    if not symbol.startswith(("_Z", "_R")):
        return re.sub(r"^[\w./-]*/", "", symbol)
    is_rust = "$" in symbol  # c++filt recognizes a Rust symbol by its hash suffix.
    # The real hash may have been removed, so add a dummy.
    whole = without_hash(symbol).removesuffix("E") + "17h0123456789abcdefE" if is_rust else without_hash(symbol)
    name = "".join(_binutils("c++filt", "-pi", whole)) or symbol
    while (shorter := re.sub(r"(?<=\w)(::)?<[^<>]*>|\[abi:\w+\]|\(anonymous namespace\)::", "", name)) != name:
        name = shorter
    return name


def _binutils(*command: str) -> list[str]:
    """Run a tool and return its output lines, or no lines if it is not installed."""
    try:
        return subprocess.run(command, capture_output=True, errors="replace", check=False).stdout.splitlines()
    except OSError:
        return []
