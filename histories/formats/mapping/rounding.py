"""Widens the intervals of operations to account for rounded timestamps.

Starts and ends with the same rounding need no change: their order is preserved, and equal times count as concurrent.
But an end computed from a start and a duration has the errors of both, and may precede the true end:

    true:      put 10.9 ──────── 12.7      get 12.2 ──── 13.0      concurrent
    recorded:  put at 10, took 1           get at 12, took 0       apparently sequential

The computed end is therefore moved outwards by both resolutions, but not past the client's next operation.
`sampled/rounding.py` does the same on columns, for large files.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND, SECOND

from ...field_mapping import FieldMapping
from ..parsers.times import is_missing_time, is_since_1970, resolution
from ..rows.table import Table, values_at
from ..vocabulary import UNITS
from .layout import Layout, layout_of

TIMES: Final = ("call", "return", "duration")

_SAMPLE_SIZE: Final = 1000
"""The number of timestamps sampled to find a field's resolution."""

_MIN_RESOLUTION_RATIO: Final = 100
"""Starts and ends are rounded differently if their resolutions differ by this factor. 1 and 1.5 are on one clock."""

_MAX_TIME_NS: Final = 2**63 - 1


class Rounding(Struct, frozen=True):
    """A rounding error that may change the order of events.

    Attributes:
        fields: The rounded fields.
        moved: The end of each interval that is uncertain: `call` or `return`.
        slack_ns: The maximum error.
        is_evident: Whether the times cannot be exact: a duration is 0, or extends past its client's next call.
        rests_on_zeros: Whether only trailing zeros suggest so large an error. Exact times may have them too.
    """

    fields: tuple[str, ...]
    moved: str
    slack_ns: int
    is_evident: bool
    rests_on_zeros: bool


def rounding_of(mapping: FieldMapping, table: Table, fields: Sequence[str]) -> Rounding | None:
    """The rounding of the times in these fields; None if it cannot change the order of events."""
    layout = layout_of(mapping, table)
    used = [meaning for meaning in TIMES if mapping.fields.get(meaning)][:2]
    if mapping.invocations or len(used) < 2:  # An event log has only one time field.
        return None
    is_instant = any(call == end for call, end in zip(layout.invoked, layout.completed, strict=True))
    is_crowded = _is_crowded(clients_of(mapping, table), layout)
    cells = {meaning: _sample(table, mapping.fields[meaning], layout.invocation_rows) for meaning in used}
    return rounding_of_samples(mapping, cells, fields, is_instant=is_instant, is_crowded=is_crowded)


def rounding_of_samples(
    mapping: FieldMapping,
    cells: Mapping[str, Sequence[Any]],
    fields: Sequence[str],
    *,
    is_instant: bool,
    is_crowded: bool,
) -> Rounding | None:
    """Like `rounding_of`, but from samples. `cells` maps two of the `TIMES`, in that order, to recorded values.

    Only `fields` may be rounded. Two signs suggest coarse rounding: some operation took no time (`is_instant`), and
    some client began an operation before it was free (`is_crowded`).
    """
    roles = [*cells]
    is_wall_clock = any(is_since_1970(time, mapping.units.get(roles[0], "ns")) for time in cells[roles[0]][:1])

    # 1. Find each field's resolution.
    resolutions = {}
    coarse_by_zeros = set()
    for meaning in roles:
        # Trailing zeros indicate rounding in 1767607200010000000, but 1000, 2000 and 3000 may just be handwritten.
        is_coarse = is_instant if meaning == "duration" else is_crowded
        default_limit_ns = MILLISECOND if is_wall_clock else 1
        limit_ns = SECOND if is_coarse else default_limit_ns  # the coarsest resolution that trailing zeros may imply
        unit_ns = UNITS[mapping.units.get(meaning, "ns")]
        resolution_ns = resolution(cells[meaning], unit_ns, limit_ns)
        exceeds_default = is_coarse and resolution_ns > default_limit_ns
        if exceeds_default and resolution_ns > resolution(cells[meaning], unit_ns, default_limit_ns):
            coarse_by_zeros.add(meaning)
        resolutions[meaning] = resolution_ns if mapping.fields[meaning][0] in fields else 0

    # 2. Choose the end to move: the one that is computed from a duration, or else the much coarser one.
    if "duration" in roles:
        moved = "return" if "call" in roles else "call"
        rounded = roles
    else:
        moved = max(resolutions, key=resolutions.__getitem__)
        # A truncated end time is too early, so a smaller ratio already matters.
        min_ratio = 10 if is_wall_clock and moved == "return" else _MIN_RESOLUTION_RATIO
        rounded = [moved] if resolutions[moved] >= min_ratio * max(min(resolutions.values()), 1) else []

    # 3. Add up the errors. One nanosecond less is enough, because equal times count as concurrent.
    slack = sum(resolutions[meaning] for meaning in rounded) - 1
    names = tuple(mapping.fields[meaning][0] for meaning in rounded if resolutions[meaning])
    is_evident = "duration" in roles and (is_instant or is_crowded)
    rests_on_zeros = not coarse_by_zeros.isdisjoint(rounded)
    return Rounding(names, moved, slack, is_evident, rests_on_zeros) if slack > 0 else None


def widened_layout(mapping: FieldMapping, table: Table) -> Layout:
    """Return the layout, widened for the mapping's `rounded` fields. Raises `HistoryError`."""
    layout = layout_of(mapping, table)
    fields = mapping.fields.get("rounded")
    if not fields:
        return layout

    def compute() -> Layout:
        rounding = rounding_of(mapping, table, fields)
        return layout if rounding is None else widened(layout, clients_of(mapping, table), rounding)

    return table.cached(
        ["rounded", *map(mapping.fields.get, ("rounded", "client", "f", *TIMES)), mapping.units], compute
    )


def widened(layout: Layout, clients: Sequence[Any], rounding: Rounding) -> Layout:
    """Return the layout with intervals that are guaranteed to contain the true ones."""
    if rounding.moved == "return":
        return replace(layout, completed=_delayed_ends(clients, layout.invoked, layout.completed, rounding.slack_ns))
    calls = _delayed_ends(clients[::-1], _mirrored(layout.completed), _mirrored(layout.invoked), rounding.slack_ns)
    return replace(layout, invoked=_mirrored(calls))


def clients_of(mapping: FieldMapping, table: Table) -> list[Any]:
    """The client of each operation, or None."""
    return values_at(table.joined(mapping.fields.get("client", ())), layout_of(mapping, table).invocation_rows)


def evenly_spaced(rows: Sequence[int]) -> Sequence[int]:
    """Return an evenly spaced sample of the rows."""
    return rows[:: len(rows) // _SAMPLE_SIZE + 1]


def _delayed_ends(clients: Sequence[Any], calls: Sequence[Any], ends: Sequence[Any], slack: int) -> list[Any]:
    """Delay each end by `slack` ns. If rounding explains all of a client's overlaps, cap its ends at its next calls."""
    new_ends: list[Any] = [None if end is None else min(end + slack, _MAX_TIME_NS) for end in ends]
    for indices in _by_client(clients, calls):
        by_call_time = sorted(indices, key=calls.__getitem__)
        pairs = [(first, second) for first, second in pairwise(by_call_time) if ends[first] is not None]
        if all(ends[first] - slack <= calls[second] for first, second in pairs):
            are_lines_in_order = by_call_time == indices  # Otherwise, line order cannot break ties.
            for first, second in pairs:
                if are_lines_in_order or calls[first] < calls[second]:
                    new_ends[first] = min(new_ends[first], calls[second])
    return new_ends


def _mirrored(times: Sequence[int | None]) -> list[Any]:
    """The times as if time ran backwards, so that calls and returns change their roles."""
    return [None if time is None else -time for time in reversed(times)]


def _by_client(clients: Sequence[Any], calls: Sequence[int | None]) -> list[list[int]]:
    indices = defaultdict(list)
    for index, (client, call) in enumerate(zip(clients, calls, strict=True)):
        if client is not None and call is not None:
            indices[client].append(index)
    return [*indices.values()]


def _is_crowded(clients: Sequence[Any], layout: Layout) -> bool:
    """Whether some client began an operation before its last one had ended, or at the same time as that one."""
    calls, ends = layout.invoked, layout.completed
    pairs = (pair for own in _by_client(clients, calls) for pair in pairwise(sorted(own, key=calls.__getitem__)))
    return any(calls[second] < max(ends[first] or 0, calls[first] + 1) for first, second in pairs)


def _sample(table: Table, fields: Sequence[str], rows: Sequence[int]) -> list[Any]:
    """Some of the times in these rows, from the whole file."""
    cells = values_at(table.first_filled(fields), evenly_spaced(rows))
    return [time for time in cells if not is_missing_time(time)]
