"""Counts, quantiles and rates of known histories."""

import pytest
from samples.handmade import MS, Step, build

from splitbrain.histories.timings import timings_of
from splitbrain.reports.metrics.latency import Intervals, counts, quantile, quantiles, rates

STEPS: list[Step] = [
    (0, "write", 1, None, "ok", 0, 10),
    (0, "write", 2, None, "ok", 10, 40),
    (0, "write", 3, None, "fail", 40, 45),
    (1, "read", None, None, "info", 50, 80),
    (2, "read", None, None, "info", 90, None),
]


@pytest.mark.parametrize(("fraction", "size", "expected"), [(0.5, 10, 5), (0.95, 100, 95), (0.99, 500, 495)])
def test_quantile_is_the_nearest_rank_of_a_large_enough_sample(fraction: float, size: int, expected: int) -> None:
    assert quantile(range(1, size + 1), fraction) == expected
    assert quantile(range(1, size + 2), fraction) == expected + 1
    assert quantile(range(1, size), fraction) is None


def test_counts_by_f_and_outcome() -> None:
    rows = counts(timings_of(build(STEPS)))
    assert [(row.f, row.outcome, row.count) for row in rows] == [
        ("read", "info", 2),
        ("write", "ok", 2),
        ("write", "fail", 1),
    ]
    assert (rows[1].median, rows[1].p99, rows[1].longest) == (None, None, 30 * MS)
    assert rows[0].longest is None, "what was never answered has no latency"


def test_rates_count_every_operation_once() -> None:
    rate = rates(timings_of(build(STEPS)), Intervals(0, 100 * MS, 10))
    assert {outcome: sum(values) / 100 for outcome, values in rate.items()} == {"ok": 2, "fail": 1, "info": 2}
    assert rate["ok"] == [0, 100, 0, 0, 100, 0, 0, 0, 0, 0]


def test_quantiles_count_the_wait_for_a_response_that_never_came() -> None:
    served: list[Step] = [(n, "read", None, None, "ok", 0, 10) for n in range(70)]
    timed_out: list[Step] = [(n, "read", None, None, "info", 50, 80) for n in range(70, 80)]
    too_few: list[Step] = [(n, "read", None, None, "ok", 100, 101) for n in range(80, 89)]
    took = quantiles(timings_of(build(served + timed_out + too_few)), Intervals(0, 200 * MS, 12))
    assert took == {0.5: [10 * MS, 30 * MS, None, None]}


def test_a_short_history_has_no_quantiles() -> None:
    assert quantiles(timings_of(build(STEPS)), Intervals(0, 150 * MS, 12)) == {}


def test_an_instant_has_intervals_too() -> None:
    assert Intervals.for_operations(5, 5, 1).slices([5])[0] == slice(0, 1)
