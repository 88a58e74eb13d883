"""Infers how records are events: which are invocations, how they make pairs, and their order."""

from collections.abc import Sequence
from itertools import product
from typing import Any

from ...reading import word
from ..notations.times import is_time
from ..rows.table import picked
from ..vocabulary import CONNECT_ERROR, NEMESIS, known_meaning
from .candidates import SAMPLE, invokes, named
from .field_names import HARMLESS, MACHINES, OFFICIAL, stem, suggested
from .intervals import Intervals


class Events(Intervals):
    """The search for events. Their times have units as those of intervals do."""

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
            opening = [each for each in said if (word(each) in given if given else invokes(each))]
            is_sure = draft.is_given("type") or (by_word and "type" in suggested(field))
            if field == "type" and said.keys() <= {"ok", "fail", "info"}:
                opening = ["invoke"]
            elif not by_word and (draft.is_given("type") or "type" in suggested(field) or not suggested(field)):
                opening = [*said][:1]
            elif not opening and is_sure and "outcome" not in suggested(field) and len(said) == 2:
                opening, is_sure = [*said][:1], False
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
                if pairs(each) and count(each) > 1 and (each not in ids or (ids == [each] and not known))
            ]
            is_known = known and (count(known[0]) > 1 or not others)
            clients = known[:1] if is_known and (is_sure or ids) else others
        if not is_sure and draft.having("client") and not pairs("+".join(draft.having("client"))) and not ids:
            return False  # the user has named the client, but another field must tell its events apart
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
