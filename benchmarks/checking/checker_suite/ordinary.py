"""Times whole processes of `splitbrain check` and a peer, in turns, on histories that are easy to search."""

import shlex
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from math import inf
from pathlib import Path
from statistics import median
from typing import Final

from .clients import Load, write
from .measure import Limits, Peer, process
from .table import duration

SEEDS: Final = (1, 2, 3)
ROUNDS: Final = 3
ENOUGH: Final = 4.0
"""A history gets no further round once a process has taken this many seconds."""

QUICK: Final = 10_000
LONG: Final = 1_000_000
"""The most operations with --quick, and the number from which a history has one seed only."""


@dataclass(frozen=True)
class Bar:
    """Our time on a history is at most `most` seconds, or `most` times that of the peer.

    If `against` is another history, our times for one operation are compared. With several `files` we check all in
    one call, and the peer is started for each.
    """

    title: str
    load: Load
    most: float
    against: Load | str = "peer"
    files: int = 1


_UNIQUE: Final = Load("unique", LONG, keys=1_000)
_LOADS: Final = {
    "unique": replace(_UNIQUE, operations=100_000),
    "cas": Load("cas", 100_000, keys=1_000),
    "kv": Load("kv", 100_000, keys=1_000),
    "counter": Load("counter", 100_000, clients=5),
    "set": Load("set", 100_000),
    "bank": Load("bank", 100_000),
}
BARS: Final = (
    Bar("kv, 1,000 keys, 100k", _LOADS["kv"], 1),
    Bar("kv, 1,000 keys, 1M", replace(_LOADS["kv"], operations=LONG), 1),
    Bar("cas, 5 values, 1,000 keys, 100k", _LOADS["cas"], 1),
    Bar("unique values, 1,000 keys, 1M", _UNIQUE, 0.5),
    Bar("counter, 5 clients, 10k", Load("counter", 10_000, clients=5), 0.15, "seconds"),
    Bar("bank, 10k", Load("bank", 10_000), 1),
    Bar("bank, 100k", _LOADS["bank"], 1),
    Bar("set of 20, 100k", _LOADS["set"], 1),
    Bar("kv, 2 values, invalid, 1k", Load("letters", 1_000, wrong=True), 0.5, "seconds"),
    Bar("bank, invalid, 1k", Load("bank", 1_000, wrong=True), 0.3, "seconds"),
    *(Bar(f"{kind}, 50 files of 1k", Load(kind, 1_000, clients=5), 1, files=50) for kind in _LOADS),
    Bar("values from 10,000,000 against from 1", replace(_UNIQUE, first=10_000_000), 1.2, _UNIQUE),
    *(Bar(f"{kind}, 1M against 100k", replace(load, operations=LONG), 1.5, load) for kind, load in _LOADS.items()),
    Bar("unique, 10M against 100k", replace(_UNIQUE, operations=10 * LONG), 1.5, _LOADS["unique"]),
)

HEADING: Final = f"\n{'ordinary histories':38}{'ours':>9}{'other':>9}{'ratio':>7}{'at most':>9}"


def compared(bars: Sequence[Bar], peer: Peer | None, folder: Path, limits: Limits) -> Iterator[tuple[str, bool]]:
    """A line for each bar, and whether the bar was missed. Raises ValueError for a wrong verdict of ours."""
    for bar in bars:
        if limits.quick and bar.load.operations > QUICK:
            continue
        seeds = SEEDS[:1] if limits.quick or bar.load.operations >= LONG else SEEDS
        ours, other = map(median, zip(*(_times(bar, seed, peer, folder, limits) for seed in seeds), strict=True))
        ratio = ours / other * (bar.against.operations / bar.load.operations if isinstance(bar.against, Load) else 1)
        figure, unit = (ours, "s") if bar.against == "seconds" else (ratio, "x")
        is_missed = ours == inf or figure > bar.most
        result = "MISSED" if is_missed else "met" if figure else "not compared"
        times = "".join(f"{'-' if each == inf else duration(each):>9}" for each in (ours, other))
        yield f"{bar.title:38}{times}{f'{ratio:.2f}' if ratio else '-':>7}{bar.most:>7} {unit}  {result}", is_missed


def _times(bar: Bar, seed: int, peer: Peer | None, folder: Path, limits: Limits) -> tuple[float, float]:
    """The best times of ours and of the other process; infinite for one that never gave the right verdict."""
    paths, second = [folder / f"ordinary-{number}.jsonl" for number in range(bar.files)], folder / "other.jsonl"
    check, others = [sys.executable, "-m", "splitbrain", "check"], []
    for number, path in enumerate(paths):
        write(bar.load, seed + len(SEEDS) * number, path)
    if isinstance(bar.against, Load):
        write(bar.against, seed, second)
        others = [[*check, str(second)]]
    elif peer is not None and peer.format == "paired":
        others = [[part.replace("{file}", str(path)) for part in shlex.split(peer.command)] for path in paths]
    ours = other = inf
    for _ in range(1 if limits.quick else ROUNDS):
        seconds, code = _timed([*check, *map(str, paths)], bar, limits)
        if seconds == inf and code in (0, 1):
            raise ValueError(f"splitbrain check on {bar.title}, seed {seed}: exit code {code}")
        ours = min(ours, seconds)
        if others:
            other = min(other, sum(_timed(command, bar, limits)[0] for command in others))
        if max(ours, other if others else 0) > ENOUGH:
            break
    return ours, other


def _timed(command: list[str], bar: Bar, limits: Limits) -> tuple[float, int]:
    """The time of a process, which is infinite if its verdict is not the right one, and its exit code."""
    cell, code = process(command, limits)
    return cell.seconds if code == bar.load.wrong and cell.seconds is not None else inf, code
