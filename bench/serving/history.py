"""The table of the campaigns of one name: causes as rows, and nights as columns."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime

from splitbrain.reports.words import counted

from ..campaign.remembering.memory import Mark, Memory, Remembered, Summary, headline, in_order, tone_of
from ..campaign.running.store import PAGE
from ..directories.names import REPORT


@dataclass(frozen=True)
class Cell:
    """A cause in one night. It is empty if the cause was not open then."""

    text: str = ""
    tone: str = "dim"


@dataclass(frozen=True)
class Column:
    """A night. `page` is "" if its page is not kept."""

    night: Summary
    page: str

    @property
    def day(self) -> str:
        return datetime.fromtimestamp(self.night.started).strftime("%m-%d") if self.night.started else ""


@dataclass(frozen=True)
class CauseRow:
    """A cause, with a cell for each column. `report` is that of its example; "" if it is not kept."""

    cause: Remembered
    tone: str
    report: str
    cells: Sequence[Cell]


@dataclass(frozen=True)
class History:
    """The newest night is the first column, and the `headline` is that night's."""

    name: str
    headline: str
    columns: Sequence[Column]
    rows: Sequence[CauseRow]


def history_of(memory: Memory, causes: Sequence[Remembered], link: Callable[[str], str]) -> History:
    """The table of these causes. `link` gives the link to a path below the folder of the campaigns, or ""."""
    columns = [Column(night, link(f"{night.directory}/{PAGE}")) for night in reversed(memory.nights)]
    rows = [
        CauseRow(
            cause,
            tone_of(cause.status),
            cause.examples[0].directory and link(f"{cause.examples[0].directory}/{REPORT}"),
            [_cell(cause.marks.get(column.night.directory)) for column in columns],
        )
        for cause in in_order(causes)
    ]
    return History(memory.name or memory.nights[0].directory, headline(memory.counts), columns, rows)


def _cell(mark: Mark | None) -> Cell:
    if mark is None:
        return Cell()
    if not mark.is_seen:
        tone = "unsure" if mark.status == "not seen" else tone_of(mark.status)
        return Cell("not seen" if mark.status == "known" else mark.status, tone)
    runs = counted(mark.tests, "run") if mark.tests else counted(mark.repeats, "repeat")
    return Cell(runs, tone_of(mark.status))
