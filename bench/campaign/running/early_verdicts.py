"""The failures of jobs that still run. The user hears of them at once, and they count even if their jobs never end."""

from collections.abc import Callable

from .row import Row


class EarlyVerdicts:
    """Is called with the rows that an executor gets before a job's end. `show` gets each failure, maybe many times."""

    def __init__(self) -> None:
        self.show: Callable[[Row], None] = lambda _: None
        self._rows: dict[int, Row] = {}

    def __call__(self, row: Row) -> None:
        self._rows[row.number] = row
        if row.found_by:
            self.show(row)

    def end(self, row: Row) -> None:
        """The job of this row has ended."""
        self._rows.pop(row.number, None)

    def unfinished(self) -> list[Row]:
        """The rows of the jobs that have not ended."""
        return [row for _, row in sorted(self._rows.items())]


def is_certain(row: Row) -> bool:
    """Whether no risky move of the search can still excuse the failure."""
    return "control-pending" not in row.doubts


def early_sentence(row: Row) -> str:
    if is_certain(row):
        return f"{row.grade.upper():8} seed {row.seed}  {row.sentence}"
    return f"seed {row.seed}: {row.sentence}; rerunning with default timing and sizes to confirm"
