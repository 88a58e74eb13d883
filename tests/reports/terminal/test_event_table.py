"""The rules of the table of key events, on a protocol whose field names differ from those of the bundled systems."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from splitbrain.reports.events.conditions import conditions_of
from splitbrain.reports.events.rows import Cells
from splitbrain.reports.events.schema import (
    ESSENTIAL,
    RELEVANT,
    Call,
    Change,
    Event,
    Function,
    KeyEventReason,
    Message,
    Node,
    Send,
    Trace,
    Window,
)
from splitbrain.reports.model.migration import migrated_summary
from splitbrain.reports.model.trace_summary import KeyEventRow, TableRow, TraceSummary
from splitbrain.reports.terminal.event_table import summary_text, table_lines
from splitbrain.reports.trace.summarize import summarize_trace

NOW = 5_000_000
STORED = Change(("disk", ".vote"), "set", after=1)


def event(kind, node="s1", **fields):
    return Event(id=0, time=NOW, kind=kind, node=node, **{"key": KeyEventReason("test", ESSENTIAL), **fields})


def make_trace(*events):
    nodes = Node("c0", "client"), Node("s1", "server"), Node("s2", "server")
    numbered = tuple(replace(each, id=id) for id, each in enumerate(events))
    window = Window(0, len(events), {"s1": {"memory": {}, "disk": {}}})
    return summarize_trace(
        Trace(format=1, nodes=nodes, events=numbered, total=len(events), keys=("x",), windows=(window,))
    )


def cells(*events):
    return [row.cells for row in make_trace(*events).main_rows]


@pytest.mark.parametrize(("ticket", "response"), [(7, "sends Got found=null"), (6, "sends Got ticket=6 found=null")])
def test_the_current_request_id_is_omitted_and_a_null_result_is_not(ticket, response):
    request = Message("Ask", {"ticket": 7, "verb": "read", "name": "x", "argument": None, "number": 3})
    invocation = event("invoke", "c0", text="read x", operation=7, sends=(Send("s1", request),))
    reply = Send("c0", Message("Got", {"ticket": ticket, "found": None}))
    _, row = cells(invocation, event("deliver", sender="c0", message=request, sends=(reply,)))
    assert (row.fields, row.effects) == (("read", "x", "number=3"), (response,))


def test_only_a_number_near_the_clock_is_omitted_as_a_timestamp():
    message = Message("Ack", {"at": NOW - 900, "zxid": 2**32 + 1})
    (row,) = cells(event("deliver", sender="s2", message=message))
    assert row.fields == ("zxid=4294967297",)


@pytest.mark.parametrize(("synced", "effect"), [(True, "stores vote, syncs"), (False, "stores vote, no sync")])
def test_a_write_before_a_kill_says_whether_it_was_synced(synced, effect):
    changes = Change(("memory", ".data", ".x"), "set", 1, 2), STORED
    write, _ = cells(event("timer", changes=changes, synced=synced), event("kill"))
    assert write.effects == ("x: 1 → 2", effect)


def test_a_kill_loses_writes_and_deletions_and_a_restart_deletes():
    removed = Change(("disk", ".term"), "delete", before=1)
    kill, restart = cells(event("kill", changes=(STORED, removed)), event("start", changes=(removed,)))
    assert kill.effects == ("loses unsynced term, deletion of vote",)
    assert restart.effects == ("deletes term from disk",)


def test_simultaneous_rows_are_merged_with_their_common_fields():
    drops = [event("drop", to, sender="s3", message=Message("Copy", {"term": 1, "to": to})) for to in ("s1", "s2")]
    (row,) = cells(*drops)
    assert (row.place, row.label, row.fields) == ("s3 → s1,s2", "dropped Copy", ("term=1",))


def test_essential_rows_are_never_omitted_and_minor_rows_need_verbose_output():
    timers = [event("timer", text=f"t{number}") for number in range(16)]
    table = make_trace(*timers, event("timer", key=KeyEventReason("test", RELEVANT)))
    assert (len(table.main_rows), len(table.table)) == (16, 17)


@pytest.mark.slow
@given(st.lists(st.integers(0, 10**5), max_size=12), st.integers(40, 120))
def test_a_field_is_whole_or_absent_at_every_width(values, width):
    fields = {f"field{number}": value for number, value in enumerate(values)}
    delivery = event("deliver", sender="s2", message=Message("Copy", fields), previous_role="idle", role="backup")
    text = "\n".join(summary_text(make_trace(delivery), 0, width))
    shown = {word for word in text.split() if word.startswith("f")}
    assert shown <= {f"{name}={value}" for name, value in fields.items()}
    assert "idle → backup" in text


@pytest.mark.slow
@given(st.text(), st.text(), st.integers(40, 120))
def test_a_row_fits_its_width_and_has_no_terminal_escapes(data, value, width):
    changes = (Change(("memory", ".x"), "set", after=value),)
    lines = summary_text(
        make_trace(event("deliver", sender="c0", message=Message(data=data), changes=changes)), 0, width
    )
    assert all(len(line) <= width and line.isprintable() for line in lines)


def test_the_table_of_an_earlier_release_keeps_the_failure_and_the_best_ranks():
    steps = [KeyEventRow(time=rank, node="s1", text="", rank=rank, is_failure=rank == 19) for rank in range(20)]
    assert [row.time for row in migrated_summary(TraceSummary(sentences=tuple(steps))).main_rows] == [*range(13), 19]


@pytest.mark.parametrize(
    ("lines", "outcomes"),
    [
        ((2, 4), [("a", True)]),
        ((2, 5, 6), [("a", False), ("b", True)]),
        ((2, 5, 7), [("a", False), ("b", False), ("c", None)]),
    ],
)
def test_a_condition_is_true_if_its_body_ran(lines, outcomes):
    source = "def f():", "  if a:  # why", "    # note", "    return", "  elif b:", "    return", "  if c: return"
    assert list(conditions_of(Call(0, lines), Function("f.py", "f", 1, source))) == outcomes


@pytest.mark.parametrize(("lines", "was_true"), [((12, 15), True), ((12, 13), False)])
def test_a_condition_may_span_lines(lines, was_true):
    source = "  def f():", "    if (", "      a  # why", "      or b", "    ):", "      return"
    assert list(conditions_of(Call(0, lines), Function("f.py", "f", 10, source))) == [("a or b", was_true)]


def test_the_requests_of_different_operations_do_not_count_as_retries():
    request = event("drop", sender="c0", message=Message("Ask"))
    first, second = (event("invoke", "c0", operation=number) for number in range(2))
    events = first, request, request, second, request, event("violation")
    numbered = tuple(replace(each, id=id, time=id) for id, each in enumerate(events))
    nodes = Node("c0", "client"), Node("s1", "server")
    summary = summarize_trace(Trace(format=1, nodes=nodes, events=numbered, total=6, stall_start=0, failure=5))
    assert [row.cells.note for row in summary.main_rows if row.kind == "drop"] == ["", "×2", ""]


@pytest.mark.parametrize("width", [50, 80, 120])
@pytest.mark.parametrize("effects", [(), ("x = 1", "sends Reply")])
def test_every_width_points_to_the_source(width, effects):
    row = TableRow(time=0, cells=Cells("c0 → s1", "Put", effects=effects, code="server.py:92 on_Put"))
    assert sum("server.py:92" in line.text for line in table_lines([row], 0, width)) == 1


@pytest.mark.parametrize(("width", "end"), [(120, "PrevLogTerm=0 Entries=… ×9"), (60, "PrevLogIndex=4 … ×9")])
def test_an_ellipsis_marks_the_omitted_fields_of_an_external_message(width, end):
    fields = {"Term": 1, "PrevLogIndex": 4, "PrevLogTerm": 0, "Entries": "long " * 50}
    trace = make_trace(event("deliver", sender="s2", message=Message("Append", fields, connection=1), text="×9"))
    _, row = table_lines(trace.main_rows, 0, width)
    assert row.text.endswith(end)
