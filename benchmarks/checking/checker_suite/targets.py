"""The performance targets, each computed from cells of the main table."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from .measure import OURS, Cell

type Results = Mapping[tuple[str, int, str], Cell]
"""Cells by series name, parameter value and contender."""

type Figure = Callable[[Results], float | None]
"""Computes a target's figure, or None if a measurement is missing."""


@dataclass(frozen=True)
class Target:
    """An upper limit for a figure, or a lower limit if `at_most` is false."""

    title: str
    needs: tuple[tuple[str, int, str], ...]
    figure: Figure
    limit: float
    unit: str
    at_most: bool = True

    def met(self, figure: float | None) -> bool:
        """Whether the figure is within the limit. A missing figure is not."""
        return figure is not None and (figure <= self.limit if self.at_most else figure >= self.limit)


def _seconds(title: str, series: str, x: int, limit: float) -> Target:
    key = series, x, OURS
    return Target(title, (key,), lambda results: results[key].seconds, limit, "s")


def _memory(title: str, series: str, x: int, limit: float) -> Target:
    key = series, x, OURS
    return Target(title, (key,), lambda results: results[key].megabytes, limit, "MB")


def _rate(title: str, series: str, x: int, limit: float) -> Target:
    key = series, x, OURS

    def figure(results: Results) -> float | None:
        seconds = results[key].seconds
        return None if seconds is None else x / seconds

    return Target(title, (key,), figure, limit, "operations/s", at_most=False)


def _ratio(
    title: str, over: tuple[str, int, str], under: tuple[str, int, str], limit: float, size_ratio: float = 1
) -> Target:
    """A target for the ratio of times per operation. `over` has `size_ratio` times as many operations as `under`."""

    def figure(results: Results) -> float | None:
        one, other = results[over].seconds, results[under].seconds
        return None if one is None or other is None else one / other / size_ratio

    return Target(title, (over, under), figure, limit, "x")


def _container(model: str) -> Iterator[Target]:
    short, long = ((f"container-{model}", size, OURS) for size in (10_000, 100_000))
    queue = "container-queue", 100_000, OURS

    def memory(results: Results) -> float | None:
        own, other = results[long].megabytes, results[queue].megabytes
        return None if own is None or other is None else own / other

    yield _ratio(f"{model} over queue, 100k", long, queue, 1.5)
    yield Target("  memory", (long, queue), memory, 1.5, "x")
    yield _ratio("  time, 100k over 10k", long, short, 13)


TARGETS: Final = (
    _rate("unique values, ranked columns, witness verified", "length", 1_000_000, 5e6),
    _seconds("unique values, 10M operations on one key", "length", 10_000_000, 8),
    _memory("  the whole process", "length", 10_000_000, 2_000),
    _ratio("  time per operation, 10M over 10k", ("length", 10_000_000, OURS), ("length", 10_000, OURS), 2, 1_000),
    _ratio("unique values, 30 crashed writes over none", ("crashed", 30, OURS), ("crashed", 0, OURS), 2),
    _seconds("five values, compare-and-set, 10 clients, 1M", "five-length", 1_000_000, 1.5),
    _seconds("five values, compare-and-set, 20 clients, 100k", "five-20", 100_000, 1),
    _seconds("five values, compare-and-set, 50 clients, 10k", "five-clients", 50, 60),
    _ratio("stale read at 98 %, unique, over valid", ("stale", 1, OURS), ("stale", 0, OURS), 3),
    _ratio("  with counterexample", ("stale-evidence", 1, OURS), ("stale-evidence", 0, OURS), 3),
    _ratio("stale read at 98 %, five values, over valid", ("five-stale", 1, OURS), ("five-stale", 0, OURS), 3),
    _ratio("  with counterexample", ("five-stale-evidence", 1, OURS), ("five-stale-evidence", 0, OURS), 3),
    _seconds("30 crashed writes, stale read, 5 clients, 3k", "crashed-evidence", 30, 1),
    _seconds("  five values, compare-and-set", "five-crashed-evidence", 30, 1),
    _seconds("append strings, one key, 20 clients, 10k", "strings", 10_000, 0.5),
    *_container("stack"),
    *_container("priority-queue"),
    _seconds("JSON Lines to verdict, 1M over 1,000 keys", "file", 1_000_000, 4),
    _memory("  the whole process", "file", 1_000_000, 1_500),
)


def evaluate(results: Results) -> Iterator[tuple[Target, float | None]]:
    """Yield each target whose cells were measured, with its figure."""
    for target in TARGETS:
        if all(key in results for key in target.needs):
            yield target, target.figure(results)
