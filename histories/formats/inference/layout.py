"""Infers which field names the operation, whether records are events or whole operations, and their times."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise, product
from typing import Any, Final

from ....errors import HistoryError
from ...reading import field_option, word
from ..application.layout import functions_of
from ..notations.times import is_since_1970, is_time, nanoseconds, never_came, span, unit_of
from ..rows.table import Table, picked
from ..vocabulary import CONNECT_ERROR, INVOKE, NEMESIS, OPERATIONS, UNITS, known_meaning, normal, operation, stems
from .draft import Draft
from .field_names import HARMLESS, MACHINES, OFFICIAL, stem, suggested

SAMPLE: Final = 1000
"""How many records show the structure of a file."""


def infer_layout(draft: Draft, table: Table) -> None:
    """Decide all that `application.layout` needs. Raises `HistoryError` with advice if the records are no history."""
    if table.source.torn and not table.lines:
        raise table.source.torn
    _take_options(draft, table)
    search = _Search(draft, table)
    search.function()
    f = functions_of(draft.reading(), table)
    if not any(f):
        raise search.missing("what was done", "f=NAME")
    rows = [row for row, name in enumerate(f) if name][:SAMPLE]
    is_whole = bool(draft.having("call", "return")) or table.format == "paired"
    are_events = bool(draft.having("type")) and not is_whole
    for by_name in (True, False):
        if not are_events and search.interval(rows, by_name=by_name):
            return
        if not is_whole and search.events(f, by_word=by_name):
            return
    for field in named("call", search.columns)[:1]:
        strange = [each for each in picked(table.column(field), rows) if each and not is_time(each)]
        if strange and len(suggested(field)) == 1:
            why = f"`{field}` is {strange[0]!r}, which is no time that is known"
            raise table.blame(rows[0], f"{why}: write numbers, or dates as in 2024-05-31T12:00:00.5Z")
    raise search.missing("when operations began and ended", "call=NAME,return=NAME, or for events type=NAME")


def named(meaning: str, fields: Iterable[str]) -> list[str]:
    """The fields whose names suggest the meaning, the likeliest first."""
    return sorted((each for each in fields if meaning in suggested(each)), key=lambda each: suggested(each)[meaning])


def overlap(clients: Iterable[Any], calls: Iterable[Any], ends: Iterable[Any]) -> float:
    """The share of operations that begin before the previous one of their client has ended."""
    own = defaultdict(list)
    for client, call, end in zip(clients, calls, ends, strict=True):
        if None not in (client, call, end):
            own[client].append((call, end))
    found = [later[0] < earlier[1] for each in own.values() for earlier, later in pairwise(sorted(each))]
    return sum(found) / max(len(found), 1)


def _take_options(draft: Draft, table: Table) -> None:
    for (flag, name), text in draft.options.items():
        if flag not in ("fields", "none"):
            continue
        meaning, text = ("none", name) if flag == "none" else (name, text)
        if text.rpartition(":")[2] in UNITS and ":" in text:
            text, _, draft.units[meaning] = text.rpartition(":")
        draft.fields.setdefault(meaning, ())
        for field in [text] if text in table else filter(None, text.split("+")):
            alike = (
                [field] if field in table else [each for each in table.raw if normal(each) == (normal(field)[0], "")]
            )
            if not alike:
                why = f"--fields {meaning}={field}: no record has that field; there are {', '.join(table.raw)}"
                raise HistoryError(why, table.source.path)
            if field not in table and normal(field)[1]:  # `duration=latency_ms` adds a unit to `latency`
                draft.units[meaning] = normal(field)[1]
            draft.fields[meaning] += (alike[0],)


class _Search:
    def __init__(self, draft: Draft, table: Table) -> None:
        self.draft, self.table = draft, table
        flat = [field for field, types in table.types.items() if types != {dict}]
        self.columns = {field: table.column(field, table.raw) for field in flat}

    def missing(self, what: str, option: str) -> HistoryError:
        why = f"no field says {what}: say which, as in --fields {option} (there are {', '.join(self.columns)})"
        return HistoryError(why, self.table.source.path)

    def candidates(self, meaning: str, fits: Callable[[str], object], *, any_name: bool = False) -> list[str]:
        """The field that the user gave; else those that fit by name and values; else, if allowed, by values alone."""
        if self.draft.is_given(meaning):
            return self.draft.having(meaning)[:1]
        free = self.draft.free(self.columns)
        return [*filter(fits, named(meaning, free))] or [*filter(fits, free if any_name else ())]

    def function(self) -> None:
        ranked = []
        for field in self.draft.free(self.columns):
            rank = suggested(field).get("f")
            said = {*self.columns[field][: SAMPLE if rank is None else None]} - {None}
            if not said or not all(isinstance(each, str | int) for each in said) or (rank is None and len(said) > 20):
                continue
            texts = [each for each in said if isinstance(each, str)]
            known = sum(operation(each) in OPERATIONS or ("f", each) in self.draft.options for each in texts)
            are_types = known < len(texts) and any(map(_invokes, texts)) and stem(field) != "f" and known <= 1
            are_types |= not known and said <= {"ok", "fail", "info"}
            is_named = rank is not None and (known or stem(field) not in ("name", "call"))
            is_alike = 2 * known >= len(said) > 1 and (known > 1 or not suggested(field))
            if (is_named or is_alike) and not (are_types and any(map(known_meaning, texts))):
                is_official = is_named and stem(field) in OFFICIAL and texts
                ranked.append((not is_official, -known, not texts, rank or 0, field))
        if ranked:
            first, *others = (each[-1] for each in sorted(ranked))
            kin = [each for each in others if each.startswith(f"{first}.") or first.startswith(f"{each}.")]
            self.draft.give("f", first, *kin)

    def times(self, field: str, rows: Sequence[int]) -> list[Any]:
        """The times in a field, in their own unit; none if it holds something else."""
        values = [None if never_came(each) else each for each in picked(self.table.column(field), rows)]
        try:
            return [each if type(each) in (int, float, type(None)) else nanoseconds(each, 1) for each in values]
        except HistoryError:
            return []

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
            return bool(is_named) and any(map(is_time, values[field]))

        free = draft.free(self.columns)
        calls, ends = self.candidates("call", begins), self.candidates("return", bool)
        durations = draft.having("duration") or sorted(filter(lasts, free), key=lambda each: not suggested(each))
        sure = [end for end in ends if draft.is_given("return") or is_certain(end)]
        sure = [end for end in sure if times[end] or any(map(is_time, values[end]))]
        pairs = [*product(calls, sure)][:1] or [each for each in product(calls, ends) if follows(*each)][:1]
        pairs = pairs or [each for each in product(calls, ends) if follows(*each, strictly=False) and not durations][:1]
        if by_name and not calls and not draft.having("return"):
            return False
        clocks = [each for each in free if is_clock(each)]
        if not pairs and not draft.having("duration"):
            known = named("duration", durations)
            others = [each for each in clocks if not (known and "time" in suggested(each))]
            pairs = [each for each in product(calls or filter(begins, others), sure or others) if follows(*each)]
        choices = [{"call": call, "return": end} for call, end in pairs]
        if not choices:
            stamps = [each for each in clocks if begins(each) and (len({*values[each]}) > 1 or len(rows) == 1)]
            anchors = [("call", each) for each in calls[:1]] or [("return", each) for each in sure[:1]]
            anchors = anchors or [*product(("call", "return"), named("time", stamps))]
            choices = [{end: field, "duration": took} for end, field in anchors for took in durations if took != field]
        if not choices and calls == ["call"] and self.table.format == "paired" and not clocks[1:]:
            choices = [{"call": "call"}]
        draft.choose("which fields hold the times", choices)
        if choices:
            self.units(rows, clients)
        return bool(choices)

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
        choices = {unit: field_option(doubtful, fields[doubtful], unit=unit) for unit in likely}
        draft.ask(f"the unit of `{fields[doubtful]}`", choices)
        draft.units[doubtful] = likely[0]

    def events(self, f: Sequence[str | None], *, by_word: bool) -> bool:
        """Find the field that tells invocations from completions, and those that pair and order them."""
        draft, table = self.draft, self.table
        who = table.first(self.candidates("client", bool)[:1])
        rows = [row for row in range(f.index(next(filter(None, f))), len(who)) if who[row] != NEMESIS]
        given = [said for (_, said), meaning in draft.options.items() if meaning == "invoke"]
        free = draft.free(self.columns)
        fields = draft.having("type") or dict.fromkeys((*named("type", free), *free))
        for field in fields:
            kin = draft.having("type") or [
                field,
                *(each for each in free if each != field and stem(each) == stem(field)),
            ]
            types = table.first(kin)
            said = dict.fromkeys(each for each in picked(types, rows) if each not in (None, CONNECT_ERROR))
            if len(said) > 20 or (len(said) <= 1 and stem(field) not in ("type", "event")):
                continue
            opening = [each for each in said if (word(each) in given if given else _invokes(each))]
            if field == "type" and said.keys() <= {"ok", "fail", "info"}:
                opening = ["invoke"]
            elif not by_word and (draft.is_given("type") or "type" in suggested(field) or not suggested(field)):
                opening = [*said][:1]
            is_sure = draft.is_given("type") or (by_word and "type" in suggested(field))
            if not opening or (not is_sure and any(f[row] and types[row] is None for row in rows)):
                continue
            events = [
                row
                for row in rows[:SAMPLE]
                if types[row] in said and (f[row] or known_meaning(types[row]) or not is_sure or len(said) == 2)
            ]
            if self.partners(field, events, [types[row] in opening for row in events], picked(f, events), is_sure):
                draft.give("type", *kin)
                draft.invocations = tuple(map(word, opening))
                self.order(events)
                return True
        return False

    def partners(self, type_: str, rows: Sequence[int], opens: list[bool], f: Sequence[Any], is_sure: bool) -> bool:
        """Find the client or the id by which these events make pairs."""
        draft, table = self.draft, self.table

        def pairs(field: str) -> bool:
            waiting: dict[Any, str] = {}
            for who, is_open, name in zip(picked(table.joined(field.split("+")), rows), opens, f, strict=True):
                if is_open and who is not None:
                    waiting[who] = name
                elif who not in waiting or name not in (None, waiting.pop(who)):
                    return False
            return field != type_ and (is_sure or 5 * opens.count(False) > 2 * len(opens))

        def count(field: str) -> int:
            return len({*picked(table.joined(field.split("+")), rows)})

        known = sorted(
            self.candidates("client", bool), key=lambda each: count(each) == 1 and stem(each) not in OFFICIAL
        )
        for machine in draft.free(self.columns) if known and not draft.is_given("client") else ():
            both = f"{machine}+{known[0]}"
            is_machine = stem(machine) in MACHINES or (stem(machine) == "host" and not pairs(known[0]))
            if is_machine and count(both) > count(known[0]):
                known.insert(0, both)
        ids = self.candidates("id", lambda each: pairs(each) and count(each) == sum(opens), any_name=True)
        clients = [each for each in known if pairs(each) and (count(each) > 1 or stem(each) in OFFICIAL)][:1]
        if not clients and not draft.is_given("client"):
            unknown = [
                each
                for each in draft.free(self.columns)
                if suggested(each).keys() <= {"node", "id"} and stem(each) not in HARMLESS
            ]
            others = [
                each
                for each in unknown
                if pairs(each) and count(each) > 1 and (each not in ids or len(ids) == 1 > len(known))
            ]
            is_known = known and (count(known[0]) > 1 or not others)
            clients = known[:1] if is_known and (is_sure or ids) else others
        if not clients and not ids and not draft.having("client"):
            if is_sure:
                raise self.missing("who did what", "client=NAME")
            return False
        draft.choose("which field is the client", [{"client": each} for each in clients])
        ids = [each for each in draft.free(ids) if suggested(each).keys() <= {"id", "index"}]
        if not draft.having("client") or not pairs("+".join(draft.having("client"))):
            draft.give("id", *ids[:1])
        return True

    def order(self, rows: Sequence[int]) -> None:
        """Find the index and the time of events. A field that contradicts the order of the lines is never ignored."""
        draft = self.draft
        who = picked(self.table.joined(draft.having("id") or draft.having("client")), rows)
        draft.give("index", *self.candidates("index", lambda each: len({*self.times(each, rows)}) == len(rows))[:1])
        free = draft.free(self.columns)
        times = {field: self.times(field, rows) for field in free}
        known = self.candidates("time", lambda each: any(map(is_time, self.columns[each])))
        known.sort(key=lambda each: -len({*times.get(each, ())}))
        known = known or [
            f"{call}+{end}"
            for call, end in product(named("call", free), named("return", free))
            if len(suggested(call)) == len(suggested(end)) == 1 and times[call] and times[end]
        ]

        def reorders(field: str) -> bool:
            moments, last = times[field], dict[Any, Any]()
            if None in moments or moments == sorted(moments) or not suggested(field).keys() <= {"time"}:
                return False
            for client, moment in zip(who, moments, strict=True):
                if moment < last.get(client, moment):
                    return False
                last[client] = moment
            return len({*moments}) > 0.7 * len(moments)

        rivals = [each for each in free if each not in known[:1] and reorders(each)]
        choices = [*known[:1], *rivals] if known else [*rivals, ""]
        draft.choose("which field is the time", [{"time": each} for each in choices])
        self.units(rows, who)


def _invokes(said: Any) -> bool:
    return isinstance(said, str) and not INVOKE.isdisjoint(stems(said))


def _load(timed: Sequence[Any], units: dict[str, str], clock: str) -> float | None:
    """How many operations are open on average with these units; None if clients cannot have worked like this."""
    try:
        durations = [span(took, UNITS[units["duration"]]) for _, _, took in timed]
        moments = [nanoseconds(time, UNITS[units[clock]]) for _, time, _ in timed]
    except HistoryError:
        return None
    calls = [time - took * (clock == "return") for time, took in zip(moments, durations, strict=True)]
    ends = [call + took // 2 for call, took in zip(calls, durations, strict=True)]  # half, because of rounding
    whole = max(max(moments) - min(moments), 1)
    if overlap((each[0] for each in timed), calls, ends) > 1 / 2 or min(durations) > 20 * whole:
        return None
    return sum(durations) / whole
