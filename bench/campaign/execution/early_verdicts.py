"""Tracks the failures of running jobs. They are reported immediately, and count even if the job never finishes.

A job keeps running after its failure, to locate and trace it. A search may have added servers or enlarged values, which
can break a correct system. A *control run* without those settings then decides whether the failure counts.
"""

from collections.abc import Callable
from pathlib import Path

from splitbrain.reports.formatting.labels import verdict_label

from ...storage.run_directory import LOGS
from .row import ResultRow


class EarlyVerdicts:
    """The callback for an executor's preliminary rows. It passes each failure to `show`, possibly more than once."""

    def __init__(self) -> None:
        self.show: Callable[[ResultRow], None] = lambda _: None
        self._rows: dict[int, ResultRow] = {}

    def __call__(self, row: ResultRow) -> None:
        self._rows[row.number] = row
        if row.found_by or row.unconfirmed_failure:
            self.show(row)

    def discard(self, row: ResultRow) -> None:
        """Discard the preliminary row of a finished job."""
        self._rows.pop(row.number, None)

    def unfinished(self) -> list[ResultRow]:
        """Return the latest row of each unfinished job, ordered by job number."""
        return [row for _, row in sorted(self._rows.items())]


def is_certain(row: ResultRow) -> bool:
    """Return False while a pending control run may still attribute the failure to a risky search setting."""
    return "control-pending" not in row.doubts


def early_sentence(row: ResultRow) -> str:
    if is_certain(row):
        return f"{verdict_label(row.grade):8} {row.seed_label}  {row.sentence}"
    return f"{row.seed_label}: {row.sentence}; rerunning with default sizes to confirm"


def logs_notice(run_directory: Path) -> str:
    return f"  server logs: {(run_directory / LOGS).as_posix()}"
