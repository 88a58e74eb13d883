"""The static timeline."""

import re

from samples.handmade import MS, Step, build, invalid_verdict, record

from splitbrain.reports.formatting.clients import client_names
from splitbrain.reports.formatting.fault_spans import Span
from splitbrain.reports.html.run_page import render
from splitbrain.reports.html.timeline import Axis, timeline
from splitbrain.reports.model.server_record import RoleSpan, ServerRecord, role_spans


def test_operations_leaders_and_faults_are_drawn_at_their_times() -> None:
    operations = build([(0, "write", 1, None, "ok", 0, 10), (1, "write", 2, None, "info", 50, None)]).operations
    servers = ServerRecord(names=("s1",), asked={}, roles=(RoleSpan("s1", "leader", 20 * MS, 30 * MS),), logs=())
    kill = Span(0, "kill", 30 * MS, None, ("s1",), "")
    svg = timeline(Axis(0, 100 * MS, 0), operations, client_names(operations), [kill], servers, None)
    bars = {"ok": "M150 12H250", "info": "M650 36H1150", "leads": "M350 60H450", "fault": "M450 84H1150"}
    for kind, path in bars.items():
        assert f'class="{kind}" d="{path}"' in svg


def test_ticks_are_at_round_times() -> None:
    assert list(Axis(1130 * MS, 2480 * MS, 100 * MS).ticks()) == [n * MS for n in range(1300, 2400, 200)]
    assert list(Axis(5, 5, 0).ticks()) == [5]


def test_timeline_size_does_not_grow_with_the_run() -> None:
    operations = build([(n % 3, "write", n, None, "ok", 2 * n, 2 * n + 1) for n in range(3000)]).operations
    assert len(timeline(Axis(0, 6000 * MS, 0), operations, client_names(operations), (), None, None)) < 2000


def test_no_failure_is_hidden_by_the_successes_around_it() -> None:
    steps: list[Step] = [(0, "write", n, None, "fail" if n == 1500 else "ok", n, n + 1) for n in range(3000)]
    operations = build(steps).operations
    svg = timeline(Axis(0, 3000 * MS, 0), operations, client_names(operations), (), None, None)
    assert re.findall(r'class="(ok|fail)"[^>]* d="([^"]*)', svg) == [("ok", "M150 12H1150"), ("fail", "M650 12H652")]


def test_a_role_lasts_until_another_is_reported() -> None:
    reports = [(1, "s1", "leader"), (2, "s1", "leader"), (3, "s1", ""), (5, "s1", "follower")]
    assert role_spans(reports, 9) == (RoleSpan("s1", "leader", 1, 3), RoleSpan("s1", "follower", 5, 9))


def test_a_tooltip_shows_the_null_result_of_a_custom_operation() -> None:
    history = build(
        [(0, "offer", 1, None, "ok", 0, 1), (0, "top", None, 1, "ok", 2, 3), (0, "top", None, None, "ok", 4, 5)]
    )
    page = render(record(findings=()), history, [invalid_verdict(history, "not linearizable", [0, 1, 2])])
    assert re.findall(r'<path class="proof"[^>]*><title>[^<]*: (\w+)</title>', page) == ["ok", "1", "null"]
