"""Times `splitbrain check` on one key-value history in several file formats, relative to `paired`."""

import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Final

from . import notations
from .clients import Load, records
from .measure import Limits, process

MAX_RATIOS: Final = {100_000: 2.5, 1_000_000: 1.5}
"""For each number of operations, the allowed multiple of the time and the memory of `paired`."""
MAX_GROWTH: Final = 13
"""The allowed multiple of the time for ten times the operations."""
QUICK_OPERATIONS: Final = 10_000
ROUNDS: Final = 2


@dataclass(frozen=True)
class Format:
    title: str
    layout: notations.Layout = iter
    syntax: notations.Syntax = notations.json_lines
    options: tuple[str, ...] = ()


PAIRED: Final = Format("paired")
PYTHON_MODEL: Final = Format("a model in Python", options=("--model", f"{Path(__file__).with_name('kv_model.py')}:kv"))
"""Its steps run in Python, so the ratios to `paired` do not apply."""
FORMATS: Final = (
    Format("the manual's: decimal seconds", notations.seconds),
    Format("paired with a status", notations.with_status),
    Format("other field names", notations.own_names),
    Format("the same with --fields", notations.own_names, options=("--fields", "client=worker,input=arg")),
    Format("Porcupine's nested fields", notations.nested),
    Format("named clients, request ids", notations.with_ids),
    Format("ISO times", notations.dates),
    Format("events", notations.events),
    Format("JSON array", notations.own_names, notations.json_array),
    Format("CSV", notations.own_names, notations.table),
    PYTHON_MODEL,
)

HEADING: Final = f"\n{'formats':32}{'operations':>11}{'seconds':>9}{'ratio':>7}{'MB':>6}{'ratio':>7}{'growth':>8}"


def compared(formats: Sequence[Format], folder: Path, limits: Limits) -> Iterator[tuple[str, bool]]:
    """A line for each format and size, and whether it missed a target. Raises ValueError for a wrong verdict."""
    earlier_seconds: dict[Format, float] = {}
    paths = {format: folder / f"format-{number}" for number, format in enumerate((PAIRED, *formats))}
    for size in (QUICK_OPERATIONS,) if limits.quick else MAX_RATIOS:
        with ProcessPoolExecutor(1) as pool:  # The memory of this process would count for its children.
            pool.submit(_write, size, paths).result()
        rounds = [[_measure(*entry, limits) for entry in paths.items()] for _ in range(1 if limits.quick else ROUNDS)]
        best = dict(zip(paths, map(min, zip(*rounds, strict=True)), strict=True))
        for format, (seconds, megabytes) in best.items():
            time_ratio, memory_ratio = seconds / best[PAIRED][0], megabytes / best[PAIRED][1]
            growth = seconds / earlier_seconds.setdefault(format, seconds)
            has_target = format != PYTHON_MODEL and size in MAX_RATIOS
            is_missed = growth > MAX_GROWTH or (has_target and max(time_ratio, memory_ratio) > MAX_RATIOS[size])
            figures = f"{seconds:9.2f}{time_ratio:7.2f}{megabytes:6.0f}{memory_ratio:7.2f}{growth:8.1f}"
            yield f"{format.title:32}{size:11,}{figures}{'  MISSED' * is_missed}", is_missed


def _write(size: int, paths: dict[Format, Path]) -> None:
    operations = [*records(Load("kv", size, keys=1_000), Random(1))]
    for format, path in paths.items():
        path.write_bytes(format.syntax(format.layout(operations)))


def _measure(format: Format, path: Path, limits: Limits) -> tuple[float, float]:
    cell, code = process([sys.executable, "-m", "splitbrain", "check", str(path), *format.options], limits)
    if code or cell.seconds is None or cell.megabytes is None:
        raise ValueError(f"splitbrain check on {format.title}: exit code {code}")
    return cell.seconds, cell.megabytes
