"""Infers how records are events: which are invocations, how they make pairs, and their order."""

from collections.abc import Sequence
from functools import cache
from itertools import product
from typing import Any, Final

from ...reading import word
from ..field_names import HARMLESS, MACHINES, OFFICIAL, named, stem, suggested
from ..notations.times import is_time
from ..rows.table import picked
from ..vocabulary import CONNECT_ERROR, NEMESIS, known_meaning
from .intervals import Intervals
from .signs import invokes

SAMPLE: Final = 1000
"""How many records show the structure of a file."""


class Events(Intervals):
    """The search for events. Their times have units as those of intervals do."""

    def events(self, f: Sequence[str | None], *, by_word: bool) -> bool:
        """Find the field that tells invocations from completions, and those that pair and order them."""
        draft, free, is_given = self.draft, self.draft.free(self.columns), self.draft.is_given("type")
        who = self.table.first(self.candidates("client", bool)[:1])
        rows = [row for row in range(f.index(next(filter(None, f))), len(who)) if who[row] != NEMESIS]
        given = [said for (_, said), meaning in draft.options.items() if meaning == "invoke"]
        for field in draft.having("type") or dict.fromkeys((*named("type", free), *free)):
            kin = draft.having("type") or [*dict.fromkeys((field, *(e for e in free if stem(e) == stem(field))))]
            types, is_named = self.table.first(kin), is_given or "type" in suggested(field)
            said = dict.fromkeys(each for each in picked(types, rows) if each not in (None, CONNECT_ERROR))
            if len(said) > 20 or (len(said) <= 1 and stem(field) not in ("type", "event")):
                continue
            opening = [each for each in said if (word(each) in given if given else invokes(each))]
            is_sure = is_given or (by_word and is_named)
            if field == "type" and said.keys() <= {"ok", "fail", "info"}:
                opening = ["invoke"]
            elif not by_word and (is_named or not suggested(field)):
                opening = [*said][:1]
            elif not opening and is_sure and "outcome" not in suggested(field) and len(said) == 2:
                opening, is_sure = [*said][:1], False
            if not opening or (not is_sure and any(f[row] and types[row] is None for row in rows)):
                continue
            events = [row for row in rows[:SAMPLE] if types[row] in said]
            events = [row for row in events if f[row] or known_meaning(types[row]) or not is_sure or len(said) == 2]
            if self._partners(field, events, [types[row] in opening for row in events], picked(f, events), is_sure):
                draft.give("type", *kin)
                draft.invocations = tuple(map(word, opening))
                self._order(events)
                return True
        return False

    def _partners(self, type_: str, rows: Sequence[int], opens: list[bool], f: Sequence[Any], is_sure: bool) -> bool:
        """Find the client or the id by which these events make pairs."""
        draft, free = self.draft, self.draft.free(self.columns)
        values = cache(lambda field: picked(self.table.joined(field.split("+")), rows))

        def pairs(field: str) -> bool:
            waiting: dict[Any, str] = {}
            for who, is_open, name in zip(values(field), opens, f, strict=True):
                if is_open and who is not None:
                    waiting[who] = name
                elif who not in waiting or name not in (None, waiting.pop(who)):
                    return False
            return field != type_ and (is_sure or 5 * opens.count(False) > 2 * len(opens))

        def count(field: str) -> int:
            return len({*values(field)})

        known = sorted(self.candidates("client", bool), key=lambda e: count(e) == 1 and stem(e) not in OFFICIAL)
        for machine in free if known and not draft.is_given("client") else ():
            is_machine = stem(machine) in MACHINES or (stem(machine) == "host" and not pairs(known[0]))
            if is_machine and count(both := f"{machine}+{known[0]}") > count(known[0]):
                known.insert(0, both)
        ids = [f for f in free if suggested(f).keys() <= {"id", "index"} and pairs(f) and count(f) == sum(opens)]
        ids = self.candidates("id", ids.__contains__) or ids
        clients = [each for each in known if pairs(each) and (count(each) > 1 or stem(each) in OFFICIAL)][:1]
        if not clients and not draft.is_given("client"):
            others = [f for f in free if suggested(f).keys() <= {"node", "id"} and stem(f) not in HARMLESS]
            others = [f for f in others if pairs(f) and count(f) > 1 and (f not in ids or (ids == [f] and not known))]
            clients = known[:1] if known and (count(known[0]) > 1 or not others) and (is_sure or ids) else others
        given = "+".join(draft.having("client"))
        if not ids and not clients and not given and is_sure:
            raise self.missing("who did what", "client=NAME")
        if not ids and not is_sure and not (pairs(given) if given else clients):
            return False
        draft.choose("which field is the client", [{"client": each} for each in clients])
        if not draft.having("client") or not pairs("+".join(draft.having("client"))):
            draft.give("id", *draft.free(ids)[:1])
        return True

    def _order(self, rows: Sequence[int]) -> None:
        """Find the index and the time of events. A field that contradicts the order of the lines is never ignored."""
        draft, times = self.draft, cache(lambda field: self.times(field, rows))
        who = picked(self.table.joined(draft.having("id") or draft.having("client")), rows)
        draft.give("index", *self.candidates("index", lambda each: len({*times(each)}) == len(rows))[:1])
        free = draft.free(self.columns)
        known = self.candidates("time", lambda each: any(map(is_time, self.columns[each])))
        calls, ends = ([f for f in named(m, free) if len(suggested(f)) == 1 and times(f)] for m in ("call", "return"))
        known.sort(key=lambda each: -len({*times(each)}))
        known = known or [*map("+".join, product(calls, ends))]

        def reorders(field: str) -> bool:
            moments, last = times(field) if suggested(field).keys() <= {"time"} else [], dict[Any, Any]()
            if None in moments or moments == sorted(moments):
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
