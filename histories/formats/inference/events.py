"""Infers how records are events: which are invocations, how they make pairs, and their order."""

from collections.abc import Sequence
from functools import cache
from itertools import product
from typing import Any, Final, NamedTuple

from ...field_mapping import option_token
from ..field_names import candidate_meanings, named, stem
from ..parsers.times import is_time
from ..rows.table import values_at
from ..vocabulary import CONNECT_ERROR, NEMESIS, known_meaning
from .hints import invokes
from .intervals import Intervals
from .pairing import Pairing
from .rules import first

SAMPLE: Final = 1000
"""How many records show the structure of a file."""


class Events(Intervals):
    """The search for events. Their times have units as those of intervals do."""

    def events(self, f: Sequence[str | None], *, by_word: bool) -> bool:
        """Find the field that tells invocations from completions, and those that pair and order them."""
        draft, free = self.draft, self.draft.free(self.columns)
        who = self.table.first(self.candidates("client", bool)[:1])
        rows = [row for row in range(f.index(next(filter(None, f))), len(who)) if who[row] != NEMESIS]
        for field in draft.having("type") or dict.fromkeys((*named("type", free), *free)):
            types = _TypeField(self, field, rows, by_word=by_word)
            opening = types.opening()
            events = types.events(opening, f) if opening else None
            if opening is None or events is None:
                continue
            opens = [types.column[row] in opening.words for row in events]
            if Pairing(self, field, events, opens, values_at(f, events), is_sure=opening.is_sure).choose():
                draft.give("type", *types.names)
                draft.invocations = tuple(map(option_token, opening.words))
                self._order(events)
                return True
        return False

    def _order(self, rows: Sequence[int]) -> None:
        """Find the index and the time of events. A field that contradicts the order of the lines is never ignored."""
        draft, times = self.draft, cache(lambda field: self.times(field, rows))
        who = values_at(self.table.joined(draft.having("id") or draft.having("client")), rows)
        draft.give("index", *self.candidates("index", lambda each: len({*times(each)}) == len(rows))[:1])
        free = draft.free(self.columns)
        known = self.candidates("time", lambda each: any(map(is_time, self.columns[each])))
        calls, ends = (
            [f for f in named(m, free) if len(candidate_meanings(f)) == 1 and times(f)] for m in ("call", "return")
        )
        known.sort(key=lambda each: -len({*times(each)}))
        known = known or [*map("+".join, product(calls, ends))]

        def reorders(field: str) -> bool:
            moments, last = times(field) if candidate_meanings(field).keys() <= {"time"} else [], dict[Any, Any]()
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


class _Opening(NamedTuple):
    """The types of invocations. Unless they are sure, they count only if all events make pairs."""

    words: list[Any]
    is_sure: bool


class _TypeField:
    """A field that may have the types of events, with those of the same name in other maps. `said` has its words."""

    def __init__(self, search: Intervals, field: str, rows: Sequence[int], *, by_word: bool) -> None:
        self.draft, self.field, self.rows, self.by_word = search.draft, field, rows, by_word
        alike = (each for each in self.draft.free(search.columns) if stem(each) == stem(field))
        self.names = self.draft.having("type") or [*dict.fromkeys((field, *alike))]
        self.column = search.table.first(self.names)
        self.said = dict.fromkeys(each for each in values_at(self.column, rows) if each not in (None, CONNECT_ERROR))
        self.is_named = self.draft.is_given("type") or "type" in candidate_meanings(field)
        self.is_sure = self.draft.is_given("type") or (by_word and self.is_named)

    def opening(self) -> _Opening | None:
        """The types of invocations; None if the field has no types."""
        if len(self.said) > 20 or (len(self.said) <= 1 and stem(self.field) not in ("type", "event")):
            return None
        found = first(OPENING_RULES, self)
        return found if found and found.words else None

    def events(self, opening: _Opening, f: Sequence[str | None]) -> list[int] | None:
        """The rows of the first events; None if the types are not sure, and some operation has none."""
        if not opening.is_sure and any(f[row] and self.column[row] is None for row in self.rows):
            return None
        typed = [row for row in self.rows[:SAMPLE] if self.column[row] in self.said]
        if not opening.is_sure or len(self.said) == 2:
            return typed
        return [row for row in typed if f[row] or known_meaning(self.column[row])]  # others may be notes of the test


def _only_completions(types: _TypeField) -> _Opening | None:
    """`type=ok` and no `invoke`: these are Jepsen's events, so the error can say that their invocations are missing."""
    is_so = types.field == "type" and types.said.keys() <= {"ok", "fail", "info"}
    return _Opening(["invoke"], types.is_sure) if is_so else None


def _first_word(types: _TypeField) -> _Opening | None:
    """`dir=>` and `dir=<`. Where no known word was found, the first event is an invocation."""
    is_so = not types.by_word and (types.is_named or not candidate_meanings(types.field))
    return _Opening([*types.said][:1], types.is_sure) if is_so else None


def _known_words(types: _TypeField) -> _Opening | None:
    """`event=call`, or the word of `--answers ask=invoke`."""
    given = [said for (_, said), meaning in types.draft.options.items() if meaning == "invoke"]
    words = [each for each in types.said if (option_token(each) in given if given else invokes(each))]
    return _Opening(words, types.is_sure) if words else None


def _first_of_two_words(types: _TypeField) -> _Opening | None:
    """`phase=B` and `phase=E`. Under a known name, this wins against two fields that only look like times."""
    is_so = types.is_sure and "outcome" not in candidate_meanings(types.field) and len(types.said) == 2
    return _Opening([*types.said][:1], is_sure=False) if is_so else None


OPENING_RULES: Final = (_only_completions, _first_word, _known_words, _first_of_two_words)
