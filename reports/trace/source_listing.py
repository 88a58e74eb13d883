"""Prints each function that some events executed once, with a `*` before the lines that any of them ran."""

from collections.abc import Collection, Iterator, Sequence
from textwrap import dedent
from typing import Final

from ..events.schema import Call, Event, Function, Trace
from ..formatting.text import pluralize, truncate_text
from ..terminal.event_table import milliseconds
from ..terminal.line import Line

MAX_EXTERNAL_CALLS: Final = 3
"""The number of functions per event of an external program, which can run hundreds for one message."""

MAX_TIMES: Final = 4
CONTEXT_LINES: Final = 2


def source_lines(trace: Trace, events: Sequence[Event], width: int, *, is_complete: bool) -> Iterator[Line]:
    """Yield the functions in the order of their first calls. `is_complete` includes all those of external programs."""
    executions: dict[int, list[tuple[Event, Call]]] = {}
    listed_functions: set[int] = set()
    for event in events:
        listed_calls = event.code if is_complete else _main_calls(event)
        listed_functions.update(call.function for call in listed_calls)
        for call in event.code:
            if trace.functions[call.function].source:
                executions.setdefault(call.function, []).append((event, call))

    for number, pairs in executions.items():
        if number in listed_functions:
            function = trace.functions[number]
            times = _times([event.time - trace.origin for event, _ in pairs])
            yield Line("")
            yield Line(f"{function.file}:{function.first_line} {function.name}  (* ran at {times})", "strong")
            yield from _excerpt(function, {line for _, call in pairs for line in call.lines}, width)
    if omitted := len(executions.keys() - listed_functions):
        yield Line("")
        yield Line(
            f"{pluralize(omitted, 'more function')} ran. To see all of an event's, pass --since and --until.", "dim"
        )


def _main_calls(event: Event) -> Sequence[Call]:
    """The most distinctive functions of an external program come first."""
    return event.code[:MAX_EXTERNAL_CALLS] if event.executed_by else event.code


def _times(times: Sequence[int]) -> str:
    texts = list(dict.fromkeys(map(milliseconds, times)))
    if len(texts) > MAX_TIMES:
        texts[MAX_TIMES - 1 : -1] = ["…"]
    return f"{', '.join(texts)} ms"


def _excerpt(function: Function, executed: Collection[int], width: int) -> Iterator[Line]:
    """Yield the function's first line and the lines near the executed ones, with an ellipsis for each gap."""
    nearby_lines = {number + offset for number in executed for offset in range(-CONTEXT_LINES, CONTEXT_LINES + 1)}
    nearby_lines.add(function.first_line)
    for number, line in enumerate(dedent("\n".join(function.source)).split("\n"), function.first_line):
        is_only_gap = {number - 1, number + 1} <= nearby_lines  # An ellipsis would take the same room.
        if number in nearby_lines or is_only_gap:
            has_run = number in executed
            numbered = f"  {'*' if has_run else ' '} {number:4}  {line.expandtabs(4)}".rstrip()
            # The end of an executed line can be the bug, so it may wrap once.
            yield Line(truncate_text(numbered, 2 * width if has_run else width), "plain" if has_run else "dim")
        elif number - 1 in nearby_lines:
            yield Line("       …", "dim")
