"""Estimates which of the functions that some events executed are most likely to have the bug.

A function's score is the product of the weights below that apply to it. Scores only order and select source code, and
are never shown. After a change, run `benchmarks/diagnosis/faulty_functions.py`.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import sqrt
from typing import Final

from ..events.schema import Event, Function, Trace

STARTING_EVENT: Final = 6
DISK_WRITE: Final = 4  # It wrote to disk, and a node was killed later.
DECISION: Final = 3  # It evaluated a condition, and did not only pass data on.
NO_EFFECT: Final = 2  # It ran for a message that a node ignored.
PERIPHERAL: Final = 0.3  # It ran only in clients, or at a node's first start.
LIBRARY: Final = 0.1

_DECISION: Final = re.compile(r"\b(if|while|case|and|or|not|in|is|min|max)\b|[=!<>]=| [<>] ")

IsLibrary = Callable[[Function], bool]
"""Whether the system only builds on a function, as a sharded store does on the bundled replicated log."""


@dataclass(frozen=True)
class ExecutedFunction:
    """`Trace.functions[number]`, with the events that ran it and the lines that any of them ran."""

    number: int
    function: Function
    events: Sequence[Event]
    lines: frozenset[int]
    score: float


def ranked_functions(
    trace: Trace, events: Sequence[Event], start: Event | None, is_library: IsLibrary
) -> list[ExecutedFunction]:
    """Return the functions that have source: the handler of the `start` event, and then the others by score."""
    callers: defaultdict[int, list[Event]] = defaultdict(list)
    lines: defaultdict[int, set[int]] = defaultdict(set)
    for event in events:
        for call in event.code:
            if trace.functions[call.function].source:
                callers[call.function].append(event)
                lines[call.function].update(call.lines)
    clients = {node.name for node in trace.nodes if node.kind == "client"}
    handlers = _handlers_by_function(trace)
    disk_writers = _disk_writers(events)

    def score(number: int) -> float:
        function = trace.functions[number]
        weight: float = STARTING_EVENT if start in callers[number] else 1
        if callers[number][0].executed_by:  # An external program's functions are already in order of distinctiveness.
            return weight
        if number in disk_writers:
            weight *= DISK_WRITE
        if _has_decision(function, lines[number]):
            weight *= DECISION
        if all(event.node in clients or event.is_first_start for event in callers[number]):
            weight *= PERIPHERAL
        if any(event.kind == "deliver" and not (event.changes or event.sends) for event in callers[number]):
            weight *= NO_EFFECT
        if is_library(function):
            weight *= LIBRARY
        # A helper that many handlers share says less about this failure.
        return weight / sqrt(len(handlers[number]))

    first = None if start is None else start.code[0].function
    executed = (
        ExecutedFunction(number, trace.functions[number], callers[number], frozenset(lines[number]), score(number))
        for number in callers
    )
    return sorted(executed, key=lambda each: (each.number != first, -each.score))


def _handlers_by_function(trace: Trace) -> dict[int, set[int]]:
    handlers: defaultdict[int, set[int]] = defaultdict(set)
    for event in trace.events:
        for call in event.code:
            handlers[call.function].add(event.code[0].function)
    return handlers


def _disk_writers(events: Sequence[Event]) -> set[int]:
    last_kill = max((event.id for event in events if event.kind == "kill"), default=-1)
    changes = (change for event in events if event.id < last_kill for change in event.changes)
    return {change.at.function for change in changes if change.is_on_disk and change.at}


def _has_decision(function: Function, executed: set[int]) -> bool:
    numbered = enumerate(function.source, function.first_line)
    return any(_DECISION.search(line.partition("#")[0]) for number, line in numbered if number in executed)
