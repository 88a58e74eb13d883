"""Derives the outcome of Python `if` statements from the lines that an event executed."""

import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Final, NamedTuple

from .schema import Call, Function

_IF: Final = re.compile(r"\s*(?:if|elif) (.*?):\s*(?:#.*)?")


class Condition(NamedTuple):
    """`was_true` says that the statement's body ran at least once during the event."""

    source: str
    was_true: bool

    @property
    def text(self) -> str:
        return f"`{self.source}` is {'true' if self.was_true else 'false'}"


def conditions_of(call: Call, function: Function) -> Iterator[Condition]:
    """Yield the executed conditions that are written on one line, in source order."""
    numbered = enumerate(function.source, function.first_line)
    code = [(number, line) for number, line in numbered if line.strip() and not line.lstrip().startswith("#")]
    for position, ((number, line), (_, next_line)) in enumerate(pairwise(code)):
        found = _IF.fullmatch(line) if number in call.lines else None
        # A coroutine may be suspended inside the condition, which then has no outcome yet.
        if found is None or "await " in line or _indent(next_line) <= _indent(line):
            continue
        following = (later for later, text in code[position + 1 :] if _indent(text) <= _indent(line))
        body_end = next(following, code[-1][0] + 1)
        yield Condition(found[1], any(number < executed < body_end for executed in call.lines))


def _indent(line: str) -> int:
    return len(line) - len(line.lstrip())
