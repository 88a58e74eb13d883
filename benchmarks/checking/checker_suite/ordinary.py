"""Times the whole `splitbrain check` command and a peer, alternately, on histories that are easy to search."""

import shlex
import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import astuple, dataclass, replace
from math import inf
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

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
    """A target: our CPU time is at most `limit` seconds, or `limit` times the peer's, depending on `against`.

    `wall_limit` is the same for wall time. If `against` is another history, our times per operation are compared. With
    several `files`, we check all in one command, and the peer is started once per file.
    """

    title: str
    load: Load
    limit: float | None
    against: Load | str = "peer"
    files: int = 1
    wall_limit: float | None = None


class Usage(NamedTuple):
    """Seconds and peak memory. They are infinite for a command that did not run or gave the wrong verdict."""

    wall: float = inf
    cpu: float = inf
    megabytes: float = inf


def _invalid(title: str, valid: Load, wall_limit: float) -> Target:
    return Target(title, replace(valid, wrong=True), None, valid, wall_limit=wall_limit)


def _in_seconds(title: str, in_nanoseconds: Load) -> Target:
    return Target(title, replace(in_nanoseconds, in_seconds=True), 1.2, in_nanoseconds, wall_limit=1.2)


_UNIQUE: Final = Load("unique", LONG_OPERATIONS, keys=1_000)
_LOADS: Final = {
    "unique": replace(_UNIQUE, operations=100_000),
    "cas": Load("cas", 100_000, keys=1_000),
    "kv": Load("kv", 100_000, keys=1_000),
    "counter": Load("counter", 100_000, clients=5),
    "set": Load("set", 100_000),
    "bank": Load("bank", 100_000),
}
_LONG_KV: Final = replace(_LOADS["kv"], operations=LONG_OPERATIONS)
TARGETS: Final = (
    Target("kv, 1,000 keys, 100k", _LOADS["kv"], 1, wall_limit=1.3),
    _invalid("kv, 1,000 keys, invalid, 100k", _LOADS["kv"], 1.4),
    Target("kv, 1,000 keys, 1M", _LONG_KV, 1, wall_limit=0.6),
    _invalid("kv, 1,000 keys, invalid, 1M", _LONG_KV, 1.2),
    Target("kv, decimal times, 100k", replace(_LOADS["kv"], in_seconds=True), None),
    _in_seconds("kv, decimal times, 1M", _LONG_KV),
    _in_seconds("kv, decimal times, invalid, 1M", replace(_LONG_KV, wrong=True)),
    Target("cas, 5 values, 1,000 keys, 100k", _LOADS["cas"], 1),
    _invalid("cas, 5 values, 1,000 keys, invalid, 100k", _LOADS["cas"], 1.4),
    Target("unique values, 1,000 keys, 1M", _UNIQUE, 0.5),
    _invalid("unique values, 1,000 keys, invalid, 1M", _UNIQUE, 1.2),
    Target("counter, 5 clients, 10k", Load("counter", 10_000, clients=5), 0.15, "seconds"),
    Target("bank, 10k", Load("bank", 10_000), 1),
    Target("bank, 100k", _LOADS["bank"], 1),
    Target("set of 20, 100k", _LOADS["set"], 1),
    Target("kv, 2 values, invalid, 1k", Load("letters", 1_000, wrong=True), 0.5, "seconds"),
    Target("bank, invalid, 1k", Load("bank", 1_000, wrong=True), 0.3, "seconds"),
    *(Target(f"{kind}, 50 files of 1k", Load(kind, 1_000, clients=5), 1, files=50) for kind in _LOADS),
)
SCALING_TARGETS: Final = (
    Target("values from 10,000,000 against from 1", replace(_UNIQUE, first=10_000_000), 1.2, _UNIQUE),
    *(
        Target(f"{kind}, 1M against 100k", replace(load, operations=LONG_OPERATIONS), 1.5, load)
        for kind, load in _LOADS.items()
    ),
    Target("unique, 10M against 100k", replace(_UNIQUE, operations=10 * LONG_OPERATIONS), 1.5, _LOADS["unique"]),
)

HEADING: Final = """
| history | wall time | peer | ratio | CPU time | peer | ratio | memory | peer |
|---|--:|--:|--:|--:|--:|--:|--:|--:|"""


def compared(targets: Sequence[Target], peer: Peer | None, folder: Path, limits: Limits) -> Iterator[tuple[str, bool]]:
    """Yield the rows of a Markdown table and then a line per limit, each with whether it reports a missed target.

    Histories that are already in `folder` are reused. Raises ValueError if our verdict is wrong.
    """
    results: list[tuple[str, bool]] = []
    for target in targets:
        if limits.quick and target.load.operations > MAX_QUICK_OPERATIONS:
            continue
        seeds = SEEDS[:1] if limits.quick or target.load.operations >= LONG_OPERATIONS else SEEDS
        by_seed = [_measure(target, seed, peer, folder, limits) for seed in seeds]
        ours, theirs, baseline = (_combined(median, usages) for usages in zip(*by_seed, strict=True))
        yield _row(target.title, ours, theirs), False

        other = baseline if isinstance(target.against, Load) else theirs
        if target.wall_limit is not None:
            results.append(_result(target, "wall", target.wall_limit, ours.wall, other.wall))
        if target.limit is not None:
            results.append(_result(target, "CPU", target.limit, ours.cpu, other.cpu))
    yield "", False
    yield from results


def history_file(load: Load, seed: int, folder: Path) -> str:
    """Return the path of a history, and generate it if it does not exist."""
    path = folder / f"{'-'.join(map(str, astuple(load)))}-{seed}.jsonl"
    if not path.exists():
        unfinished = path.with_suffix(".part")
        write(load, seed, unfinished)
        unfinished.rename(path)
    return str(path)


def _row(title: str, ours: Usage, theirs: Usage) -> str:
    cells = [title]
    for own, other in ((ours.wall, theirs.wall), (ours.cpu, theirs.cpu)):
        cells += ("-" if seconds == inf else duration(seconds) for seconds in (own, other))
        cells.append("-" if inf in (own, other) else f"{own / other:.2f}")
    cells += ("-" if usage.megabytes == inf else f"{usage.megabytes:,.0f} MB" for usage in (ours, theirs))
    return f"| {' | '.join(cells)} |"


def _result(target: Target, clock: str, limit: float, ours: float, other: float) -> tuple[str, bool]:
    if isinstance(target.against, Load):
        figure = (ours / target.load.operations) / (other / target.against.operations)
        unit = "x the valid check" if target.load.wrong else "x per operation"
        unit = "x integer times" if target.load.in_seconds else unit
    elif target.against == "seconds":
        figure, unit = ours, "s"
    else:
        figure, unit = ours / other, "x the peer"
    is_missed = ours == inf or figure > limit
    result = "MISSED" if is_missed else "met" if figure else "not compared"
    measured = f"{figure:.2f}" if 0 < figure < inf else "-"
    return f"{target.title:42}{clock:5}{measured:>6} {unit:19}at most {limit:<6}{result}", is_missed


def _measure(target: Target, seed: int, peer: Peer | None, folder: Path, limits: Limits) -> list[Usage]:
    """Return the best figures of our check, of the peer, and of our check of the history `target.against`."""
    check = [sys.executable, "-m", "splitbrain", "check"]
    paths = [history_file(target.load, seed + len(SEEDS) * number, folder) for number in range(target.files)]
    rounds = []
    for _ in range(1 if limits.quick else ROUNDS):
        ours, code = _run([*check, *paths], target.load, limits)
        if ours.cpu == inf and code in (0, 1):
            raise ValueError(f"splitbrain check on {target.title}, seed {seed}: exit code {code}")
        slowest = ours.wall
        theirs = baseline = Usage()
        if peer is not None and peer.format == "paired":
            theirs = _run_peer(peer, paths, target.load, limits)
            slowest = max(slowest, theirs.wall)
        if isinstance(target.against, Load):
            baseline, _ = _run([*check, history_file(target.against, seed, folder)], target.against, limits)
        rounds.append((ours, theirs, baseline))
        if slowest > SLOW_SECONDS:
            break
    return [_combined(min, usages) for usages in zip(*rounds, strict=True)]


def _run_peer(peer: Peer, paths: Sequence[str], load: Load, limits: Limits) -> Usage:
    commands = ([part.replace("{file}", path) for part in shlex.split(peer.command)] for path in paths)
    walls, cpus, megabytes = zip(*(_run(command, load, limits)[0] for command in commands), strict=True)
    return Usage(sum(walls), sum(cpus), max(megabytes))


def _run(command: list[str], load: Load, limits: Limits) -> tuple[Usage, int]:
    cell, code = process(command, limits)
    if code != load.wrong or cell.wall_seconds is None or cell.seconds is None or cell.megabytes is None:
        return Usage(), code
    return Usage(cell.wall_seconds, cell.seconds, cell.megabytes), code


def _combined(statistic: Callable[[Sequence[float]], float], usages: Sequence[Usage]) -> Usage:
    return Usage(*map(statistic, zip(*usages, strict=True)))
