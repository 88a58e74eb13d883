"""Derives the outcome of Python `if` statements from the lines that an event executed."""

import ast
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from .schema import Call, Function


class Condition(NamedTuple):
    """`was_true` says that the statement's body ran at least once during the event.

    It is None for `if done: return`, whose line runs in either case.
    """

    source: str
    was_true: bool | None

    @property
    def text(self) -> str:
        if self.was_true is None:
            return f"last checks `{self.source}`"
        return f"`{self.source}` is {'true' if self.was_true else 'false'}"


class _IfStatement(NamedTuple):
    condition: str
    condition_lines: range
    body_lines: range


def conditions_of(call: Call, function: Function) -> Iterator[Condition]:
    """Yield the executed conditions, in source order."""
    executed = set(call.lines)
    for condition, condition_lines, body_lines in _if_statements("\n".join(function.source), function.first_line):
        if not executed.isdisjoint(condition_lines):
            is_inline = body_lines.start in condition_lines
            yield Condition(condition, None if is_inline else not executed.isdisjoint(body_lines))


@lru_cache(maxsize=256)
def _if_statements(source: str, first_line: int) -> list[_IfStatement]:
    header = "class _:\n" if source[:1].isspace() else "\n"  # Indented code parses only inside a block.
    try:
        tree = ast.parse(header + source)
    except SyntaxError, ValueError:  # It is an excerpt, or not Python.
        return []
    offset = first_line - 2  # After the header, the function's first line is line 2.

    def lines(first: ast.stmt, last: ast.stmt | ast.expr) -> range:
        return range(first.lineno + offset, (last.end_lineno or last.lineno) + offset + 1)

    statements = []
    for node in ast.walk(tree):
        # A coroutine may be suspended inside the condition, which then has no outcome yet.
        if isinstance(node, ast.If) and not any(isinstance(part, ast.Await) for part in ast.walk(node.test)):
            text = ast.get_source_segment(header + source, node.test) or ""
            condition = ast.unparse(node.test) if "\n" in text else text
            statements.append(_IfStatement(condition, lines(node, node.test), lines(node.body[0], node.body[-1])))
    return sorted(statements, key=lambda statement: statement.condition_lines.start)
