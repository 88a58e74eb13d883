"""Formats the measurements as text tables."""

from collections.abc import Sequence

from .measure import RIVAL, Cell
from .rows import Row, Series
from .targets import Target

MEASURED_STEPS = {
    "columns": "ranked columns to verdict, witness verified",
    "history": "operations to verdict, with counterexample",
    "file": "file to verdict",
    "command": "the whole process of `splitbrain check`",
}


def heading(series: Series, contenders: Sequence[str]) -> str:
    """The title and column headings of a series."""
    columns = "".join(f"{each:>19}" for each in contenders)
    ratios = "".join(f"{each:>9}" for each in contenders if each != RIVAL)
    gap = " " * (len(columns) - 2)
    head = f"{series.varies:>14}{columns}    {ratios}"
    return f"\n{series.title} ({MEASURED_STEPS[series.input_kind]})\n{'':14}{gap}  faster than porcupine-py\n{head}"


def line(row: Row, cells: dict[str, Cell]) -> str:
    """A row: time and memory of every contender, and how many times faster than porcupine-py it is."""
    columns = "".join(f"{_cell(cell):>19}" for cell in cells.values())
    ratios = "".join(f"{_speedup(cells, each):>9}" for each in cells if each != RIVAL)
    return f"{row.x:>14,}{columns}    {ratios}".rstrip()


def _cell(cell: Cell) -> str:
    if cell.seconds is None or cell.megabytes is None:
        return cell.missing[:17]
    return f"{duration(cell.seconds)} {cell.megabytes:5,.0f} MB"


def duration(seconds: float) -> str:
    """Three digits and a unit."""
    if seconds < 0.001:
        return f"{seconds * 1e6:.0f} us"
    if seconds < 1:
        return f"{seconds * 1e3:.{0 if seconds >= 0.1 else 1 if seconds >= 0.01 else 2}f} ms"
    return f"{seconds:.{1 if seconds >= 10 else 2}f} s"


def _speedup(cells: dict[str, Cell], contender: str) -> str:
    rival, own = cells.get(RIVAL), cells[contender].seconds
    if rival is None or rival.seconds is None or own is None:
        return "-"
    ratio = rival.seconds / own
    return f"{ratio:,.0f}x" if ratio >= 10 else f"{ratio:.1f}x"


def target_table(results: Sequence[tuple[Target, float | None]]) -> str:
    """The table of targets."""
    lines = [f"\n{'target':54}{'limit':>26}{'measured':>26}"]
    for target, figure in results:
        limit = f"{'at most' if target.at_most else 'at least'} {_number(target.limit)} {target.unit}"
        measured = "none" if figure is None else f"{_number(figure)} {target.unit}"
        lines.append(f"{target.title:54}{limit:>26}{measured:>26}  {'met' if target.met(figure) else 'MISSED'}")
    return "\n".join(lines)


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
