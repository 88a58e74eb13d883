"""Infers when whole operations began and ended, and the units of times."""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from itertools import pairwise, product
from typing import Any

from splitbrain.errors import HistoryError

from ...reading import field_option
from ..field_names import CIRCUMSTANCES, HARMLESS, OFFICIAL, named, stem, suggested
from ..notations.times import is_recent, is_since_1970, is_time, nanoseconds, never_came, span, unit_of
from ..rows.table import Table, picked
from ..vocabulary import UNITS, known_meaning, normal, parts_of
from .draft import Draft


class Intervals:
    """The search for the times of records, before it is known which of them belong to an operation."""

    def __init__(self, draft: Draft, table: Table) -> None:
        self.draft, self.table = draft, table
        self.columns = {field: table.column(field, table.raw) for field in table.raw if table.types[field] != {dict}}

    def missing(self, what: str, option: str) -> HistoryError:
        """The error for a file in which no field has a needed meaning."""
        why = f"no field says {what}: say which, as in --fields {option} (there are {', '.join(self.columns)})"
        return HistoryError(why, self.table.source.path)

    def candidates(self, meaning: str, fits: Callable[[str], object]) -> list[str]:
        """The field that the user gave; else those that fit by name and values."""
        is_given, free = self.draft.is_given(meaning), self.draft.free(self.columns)
        return self.draft.having(meaning)[:1] if is_given else [*filter(fits, named(meaning, free))]

    def times(self, field: str, rows: Sequence[int]) -> list[Any]:
        """The times in a field, in their own unit; none if it holds something else."""
        values = [None if never_came(each) else each for each in picked(self.table.column(field), rows)]
        try:
            return [each if type(each) in (int, float, type(None)) else nanoseconds(each, 1) for each in values]
        except HistoryError:
            return []

    def interval(self, rows: Sequence[int], *, by_name: bool) -> bool:
        """Find two times, or a time and a duration, in each record. With `by_name`, the call needs a known name."""
        draft, free = self.draft, self.draft.free(self.columns)
        values, times = cache(lambda f: picked(self.table.column(f), rows)), cache(lambda f: self.times(f, rows))
        varied = self.candidates("client", lambda field: len({*values(field)}) > 1 or stem(field) in OFFICIAL)
        clients = picked(self.table.first(varied[:1]), rows)

        def begins(field: str) -> bool:
            is_sure = stem(field) in ("call", "start") and None not in values(field)
            return sum(map(is_time, values(field))) > (0 if is_sure else 0.9 * len(rows))

        def follows(call: str, end: str, *, strictly: bool = True) -> bool:
            both = [(a, b) for a, b in zip(times(call), times(end), strict=False) if a is not None and b]
            if any(a > b for a, b in both) or all(a == b for a, b in both):
                return False
            are_close = min(b for _, b in both) <= max(a for a, _ in both) and 2 * len(both) >= len(rows)
            return not strictly or (are_close and not overlap(clients, times(call), times(end)))

        def are_codes(field: str) -> bool:
            said = {*values(field)} - {None}
            return len(said) < len(rows) / 2 and 200 in said and all(map(known_meaning, said))

        calls, ends = self.candidates("call", begins), self.candidates("return", lambda each: not are_codes(each))
        if by_name and not calls and not draft.having("return"):
            return False
        clocks = [f for f in free if suggested(f).keys() <= {"time", "call", "return"} and stem(f) not in HARMLESS]
        clocks = [each for each in clocks if CIRCUMSTANCES.isdisjoint(parts_of(each)) and times(each)]
        durations = named("duration", free) or [each for each in clocks if normal(each)[1] and not suggested(each)]
        durations = draft.having("duration") or [each for each in durations if any(map(is_time, values(each)))]
        sure = [f for f in ends if draft.is_given("return") or len(suggested(f)) == 1 or stem(f) in OFFICIAL]
        sure = [each for each in sure if times(each) or any(map(is_time, values(each)))]
        pairs = [*product(calls, sure)][:1]
        if pairs and stem(calls[0]) not in OFFICIAL and not re.search("mono|perf", stem(calls[0])):  # the best clocks
            pairs += [each for each in product(calls, sure) if each != pairs[0] and follows(*each)]
        if pairs and not any(follows(*each) or stem(each[0]) in OFFICIAL for each in pairs):  # a name may mislead
            pairs += [each for each in product(filter(begins, clocks), sure) if follows(*each)]
        pairs = pairs or [each for each in product(calls, ends) if follows(*each)][:1]
        if not pairs and not draft.having("duration"):
            known = named("duration", durations)
            others = [each for each in clocks if not (known and "time" in suggested(each))]
            pairs = [each for each in product(calls or filter(begins, others), sure or others) if follows(*each)]
            pairs = [(a, b) for a, b in pairs if not known or _measure(times(a), times(b), values(known[0]))]
        pairs = pairs or [each for each in product(calls, ends) if follows(*each, strictly=False) and not durations][:1]
        choices = [{"call": call, "return": end} for call, end in pairs]
        if not choices:
            stamps = named("time", clocks) or ([] if by_name else [f for f in clocks if f not in durations])
            stamps = [each for each in stamps if begins(each) and len({*values(each)}) > (len(rows) > 1)]
            returns = sure or [*filter(begins, ends)]
            anchors = [("call", each) for each in calls[:1]] or [("return", each) for each in returns[:1]]
            is_clear = anchors and (len(suggested(anchors[0][1])) == 1 or stem(anchors[0][1]) in OFFICIAL)
            anchors += [] if is_clear else product(("call", "return"), stamps)  # `request` may be a counter
            choices = [{end: field, "duration": took} for end, field in anchors for took in durations if took != field]
            choices = [each for each in choices if self._is_sequential(each, rows, clients)] or choices
        if not choices and calls == ["call"] and self.table.format == "paired" and not clocks[1:]:
            choices = [{"call": "call"}]
        draft.choose("which fields hold the times", choices)
        if choices:
            self.units(rows, clients)
        return bool(choices)

    def _timed(self, fields: Iterable[str], rows: Sequence[int], clients: Sequence[Any]) -> list[tuple[Any, ...]]:
        """The client, the time and the duration of each operation that ended."""
        cells = zip(clients, *(picked(self.table.column(each), rows) for each in fields), strict=True)
        return [each for each in cells if not any(map(never_came, each[1:]))]

    def _is_sequential(self, fields: dict[str, str], rows: Sequence[int], clients: Sequence[Any]) -> bool:
        """Whether clients do one thing at a time, if a time is the call or the return."""
        ((clock, stamp), (_, took)), timed = fields.items(), self._timed(fields.values(), rows, clients)
        unit = normal(stamp)[1] or unit_of([each[1] for each in timed])
        units = {clock: unit, "duration": normal(took)[1] or unit} | self.draft.units
        return not timed or _load(timed, units, clock, tolerance=0) is not None

    def units(self, rows: Sequence[int], clients: Sequence[Any]) -> None:
        """Find the units of the times. Where a duration is added to a time, the verdict depends on them."""
        draft = self.draft
        fields = {each: draft.having(each)[0] for each in ("time", "call", "return", "duration") if draft.having(each)}
        stated = {meaning: draft.units.get(meaning) or normal(field)[1] for meaning, field in fields.items()}
        clocks = [meaning for meaning in fields if meaning != "duration"]
        columns = zip(*(self.table.column(fields[meaning]) for meaning in clocks), strict=True)
        moments = [time for row in columns for time in row if time and not never_came(time)]
        usual = next(filter(None, map(stated.get, clocks)), "") or unit_of(moments)
        draft.units = {meaning: unit or usual for meaning, unit in stated.items()}
        timed = self._timed(fields.values(), rows, clients) if "duration" in fields and len(clocks) == 1 else []
        if len(timed) <= 1:
            return
        (clock,), (_, time, took) = clocks, timed[0]
        doubtful = clock if stated["duration"] or isinstance(took, str) else "duration"
        if stated[doubtful] or (doubtful == clock and is_since_1970(time, usual)):
            return
        load = {unit: _load(timed, draft.units | {doubtful: unit}, clock) for unit in (usual, *UNITS)}
        possible = [unit for unit, share in load.items() if share is not None]
        busy = [unit for unit in possible if (load[unit] or 0) > 1 / 50]
        likely = [usual] if usual in busy else [*busy, *{usual} & {*possible}] if busy else possible or [usual]
        likely += [unit for unit in possible if unit not in likely and doubtful == clock and is_recent(time, unit)]
        name, draft.units[doubtful] = fields[doubtful], likely[0]
        draft.ask(f"the unit of `{name}`", {unit: field_option(doubtful, name, unit=unit) for unit in likely})


def overlap(clients: Iterable[Any], calls: Iterable[Any], ends: Iterable[Any]) -> float:
    """The share of operations that begin before the previous one of their client has ended."""
    own = defaultdict[Any, list[Any]](list)
    for client, call, end in zip(clients, calls, ends, strict=True):
        own[client] += [] if None in (client, call, end) else [(call, end)]
    found = [later[0] < earlier[1] for each in own.values() for earlier, later in pairwise(sorted(each))]
    return sum(found) / max(len(found), 1)


def _measure(calls: Sequence[Any], ends: Sequence[Any], durations: Sequence[Any]) -> bool:
    """Whether two fields differ by the recorded durations, in any unit. Else they are no times of the operations."""
    rows = [row for row in zip(calls, ends, durations, strict=True) if all(map(is_time, row))]
    ratios = sorted((end - call) / max(span(took, 1000), 1) for call, end, took in rows)
    return bool(ratios) and 0 < ratios[-1 - len(ratios) // 10] < 1.5 * ratios[len(ratios) // 10]


def _load(timed: Sequence[Any], units: dict[str, str], clock: str, tolerance: float = 1 / 2) -> float | None:
    """How many operations are open on average with these units; None if clients cannot have worked like this."""
    try:
        durations = [span(took, UNITS[units["duration"]]) for _, _, took in timed]
        moments = [nanoseconds(time, UNITS[units[clock]]) for _, time, _ in timed]
    except HistoryError:
        return None
    calls = [time - took * (clock == "return") for time, took in zip(moments, durations, strict=True)]
    ends = [call + took // 2 for call, took in zip(calls, durations, strict=True)]  # half, because of rounding
    whole = max(max(moments) - min(moments), 1)
    is_possible = overlap((each[0] for each in timed), calls, ends) <= tolerance and min(durations) <= 20 * whole
    return sum(durations) / whole if is_possible else None
