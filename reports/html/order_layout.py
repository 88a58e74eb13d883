"""Lays out operations as bars in their clients' rows, and marks their linearization points (●).

    c0   [ write 1  ●      ]
    c1        [ read → 1  ●     ]

The x axis is not time. Calls and returns keep their order, but are moved apart until each bar has room for its label.
Two completed operations therefore overlap in the drawing if and only if they overlapped in time.

`lefts`, `points` and `rights` map a bar's index (`number`) to the x of its call, linearization point and return.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec import Struct

from splitbrain.histories.operation import Operation

ROW_HEIGHT, BAR_HEIGHT, LETTER_WIDTH = 44, 22, 7.3
"""Pixels, as in linearization.css: the heights of a row and of a bar, and the width of a letter."""
GAP: Final = 9
"""Pixels between two events."""

_CALL, _POINT, _RETURN = range(3)  # Events at the same position sort in this order.


class Bar(Struct, frozen=True):
    """A formatted operation. `state` is shown at its linearization point; `title` and `facts` form its tooltip.

    `role` is `placed` (linearized), `unplaced`, or `stuck` for the operation at which the linearization ends.
    """

    operation: Operation
    client: str
    role: str
    label: str
    state: str
    title: str
    facts: Mapping[str, str]


class Box(Struct, frozen=True):
    """The position of a bar. `point` is on its lower edge, or None if the bar is `unplaced`."""

    bar: Bar
    left: int
    right: int
    top: int
    point: tuple[int, int] | None


class Layout(Struct, frozen=True):
    """`rows` has the client of each row. `boxes` starts with the linearized operations, in linearization order."""

    rows: Sequence[str]
    boxes: Sequence[Box]
    width: int
    height: int


def layout(placed: Sequence[Bar], others: Sequence[Bar]) -> Layout:
    """Lay out a linearization. The first of `others` may be stuck; it then gets a point after all `placed` bars."""
    bars = [*placed, *others]
    lefts, points, rights = _spread(bars)
    _centre(points, lefts, rights)
    rows = _rows(bars, lefts, rights)
    row_order = sorted(set(rows.values()), key=lambda row: (len(row[0]), row))  # Shorter names first: c2, c10.
    boxes = []
    for number, bar in enumerate(bars):
        top = row_order.index(rows[number]) * ROW_HEIGHT + 4
        point = (points[number], top + BAR_HEIGHT) if number in points else None
        boxes.append(Box(bar, lefts[number], rights[number], top, point))
    return Layout(
        [client for client, _ in row_order], boxes, max(rights.values()) + 4 * GAP, len(row_order) * ROW_HEIGHT + 4
    )


def _spread(bars: Sequence[Bar]) -> tuple[dict[int, int], ...]:
    """Return `lefts`, `points` and `rights`, with each point as far left as possible."""
    # List the events as (position in the history's event order, kind, bar index).
    events = []
    latest_call = min(bar.operation.call for bar in bars)
    for number, bar in enumerate(bars):
        events.append((bar.operation.call, _CALL, number))
        if bar.role != "unplaced":
            # A point comes after its own call, and after the points of all bars before it.
            latest_call = max(latest_call, bar.operation.call)
            events.append((latest_call, _POINT, number))
        if bar.operation.return_ is not None:
            events.append((bar.operation.return_, _RETURN, number))
    lefts, points, rights = (dict[int, int]() for _ in range(3))

    def end_of_label(number: int) -> int:
        return lefts[number] + round(LETTER_WIDTH * max(len(bars[number].label), len(bars[number].state))) + 14

    # Sweep from left to right. Each event is at least `GAP` after the previous one.
    x = 0
    label_ends: defaultdict[str, int] = defaultdict(int)  # where the last label of each client ends
    for _, kind, number in sorted(events):
        client = bars[number].client
        if kind == _CALL:
            x = lefts[number] = max(x, label_ends[client]) + GAP
            label_ends[client] = end_of_label(number)
        elif kind == _POINT:
            x = points[number] = x + GAP
        else:
            x = rights[number] = max(x + GAP, end_of_label(number))
    for number in lefts.keys() - rights.keys():  # A bar without a response has the minimum length.
        rights[number] = max(end_of_label(number), points.get(number, 0) + GAP)
    return lefts, points, rights


def _centre(points: dict[int, int], lefts: Mapping[int, int], rights: Mapping[int, int]) -> None:
    """Move each point towards the middle of its bar, as far as the next point allows."""
    limit = max(rights.values())
    for number in sorted(points, reverse=True):
        points[number] = max(points[number], min((lefts[number] + rights[number]) // 2, limit))
        limit = points[number] - 2 * GAP


def _rows(bars: Sequence[Bar], lefts: Mapping[int, int], rights: Mapping[int, int]) -> dict[int, tuple[str, int]]:
    """Assign each bar to `(client, first free row)`. A client needs several rows if an operation timed out."""
    row_ends: defaultdict[tuple[str, int], int] = defaultdict(int)
    rows = {}
    for number in sorted(lefts, key=lefts.__getitem__):
        client_rows = ((bars[number].client, line) for line in range(len(bars)))
        rows[number] = next(row for row in client_rows if row_ends[row] < lefts[number])
        row_ends[rows[number]] = rights[number]
    return rows
