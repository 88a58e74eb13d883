"""Finds when each operation started and ended, in a file with one record per operation.

A record has two times (`start=5 end=9`), or a time and a duration:

    client=0 start_s=0.5 latency=80
    client=0 start_s=0.6 latency=70

1. `RULES` choose the fields by their names and values: `{"call": "start_s", "duration": "latency"}`.
2. `UNIT_RULES` choose a missing unit. In seconds, these operations would overlap. In microseconds, the client would
   almost always be idle. So `latency` is in milliseconds.

Both steps assume that a client runs one operation at a time. The first choice is applied, and the others are recorded
as alternatives. `candidate_meanings(field)` has a name's possible roles, and `normalize_name(field)[1]` its unit.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import cache, cached_property
from itertools import pairwise, product
from typing import Any, Final, NamedTuple

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled
from splitbrain.support.units import MILLISECOND

from ...field_mapping import field_option
from ..field_names import CONTEXT_FIELDS, IGNORABLE_FIELDS, STANDARD_NAMES, candidate_meanings, fields_suggesting, stem
from ..parsers.times import (
    duration_ns,
    is_missing_time,
    is_recent,
    is_since_1970,
    is_time,
    nanoseconds,
    resolution,
    unit_of,
)
from ..rows.table import Table, values_at
from ..vocabulary import UNITS, known_meaning, normalize_name, parts_of
from .builder import MappingBuilder
from .rounding import MIN_MEASURED_OPERATIONS
from .rules import Choices, first_result


class IntervalSearch:
    """Searches a table for time fields. This runs before the records are grouped into operations."""

    def __init__(self, builder: MappingBuilder, table: Table) -> None:
        self.builder = builder
        self.table = table
        self.columns = {field: table.column(field, table.raw) for field in table.raw if table.types[field] != {dict}}

    def missing_field_error(self, what: str, option: str, for_events: str = "") -> HistoryError:
        """Build the error for a required field that was not found."""
        # A transaction's steps were rewritten to `f`, `input` and `output`, which the user's file may not have.
        rewritten = ("f", "input", "output") if "txn" in self.columns.get("f", ()) else ()
        available = ", ".join(field for field in self.columns if field not in rewritten)
        advice = f"pass {spelled('fields', option)}" + (for_events and f", or for events {for_events}")
        why = f"cannot find a field for {what}: {advice} (available fields: {available or 'none'})"
        return HistoryError(why, self.table.source.path)

    def candidates(self, meaning: str, fits: Callable[[str], object]) -> list[str]:
        """Return the field that the user specified, or otherwise the free fields whose names and values fit."""
        if self.builder.is_user_specified(meaning):
            return self.builder.fields_for(meaning)[:1]
        return [field for field in fields_suggesting(meaning, self.builder.free(self.columns)) if fits(field)]

    def times(self, field: str, rows: Sequence[int]) -> list[Any]:
        """Return a field's times, with numbers unscaled and dates in nanoseconds.

        Return [] if it holds other values.
        """
        values = [None if is_missing_time(cell) else cell for cell in values_at(self.table.column(field), rows)]
        try:
            return [value if type(value) in (int, float, type(None)) else nanoseconds(value, 1) for value in values]
        except HistoryError:
            return []

    def find_interval(self, rows: Sequence[int], *, by_name: bool) -> bool:
        """Find two times, or a time and a duration, in each record. With `by_name`, the call needs a known name."""
        time_fields = _TimeFields(self, rows, by_name=by_name)
        if by_name and not time_fields.calls and not self.builder.fields_for("return"):
            return False
        choices = first_result(RULES, time_fields) or []
        self.builder.choose_fields("which fields hold the times", choices)
        if choices:
            self.infer_units(rows, time_fields.clients)
        return bool(choices)

    def _timings(self, fields: Iterable[str], rows: Sequence[int], clients: Sequence[Any]) -> list[tuple[Any, ...]]:
        """The client, the time and the duration of each operation that ended."""
        cells = zip(clients, *(values_at(self.table.column(field), rows) for field in fields), strict=True)
        return [timing for timing in cells if not any(map(is_missing_time, timing[1:]))]

    def is_sequential(self, fields: dict[str, str], rows: Sequence[int], clients: Sequence[Any]) -> bool:
        """Return whether no client has overlapping operations.

        `fields` names a call or return time, then a duration.
        """
        (role, time_field), (_, duration_field) = fields.items()
        timings = self._timings(fields.values(), rows, clients)
        unit = normalize_name(time_field)[1] or unit_of([time for _, time, _ in timings])
        units = {role: unit, "duration": normalize_name(duration_field)[1] or unit} | self.builder.units
        return (
            not timings
            or _mean_concurrency(timings, units, role, tolerance=0, slack=_rounding_slack_ns(timings, units, role))
            is not None
        )

    def infer_units(self, rows: Sequence[int], clients: Sequence[Any]) -> None:
        """Find the units of the times. Where a duration is added to a time, the verdict depends on them."""
        builder = self.builder
        fields = {
            meaning: builder.fields_for(meaning)[0]
            for meaning in ("time", "call", "return", "duration")
            if builder.fields_for(meaning)
        }
        stated = {meaning: builder.units.get(meaning) or normalize_name(field)[1] for meaning, field in fields.items()}
        time_roles = [meaning for meaning in fields if meaning != "duration"]
        stated_clock_unit = next(filter(None, map(stated.get, time_roles)), "")
        default_unit = stated_clock_unit or self._unit_by_size([fields[role] for role in time_roles])
        builder.units = {meaning: unit or default_unit for meaning, unit in stated.items()}
        if "duration" in fields and len(time_roles) == 1:
            self._ask_about_units(self._timings(fields.values(), rows, clients), time_roles[0], stated)

    def _unit_by_size(self, fields: Sequence[str]) -> str:
        """Guess the unit from the magnitude of the timestamps."""
        rows = zip(*map(self.table.column, fields), strict=True)
        times = [time for row in rows for time in row if time and not is_missing_time(time)]
        return unit_of(times, self.table.count_times(fields))

    def _ask_about_units(
        self, timings: Sequence[tuple[Any, ...]], time_role: str, stated_units: dict[str, str]
    ) -> None:
        """Choose the unit of the time or the duration if it is not stated, and ask about the plausible alternatives.

        `time_role` is `call` or `return`. `stated_units` maps it and `duration` to an explicit unit, or "".
        """
        if len(timings) <= 1:
            return
        builder = self.builder
        _, time, duration = timings[0]
        # Only one of the two units is varied. A duration such as "5ms" states its own.
        varied_role = time_role if stated_units["duration"] or isinstance(duration, str) else "duration"
        default_unit = builder.units[varied_role]
        if stated_units[varied_role] or (varied_role == time_role and is_since_1970(time, default_unit)):
            return

        loads = {
            unit: _mean_concurrency(timings, builder.units | {varied_role: unit}, time_role)
            for unit in (default_unit, *UNITS)
        }
        possible = {unit: load for unit, load in loads.items() if load is not None}
        facts = _Units(default_unit, possible, time if varied_role == time_role else None)
        likely = first_result(UNIT_RULES, facts) or [default_unit]
        likely += [unit for rule in FURTHER_UNIT_RULES for unit in rule(facts) if unit not in likely]

        name = builder.fields_for(varied_role)[0]
        builder.units[varied_role] = likely[0]
        builder.ask(f"the unit of `{name}`", {unit: field_option(varied_role, name, unit=unit) for unit in likely})


class _TimeFields:
    """The fields that may hold the times of these rows, by their names and their values."""

    def __init__(self, search: IntervalSearch, rows: Sequence[int], *, by_name: bool) -> None:
        self.search = search
        self.builder = search.builder
        self.rows = rows
        self.by_name = by_name
        self.values = cache(lambda field: values_at(search.table.column(field), rows))
        self.times = cache(lambda field: search.times(field, rows))
        client_fields = search.candidates(
            "client", lambda field: len({*self.values(field)}) > 1 or stem(field) in STANDARD_NAMES
        )
        self.clients = values_at(search.table.first_filled(client_fields[:1]), rows)
        self.calls = search.candidates("call", self.may_be_call)
        self.ends = search.candidates("return", lambda field: not self._holds_status_codes(field))

    @cached_property
    def sure_ends(self) -> list[str]:
        """The end fields that hold times and whose names are unambiguous."""
        ends = [field for field in self.ends if self.builder.is_user_specified("return") or _has_one_meaning(field)]
        return [field for field in ends if self.times(field) or any(map(is_time, self.values(field)))]

    @cached_property
    def clocks(self) -> list[str]:
        """The fields that hold times and whose names suggest no other meaning."""
        free = self.builder.free(self.search.columns)
        clocks = [
            f
            for f in free
            if candidate_meanings(f).keys() <= {"time", "call", "return"} and stem(f) not in IGNORABLE_FIELDS
        ]
        return [field for field in clocks if CONTEXT_FIELDS.isdisjoint(parts_of(field)) and self.times(field)]

    @cached_property
    def durations(self) -> list[str]:
        """The fields that are named like durations, or else those whose names only give a unit."""
        fields = fields_suggesting("duration", self.builder.free(self.search.columns))
        if not fields:
            fields = [field for field in self.clocks if normalize_name(field)[1] and not candidate_meanings(field)]
        assigned = self.builder.fields_for("duration")
        return assigned or [field for field in fields if any(map(is_time, self.values(field)))]

    def may_be_call(self, field: str) -> bool:
        """Return whether over 90% of the values are times. One suffices in a gapless `call` or `start` column."""
        is_sure = stem(field) in ("call", "start") and None not in self.values(field)
        return sum(map(is_time, self.values(field))) > (0 if is_sure else 0.9 * len(self.rows))

    def is_ordered(self, call: str, end: str) -> bool:
        """Whether no operation ends before its call, and some end after it."""
        both = self._time_pairs(call, end)
        return not any(a > b for a, b in both) and not all(a == b for a, b in both)

    def is_interval(self, call: str, end: str) -> bool:
        """Return whether the fields are ordered, use the same clock, and give no client overlapping operations."""
        if not self.is_ordered(call, end):
            return False
        both = self._time_pairs(call, end)
        # On one clock, the ranges of calls and ends overlap. At least half of the operations must have both.
        are_close = min(b for _, b in both) <= max(a for a, _ in both) and 2 * len(both) >= len(self.rows)
        return are_close and not overlap(self.clients, self.times(call), self.times(end))

    def intervals(self, calls: Iterable[str], ends: Iterable[str]) -> list[tuple[str, str]]:
        """The pairs of these fields that are intervals."""
        return [pair for pair in product(calls, ends) if self.is_interval(*pair)]

    def _time_pairs(self, call: str, end: str) -> list[tuple[Any, Any]]:
        # An end of 0 means that the operation never returned. `times` is empty for a field with other values.
        return [(a, b) for a, b in zip(self.times(call), self.times(end), strict=False) if a is not None and b]

    def _holds_status_codes(self, field: str) -> bool:
        distinct = {*self.values(field)} - {None}
        return len(distinct) < len(self.rows) / 2 and 200 in distinct and all(map(known_meaning, distinct))


def _named_call_and_return(fields: _TimeFields) -> Choices:
    """`start` and `end`. Other intervals are offered too, unless the call has a usual name or a monotonic clock."""
    if not fields.calls or not fields.sure_ends:
        return None
    call = fields.calls[0]
    pairs = [(call, fields.sure_ends[0])]
    if stem(call) not in STANDARD_NAMES and not re.search("mono|perf", stem(call)):
        pairs += [pair for pair in fields.intervals(fields.calls, fields.sure_ends) if pair != pairs[0]]
    if not any(fields.is_interval(*pair) or stem(pair[0]) in STANDARD_NAMES for pair in pairs):  # a name may mislead
        pairs += fields.intervals(filter(fields.may_be_call, fields.clocks), fields.sure_ends)
    return _as_choices(pairs)


def _ambiguous_return(fields: _TimeFields) -> Choices:
    """`sent` and `response`. The second field could also hold a result, so its values decide."""
    return _as_choices(fields.intervals(fields.calls, fields.ends)[:1])


def _unnamed_clocks(fields: _TimeFields) -> Choices:
    """`a` and `b`: any two clocks that form an interval. If a duration is recorded too, they must agree with it."""
    if fields.builder.fields_for("duration"):
        return None
    named_durations = fields_suggesting("duration", fields.durations)
    clocks = [field for field in fields.clocks if not (named_durations and "time" in candidate_meanings(field))]
    pairs = fields.intervals(fields.calls or filter(fields.may_be_call, clocks), fields.sure_ends or clocks)
    if named_durations:
        pairs = [
            (call, end)
            for call, end in pairs
            if _matches_durations(fields.times(call), fields.times(end), fields.values(named_durations[0]))
        ]
    return _as_choices(pairs)


def _merely_ordered(fields: _TimeFields) -> Choices:
    """`sent` and `response`, where a client has overlapping operations. A duration field takes precedence."""
    if fields.durations:
        return None
    pairs = [pair for pair in product(fields.calls, fields.ends) if fields.is_ordered(*pair)]
    return _as_choices(pairs[:1])


def _time_and_duration(fields: _TimeFields) -> Choices:
    """`timestamp` and `latency`. The time may be the call or the return."""
    stamps = fields_suggesting("time", fields.clocks)
    if not stamps and not fields.by_name:
        stamps = [field for field in fields.clocks if field not in fields.durations]
    min_distinct = 2 if len(fields.rows) > 1 else 1
    stamps = [field for field in stamps if fields.may_be_call(field) and len({*fields.values(field)}) >= min_distinct]

    returns = fields.sure_ends or [*filter(fields.may_be_call, fields.ends)]
    # An anchor is the recorded end of the interval, as (role, field). The duration gives the other end.
    anchors = [("call", field) for field in fields.calls[:1]] or [("return", field) for field in returns[:1]]
    if not anchors or not _has_one_meaning(anchors[0][1]):  # `request` may be a counter
        anchors += product(("call", "return"), stamps)

    choices = [
        {role: field, "duration": duration}
        for role, field in anchors
        for duration in fields.durations
        if duration != field
    ]
    sequential = [choice for choice in choices if fields.search.is_sequential(choice, fields.rows, fields.clients)]
    return sequential or choices or None


def _calls_only(fields: _TimeFields) -> Choices:
    """`call` and no `return`: a file in the format `paired` in which no operation has returned."""
    applies = fields.calls == ["call"] and fields.search.table.format == "paired" and len(fields.clocks) <= 1
    return [{"call": "call"}] if applies else None


RULES: Final = (
    _named_call_and_return,
    _ambiguous_return,
    _unnamed_clocks,
    _merely_ordered,
    _time_and_duration,
    _calls_only,
)
"""The conventions for recording times, most reliable first. The first rule that finds fields decides."""


def _as_choices(pairs: Iterable[tuple[str, str]]) -> Choices:
    return [{"call": call, "return": end} for call, end in pairs] or None


def _has_one_meaning(field: str) -> bool:
    return len(candidate_meanings(field)) == 1 or stem(field) in STANDARD_NAMES


class _Units(NamedTuple):
    """The units that a time or a duration may have."""

    usual: str
    """The unit that the size of the times suggests."""
    concurrency: dict[str, float]
    """For each possible unit, how many operations would be open on average."""
    first_time: Any
    """The first timestamp, or None if the duration's unit is the one being chosen."""


def _units_that_keep_clients_busy(units: _Units) -> list[str] | None:
    """`time=0.5 latency=80`: in milliseconds, clients work most of the time; in microseconds they would only wait."""
    # The cutoff lies between a busy client's load (about 1) and its load in a unit that is 1,000 times too small.
    busy = [unit for unit, load in units.concurrency.items() if load > 1 / 50]
    if units.usual in busy:
        return [units.usual]
    return [*busy, *{units.usual} & units.concurrency.keys()] if busy else None


def _any_possible_unit(units: _Units) -> list[str] | None:
    """`time=1000 latency=2`, with long pauses in any unit: all units are offered in which no client overlaps itself."""
    return [*units.concurrency] or None


UNIT_RULES: Final = (_units_that_keep_clients_busy, _any_possible_unit)


def _unit_of_a_recent_date(units: _Units) -> list[str]:
    """`time=1700000000000` may be a recent Unix time in some unit, regardless of the durations."""
    return [] if units.first_time is None else [unit for unit in units.concurrency if is_recent(units.first_time, unit)]


FURTHER_UNIT_RULES: Final = (_unit_of_a_recent_date,)


def overlap(clients: Iterable[Any], calls: Iterable[Any], ends: Iterable[Any]) -> float:
    """Return the fraction of a client's consecutive operations that overlap, over all clients."""
    by_client = defaultdict[Any, list[Any]](list)
    for client, call, end in zip(clients, calls, ends, strict=True):
        by_client[client] += [] if None in (client, call, end) else [(call, end)]
    overlaps = [
        later[0] < earlier[1] for intervals in by_client.values() for earlier, later in pairwise(sorted(intervals))
    ]
    return sum(overlaps) / max(len(overlaps), 1)


def _matches_durations(calls: Sequence[Any], ends: Sequence[Any], durations: Sequence[Any]) -> bool:
    """Return whether `end - call` is roughly proportional to the recorded duration, which may have any unit."""
    rows = [row for row in zip(calls, ends, durations, strict=True) if all(map(is_time, row))]
    ratios = sorted((end - call) / max(duration_ns(duration, 1000), 1) for call, end, duration in rows)
    outliers = len(ratios) // 10  # at each end
    return bool(ratios) and 0 < ratios[-1 - outliers] < 1.5 * ratios[outliers]  # The rest may differ by up to 50%.


def _rounding_slack_ns(timings: Sequence[Any], units: dict[str, str], time_role: str) -> int:
    """Return the summed resolutions of times and durations in nanoseconds, or 0 if they may be handwritten."""
    _, times, durations = zip(*timings, strict=True)
    if len(timings) < MIN_MEASURED_OPERATIONS and not is_since_1970(times[0], units[time_role]):
        return 0
    try:
        both = (times, units[time_role]), (durations, units["duration"])
        return sum(resolution(values, UNITS[unit], MILLISECOND) for values, unit in both)
    except HistoryError:
        return 0


def _mean_concurrency(
    timings: Sequence[Any], units: dict[str, str], time_role: str, tolerance: float = 1 / 2, slack: int = 0
) -> float | None:
    """Return the average number of pending operations under these units, or None if the units are implausible.

    `timings` has (client, time, duration), and `time_role` says whether that time is the `call` or the `return`. Each
    duration is first reduced by `slack` nanoseconds. The units are implausible if `overlap` exceeds `tolerance`, or if
    every duration is over 20 times the span of the timestamps.
    """
    try:
        durations = [max(duration_ns(duration, UNITS[units["duration"]]) - slack, 0) for _, _, duration in timings]
        timestamps = [nanoseconds(time, UNITS[units[time_role]]) for _, time, _ in timings]
    except HistoryError:
        return None
    calls = [
        time - duration if time_role == "return" else time for time, duration in zip(timestamps, durations, strict=True)
    ]
    # Count only the first half of each operation, so that rounding errors do not look like overlaps.
    ends = [call + duration // 2 for call, duration in zip(calls, durations, strict=True)]
    total_time = max(max(timestamps) - min(timestamps), 1)
    is_possible = (
        overlap((client for client, _, _ in timings), calls, ends) <= tolerance and min(durations) <= 20 * total_time
    )
    return sum(durations) / total_time if is_possible else None
