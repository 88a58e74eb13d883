"""Runs a failing test for its trace, and finds events in it."""

from math import inf
from pathlib import Path
from unittest.mock import patch

from splitbrain import RunResult, Test, run
from splitbrain.checkers.checker import Budget
from splitbrain.reports.events.schema import CONTEXT, Event, Location, Trace
from splitbrain.reports.events.values import path_text
from splitbrain.reports.trace.storage import read_trace


def traced_run(test: Test, directory: Path, *, trials: bool = False, **options: object) -> RunResult:
    """A kept run whose trace does not depend on the machine's speed."""
    with patch("splitbrain.bench.diagnosis.trace_rerun.MAX_CPU_SECONDS", inf):
        return run(test, directory, budget=Budget(None), trials=trials, **options)


def trace_of(result: RunResult) -> Trace:
    assert not result.unwritten
    trace = read_trace(result.directory)
    assert trace is not None
    return trace


def selected(trace: Trace, rank: int = CONTEXT, **wanted: object) -> list[Event]:
    """The key events up to a rank with these attributes. `type` is that of the message; `changed` is a changed path."""

    def has(event: Event, name: str, value: object) -> bool:
        if name == "changed":
            return any(path_text(change.path) == value for change in event.changes)
        return getattr(event.message if name == "type" else event, name, None) == value

    events = (event for event in trace.key_events if event.key.rank <= rank)
    return [event for event in events if all(has(event, name, value) for name, value in wanted.items())]


def comment_at(trace: Trace, location: Location) -> str:
    """The comment of a source line. Test systems name their interesting lines with comments."""
    function = trace.functions[location.function]
    return function.source[location.line - function.first_line].partition("# ")[2]
