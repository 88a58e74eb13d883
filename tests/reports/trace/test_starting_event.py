"""Outputs start at the event that is closest to the cause, and list the most relevant functions first."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from splitbrain.reports.events.schema import (
    ESSENTIAL,
    Call,
    Conclusions,
    Event,
    Function,
    KeyEventReason,
    Node,
    Trace,
)
from splitbrain.reports.trace.index import Index
from splitbrain.reports.trace.listing import Filter, listing
from splitbrain.reports.trace.relevance import ranked_functions
from splitbrain.reports.trace.starting_event import starting_event
from splitbrain.reports.trace.storage import TRACE, read_trace

KEY = KeyEventReason("selected", ESSENTIAL)
SOURCE = ("def f(self):", '    """Summary.', "", '    Details."""', "    # Comment", "    work()")
FUNCTIONS = tuple(Function("server.py", name, 1, SOURCE) for name in ("breaks", "decides", "responds"))
BREAKS, DECIDES, RESPONDS = (
    Event(id=2 * n, time=n * 10**6, kind="timer", node="s1", code=(Call(n, (6,)),), key=KEY) for n in range(3)
)
VIOLATION = Event(id=1, time=0, kind="violation", node="s1", cause=BREAKS.id, key=KEY)
FAILURE = Event(id=5, time=3 * 10**6, kind="complete", node="c0", cause=RESPONDS.id, key=KEY)
BROKEN = Trace(
    format=1,
    nodes=(Node("s1", "server"), Node("c0", "client")),
    events=(BREAKS, VIOLATION, DECIDES, RESPONDS, FAILURE),
    total=5,
    failure=FAILURE.id,
    functions=FUNCTIONS,
    conclusions=Conclusions(point_of_no_return=DECIDES.id),
)
UNBROKEN = replace(BROKEN, events=(BREAKS, DECIDES, RESPONDS, FAILURE))


@pytest.mark.parametrize(
    ("trace", "expected"),
    [
        (BROKEN, BREAKS),
        (UNBROKEN, DECIDES),
        (replace(UNBROKEN, conclusions=Conclusions()), RESPONDS),
        (replace(UNBROKEN, stall_start=RESPONDS.id), RESPONDS),
        (replace(BROKEN, events=(FAILURE,)), FAILURE),
        (replace(UNBROKEN, failure=None, conclusions=Conclusions()), None),
    ],
    ids=["invariant", "point of no return", "response", "liveness", "no code", "no failure"],
)
def test_the_starting_event(trace, expected):
    start = starting_event(Index(trace))
    assert (start and start.event) == expected


@pytest.mark.parametrize(
    ("trace", "line"),
    [
        (BROKEN, "Start at: breaks on s1 at 0.0 ms (the first violation)"),
        (UNBROKEN, "Start at: decides on s1 at 1.0 ms (the point of no return)"),
        (replace(UNBROKEN, conclusions=Conclusions()), None),
        (replace(BROKEN, events=(replace(FAILURE, code=RESPONDS.code, executed_by="s1"),)), None),
    ],
    ids=["invariant", "point of no return", "response", "external response"],
)
def test_explain_points_at_a_cause_or_at_nothing(trace, line):
    assert next((each.text for each in listing(trace, Filter(), 120) if "Start at" in each.text), None) == line


@pytest.mark.slow
def test_the_traces_of_earlier_releases_have_a_starting_event():
    paths = (Path(__file__).parents[2] / "released").rglob(TRACE)
    traces = [trace for path in paths if (trace := read_trace(path.parent)) and trace.failure is not None]
    assert traces
    for trace in traces:
        assert starting_event(Index(trace)).event.key is not None


def test_the_starting_handler_comes_first_and_library_code_last():
    ranked = ranked_functions(BROKEN, BROKEN.events, RESPONDS, lambda function: function.name != "decides")
    assert [each.function.name for each in ranked] == ["responds", "decides", "breaks"]


def test_a_filter_can_exclude_the_starting_event():
    assert not any("breaks" in line.text for line in listing(BROKEN, Filter(since=10**6), 120))


def test_only_the_verbose_listing_has_comments():
    brief, verbose = ([line.text for line in listing(BROKEN, Filter(), 120, is_verbose=v)] for v in (False, True))
    assert brief[-2:] == ["server.py:1 responds  (* ran at 2.0 ms)", "  *    6      work()"]
    assert verbose[-2].endswith("# Comment")
