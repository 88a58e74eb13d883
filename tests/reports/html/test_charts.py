"""What the plots show is true. Positions are read back from the paths, and compared with the history and with NumPy."""

import re
from collections.abc import Sequence
from math import log10
from pathlib import Path
from random import Random
from typing import Any

import pytest
from report_data import runs_in
from samples.handmade import MS, Step, build, invalid_verdict, record

from splitbrain import Test, run
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.histories.operation import Outcome
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.formatting.fault_spans import spans
from splitbrain.reports.formatting.times import TimeFormat
from splitbrain.reports.html.charts import Charts, Plot, charts
from splitbrain.reports.html.colours import FAULT, OUTCOMES
from splitbrain.reports.html.run_page import render
from splitbrain.reports.html.timeline import Axis
from splitbrain.reports.html.viewer.fault_rows import fault_rows
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import Crash, Liveness

UNITS = {"ns": 1, "µs": 1e3, "ms": 1e6, "s": 1e9}
STALE: list[Step] = [
    (0, "write", 4, None, "ok", 0, 10),
    (1, "write", 7, None, "ok", 200, 300),
    (2, "read", None, 4, "ok", 400, 410),
]


def charts_of(history: History, last: int = 1000, **changed: object) -> Charts:
    """The plots from 0 to `last` milliseconds. With 1000, an x is a millisecond."""
    return charts(CheckedRun(record(**changed), history, []), Axis(0, last * MS, 0), exact=range(1000))


def random_history(operations: int, last: int) -> History:
    """Reads that take a few milliseconds, with rare failures and rare slow answers."""
    random, steps = Random(1), list[Step]()
    outcomes: list[Outcome] = ["ok", "fail", "info"]
    for process in range(operations):
        start = random.randrange(last - 1000)
        took = random.randint(1, 999) if random.random() < 0.03 else random.randint(1, 9)
        steps.append((process, "read", None, None, random.choices(outcomes, (98, 1, 1))[0], start, start + took))
    return build(steps)


def fault(unit: int, family: str, start: int, stop: int | None, detail: str = "s1") -> list[NemesisEvent]:
    begins = NemesisEvent(what="start", time=start * MS, unit=unit, fault=family, targets=("s1",), detail=detail)
    return [begins] if stop is None else [begins, NemesisEvent(what="stop", time=stop * MS, unit=unit, fault=family)]


def y_of(plot: Plot, latency: float) -> float:
    """Where a reader looks for a latency, by the labels of the scale."""
    (y1, log1), (y2, log2), *_ = (
        (y, log10(float(label.split()[0]) * UNITS[label.split()[1]])) for y, label in plot.scale.items()
    )
    return y1 + (log10(latency) - log1) * (y2 - y1) / (log2 - log1)


def dot_centres(plot: Plot, outcome: str) -> set[tuple[int, int]]:
    """The centres of all dots of an outcome."""
    (path,) = (path for name, path in plot.paths.items() if name.startswith(f"points {outcome}"))
    found, x, y = set[tuple[int, int]](), 0.0, 0
    for move, right, down, length in re.findall(r"([Mm])([\d.]+) (-?\d+)v(\d+)", path):
        x, y = (float(right), int(down)) if move == "M" else (round(x + float(right), 4), y + int(down))
        found.update((int(x), y + step) for step in range(int(length) + 1))
        y += int(length)
    return found


def levels(path: str) -> list[int]:
    """The y of each step of a line."""
    return [int(y) for y in re.findall(r"(\d+)H", path)]


def is_near(point: tuple[int, int], others: set[tuple[int, int]], pixels: int) -> bool:
    return any((point[0] + dx, point[1] + dy) in others for dx in (-1, 0, 1) for dy in range(-pixels, pixels + 1))


@pytest.mark.parametrize("operations", [300, 6000])
def test_each_operation_has_a_point_and_each_point_an_operation(operations: int) -> None:
    history = random_history(operations, 10_000)
    plot = charts_of(history, 10_000).kinds[0].latency
    for outcome in OUTCOMES:
        expected = {
            (each.invoked // (10 * MS), round(y_of(plot, (each.completed or 0) - each.invoked)))
            for each in history.filter(outcome=outcome)
        }
        drawn = dot_centres(plot, outcome)
        assert expected
        assert all(is_near(point, drawn, 1) for point in expected)
        assert all(is_near(point, expected, 2) for point in drawn)


@pytest.mark.slow
def test_quantiles_and_rates_agree_with_numpy() -> None:
    numpy = pytest.importorskip("numpy")
    history = random_history(6000, 10_000)
    shown = charts_of(history, 9000)
    (kind,) = shown.kinds
    assert shown.interval == 90 * MS
    invoked, completed = numpy.array([(each.invoked, each.completed) for each in history]).T
    for percent, steps in ((50, 100), (95, 30), (99, 6)):
        in_intervals = [(completed - invoked)[invoked // (9000 * MS // steps) == number] for number in range(steps)]
        expected = [y_of(kind.latency, numpy.percentile(took, percent, method="inverted_cdf")) for took in in_intervals]
        assert levels(kind.latency.paths[f"quantile q{percent}"]) == pytest.approx(expected, abs=1)
    (kind,) = charts_of(history, 10_000).kinds
    succeeded = numpy.histogram([each.completed for each in history.filter(outcome="ok")], 100, (0, 10_000 * MS))[0]
    assert kind.rate.scale == {0: "1k/s", 50: "0/s"}
    assert levels(kind.rate.paths["rate ok"]) == pytest.approx(50 - 50 * succeeded * 10 / 1000, abs=1)


def test_operations_without_an_end_or_a_duration_have_their_own_rows() -> None:
    history = build([(0, "read", None, None, "info", 100, None), (1, "read", None, None, "ok", 200, 205)])
    instant = History([*history, type(history[1])(process=2, f="read", outcome="fail", call=8, return_=9, completed=0)])
    plot = charts_of(instant).kinds[0].latency
    assert [(x, plot.scale[y]) for x, y in dot_centres(plot, "info")] == [(100, "no end")]
    assert [(x, plot.scale[y]) for x, y in dot_centres(plot, "fail")] == [(0, "0")]


def test_rare_kinds_of_operations_share_a_plot() -> None:
    steps: list[Step] = [(n, f"f{min(n, 8)}", None, None, "ok", n, n + 1) for n in range(10)]
    kinds = [(kind.name, kind.operations) for kind in charts_of(build(steps)).kinds]
    assert kinds == [("f8", 2), ("f0", 1), ("f1", 1), ("f2", 1), ("5 others", 5)]


def test_the_times_with_active_faults_are_shaded() -> None:
    nemesis = [
        *fault(0, "pause", 100, 300),
        *fault(1, "pause", 200, 400),
        *fault(3, "kill", 420, 450, "no target"),
        *fault(2, "crash", 500, None),
        *fault(4, "partition", 700, None),
        NemesisEvent(what="heal", time=800 * MS),
    ]
    # The heal does not bring the crashed server back.
    assert charts_of(build(STALE, nemesis=nemesis)).shades == [(100, 400), (500, 1000)]


def test_a_simulated_run_that_passes_shows_its_leader(tmp_path: Path) -> None:
    run(Test(system="raft", seed=1, faults="none", operations=10), tmp_path / "run")
    page = (tmp_path / "run" / "report.html").read_text("utf-8")
    assert [role.name for role in runs_in(page)[0].roles].count("leader") == 1


def test_a_wrong_response_is_marked() -> None:
    history = build(STALE)
    shown = charts(
        CheckedRun(record(), history, [invalid_verdict(history, "stale read", [0, 1, 2])]), Axis(0, 1000 * MS, 0), ()
    )
    writes, reads = (kind.latency for kind in shown.kinds)
    assert shown.violation == 410
    assert shown.combined.latency.ring == reads.ring
    assert (writes.ring, reads.ring) == (None, (400, y_of(reads, 10 * MS)))


@pytest.mark.parametrize(
    ("changed", "x"),
    [
        ({}, 35),
        (
            {
                "crashes": (
                    Crash(node="", sentence="", time=MS, excuse="kill"),
                    Crash(node="", sentence="", time=7 * MS),
                )
            },
            7,
        ),
        ({"findings": (), "liveness": Liveness(promised=True, met=False, sentence="", since=160 * MS)}, 160),
        ({"grade": "valid"}, None),
    ],
)
def test_other_violations_are_marked(changed: dict[str, Any], x: int | None) -> None:
    assert charts_of(build(STALE), **changed).violation == x


def test_the_table_of_faults_is_sorted_and_has_the_times_of_the_history() -> None:
    history = build(STALE, nemesis=[*fault(1, "kill", 20, 30), *fault(2, "pause", 13, 40)])
    effects = (
        Effect(unit=0, family="partition"),
        Effect(unit=1, family="kill", started=10 * MS, stopped=35 * MS),
        Effect(unit=2, family="pause", started=11 * MS, stopped=39 * MS),
    )
    rows = fault_rows(effects, spans(history), TimeFormat())
    assert [(row.family, row.active) for row in rows] == [
        ("pause", "0.013–0.040 s"),
        ("kill", "0.020–0.030 s"),
        ("partition", "never began"),
    ]


def test_pages_and_notebooks_have_the_same_colours() -> None:
    page = render(record(), build(STALE), [])
    assert all(f"--{name}: {colour};" in page for name, colour in {**OUTCOMES, "fault": FAULT}.items())


@pytest.mark.slow
def test_matplotlib_plot_has_the_same_data() -> None:
    pyplot = pytest.importorskip("matplotlib.pyplot")
    pyplot.switch_backend("agg")
    steps: Sequence[Step] = [*STALE, (3, "read", None, None, "info", 1200, None)]
    axes = build(steps, nemesis=[*fault(0, "kill", 100, 300), *fault(1, "kill", 500, 600, "no target")]).plot()
    succeeded, endless = axes.collections
    assert succeeded.get_offsets().tolist() == [[0, 10], [0.2, 100], [0.4, 10]]
    assert endless.get_offsets().tolist() == [[1.2, 1]]
    assert axes.get_legend_handles_labels()[1] == ["fault", "ok", "info"]
    pyplot.close(axes.figure)

    axes = build([(n, "read", None, None, "ok", 100 * n, 100 * n + 1 + n // 20) for n in range(80)]).plot()
    (medians,) = (patch.get_data() for patch in axes.patches)
    assert medians.values.tolist() == [1, 2, 3, 4]
    assert medians.edges[[0, -1]].tolist() == [0, 7.904]
    pyplot.close(axes.figure)
