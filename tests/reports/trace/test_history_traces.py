"""The key events of a failure whose messages are unknown."""

import pytest
from msgspec.structs import replace
from samples.handmade import MS, Step, build, invalid_verdict, record

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.data_types.queues import total_queue
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.histories.operation import Outcome
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.events.rows import row_of
from splitbrain.reports.events.schema import Trace
from splitbrain.reports.html.run_page import render
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.reports.model.server_record import Entry, RoleSpan, ServerRecord
from splitbrain.reports.trace.external.faults import injected_faults
from splitbrain.reports.trace.external.observed import ExternalTimeline
from splitbrain.reports.trace.from_history import trace_of_history
from splitbrain.reports.trace.from_programs import trace_of_programs
from splitbrain.reports.trace.history_events import completion_event
from splitbrain.reports.traffic.contacts import Contacts
from splitbrain.reports.traffic.transfer import Transfer

UNSERVED = {"promised": True, "met": False, "sentence": "", "since": 10 * MS}


def traced(history: History, verdicts: list[Verdict], servers: ServerRecord | None, **recorded: object) -> Trace:
    return trace_of_history(CheckedRun(record(findings=(), ended_at=9000 * MS, **recorded), history, verdicts, servers))


def outline(trace: Trace) -> list[tuple[int, str]]:
    """The time in milliseconds and the kind of each key event, except for invocations."""
    return [(each.time // MS, each.kind) for each in trace.key_events if each.kind != "invoke"]


@pytest.mark.parametrize("family", ["kill", "power"])
@pytest.mark.parametrize("last", [(0, "drain", None, (), "ok", 8, 9), (0, "dequeue", None, None, "ok", 8, 9)])
def test_a_lost_element_of_a_queue_is_followed_through_the_fault_to_the_empty_queue(family: str, last: Step) -> None:
    fault = [
        NemesisEvent(what=what, time=time * MS, unit=0, fault=family, targets=("s1",))
        for what, time in (("start", 3), ("stop", 5))
    ]
    history = build([(0, "enqueue", "a", None, "ok", 0, 1), last], nemesis=fault)
    trace = traced(history, [total_queue().check(history, Budget())], None)
    assert outline(trace) == [(1, "complete"), (3, "fault"), (5, "heal"), (9, "complete")]


def test_the_row_of_a_rejection_shows_its_error() -> None:
    history = build([(0, "write", 1, None, "fail", 0, 1)], error="TRYAGAIN later")
    event = completion_event(CheckedRun(record(), history, []), history.operations[0], "c0", "n1")
    assert row_of(event).text.endswith(": failed (TRYAGAIN later)")
    assert "TRYAGAIN" not in event.text  # Redacted reports include it.


def test_a_system_that_did_not_recover_is_shown_by_the_server_that_refuses_and_the_faults() -> None:
    kills = [
        NemesisEvent(what=what, time=(2 * unit + time) * MS, unit=unit, fault="kill", targets=(server,))
        for unit, server in enumerate(("n2", "n2", "n1"))
        for what, time in (("start", 0), ("stop", 1))
    ]
    steps: list[Step] = [
        (0, "read", None, None, "fail", 1, 2),  # before the heal
        (0, "read", None, None, "fail", 10, 11),
        (1, "read", None, None, "fail", 12, 13),
        (0, "read", None, None, "ok", 14, 15),
        (1, "read", None, None, "fail", 16, 17),
    ]
    history = build(steps, nemesis=kills, error="no cluster")
    asked = {0: "n1", 1: "n1", 2: "n2", 3: "n1", 4: "n2"}
    trace = traced(history, [], ServerRecord(names=("n1", "n2"), asked=asked, roles=(), logs=()), liveness=UNSERVED)
    assert outline(trace) == [*enumerate(["fault", "heal"] * 3), (13, "complete"), (9000, "violation")]
    assert (trace.key_events[-2].server, trace.key_events[-2].details) == ("n2", {"error": "no cluster"})


def during(family: str, start: int, stop: int, *targets: str, unit: int = 0, detail: str = "") -> list[NemesisEvent]:
    begin = NemesisEvent(what="start", time=start * MS, unit=unit, fault=family, targets=targets, detail=detail or None)
    return [begin, NemesisEvent(what="stop", time=stop * MS, unit=unit, fault=family)]


def transfer(src: str, dst: str, time: int) -> Transfer:
    return Transfer(1, src, 7000, src, dst, 10, time * MS, time * MS, False)


STALE: list[Step] = [
    (0, "write", 1, None, "ok", 100, 101),
    (1, "write", 2, None, "ok", 2500, 2501),
    (2, "read", None, 1, "ok", 2900, 3010),
]
WAKING = ServerRecord(
    names=("n1", "n2", "n3"),
    asked={0: "n2", 1: "n1", 2: "n2"},
    roles=(
        RoleSpan("n2", "leader", 0, 1000 * MS),
        RoleSpan("n1", "leader", 2000 * MS, 9000 * MS),
        RoleSpan("n2", "leader", 3000 * MS, 3400 * MS),
    ),
    logs=(),
    unconfirmed=(2,),
)


def test_a_leader_that_wakes_up_is_not_elected_and_its_early_response_is_a_field() -> None:
    history = build(STALE, nemesis=during("pause", 1000, 3000, "n2"))
    trace = traced(history, [invalid_verdict(history, "stale read", [0, 1, 2])], WAKING)
    assert outline(trace)[1:] == [
        (1000, "fault"),
        (2000, "role"),
        (2501, "complete"),
        (3000, "heal"),
        (3010, "complete"),
    ]
    assert [field.event for field in trace.conclusions.fields] == [trace.failure]
    assert [node.name for node in trace.nodes if node.kind == "server"] == ["n1", "n2", "n3"]
    assert all(each.approximate_time for each in trace.events if each.role)  # Roles are polled.


def test_the_excerpt_that_an_earlier_release_stored_is_shown() -> None:
    history = build(STALE)
    servers = replace(WAKING, excerpt=(Entry(200 * MS, "transfer", "n2", "never arrives", "set 2", sender="n1"),))
    (send,) = (
        each
        for each in traced(history, [invalid_verdict(history, "stale read", [0, 1, 2])], servers).events
        if each.sends
    )
    assert (send.node, send.sends[0].to, send.sends[0].message.data, send.text) == (
        "n1",
        "n2",
        "set 2",
        "never arrives",
    )


def test_the_torn_write_and_its_restart_are_shown_among_many_faults() -> None:
    others = [each for n in range(1, 14) for each in during("partition", 2600 + 20 * n, 2610 + 20 * n, "n3", unit=n)]
    history = build(STALE, nemesis=[*during("power", 2510, 2600, "n1"), *others])
    torn = Effect(unit=0, family="power", detail="n1 (unsynced changes of n1/log (torn: 1 of 2 sectors) lost)")
    torn = replace(torn, count=1)
    trace = traced(history, [invalid_verdict(history, "lost write", [0, 1, 2])], WAKING, effects=(torn,))
    start, end = (each for each in trace.key_events if each.fault == 0)
    assert (start.text, end.text) == (f"power failure {torn.detail}", "restart n1")
    assert sum(each.kind == "fault" and each.key is None for each in trace.events) == 4


@pytest.mark.parametrize(
    ("outcome", "error"),
    [("fail", "timed out"), ("info", "no response within 2 s"), ("fail", "no connection: refused"), ("info", "lost")],
)
def test_no_response_is_drawn_from_a_server_that_may_have_sent_nothing(outcome: Outcome, error: str) -> None:
    history = build([(0, "read", None, None, outcome, 10, 20)], error=error)
    invocation, completion, _ = traced(history, [], replace(WAKING, roles=()), liveness=UNSERVED).key_events
    assert (invocation.server, completion.server) == ("n2", "")


@pytest.mark.parametrize(
    ("messages", "server"),
    [
        ("c0>n2 n2>c0", "n2"),
        ("c0>n1 n1>c0 c0>n3 n3>c0", "n3"),
        ("c0>n1 c0>n2 n1>c0 n2>c0", ""),
        ("c1>n1", ""),
        ("c0>n1 n1>c0 c0>n1 c0>n3 n1>c0", "n1"),
    ],
)
def test_the_connections_show_the_server_of_an_operation(messages: str, server: str) -> None:
    transfers = [transfer(*each.split(">"), time) for time, each in enumerate(messages.split(), 11)]
    (read,) = build([(0, "read", None, None, "ok", 10, 20)]).operations
    contacts = Contacts(WAKING.names, [transfer("c0", "n1", 9), *transfers])
    assert contacts.server_of(replace(read, node="c0")) == server


def test_a_request_sent_at_the_completion_belongs_to_the_next_operation() -> None:
    history = build([(0, "read", None, None, "ok", 10, 20)])
    read = replace(history.operations[0], node="c0")
    transfers = [transfer("c0", "n1", 10), transfer("n1", "c0", 15), transfer("c0", "n2", 20)]
    assert Contacts(WAKING.names, transfers).server_of(read) == "n1"


def test_the_page_shows_a_paused_leader() -> None:
    history = build([*STALE, (0, "read", None, 2, "ok", 9000, 9001)], nemesis=during("pause", 1000, 3000, "n2"))
    page = render(
        record(findings=()), history, [invalid_verdict(history, "stale read", [0, 1, 2])], WAKING, run_id="7ef4"
    )
    assert page.count('<path class="paused leads"') == 1


def test_the_heading_of_a_valid_run_is_its_summary() -> None:
    notes = ("errors: 182 × " + "long " * 50,)
    passed = record(grade="valid", summary="3 operations linearizable", notes=notes, tested=RunCounts(), findings=())
    page = render(passed, build(STALE[:2]), [])
    assert "<h1>3 operations linearizable</h1>" in page
    assert "No faults; errors: 182 × long" in page


def test_a_suspended_read_is_shown_even_outside_the_counterexample() -> None:
    writes = [(0, "write", 1, None, "ok", 0, 1), (0, "write", 2, None, "ok", 20, 21)]
    reads = [(1, "read", None, 1, "ok", 10, 41), (0, "read", None, 1, "ok", 50, 51)]
    history = build([writes[0], reads[0], writes[1], reads[1]], nemesis=during("stall", 11, 40, "n1"))
    run = CheckedRun(record(findings=()), history, [invalid_verdict(history, "stale read", [0, 2, 3])])
    faults = injected_faults(history, [Effect(unit=0, family="stall")], localized_ids=[0])
    trace = trace_of_programs(ExternalTimeline(run, faults), has_compound_operations=False).trace
    assert [each.operation for each in trace.key_events] == [0, 0, 1, None, 2, 2, None, 1, 3, 3]
