"""Lays out the picture of a story: clients and servers as lanes, a row for each mark, and the sentences beside them."""

import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from textwrap import wrap
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.family import KILLS

from .faults import Span
from .story.story import Mark, Sentence, Story
from .violation import HANDOUT, Violation
from .words import clipped, either

HEIGHT, ROW, LINE, PADDING = 620, 28, 19, 11
"""Pixels, as in page.css: for all steps on the first screen, for a row, for a line of text, and around a sentence."""

COLUMNS: Final = 60
"""Number of characters that fit on a line of a sentence, in a wide font."""

MOST_LANES: Final = 10
"""Servers without a step get lanes only up to this number of lanes."""

_CLIENT: Final = re.compile(r"c\d+|process -?\d+|admin")
_SIDES: Final = re.compile(r"([^|,;→(]+) \| ([^|,;→(]+)(?:\(.*\))?")


@dataclass(frozen=True)
class Lane:
    name: str
    is_client: bool


@dataclass(frozen=True)
class Row:
    """A mark with its place: `start` and `end` are in percent of the width of all lanes.

    `cells` has the CSS classes of each lane in this row. `tie` is the part of the red line that joins the two
    contradicting answers (`top`, `middle`, `bottom`, `alone` or ""), and `claim` the text beside it.
    The label stands at `label_at`: an answer at the server that gave it, the wrong event at its node, others halfway.
    """

    mark: Mark
    start: float
    end: float
    cells: tuple[str, ...]
    wrong: bool
    tie: str
    claim: str
    label_at: float


@dataclass(frozen=True)
class Block:
    """A sentence with its number in the story, and the rows beside it."""

    number: int
    sentence: Sentence
    rows: tuple[Row, ...]


@dataclass(frozen=True)
class Picture:
    """`omitted` is the number of sentences for which the first screen has no room."""

    lanes: tuple[Lane, ...]
    blocks: tuple[Block, ...]
    omitted: int

    @property
    def rows(self) -> list[Row]:
        return [row for block in self.blocks for row in block.rows]

    def has(self, css_class: str) -> bool:
        """Whether any cell has this class, so that the legend must explain it."""
        return any(css_class in cell for row in self.rows for cell in row.cells)


def picture_of(
    story: Story | None,
    violation: Violation | None,
    faults: Sequence[Span] = (),
    clients: Collection[str] = (),
    servers: Collection[str] = (),
) -> Picture | None:
    """The picture; None if the story has nothing to draw. `clients` are the names that a file has for its clients.

    Each of the `servers` gets a lane, also if no step is about it, as far as there is room.
    """
    if story is None or violation is None or not any(each.marks for each in story.sentences):
        return None
    sentences = dict(enumerate(story.sentences, 1))
    if story.focus is None:  # Among an application's requests, nobody knows which ones can be spared.
        sentences = _fitted(sentences, violation)
    placed = _in_order(sentences)
    marks = [mark for _, mark in placed]
    events = [mark for mark in marks if mark.kind != "fault"]
    named = {name for mark in events for name in (mark.node, mark.sender) if name}
    named |= {mark.node for mark in marks if mark.node in servers}
    named |= set(servers) if len(named.union(servers)) <= MOST_LANES else set()
    lanes = tuple(sorted((Lane(name, name in clients or bool(_CLIENT.fullmatch(name))) for name in named), key=_order))
    rows = list(_rows(marks, lanes, violation, faults))
    blocks = (
        Block(number, sentence, tuple(row for (at, _), row in zip(placed, rows, strict=True) if at == number))
        for number, sentence in sentences.items()
    )
    return Picture(lanes, tuple(blocks), len(story.sentences) - len(sentences))


def _fitted(sentences: dict[int, Sentence], violation: Violation) -> dict[int, Sentence]:
    """The sentences that fit on the first screen. Minor marks go first, then asides, then the earliest sentences."""
    for number, sentence in sentences.items():
        if _height(sentences) > HEIGHT:
            sentences[number] = replace(sentence, marks=tuple(each for each in sentence.marks if not each.minor))
    tied = {violation.operation, violation.contradicts} - {None}
    while len(sentences) > 1 and _height(sentences) > HEIGHT:
        del sentences[min([*sentences][:-1], key=lambda n: (sentences[n].operation in tied, not sentences[n].aside))]
    return sentences


def _height(sentences: dict[int, Sentence]) -> int:
    numbers = [number for number, _ in _in_order(sentences)]
    return sum(
        max(ROW * numbers.count(number) + 1, LINE * len(wrap(sentence.text, COLUMNS)) + PADDING)
        for number, sentence in sentences.items()
    )


def _in_order(sentences: dict[int, Sentence]) -> list[tuple[int, Mark]]:
    """All marks in the order of time, each with the number of the sentence beside it.

    That is its own sentence, unless operations overlap. A sentence without any mark gets an empty row.
    """
    placed: list[tuple[int, Mark]] = []
    owned = [(number, mark) for number, sentence in sentences.items() for mark in sentence.marks]
    owned.sort(key=lambda pair: (pair[1].time, pair[1].position, not pair[1].sender))
    for at, (_, mark) in enumerate(owned):
        own = min(number for number, later in owned[at:] if later.time == mark.time)
        earliest = max((number for number, each in sentences.items() if each.time < mark.time), default=0)
        latest = min((number for number, each in sentences.items() if each.time > mark.time), default=own)
        placed.append((max(min(own, latest), earliest, placed[-1][0] if placed else 0), mark))
    empty = sentences.keys() - {number for number, _ in placed}
    placed += [(number, Mark(time=sentences[number].time, kind="note", node="", label="")) for number in empty]
    return sorted(placed, key=lambda pair: pair[0])


def _rows(marks: Sequence[Mark], lanes: Sequence[Lane], violation: Violation, faults: Sequence[Span]) -> Iterator[Row]:
    names, clients = [lane.name for lane in lanes], {lane.name for lane in lanes if lane.is_client}
    centres = {name: round(100 * (place + 0.5) / len(names), 1) for place, name in enumerate(names)}
    operations: dict[int | None, list[int]] = {}
    for place, mark in enumerate(marks):
        if mark.operation is not None:
            operations.setdefault(mark.operation, []).append(place)
    last = max((place for place, mark in enumerate(marks) if mark.label), default=0)
    wrong = operations.get(violation.operation, [last])[-1]
    other = operations.get(violation.contradicts, [wrong])
    claims = {other[-1]: ": ".join(_content(marks[place]) for place in other), wrong: _claim(violation)}
    top, bottom = min(claims), max(claims)
    ties = dict.fromkeys(range(top, bottom), "middle") | {top: "top", bottom: "bottom" if top < bottom else "alone"}
    spans = [(_first_row(marks, at[0]), at[-1]) for at in operations.values() if len(at) > 1]
    for place, mark in enumerate(marks):
        bars = {
            marks[stop].node: "bar"
            + " begins" * (place == start)
            + " ends" * (place == stop)
            + " bad" * (stop == wrong)
            for start, stop in spans
            if start <= place <= stop
        }
        zones, end = _zones(faults, mark.time), centres.get(mark.node, 50.0)
        cells = tuple(f"{zones.get(name, '')} {bars.get(name, '')}".strip() for name in names)
        claim = clipped(claims.get(place, ""), 44)
        if mark.kind == "fault" and mark.node not in centres:
            mark = replace(mark, node="")
        start = centres.get(mark.sender, end)
        is_answer = mark.node in clients and (mark.operation is not None or place == wrong)
        label_at = start if is_answer else end if place == wrong else round((start + end) / 2, 1)
        yield Row(mark, start, end, cells, place == wrong, ties.get(place, ""), claim, label_at)


def _first_row(marks: Sequence[Mark], request: int) -> int:
    """The first row in which an operation is open. The request that is drawn may be a retry."""
    invoked = marks[request].invoked
    return next((place for place in range(request) if invoked is not None and marks[place].time > invoked), request)


def _content(mark: Mark) -> str:
    return mark.label.partition(" (sent ")[0]


def _claim(violation: Violation) -> str:
    if violation.allowed and len(either(violation.allowed)) <= 30:
        return f"it had to be {either(violation.allowed)}"
    if violation.found_by == HANDOUT:
        return "then the case fails"
    claims = {
        "invariant": "the invariant breaks",
        "check": "the check fails",
        "crash": "the node crashes",
        "liveness": "no success follows",
    }
    return claims.get(violation.kind, "this answer does not fit")


def _zones(faults: Sequence[Span], time: int) -> dict[str, str]:
    """The CSS class of each node that a fault affects at this time. Of several partitions, the latest is shown."""
    sides: dict[str, str] = {}
    stopped: dict[str, str] = {}
    for fault in faults:
        if fault.start > time or (fault.stop is not None and fault.stop <= time):
            continue
        if fault.family in KILLS or fault.family == "pause":
            stopped |= dict.fromkeys(fault.targets, "down")
        elif fault.family == "partition" and (found := _SIDES.fullmatch(fault.detail)):
            sides = {name: f"side-{side}" for side in (1, 2) for name in found[side].split()}
    return sides | stopped


def _order(lane: Lane) -> tuple[bool, int, str]:
    return not lane.is_client, len(lane.name), lane.name
