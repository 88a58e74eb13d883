"""Finds the functions of a source file in its text. Unlike symbols, that also covers inlined functions."""

import ast
import re
import warnings
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby
from typing import Final

from ....traffic.execution import Line, SourceFile

TOP_LEVEL: Final = "(top level)"

_IGNORED: Final = re.compile(
    r"""
      //.* | /\*[\s\S]*?\*/                                     # comments
    | "(?:\\[\s\S]|[^"\\\n])*" | '(?:\\.|[^'\\\n])' | `[^`]*`   # literals
    | ^[ \t]*\#(?:.*\\\n)*.*                                    # directives and attributes
    | \b(?:interface|struct)\{\} | ;[ \w]+\]                    # types that may be part of a signature
    """,
    re.MULTILINE | re.VERBOSE,
)
_SIGNATURES: Final = {
    "go": re.compile(r"^(?:func\s+(?:\(.*?\)\s*)?|var\s+(?=.*\bfunc\())(\w+)", re.MULTILINE),
    "rs": re.compile(r"\bfn\s+(\w+)"),
}
# For all other languages: the name before a parenthesis, such as `put`, `Log::~Log` or `operator==`.
_C_SIGNATURE: Final = re.compile(r"(?<![\w:~])(?!__attribute__|alignas)([\w:~]*operator[^\w(]+|[\w:~]+)\s*\(")
_DELIMITER: Final = re.compile(r"[{};]")


@dataclass(frozen=True, eq=False)
class SourceFunction:
    """A function from its `first` to its `last` line, or the code between two functions."""

    file: SourceFile
    name: str
    first: int
    last: int
    signature_lines: int = 0
    """Python executes these first lines when it defines the function, not when it calls it."""


class FunctionIndex:
    def __init__(self) -> None:
        self._by_line: dict[SourceFile, dict[int, SourceFunction]] = {}

    def function_at(self, line: Line) -> SourceFunction | None:
        """Return the innermost function that is running when the line is executed."""
        if line.file not in self._by_line:
            self._by_line[line.file] = _functions_by_line(line.file)
        function = self._by_line[line.file].get(line.number)
        return function if function and line.number >= function.first + function.signature_lines else None


def _functions_by_line(file: SourceFile) -> dict[int, SourceFunction]:
    by_line: dict[int, SourceFunction] = {}
    functions = _python_functions(file) if file.path.endswith(".py") else _braced_functions(file)
    for function in functions:
        by_line |= dict.fromkeys(range(function.first, function.last + 1), function)
    for is_in_function, group in groupby(range(1, len(file.lines) + 1), by_line.__contains__):
        numbers = list(group)
        if not is_in_function:
            by_line |= dict.fromkeys(numbers, SourceFunction(file, TOP_LEVEL, numbers[0], numbers[-1]))
    return by_line


def _python_functions(file: SourceFile) -> Iterator[SourceFunction]:
    try:
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(file.text)
    except SyntaxError, ValueError:  # The server may run a newer Python.
        return
    for node in ast.walk(tree):  # Outer functions come first.
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            signature_lines = node.body[0].lineno - node.lineno
            yield SourceFunction(file, node.name, node.lineno, node.end_lineno or node.lineno, signature_lines)


def _braced_functions(file: SourceFile) -> Iterator[SourceFunction]:
    """A function is a block that follows a signature. Other blocks, such as classes, may contain functions."""
    code = _IGNORED.sub(lambda ignored: "\n" * ignored[0].count("\n"), file.text)  # Preserves line numbers.
    newlines = [newline.start() for newline in re.finditer("\n", code)]
    pattern = _SIGNATURES.get(file.path.rpartition(".")[2], _C_SIGNATURE)
    # `start` follows the previous delimiter. `signature` is set within a function.
    signature, depth, start = None, 0, 0
    for delimiter in _DELIMITER.finditer(code):
        if signature is None and delimiter[0] == "{":
            signature = pattern.search(code, start, delimiter.start())
        if signature is not None:
            depth += {"{": 1, "}": -1, ";": 0}[delimiter[0]]
            if depth == 0:
                first, last = (bisect_left(newlines, match.start()) + 1 for match in (signature, delimiter))
                yield SourceFunction(file, signature[1], first, last)
                signature = None
        start = delimiter.end()
