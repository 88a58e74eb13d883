"""Lays out operations as bars in the rows of their clients, with a linearization point on each one of an order.

Calls and returns keep their order, but are moved apart until each bar has room for its label. So two answered
operations overlap in the picture exactly if they did in time.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from splitbrain.histories.operation import Operation

ROW, BAR, LETTER = 44, 22, 7.3
"""Pixels, as in linearization.css: the heights of a row and of a bar, and the width of a letter."""
GAP: Final = 9
"""Pixels between two events."""

_CALL, _POINT, _RETURN = range(3)


@dataclass(frozen=True)
class Bar:
    """An operation in words. `state` stands at its point. The `title` and the `facts` appear when it is pointed at.

    Its `role` is `placed`, `unplaced`, or `stuck` for the operation at which the order ends.
    """

    operation: Operation
    client: str
    role: str
    label: str
    state: str
    title: str
    facts: Mapping[str, str]


@dataclass(frozen=True)
class Box:
    """The place of a bar. `point` is on its lower edge, and None if it is `unplaced`."""

    bar: Bar
    left: int
    right: int
    top: int
    point: tuple[int, int] | None


@dataclass(frozen=True)
class Layout:
    """`rows` has the client of each row. The `boxes` of the order come first, in that order."""

    rows: Sequence[str]
    boxes: Sequence[Box]
    width: int
    height: int


def layout(placed: Sequence[Bar], others: Sequence[Bar]) -> Layout:
    """The picture of an order. The first of the `others` may be stuck, and gets a point after all the `placed` ones."""
    bars = [*placed, *others]
    lefts, points, rights = _spread(bars)
    _centre(points, lefts, rights)
    rows = _rows(bars, lefts, rights)
    titles = sorted(set(rows.values()), key=lambda row: (len(row[0]), row))
    boxes = []
    for number, bar in enumerate(bars):
        top = titles.index(rows[number]) * ROW + 4
        point = (points[number], top + BAR) if number in points else None
        boxes.append(Box(bar, lefts[number], rights[number], top, point))
    return Layout([client for client, _ in titles], boxes, max(rights.values()) + 4 * GAP, len(titles) * ROW + 4)


def _spread(bars: Sequence[Bar]) -> tuple[dict[int, int], ...]:
    """The x of each call, of each point at its earliest, and of each return, by the number of the bar."""
    events = []
    latest_call = min(bar.operation.call for bar in bars)
    for number, bar in enumerate(bars):
        events.append((bar.operation.call, _CALL, number))
        if bar.role != "unplaced":
            latest_call = max(latest_call, bar.operation.call)
            events.append((latest_call, _POINT, number))
        if bar.operation.return_ is not None:
            events.append((bar.operation.return_, _RETURN, number))
    lefts, points, rights = (dict[int, int]() for _ in range(3))

    def end_of_label(number: int) -> int:
        return lefts[number] + round(LETTER * max(len(bars[number].label), len(bars[number].state))) + 14

    x = 0
    free: defaultdict[str, int] = defaultdict(int)  # where the last label of each client ends
    for _, kind, number in sorted(events):
        client = bars[number].client
        if kind == _CALL:
            x = lefts[number] = max(x, free[client]) + GAP
            free[client] = end_of_label(number)
        elif kind == _POINT:
            x = points[number] = x + GAP
        else:
            x = rights[number] = max(x + GAP, end_of_label(number))
    for number in lefts.keys() - rights.keys():  # Without an answer, a bar is only as long as it must be.
        rights[number] = max(end_of_label(number), points.get(number, 0) + GAP)
    return lefts, points, rights


def _centre(points: dict[int, int], lefts: Mapping[int, int], rights: Mapping[int, int]) -> None:
    """Move each point towards the middle of its bar, as far as the next point allows."""
    limit = max(rights.values())
    for number in sorted(points, reverse=True):
        points[number] = max(points[number], min((lefts[number] + rights[number]) // 2, limit))
        limit = points[number] - 2 * GAP


def _rows(bars: Sequence[Bar], lefts: Mapping[int, int], rights: Mapping[int, int]) -> dict[int, tuple[str, int]]:
    """The client of each bar, and the first of its rows that has room. It needs several if it gave up waiting."""
    ends: defaultdict[tuple[str, int], int] = defaultdict(int)
    rows = {}
    for number in sorted(lefts, key=lefts.__getitem__):
        own = ((bars[number].client, line) for line in range(len(bars)))
        rows[number] = next(row for row in own if ends[row] < lefts[number])
        ends[rows[number]] = rights[number]
    return rows
