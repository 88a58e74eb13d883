"""Counts, quantiles and rates of known histories."""

import pytest
from samples.handmade import MS, Step, build

from splitbrain.reports.metrics.latency import Intervals, counts, quantile, quantiles, rates

STEPS: list[Step] = [
    (0, "write", 1, None, "ok", 0, 10),
    (0, "write", 2, None, "ok", 10, 40),
    (0, "write", 3, None, "fail", 40, 45),
    (1, "read", None, None, "info", 50, 80),
    (2, "read", None, None, "info", 90, None),
]


@pytest.mark.parametrize(
    ("fraction", "expected"), [(0.0, 1), (0.25, 1), (0.5, 2), (0.51, 3), (0.75, 3), (0.99, 4), (1.0, 4)]
)
def test_quantile_is_the_nearest_rank(fraction: float, expected: int) -> None:
    assert quantile([1, 2, 3, 4], fraction) == expected
    assert quantile([], fraction) is None


def test_counts_by_f_and_outcome() -> None:
    rows = counts(build(STEPS).operations)
    assert [(row.f, row.outcome, row.count) for row in rows] == [
        ("read", "info", 2),
        ("write", "ok", 2),
        ("write", "fail", 1),
    ]
    assert (rows[1].median, rows[1].p99, rows[1].longest) == (10 * MS, 30 * MS, 30 * MS)
    assert rows[0].longest is None, "what was never answered has no latency"


def test_rates_count_every_operation_once() -> None:
    rate = rates(build(STEPS).operations, Intervals(0, 100 * MS, 10))
    assert {outcome: sum(values) / 100 for outcome, values in rate.items()} == {"ok": 2, "fail": 1, "info": 2}
    assert rate["ok"] == [0, 100, 0, 0, 100, 0, 0, 0, 0, 0]


def test_quantiles_count_the_wait_for_a_response_that_never_came() -> None:
    took = quantiles(build(STEPS).operations, Intervals(0, 150 * MS, 3))
    assert took[0.5] == [10 * MS, 30 * MS, None]


def test_an_instant_has_intervals_too() -> None:
    assert Intervals.for_operations(5, 5, 1).slices([5])[0] == slice(0, 1)
