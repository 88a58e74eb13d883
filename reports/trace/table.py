"""The key events of a stored run as an aligned table of text."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from textwrap import wrap
from typing import Final

from splitbrain.support.units import MILLISECOND

from ..story import POINT_OF_NO_RETURN, Sentence, Story
from ..summary import Line
from ..words import clipped, printable
from .rows import Row

WIDTH: Final = 120
"""The width of a table that is not printed to a terminal."""


@dataclass(frozen=True)
class Columns:
    """The layout of a table: the time that is shown as 0, and the widths of two columns and of the whole."""

    origin: int
    time: int
    place: int
    width: int

    @classmethod
    def fitting(cls, rows: Sequence[tuple[int, Row]], origin: int, width: int) -> "Columns":
        """The columns for rows with their times."""
        time = max((len(milliseconds(time - origin)) for time, _ in rows), default=0)
        place = max((len(row.place) for _, row in rows), default=0)
        return cls(origin, max(time, len("ms")), max(place, len("node")), width)

    @property
    def header(self) -> Line:
        return Line(f"  {'ms':>{self.time}}  {'node':{self.place}}  event", "dim")

    def lines(self, time: int, row: Row, *, is_failure: bool = False, most: int = 1) -> list[Line]:
        """A row on at most `most` lines."""
        marker = ">" if is_failure else " "
        start = f"{marker} {milliseconds(time - self.origin):>{self.time}}  {row.place:{self.place}}  "
        room = max(20, self.width - len(start))
        if most == 1:
            first, rest = row.fitted(room), list[str]()
        else:
            first, *rest = wrap(row.text, room, max_lines=most, placeholder="…", break_on_hyphens=False) or [""]
        texts = (start + first, *(" " * len(start) + text for text in rest))
        return [Line(printable(text), "bad" if is_failure else "plain") for text in texts]


def milliseconds(nanoseconds: int) -> str:
    return f"{nanoseconds / MILLISECOND:.1f}"


def table_lines(story: Story, origin: int, width: int = WIDTH, most: int | None = None) -> Iterator[Line]:
    """A header, and the rows of the `most` key events with the best ranks."""
    steps = best_steps(story, most)
    if not steps:
        return
    columns = Columns.fitting([(step.time, step.as_row) for step in steps], origin, width)
    yield columns.header
    for step in steps:
        # Releases up to 0.7 stored sentences, which make no sense when they are cut off.
        yield from columns.lines(step.time, step.as_row, is_failure=step.is_failure, most=1 if step.row else 20)


def best_steps(story: Story, most: int | None) -> list[Sentence]:
    """The steps with the best ranks, in order. Within a rank, the later steps win."""
    steps = story.sentences
    best = sorted(range(len(steps)), key=lambda index: (not steps[index].is_failure, steps[index].rank, -index))
    return [steps[index] for index in sorted(best[:most])]


def conclusion_lines(story: Story, *, brief: bool = False) -> list[Line]:
    """The labelled conclusions. Releases up to 0.7 stored only a note."""
    shown = [(label, value) for label, value in story.conclusions if not (brief and label == POINT_OF_NO_RETURN)]
    texts = [f"{label}: {value}" for label, value in shown] if story.conclusions else [story.note]
    return [Line(clipped(text, 1_000)) for text in texts if text]


def story_text(story: Story, origin: int, width: int = WIDTH) -> list[str]:
    """The table and the conclusions as plain text."""
    return [line.text for line in (*table_lines(story, origin, width), *conclusion_lines(story, brief=True))]
