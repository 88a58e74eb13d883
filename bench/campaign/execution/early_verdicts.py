"""The failures of jobs that still run. The user hears of them at once, and they count even if their jobs never end."""

from collections.abc import Callable

from .row import ResultRow


class EarlyVerdicts:
    """Is called with the rows that an executor gets before a job's end. `show` gets each failure, maybe many times."""

    def __init__(self) -> None:
        self.show: Callable[[ResultRow], None] = lambda _: None
        self._rows: dict[int, ResultRow] = {}

    def __call__(self, row: ResultRow) -> None:
        self._rows[row.number] = row
        if row.found_by:
            self.show(row)

    def end(self, row: ResultRow) -> None:
        """The job of this row has ended."""
        self._rows.pop(row.number, None)

    def unfinished(self) -> list[ResultRow]:
        """The rows of the jobs that have not ended."""
        return [row for _, row in sorted(self._rows.items())]


def is_certain(row: ResultRow) -> bool:
    """Whether no risky move of the search can still excuse the failure."""
    return "control-pending" not in row.doubts


def early_sentence(row: ResultRow) -> str:
    if is_certain(row):
        return f"{row.grade.upper():8} seed {row.seed}  {row.sentence}"
    return f"seed {row.seed}: {row.sentence}; rerunning with default timing and sizes to confirm"
