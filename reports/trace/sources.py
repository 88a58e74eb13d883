"""Collects the functions that the events of a trace executed, with their source."""

import linecache
from collections.abc import Sequence
from types import CodeType

from ..events.schema import Call, Function, Location
from ..formatting.text import encodable
from . import steps


class Sources:
    """`functions` lists each function once, even if several nodes loaded separate copies of its module."""

    def __init__(self) -> None:
        self.functions: list[Function] = []
        self._numbers: dict[tuple[str, int, str], int] = {}
        self._locations: dict[str, Location] = {}

    def calls(self, recorded: Sequence[steps.Call]) -> tuple[Call, ...]:
        return tuple(Call(self._number(call), call.lines, call.depth, call.entry) for call in recorded)

    def location(self, line: str) -> Location | None:
        """Resolve a line such as `store.py:25`. Return None if its function has not been passed to `calls`."""
        return self._locations.get(line)

    def _number(self, call: steps.Call) -> int:
        code = call.code
        identity = code.co_filename, code.co_firstlineno, code.co_name
        if identity not in self._numbers:
            number = self._numbers[identity] = len(self.functions)
            name = code.co_qualname.replace(".<locals>", "")
            self.functions.append(Function(encodable(call.file), name, code.co_firstlineno, _source(code)))
            self._locations |= {f"{call.file}:{line}": Location(number, line) for *_, line in code.co_lines() if line}
        return self._numbers[identity]


def _source(code: CodeType) -> tuple[str, ...]:
    linecache.checkcache(code.co_filename)
    last = max((end for _, end, _, _ in code.co_positions() if end), default=code.co_firstlineno)
    return tuple(line.rstrip() for line in linecache.getlines(code.co_filename)[code.co_firstlineno - 1 : last])
