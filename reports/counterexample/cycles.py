"""Draws a dependency cycle of transactions as a small static SVG graph."""

from collections.abc import Iterator, Sequence
from html import escape
from math import cos, hypot, pi, sin
from typing import Final

from splitbrain.checkers.verdict import Dependency, Evidence

from ..formatting.text import sanitize_text

WIDTH: Final = 640
HEIGHT: Final = 300
RADIUS: Final = 20
"""The size of the graph and of a node, in pixels."""
RED: Final = "var(--bad, #c62828)"

EDGE_MEANINGS: Final = {
    "ww": "the next transaction wrote after this one",
    "wr": "the next transaction read this one's write",
    "rw": "this transaction's read missed the value that the next one wrote",
    "process": "one client ran both, in this order",
    "realtime": "this transaction ended before the next one began",
}
"""The meaning of each kind of edge."""
LINE_HEIGHT: Final = 16

Point = tuple[float, float]


def cycle_svg(evidence: Evidence) -> str:
    """Return the counterexample's cycle as an `<svg>` element, or "" if it has no cycle.

    The element needs no style sheet. Text inherits the page's colour, and lines use the CSS variable `--bad`.
    """
    if not evidence.cycle:
        return ""
    names = {op.index: f"T{number}" for number, op in enumerate(evidence.operations, 1)}
    cycle_indices = [edge.before for edge in evidence.cycle]  # An edge's ends are operation indexes.
    positions = dict(zip(cycle_indices, _node_positions(len(cycle_indices)), strict=True))
    height = HEIGHT if len(cycle_indices) > 2 else HEIGHT // 2
    parts = [part for edge in evidence.cycle for part in _arrow(edge, positions, height)]
    parts += [part for index in cycle_indices for part in _node(names[index], positions[index], height)]
    for kind in sorted(EDGE_MEANINGS.keys() & {edge.kind for edge in evidence.cycle}):
        height += LINE_HEIGHT
        attributes = f'text-anchor="middle" x="{WIDTH // 2}" y="{height - 4}"'
        parts.append(f'<text {attributes} font-size="12" opacity=".75">{kind}: {EDGE_MEANINGS[kind]}</text>')
    description = "; ".join(
        f"{names[edge.before]} before {names[edge.after]} ({edge.kind} {edge.why})" for edge in evidence.cycle
    )
    return (
        f'<svg class="cycle" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" role="img" '
        'font-size="13" fill="currentColor" '
        f'aria-label="{escape(sanitize_text(description, 400))}">{"".join(parts)}</svg>'
    )


def _node_positions(count: int) -> Sequence[Point]:
    """Return the node positions, clockwise from the left, as fractions of the width and the height."""
    angles = [pi + 2 * pi * number / count for number in range(count)]
    return [(0.5 + 0.28 * cos(angle), 0.5 + 0.38 * sin(angle)) for angle in angles]  # An ellipse around the centre.


def _node(name: str, position: Point, height: int) -> Iterator[str]:
    x, y = position[0] * WIDTH, position[1] * height
    yield f'<circle cx="{x:.0f}" cy="{y:.0f}" r="{RADIUS}" stroke="{RED}" fill="{RED}" fill-opacity=".1"/>'
    yield f'<text text-anchor="middle" font-weight="600" dy=".35em" x="{x:.0f}" y="{y:.0f}">{name}</text>'


def _arrow(edge: Dependency, positions: dict[int, Point], height: int) -> Iterator[str]:
    """Yield the SVG elements of an arrow that bends outwards, labelled with its reason."""
    (ax, ay), (bx, by) = ((x * WIDTH, y * height) for x, y in (positions[edge.before], positions[edge.after]))
    dx, dy = bx - ax, by - ay
    length = hypot(dx, dy)
    outward_x, outward_y = dy / length, -dx / length  # The unit vector that points out of the cycle.

    # A quadratic Bézier curve between the rims of nodes a and b, with the control point m.
    bend = length * (0.3 if len(positions) == 2 else 0.16)
    mx = (ax + bx) / 2 + outward_x * bend
    my = (ay + by) / 2 + outward_y * bend
    start_x, start_y = _towards((ax, ay), (mx, my), RADIUS + 2)
    end_x, end_y = _towards((bx, by), (mx, my), RADIUS + 4)
    curve = f"M{start_x:.1f} {start_y:.1f}Q{mx:.1f} {my:.1f} {end_x:.1f} {end_y:.1f}"
    yield f'<path d="{curve}" fill="none" stroke="{RED}"/>'
    yield f'<polygon points="{_arrowhead((mx, my), (end_x, end_y))}" fill="{RED}"/>'

    # The label is just outside the middle of the curve.
    label_x = (ax + bx) / 4 + mx / 2 + outward_x * 8
    label_y = (ay + by) / 4 + my / 2 + outward_y * 12
    side_anchor = "start" if outward_x > 0 else "end"
    anchor = "middle" if abs(outward_x) < 0.1 else side_anchor
    kind = f'<tspan font-weight="700" fill="{RED}">{escape(edge.kind)}</tspan> ' if edge.kind else ""
    reason = escape(sanitize_text(edge.why, 40))
    yield f'<text text-anchor="{anchor}" dy=".35em" x="{label_x:.0f}" y="{label_y:.0f}">{kind}{reason}</text>'


def _towards(begin: Point, end: Point, distance: float) -> Point:
    length = hypot(end[0] - begin[0], end[1] - begin[1]) or 1
    return begin[0] + (end[0] - begin[0]) * distance / length, begin[1] + (end[1] - begin[1]) * distance / length


def _arrowhead(begin: Point, end: Point) -> str:
    """Return the corners of an arrowhead as SVG polygon points."""
    length = hypot(end[0] - begin[0], end[1] - begin[1]) or 1
    ux, uy = (end[0] - begin[0]) / length, (end[1] - begin[1]) / length
    # The tip, and two corners that are 9 pixels behind it and 4 to each side.
    corners = [end, *((end[0] - 9 * ux + side * uy, end[1] - 9 * uy - side * ux) for side in (4, -4))]
    return " ".join(f"{x:.1f},{y:.1f}" for x, y in corners)
