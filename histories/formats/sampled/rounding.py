"""Detects rounded times in a large file, and widens its intervals, working on whole columns.

The results equal those of `inference/rounding.py` and `mapping/rounding.py`, which explain the rules. An *index*
numbers an operation in the timeline. In NumPy's notation, `take_rows(a, rows)` is `a[rows]`, and `scatter(a, rows, b)`
is `a[rows] = b`.
"""

from array import array
from collections.abc import Sequence, Set
from functools import cached_property
from itertools import accumulate
from operator import ne

from msgspec.structs import replace

from splitbrain.support.threads import reader_threads

from ...column_functions import (
    EQUAL,
    GREATER,
    LESS,
    compare_columns,
    distinct,
    filter_rows,
    group_equal_rows,
    rows_by_time,
    rows_with,
    scatter,
    sort_into_groups,
    take_rows,
    time_differences,
)
from ...columns import NO_TIME
from ...field_mapping import FieldMapping
from ..inference.builder import MappingBuilder
from ..inference.rounding import assume_rounding
from ..mapping.rounding import TIMES, Rounding, evenly_spaced, rounding_of_samples
from ..parsers.times import is_missing_time
from ..rows.table import Table
from .assembly import clients_of
from .excerpt import Excerpt, records_of
from .scan import NeedsGeneralReaderError, require, row_numbers
from .timeline import Timeline, negated, require_moderate_times
lazy from ..._native import _reader


def with_inferred_rounding(builder: MappingBuilder, excerpt: Excerpt, timeline: Timeline) -> Timeline:
    """Assign the meaning `rounded` as `infer_rounding` does, and return the timeline with the widened intervals."""
    mapping = builder.build()
    if mapping.invocations:  # An event log has only one time field.
        return timeline
    intervals = _Intervals(mapping, excerpt, timeline)
    if builder.is_user_specified("rounded"):
        rounding = intervals.rounding(builder.fields_for("rounded"))
        return timeline if rounding is None else intervals.widened(rounding)

    rounding = intervals.rounding(builder.fields_for(*TIMES))
    if rounding is None:
        return timeline
    widened = intervals.widened(rounding)
    if intervals.event_order(widened) == intervals.event_order(timeline):
        return timeline
    require(intervals.rounding(rounding.fields) == rounding, "another rounding for only the rounded fields")
    assume_rounding(builder, rounding, len(timeline.invoked))
    return widened


class _Intervals:
    """The recorded intervals of all operations. Most files are not rounded, so columns are computed on demand."""

    def __init__(self, mapping: FieldMapping, excerpt: Excerpt, timeline: Timeline) -> None:
        self._mapping = mapping
        self._scan = scan = excerpt.scan
        self._timeline = timeline
        source = scan.excerpt(excerpt.source.path, evenly_spaced(timeline.invocations))
        table = Table(source, records_of(source, scan))
        fields = {meaning: mapping.fields[meaning] for meaning in TIMES if mapping.fields.get(meaning)}
        require(all(name in table.raw for (name,) in fields.values()), "hardly any operation ends")
        self._samples = {
            meaning: [time for time in table.first_filled(names) if not is_missing_time(time)]
            for meaning, names in fields.items()
        }

    def rounding(self, fields: Sequence[str]) -> Rounding | None:
        """Mirrors `rounding_of`."""
        timeline = self._timeline
        is_instant = "duration" in self._samples and EQUAL in compare_columns(timeline.invoked, timeline.completed)
        if_sparse, if_crowded = (
            rounding_of_samples(self._mapping, self._samples, fields, is_instant=is_instant, is_crowded=is_crowded)
            for is_crowded in (False, True)
        )
        return if_crowded if if_crowded != if_sparse and self._is_crowded else if_sparse

    def widened(self, rounding: Rounding) -> Timeline:
        """Mirrors `widened`."""
        timeline, ended = self._timeline, self._ended
        require_moderate_times(timeline.invoked, take_rows(timeline.completed, ended), array("q", [rounding.slack_ns]))
        if rounding.moved == "return":
            ends = _delayed_ends(self._sessions, timeline.invoked, timeline.completed, rounding.slack_ns)
            return replace(timeline, completed=ends)

        # Let time run backwards, so that calls and returns change their roles. Without an end, a call is never capped.
        calls, ends = (negated(take_rows(times, ended[::-1])) for times in (timeline.completed, timeline.invoked))
        sessions = _Sessions(take_rows(self._sessions.clients, ended[::-1]), calls)
        invoked = _shifted(timeline.invoked, -rounding.slack_ns)
        scatter(invoked, ended[::-1], negated(_delayed_ends(sessions, calls, ends, rounding.slack_ns)))
        return replace(timeline, invoked=invoked)

    def event_order(self, timeline: Timeline) -> list[array[int]]:
        """Mirrors `_order`: number the groups of adjacent calls or returns, and return the group of each event."""
        size = len(timeline.invoked)
        zeros = array("B", [0]) * size  # The outcome is `ok`, so that every end is an event. Processes do not matter.
        keeps_process = array("B", [1]) * size
        threads = reader_threads(len(self._scan.data))
        ordered = _reader.order_operations(
            self._clients, timeline.invoked, timeline.completed, row_numbers(size), zeros, keeps_process, threads
        )
        if ordered is None:
            raise NeedsGeneralReaderError("a huge client number")
        call_order, _, calls, returns = ordered[0]
        call_rank = row_numbers(size)
        scatter(call_rank, call_order, row_numbers(size))
        returns = take_rows(returns, take_rows(call_rank, self._ended))

        is_return = array("B", [False]) * (size + len(returns))  # by position in the event order
        scatter(is_return, returns, True)
        groups = array("i", accumulate(map(ne, is_return, is_return[1:], strict=False), initial=0))
        return [take_rows(groups, take_rows(calls, call_rank)), take_rows(groups, returns)]

    @cached_property
    def _ended(self) -> array[int]:
        """The operations that have an end. NO_TIME precedes any start."""
        return _rows_where(self._timeline.completed, {EQUAL, GREATER}, self._timeline.invoked)

    @cached_property
    def _clients(self) -> array[int]:
        return clients_of(self._scan, self._timeline, self._mapping.fields.get("client", ()))[0]

    @cached_property
    def _sessions(self) -> _Sessions:
        halves = array("i", self._clients.tobytes())  # `group_equal_rows` takes 32-bit numbers.
        return _Sessions(group_equal_rows(halves[::2], halves[1::2])[0], self._timeline.invoked)

    @cached_property
    def _is_crowded(self) -> bool:
        """Mirrors `_is_crowded`, for which a missing end is 0."""
        invoked, completed = self._timeline.invoked, self._timeline.completed[:]
        scatter(completed, _rows_where(completed, {LESS}, invoked), 0)
        earlier, later = self._sessions.earlier, self._sessions.later
        next_calls = take_rows(invoked, later)
        is_simultaneous = EQUAL in compare_columns(next_calls, take_rows(invoked, earlier))
        return is_simultaneous or LESS in compare_columns(next_calls, take_rows(completed, earlier))


class _Sessions:
    """Each client's operations in the order of their calls. The operation `later[n]` directly follows `earlier[n]`."""

    def __init__(self, clients: array[int], calls: array[int]) -> None:
        """`clients` numbers the client of each operation, from 0."""
        self.clients = clients
        by_call = rows_by_time(calls)
        by_client, _ = sort_into_groups(take_rows(clients, by_call), max(distinct(clients), default=0) + 1)
        indices = take_rows(by_call, by_client)
        sorted_clients = take_rows(clients, indices)
        pairs = _rows_where(sorted_clients[:-1], {EQUAL}, sorted_clients[1:])
        self.earlier = take_rows(indices[:-1], pairs)
        self.later = take_rows(indices[1:], pairs)


def _delayed_ends(sessions: _Sessions, calls: array[int], ends: array[int], slack: int) -> array[int]:
    """Delay each end by `slack` ns. If rounding explains all of a client's overlaps, cap its ends at its next calls."""
    new_ends = _shifted(ends, slack)
    scatter(new_ends, _rows_where(ends, {LESS}, calls), NO_TIME)

    # These columns have an entry for each pair of consecutive operations. A missing end neither overlaps nor is capped.
    earlier, later = sessions.earlier, sessions.later
    clients = take_rows(sessions.clients, earlier)
    next_calls = take_rows(calls, later)
    overlaps = _rows_where(take_rows(ends, earlier), {GREATER}, _shifted(next_calls, slack))
    concurrent_clients = distinct(take_rows(clients, overlaps))
    unordered_clients = distinct(take_rows(clients, _rows_where(earlier, {GREATER}, later)))

    is_capped = array("B", [True]) * len(earlier)
    scatter(is_capped, rows_with(clients, concurrent_clients), False)
    # Line order breaks ties only if all of the client's lines are in order.
    ties = _rows_where(take_rows(calls, earlier), {EQUAL}, next_calls)
    scatter(is_capped, filter_rows(ties, clients, unordered_clients), False)
    capped = filter_rows(_rows_where(take_rows(new_ends, earlier), {GREATER}, next_calls), is_capped, {True})
    scatter(new_ends, take_rows(earlier, capped), take_rows(next_calls, capped))
    return new_ends


def _rows_where(left: array[int], results: Set[int], right: array[int]) -> array[int]:
    """Return the rows in which comparing two columns has one of these results, such as LESS."""
    return rows_with(compare_columns(left, right), results)


def _shifted(times: array[int], offset: int) -> array[int]:
    return time_differences(times, array("q", [-offset]) * len(times))
