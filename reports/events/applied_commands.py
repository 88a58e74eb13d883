"""Finds the function that applied a command of a nested node, such as a replicated log, to its parent's state.

A store's commands all run inside a handler of its log, such as `on_Accepted`, so that handler's name says little. If
the event changed `store.configuration`, this module finds the executed line `self.configuration = new` instead.
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from .effects import ordered_changes
from .schema import Event, Function, Location

_MUTATORS: Final = "add|append|clear|discard|extend|insert|pop|popleft|remove|setdefault|update"
_WRITE: Final = re.compile(rf"(\.\w+)(?:\[.*?\])*(?:\s*[-+|&]?=(?!=)|\.(?:{_MUTATORS})\()|\bdel \S*?(\.\w+)\[")


def applying_line(event: Event, functions: Sequence[Function], keys: Sequence[str]) -> Location | None:
    """Return an executed line that writes a changed variable of the parent, if a nested node has changed too."""
    if not functions or not event.code or event.kind not in ("deliver", "timer"):
        return None
    if {change.is_in_subnode for change in event.changes if not change.is_on_disk} != {True, False}:
        return None

    # Skip the handler's own class, whose attributes can have the same names as the parent's.
    handler_class = _class_of(functions[event.code[0].function])
    writes = {
        attribute: Location(call.function, line)
        for call in event.code
        if _class_of(functions[call.function]) != handler_class
        for line, attribute in _attribute_writes(functions[call.function])
        if line in call.lines
    }
    changes = (change for change in ordered_changes(event, keys) if not (change.is_on_disk or change.is_in_subnode))
    # A state machine is usually an object, as in `store.data`. A plain variable is more often bookkeeping.
    nested_first = sorted(changes, key=lambda change: not change.path[2:])
    attributes = (segment for change in nested_first for segment in change.path)
    return next((writes[attribute] for attribute in attributes if attribute in writes), None)


def _class_of(function: Function) -> str:
    return function.name.rpartition(".")[0]


@lru_cache(maxsize=256)
def _attribute_writes(function: Function) -> list[tuple[int, str]]:
    """Return the line number and the attribute of each write.

    >>> source = "self.data[key] = 1", "if self.n == 1:", "del self.old[key]", "self.seen.add(key)"
    >>> _attribute_writes(Function("store.py", "put", 1, source))
    [(1, '.data'), (3, '.old'), (4, '.seen')]
    """
    lines = enumerate(function.source, function.first_line)
    return [(number, match[1] or match[2]) for number, line in lines for match in _WRITE.finditer(line)]
