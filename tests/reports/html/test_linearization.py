"""The drawing of an order: its words, and that its geometry tells the truth."""

import re
from itertools import combinations, pairwise, product
from random import Random

import pytest
from samples import busy_clients, valid_histories
from samples.handmade import build, record

from splitbrain import Budget, History, Model, linearizable
from splitbrain.bench.cli import main
from splitbrain.checkers.models.catalogue import MODELS
from splitbrain.histories.store import save
from splitbrain.reports.html.linearization import linearization_of
from splitbrain.reports.html.timeline import Axis, timeline
from splitbrain.reports.model.checked_run import CheckedRun

WRITE = (0, "write", 1, None, "ok", 0, 1)
TICKETS = Model("tickets", {"next"}, 0, lambda state, _: ((state + 1, state + 1),))


def partial_linearization(history, model):
    checker = linearizable(model)
    return linearization_of(CheckedRun(record(), history, [checker.check(history, Budget())]), [checker])


@pytest.mark.parametrize(
    ("model", "steps", "reasons"),
    [
        (
            "register",
            [WRITE, (1, "write", 2, None, "info", 2, None), (2, "read", None, None, "ok", 3, 4)],
            {"1": "expected 1, got null", "2": "expected 2, got null"},
        ),
        (
            "cas-register",
            [WRITE, (1, "cas", (1, 2), True, "ok", 2, 4), (2, "cas", (1, 3), True, "ok", 3, 5)],
            {
                "2": "expected false, got true",
                "1": "the response fits, but then process 1's cas 1 → 2 cannot be linearized",
            },
        ),
        (
            "set",
            [(0, "add", 3, None, "ok", 0, 1), (1, "read", None, (), "ok", 2, 3)],
            {"{3}": "the response lacks {3}"},
        ),
        (
            "counter",
            [(0, "inc", None, 7, "ok", 1, 6), (1, "read", None, 1, "ok", 2, 3)],
            {"0": "expected 1, got 7"},
        ),
        (TICKETS, [(0, "next", None, 2, "ok", 0, 1)], {"0": "expected 1, got 2"}),
    ],
)
def test_each_possible_state_says_why_it_refuses(model, steps, reasons):
    (drawing,) = partial_linearization(build(steps), model).drawings
    assert {row.state: row.reason for row in drawing.states} == reasons


@pytest.mark.slow
def test_equal_times_keep_the_order_of_each_client():
    """Each history has a last read of 9. Its possible states are the answers that would make the history valid."""
    choose, compared = Random(1), 0
    for _ in range(40):
        records = []
        for client, call in product((0, 1), (1, 2)):
            write = {"op": "write", "in": 2 * client + call, "out": None}
            read = {"op": "read", "in": None, "out": choose.randint(0, 4)}
            records.append({"client": client, **choose.choice((write, write, read)), "call": call, "return": call + 1})
        last = {"client": 2, "op": "read", "in": None, "call": 6, "return": 7}
        histories = {value: History.from_records([*records, {**last, "out": value}]) for value in (*range(5), 9)}
        right = {str(value) for value, each in histories.items() if linearizable("register:0").check(each, Budget())}
        (drawing,) = partial_linearization(histories[9], "register:0").drawings
        assert (drawing.order.dead_end.operation.output == 9) == bool(right)
        assert not right or {row.state for row in drawing.states} == right
        compared += histories[9].coarse and bool(right)
    assert compared > 10


def test_bars_overlap_as_in_time_and_points_ascend_inside_them():
    kind = next(each for each in busy_clients.KINDS if "crashed" in each.name)
    (drawing,) = partial_linearization(History(busy_clients.linearizable_operations(kind, 300)), kind.model).drawings
    placed = [box for box in drawing.layout.boxes if box.point]
    assert [box.bar.operation for box in placed] == list(drawing.order.operations[-60:])
    assert all(box.left < box.point[0] < box.right for box in placed)
    for one, other in pairwise(placed):
        assert one.point[0] < other.point[0]
        assert one.bar.facts["State after"] == other.bar.facts["State before"]
    for one, other in combinations(sorted(drawing.layout.boxes, key=lambda box: box.left), 2):
        assert one.top != other.top or one.right < other.left
        if one.bar.operation.return_ is not None:
            assert (one.right < other.left) == one.bar.operation.precedes(other.bar.operation)


@pytest.mark.parametrize("name", MODELS)
def test_the_report_of_each_model_has_a_witness(name, tmp_path):
    save(valid_histories.of_model(name), tmp_path / "h.jsonl")
    model, page = valid_histories.ARGUMENTS.get(name, name), tmp_path / "report.html"
    assert main.run(["check", str(tmp_path / "h.jsonl"), "--model", model, "--report", str(page)]) == 0
    assert 'class="operation placed ok"' in page.read_text("utf-8")


def test_a_model_exception_omits_only_the_diagram():
    model = Model("tickets", {"next"}, 0, TICKETS.step, describe_state=lambda state: str(1 / state))
    assert "ZeroDivisionError" in partial_linearization(build([(0, "next", None, 1, "ok", 0, 1)]), model).absence_reason


@pytest.mark.parametrize("last", [10**7, 10**10])
def test_adjacent_timeline_bars_stay_separate(last):
    history = build([(0, "write", n, None, "ok", 2 * n, 2 * n + 2) for n in range(5)])
    svg = timeline(Axis(0, last, 0), history.operations, {0: "c0"}, [], None, None)
    bars = [tuple(map(int, bar)) for bar in re.findall(r"M(\d+) (\d+)H(\d+)", svg)]
    assert len(bars) == 5
    assert all(one[1] != other[1] or one[2] < other[0] for one, other in combinations(sorted(bars), 2))
