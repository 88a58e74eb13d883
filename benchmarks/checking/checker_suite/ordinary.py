"""Times the whole `splitbrain check` command and a peer, alternately, on histories that are easy to search."""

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
SLOW_SECONDS: Final = 4.0
"""A history gets no further round once a process has taken this many seconds."""

MAX_QUICK_OPERATIONS: Final = 10_000
LONG_OPERATIONS: Final = 1_000_000
"""Histories of at least this size use only one seed."""


@dataclass(frozen=True)
class Target:
    """A target: our time is at most `limit` seconds, or `limit` times the peer's, depending on `against`.

    If `against` is another history, our times per operation are compared. With several `files`, we check all in one
    command, and the peer is started once per file.
    """

    title: str
    load: Load
    limit: float
    against: Load | str = "peer"
    files: int = 1


_UNIQUE: Final = Load("unique", LONG_OPERATIONS, keys=1_000)
_LOADS: Final = {
    "unique": replace(_UNIQUE, operations=100_000),
    "cas": Load("cas", 100_000, keys=1_000),
    "kv": Load("kv", 100_000, keys=1_000),
    "counter": Load("counter", 100_000, clients=5),
    "set": Load("set", 100_000),
    "bank": Load("bank", 100_000),
}
TARGETS: Final = (
    Target("kv, 1,000 keys, 100k", _LOADS["kv"], 1),
    Target("kv, 1,000 keys, 1M", replace(_LOADS["kv"], operations=LONG_OPERATIONS), 1),
    Target("cas, 5 values, 1,000 keys, 100k", _LOADS["cas"], 1),
    Target("unique values, 1,000 keys, 1M", _UNIQUE, 0.5),
    Target("counter, 5 clients, 10k", Load("counter", 10_000, clients=5), 0.15, "seconds"),
    Target("bank, 10k", Load("bank", 10_000), 1),
    Target("bank, 100k", _LOADS["bank"], 1),
    Target("set of 20, 100k", _LOADS["set"], 1),
    Target("kv, 2 values, invalid, 1k", Load("letters", 1_000, wrong=True), 0.5, "seconds"),
    Target("bank, invalid, 1k", Load("bank", 1_000, wrong=True), 0.3, "seconds"),
    *(Target(f"{kind}, 50 files of 1k", Load(kind, 1_000, clients=5), 1, files=50) for kind in _LOADS),
    Target("values from 10,000,000 against from 1", replace(_UNIQUE, first=10_000_000), 1.2, _UNIQUE),
    *(
        Target(f"{kind}, 1M against 100k", replace(load, operations=LONG_OPERATIONS), 1.5, load)
        for kind, load in _LOADS.items()
    ),
    Target("unique, 10M against 100k", replace(_UNIQUE, operations=10 * LONG_OPERATIONS), 1.5, _LOADS["unique"]),
)

HEADING: Final = f"\n{'ordinary histories':38}{'ours':>9}{'other':>9}{'ratio':>7}{'at most':>9}"


def compared(targets: Sequence[Target], peer: Peer | None, folder: Path, limits: Limits) -> Iterator[tuple[str, bool]]:
    """Yield a line for each target, and whether it was missed. Raises ValueError if our verdict is wrong."""
    for target in targets:
        if limits.quick and target.load.operations > MAX_QUICK_OPERATIONS:
            continue
        seeds = SEEDS[:1] if limits.quick or target.load.operations >= LONG_OPERATIONS else SEEDS
        ours, other = map(median, zip(*(_times(target, seed, peer, folder, limits) for seed in seeds), strict=True))
        ratio = ours / other
        if isinstance(target.against, Load):
            ratio *= target.against.operations / target.load.operations
        figure, unit = (ours, "s") if target.against == "seconds" else (ratio, "x")
        is_missed = ours == inf or figure > target.limit
        result = "MISSED" if is_missed else "met" if figure else "not compared"
        times = "".join(f"{'-' if each == inf else duration(each):>9}" for each in (ours, other))
        ratio_text = f"{ratio:.2f}" if ratio else "-"
        yield f"{target.title:38}{times}{ratio_text:>7}{target.limit:>7} {unit}  {result}", is_missed


def _times(target: Target, seed: int, peer: Peer | None, folder: Path, limits: Limits) -> tuple[float, float]:
    """The best times of ours and of the other process; infinite for one that never gave the right verdict."""
    paths, second = [folder / f"ordinary-{number}.jsonl" for number in range(target.files)], folder / "other.jsonl"
    check, others = [sys.executable, "-m", "splitbrain", "check"], []
    for number, path in enumerate(paths):
        write(target.load, seed + len(SEEDS) * number, path)
    if isinstance(target.against, Load):
        write(target.against, seed, second)
        others = [[*check, str(second)]]
    elif peer is not None and peer.format == "paired":
        others = [[part.replace("{file}", str(path)) for part in shlex.split(peer.command)] for path in paths]
    ours = other = inf
    for _ in range(1 if limits.quick else ROUNDS):
        seconds, code = _timed([*check, *map(str, paths)], target, limits)
        if seconds == inf and code in (0, 1):
            raise ValueError(f"splitbrain check on {target.title}, seed {seed}: exit code {code}")
        ours = min(ours, seconds)
        if others:
            other = min(other, sum(_timed(command, target, limits)[0] for command in others))
        if max(ours, other if others else 0) > SLOW_SECONDS:
            break
    return ours, other


def _timed(command: list[str], target: Target, limits: Limits) -> tuple[float, int]:
    """The time of a process, which is infinite if its verdict is not the right one, and its exit code."""
    cell, code = process(command, limits)
    return cell.seconds if code == target.load.wrong and cell.seconds is not None else inf, code
