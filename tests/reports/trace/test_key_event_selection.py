"""Key events of small handwritten traces: null results, expected writes, and dropped or overtaken messages."""

import pytest
from msgspec.structs import replace
from samples.handmade import MS, build, invalid_verdict, record

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.findings import anomaly_details
from splitbrain.checkers.linearizability.checker import linearizable
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.reports.events.schema import ESSENTIAL, IMPORTANT, Call, Change, Event, Message, Node, Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.trace.focus import Focus
from splitbrain.reports.trace.from_history import trace_of_history
from splitbrain.reports.trace.index import Index
from splitbrain.reports.trace.key_events import with_key_events

CHANGES = (Change(("memory", ".sequence"), "set", after=2),)


def event(kind, node, **fields):
    return Event(id=0, time=MS, kind=kind, node=node, code=(Call(0, (1,)),), **fields)


def copy(kind, key, **fields):
    return event(kind, "s2", sender="s1", message=Message(type="Copy", fields={"key": key, "value": 7}), **fields)


def important_ids(focus, *events):
    nodes = Node("c0", "client"), Node("s1", "server"), Node("s2", "server")
    numbered = tuple(replace(each, id=id) for id, each in enumerate(events))
    trace = with_key_events(Index(Trace(format=1, nodes=nodes, events=numbered, total=len(events))), focus)
    return {each.id for each in trace.key_events if each.key.rank <= IMPORTANT}


@pytest.mark.parametrize(("changes", "expected"), [((), {0, 1}), (CHANGES, set())])
def test_a_stall_shows_a_dropped_message_unless_a_later_one_had_an_effect(changes, expected):
    events = event("timer", "s1"), copy("drop", "x", cause=0), copy("deliver", "x", changes=changes)
    assert important_ids(Focus(time=MS, stalled_since=2 * MS), *events, event("violation", "")) & {0, 1} == expected


def test_the_message_that_overtook_a_write_is_shown():
    write, read = build([(0, "write", 7, None, "ok", 0, 1), (0, "read", None, None, "ok", 1, 2)]).operations
    assert {0, 1} <= important_ids(
        Focus(time=MS, culprit=read, conflicting=(write,), keys=("x",)),
        copy("deliver", "y", changes=CHANGES),
        copy("deliver", "x"),
        event("invoke", "c0", operation=1),
        event("deliver", "s2", sender="c0", message=Message(type="Get"), cause=2),
        event("deliver", "c0", sender="s2", message=Message(type="Got"), cause=3),
        event("complete", "c0", operation=1, cause=4),
    )


def test_a_custom_operation_shows_its_null_result():
    history = build(
        [(0, "offer", 1, None, "ok", 0, 1), (0, "top", None, 1, "ok", 2, 3), (0, "top", None, None, "ok", 4, 5)]
    )
    trace = trace_of_history(
        CheckedRun(record(findings=()), history, [invalid_verdict(history, "not linearizable", [0, 1, 2])])
    )
    assert [each.text.split(": ")[-1] for each in trace.key_events if each.kind == "complete"] == ["ok", "1", "null"]


def test_an_external_trace_has_an_expected_write_that_is_still_pending():
    history = build(
        [(0, "write", 1, None, "ok", 0, 1), (1, "write", 2, None, "ok", 2, 9), (0, "read", None, None, "ok", 4, 5)]
    )
    verdict = linearizable("register").check(history, Budget(seconds=None))
    trace = trace_of_history(CheckedRun(record(findings=()), history, [verdict]))
    essential = [(each.kind, each.operation) for each in trace.key_events if each.key.rank == ESSENTIAL]
    assert essential == [("complete", 0), ("invoke", 1), ("complete", 2)]


def test_a_checkers_reason_is_not_cut_at_a_semicolon():
    history = build([(0, "read", None, 1, "ok", 0, 1)])
    reason = "the order is correct; the total is not"
    verdict = Verdict("totals", Validity.INVALID, reason, details=anomaly_details("wrong total", history.operations[0]))
    assert reason in CheckedRun(record(findings=()), history, [verdict]).violation.sentence
