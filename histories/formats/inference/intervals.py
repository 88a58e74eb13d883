"""Infers when whole operations began and ended, and the units of times."""

import re
from collections.abc import Sequence
from itertools import product
from typing import Any

from ....errors import HistoryError
from ...reading import field_option
from ..notations.times import is_recent, is_since_1970, is_time, nanoseconds, never_came, span, unit_of
from ..rows.table import picked
from ..vocabulary import UNITS, known_meaning, normal
from .candidates import Candidates, named, overlap
from .field_names import HARMLESS, OFFICIAL, stem, suggested


class Intervals(Candidates):
    """The search for the times of records."""

    def interval(self, rows: Sequence[int], *, by_name: bool) -> bool:
        """Find two times, or a time and a duration, in each record. With `by_name`, the call needs a known name."""
        draft = self.draft
        values = {
            field: picked(self.table.column(field), rows) for field in (*self.columns, *draft.having("call", "return"))
        }
        times = {field: self.times(field, rows) for field in values}
        varied = self.candidates("client", lambda field: len({*values[field]}) > 1 or stem(field) in OFFICIAL)
        clients = picked(self.table.first(varied[:1]), rows)

        def is_certain(field: str) -> bool:
            return suggested(field).keys() == {"return"} or stem(field) in OFFICIAL

        def begins(field: str) -> bool:
            found = sum(map(is_time, values[field]))
            return found > (0 if stem(field) in ("call", "start") and None not in values[field] else 0.9 * len(rows))

        def follows(call: str, end: str, *, strictly: bool = True) -> bool:
            both = [(a, b) for a, b in zip(times[call], times[end], strict=False) if a is not None and b]
            if not both or any(a > b for a, b in both) or all(a == b for a, b in both):
                return False
            are_close = min(b for _, b in both) <= max(a for a, _ in both) and 2 * len(both) >= len(rows)
            return not strictly or (are_close and not overlap(clients, times[call], times[end]))

        def is_clock(field: str) -> bool:
            is_other = not suggested(field).keys() <= {"time", "call", "return"} or stem(field) in HARMLESS
            return bool(times[field]) and not is_other

        def lasts(field: str) -> bool:
            is_named = "duration" in suggested(field) or (normal(field)[1] and is_clock(field) and not suggested(field))
            is_end = "return" in suggested(field) and any(follows(call, field, strictly=False) for call in calls)
            return bool(is_named) and any(map(is_time, values[field])) and not is_end

        def are_codes(field: str) -> bool:
            said = {*values[field]} - {None}
            return len(said) < len(rows) / 2 and 200 in said and all(map(known_meaning, said))

        free = draft.free(self.columns)
        calls, ends = self.candidates("call", begins), self.candidates("return", lambda each: not are_codes(each))
        durations = draft.having("duration") or sorted(filter(lasts, free), key=lambda each: not suggested(each))
        sure = [end for end in ends if draft.is_given("return") or is_certain(end)]
        sure = [end for end in sure if times[end] or any(map(is_time, values[end]))]
        pairs = [*product(calls, sure)][:1]
        if (
            pairs and stem(calls[0]) not in OFFICIAL and not re.search("mono|perf", stem(calls[0]))
        ):  # else the best clock
            pairs += [each for each in product(calls, sure) if each != pairs[0] and follows(*each)]
        pairs = pairs or [each for each in product(calls, ends) if follows(*each)][:1]
        pairs = pairs or [each for each in product(calls, ends) if follows(*each, strictly=False) and not durations][:1]
        if by_name and not calls and not draft.having("return"):
            return False
        clocks = [each for each in free if is_clock(each)]
        if pairs and not any(follows(*each) or stem(each[0]) in OFFICIAL for each in pairs):  # a name may mislead
            pairs += [each for each in product(filter(begins, clocks), sure) if follows(*each)]
        if not pairs and not draft.having("duration"):
            known = named("duration", durations)
            others = [each for each in clocks if not (known and "time" in suggested(each))]
            pairs = [each for each in product(calls or filter(begins, others), sure or others) if follows(*each)]
            if known and (calls or named("time", clocks)):
                pairs = [(a, b) for a, b in pairs if _measure(times[a], times[b], values[known[0]])]
        choices = [{"call": call, "return": end} for call, end in pairs]
        if not choices:
            stamps = [each for each in clocks if begins(each) and (len({*values[each]}) > 1 or len(rows) == 1)]
            anchors = [("call", each) for each in calls[:1]] or [("return", each) for each in sure[:1]]
            anchors = anchors or [*product(("call", "return"), named("time", stamps))]
            choices = [{end: field, "duration": took} for end, field in anchors for took in durations if took != field]
            choices = [each for each in choices if self._is_sequential(each, rows, clients)] or choices
        if not choices and calls == ["call"] and self.table.format == "paired" and not clocks[1:]:
            choices = [{"call": "call"}]
        draft.choose("which fields hold the times", choices)
        if choices:
            self.units(rows, clients)
        return bool(choices)

    def _is_sequential(self, fields: dict[str, str], rows: Sequence[int], clients: Sequence[Any]) -> bool:
        """Whether clients do one thing at a time, if a time is the call or the return."""
        (clock, stamp), (_, took) = fields.items()
        cells = zip(clients, *(picked(self.table.column(each), rows) for each in (stamp, took)), strict=True)
        timed = [each for each in cells if not any(map(never_came, each[1:]))]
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
        if "duration" not in fields or len(clocks) > 1:
            return
        clock = clocks[0]
        doubtful = clock if stated["duration"] else "duration"
        cells = zip(
            clients, *(picked(self.table.column(fields[each]), rows) for each in (clock, "duration")), strict=True
        )
        timed = [each for each in cells if not any(map(never_came, each[1:]))]
        if timed and isinstance(timed[0][2], str):
            doubtful = clock
        if len(timed) <= 1 or stated[doubtful] or (doubtful == clock and is_since_1970(timed[0][1], usual)):
            return
        load = {unit: _load(timed, draft.units | {doubtful: unit}, clock) for unit in (usual, *UNITS)}
        possible = [unit for unit, share in load.items() if share is not None]
        busy = [unit for unit in possible if (load[unit] or 0) > 1 / 50]
        likely = [usual] if usual in busy else [*busy, *{usual} & {*possible}] if busy else possible or [usual]
        if doubtful == clock:  # the clock may count from 1970
            likely += [unit for unit in possible if unit not in likely and is_recent(timed[0][1], unit)]
        choices = {unit: field_option(doubtful, fields[doubtful], unit=unit) for unit in likely}
        draft.ask(f"the unit of `{fields[doubtful]}`", choices)
        draft.units[doubtful] = likely[0]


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
    if overlap((each[0] for each in timed), calls, ends) > tolerance or min(durations) > 20 * whole:
        return None
    return sum(durations) / whole
