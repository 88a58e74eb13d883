"""The benchmark's series of histories."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from .shapes import Shape


@dataclass(frozen=True)
class Strings:
    """A history of a string that clients append to (strings.py)."""

    operations: int
    clients: int
    seed: int = 1


@dataclass(frozen=True)
class Object:
    """A history of one of the object types in counterexamples.py. With `wrong`, it has a violation near the end."""

    kind: str
    operations: int
    clients: int = 10
    wrong: bool = False
    seed: int = 1


History = Shape | Strings | Object


@dataclass(frozen=True)
class Series:
    """Rows that differ in one parameter, `varies`, in order of increasing difficulty.

    Attributes:
        input_kind: The input when timing starts. `table.MEASURED_STEPS` lists the kinds.
        quick: The largest parameter value that `--quick` includes.
        model: The `--model` for the input kind `command`.
    """

    name: str
    title: str
    varies: str
    input_kind: str
    histories: Mapping[int, History]
    quick: int
    plotted: bool = True
    model: str = ""


@dataclass(frozen=True)
class Row:
    """One history of a series."""

    series: Series
    x: int

    @property
    def history(self) -> History:
        return self.series.histories[self.x]

    @property
    def valid(self) -> bool:
        """Whether it is linearizable."""
        if isinstance(self.history, Object):
            return not self.history.wrong
        return isinstance(self.history, Strings) or not self.history.stale


UNIQUE: Final = Shape(0)
FIVE: Final = Shape(0, values=5, cas=True)


def _lengths(shape: Shape, *sizes: int) -> dict[int, History]:
    return {size: replace(shape, operations=size) for size in sizes}


def _clients(shape: Shape, *clients: int) -> dict[int, History]:
    return {count: replace(shape, clients=count) for count in clients}


def _crashed(shape: Shape, *crashed: int) -> dict[int, History]:
    return {count: replace(shape, crashed=count) for count in crashed}


def _process(name: str, title: str, history: Shape | Object, model: str, quick: bool = True) -> Series:
    """A series that times the whole command on six seeds of a history."""
    seeds: dict[int, History] = {seed: replace(history, seed=seed) for seed in range(1, 7)}
    return Series(f"process-{name}", title, "seed", "command", seeds, int(quick), plotted=False, model=model)


def _container(model: str) -> Series:
    sizes: dict[int, History] = {size: Object(f"{model}, unique", size, 8) for size in (10_000, 100_000)}
    title = f"{model}, unique values, 8 clients"
    return Series(f"container-{model}", title, "operations", "command", sizes, 10_000, plotted=False, model=model)


SERIES: Final = (
    Series(
        "length",
        "unique values, 10 clients",
        "operations",
        "columns",
        _lengths(UNIQUE, 1_000, 10_000, 100_000, 1_000_000, 10_000_000),
        10_000,
    ),
    Series(
        "five-length",
        "five values with compare-and-set, 10 clients",
        "operations",
        "columns",
        _lengths(FIVE, 1_000, 10_000, 100_000, 1_000_000),
        10_000,
    ),
    Series(
        "clients",
        "unique values, 1,000 operations",
        "clients",
        "columns",
        _clients(replace(UNIQUE, operations=1_000), 1, 5, 10, 20, 50),
        10,
    ),
    Series(
        "five-clients",
        "five values with compare-and-set, 10,000 operations",
        "clients",
        "columns",
        _clients(replace(FIVE, operations=10_000), 5, 10, 20, 50),
        10,
    ),
    Series(
        "five-20",
        "five values with compare-and-set, 20 clients",
        "operations",
        "columns",
        _lengths(replace(FIVE, clients=20), 1_000, 100_000),
        1_000,
        plotted=False,
    ),
    Series(
        "unique-cas",
        "unique values with compare-and-set, 10 clients",
        "operations",
        "columns",
        _lengths(Shape(0, cas=True), 10_000, 1_000_000),
        10_000,
        plotted=False,
    ),
    Series(
        "crashed",
        "unique values, 10 clients, 100,000 operations",
        "crashed writes",
        "columns",
        _crashed(replace(UNIQUE, operations=100_000), 0, 10, 30),
        -1,
        plotted=False,
    ),
    Series(
        "crashed-stale",
        "unique values and a stale read, 5 clients, 1,000 operations",
        "crashed writes",
        "columns",
        _crashed(replace(UNIQUE, operations=1_000, clients=5, stale=True), 0, 2, 4, 6, 8, 10, 15, 30),
        4,
    ),
    Series(
        "crashed-evidence",
        "unique values and a stale read, 5 clients, 3,000 operations",
        "crashed writes",
        "history",
        _crashed(replace(UNIQUE, operations=3_000, clients=5, stale=True), 0, 30),
        -1,
        plotted=False,
    ),
    Series(
        "five-crashed-evidence",
        "five values with compare-and-set and a stale read, 5 clients, 3,000 operations",
        "crashed writes",
        "history",
        _crashed(replace(FIVE, operations=3_000, clients=5, stale=True), 0, 30),
        -1,
        plotted=False,
    ),
    Series(
        "stale",
        "unique values, 10 clients, 100,000 operations: 0, or 1 stale read at 98 %",
        "stale reads",
        "columns",
        {stale: Shape(100_000, stale=bool(stale)) for stale in (0, 1)},
        -1,
        plotted=False,
    ),
    Series(
        "five-stale",
        "five values with compare-and-set, 10 clients, 100,000 operations: 0, or 1 stale read at 98 %",
        "stale reads",
        "columns",
        {stale: replace(FIVE, operations=100_000, stale=bool(stale)) for stale in (0, 1)},
        -1,
        plotted=False,
    ),
    Series(
        "stale-evidence",
        "unique values, 10 clients, 100,000 operations: 0, or 1 stale read at 98 %",
        "stale reads",
        "history",
        {stale: Shape(100_000, stale=bool(stale)) for stale in (0, 1)},
        -1,
        plotted=False,
    ),
    Series(
        "five-stale-evidence",
        "five values with compare-and-set, 10 clients, 100,000 operations: 0, or 1 stale read at 98 %",
        "stale reads",
        "history",
        {stale: replace(FIVE, operations=100_000, stale=bool(stale)) for stale in (0, 1)},
        -1,
        plotted=False,
    ),
    Series(
        "keys",
        "unique values, 10 clients, 100,000 operations",
        "keys",
        "columns",
        {keys: Shape(100_000, keys=keys) for keys in (1_000, 100, 10, 1)},
        1_000,
    ),
    Series(
        "strings",
        "append and get of one string, 20 clients",
        "operations",
        "history",
        {size: Strings(size, 20) for size in (1_000, 10_000)},
        1_000,
        plotted=False,
    ),
    Series(
        "file",
        "JSON Lines on disk, unique values, 10 clients, 1,000 keys",
        "operations",
        "file",
        {size: Shape(size, keys=1_000) for size in (10_000, 100_000, 1_000_000)},
        10_000,
        plotted=False,
    ),
    *map(_container, ("queue", "stack", "priority-queue")),
    _process("unique", "unique values, 10 clients, 10,000 operations", replace(UNIQUE, operations=10_000), "register"),
    _process("stale", "1M operations, a stale read at 98 %", Shape(1_000_000, stale=True), "register", quick=False),
    _process(
        "transactions-invalid",
        "transactions on several keys, invalid, 1,000 operations",
        Object("transactions", 1_000, wrong=True),
        "transactions",
    ),
    _process(
        "transactions",
        "transactions on several keys, 10,000 operations",
        Object("transactions", 10_000),
        "transactions",
    ),
    _process("queue", "queue, 5 values, 8 clients, 300 operations", Object("queue, 5 values", 300, 8), "queue"),
    _process("counter", "counter, unequal steps, 50 clients, 300 operations", Object("counter", 300, 50), "counter"),
    _process(
        "five", "five values, 50 clients, 270,000 operations", Shape(270_000, 50, values=5), "register", quick=False
    ),
    _process(
        "cas",
        "five values with compare-and-set, 50 clients, 10,000 operations",
        replace(FIVE, operations=10_000, clients=50),
        "cas-register",
    ),
    _process(
        "cas-crashed",
        "the same, 1,000 operations, 30 crashed",
        replace(FIVE, operations=1_000, clients=50, crashed=30),
        "cas-register",
    ),
)
