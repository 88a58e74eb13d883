"""Prints each function that some events executed once, with a `*` before the lines that any of them ran."""

import re
from collections.abc import Collection, Iterator, Sequence
from textwrap import dedent
from typing import Final

from ..events.schema import Function
from ..formatting.text import pluralize, truncate_text
from ..terminal.event_table import milliseconds
from ..terminal.line import Line
from .relevance import ExecutedFunction

MAX_EXTERNAL_CALLS: Final = 3
"""The number of functions per event of an external program, which can run hundreds for one message."""

MAX_TIMES: Final = 4
CONTEXT_LINES: Final = 2
BRIEF_CONTEXT_LINES: Final = 1

MIN_BRIEF_LINES: Final = 60
MIN_BRIEF_SHARE: Final = 0.88
"""A brief listing ends once it has this many lines, and this share of all functions' scores.

So it is longer if no function stands out, as in many liveness failures.
"""

_HEADER: Final = re.compile(r'(\s*@.*\n)*\s*(async )?def .*:\n(\s*"""(?s:.*?)""".*\n)?')
"""Decorators, a signature on one line, and a docstring."""


def source_lines(
    functions: Sequence[ExecutedFunction], origin: int, width: int, *, is_brief: bool, is_complete: bool
) -> Iterator[Line]:
    """Yield the functions in the given order, and say how to see the omitted ones.

    `is_brief` omits the last functions of Python nodes, and all but the statements of the others.
    `is_complete` includes all functions of external programs.
    """
    if any(event.executed_by for executed in functions for event in executed.events):
        listed = [each for each in functions if is_complete or _is_among_main_calls(each)]
        blocks = [_block(each, origin, width, is_brief=False) for each in listed]
        advice = "To see all of an event's, pass --since and --until."
    else:
        blocks = [_block(each, origin, width, is_brief=is_brief) for each in functions]
        blocks = list(_most_relevant(functions, blocks)) if is_brief else blocks
        advice = "To see all of them, pass -v."
    for block in blocks:
        yield from block
    if omitted := len(functions) - len(blocks):
        yield Line("")
        yield Line(f"{pluralize(omitted, 'more function')} ran. {advice}", "dim")


def _most_relevant(functions: Sequence[ExecutedFunction], blocks: Sequence[list[Line]]) -> Iterator[list[Line]]:
    missing_score = MIN_BRIEF_SHARE * sum(each.score for each in functions)
    missing_lines = MIN_BRIEF_LINES
    for executed, block in zip(functions, blocks, strict=True):
        if missing_score <= 0 and missing_lines <= 0:
            return
        yield block
        missing_score -= executed.score
        missing_lines -= len(block)


def _block(executed: ExecutedFunction, origin: int, width: int, *, is_brief: bool) -> list[Line]:
    function = executed.function
    times = _times([event.time - origin for event in executed.events])
    heading = Line(f"{function.file}:{function.first_line} {function.name}  (* ran at {times})", "strong")
    return [Line(""), heading, *_excerpt(function, executed.lines, width, is_brief=is_brief)]


def _is_among_main_calls(executed: ExecutedFunction) -> bool:
    """The most distinctive functions of an external program come first."""
    return any(
        call.function == executed.number for event in executed.events for call in event.code[:MAX_EXTERNAL_CALLS]
    )


def _times(times: Sequence[int]) -> str:
    texts = list(dict.fromkeys(map(milliseconds, times)))
    if len(texts) > MAX_TIMES:
        texts[MAX_TIMES - 1 : -1] = ["…"]
    return f"{', '.join(texts)} ms"


def _excerpt(function: Function, executed: Collection[int], width: int, *, is_brief: bool) -> Iterator[Line]:
    """Yield the function's first line and the lines near the executed ones, with an ellipsis for each gap."""
    lines = list(enumerate(dedent("\n".join(function.source)).split("\n"), function.first_line))
    if is_brief:
        statements = _statement_lines(function)
        lines = [(number, line) for number, line in lines if number in executed or number in statements]
    context_lines = BRIEF_CONTEXT_LINES if is_brief else CONTEXT_LINES
    positions = [position for position, (number, _) in enumerate(lines) if number in executed]
    nearby = {position + offset for position in positions for offset in range(-context_lines, context_lines + 1)}
    nearby |= {0, len(lines)}
    for position, (number, line) in enumerate(lines):
        is_only_gap = {position - 1, position + 1} <= nearby  # An ellipsis would take the same room.
        if position in nearby or is_only_gap:
            has_run = number in executed
            numbered = f"  {'*' if has_run else ' '} {number:4}  {line.expandtabs(4)}".rstrip()
            # The end of an executed line can be the bug, so it may wrap once.
            yield Line(truncate_text(numbered, 2 * width if has_run else width), "plain" if has_run else "dim")
        elif position - 1 in nearby:
            yield Line("       …", "dim")


def _statement_lines(function: Function) -> set[int]:
    """Return the line numbers of a Python function without its signature, docstring, comments and blank lines."""
    source = "\n".join(function.source)
    header = _HEADER.match(source)
    start = header[0].count("\n") if header else 0
    body = enumerate(function.source[start:], function.first_line + start)
    return {number for number, line in body if line.strip() and not line.lstrip().startswith("#")}
