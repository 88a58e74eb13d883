"""Recognizes a log with separate records for invocations and completions.

    phase=call thread=1 op=read t=5
    phase=done thread=1 op=read t=9        becomes  --fields type=phase,client=thread,time=t

Each unassigned (*free*) field is tried as the event type, in three steps:

1. `_TypeField` decides which of its values mark invocations (`call`).
2. `Pairing` looks for a field that matches completions to those invocations (`thread`).
3. If there is one, `_find_order` finds the fields that order the events (`t`).

`layout.py` searches twice: first `by_word`, for known words such as `call`, and then for any field that pairs up.
"""

from collections.abc import Sequence
from functools import cache
from itertools import product
from typing import Any, Final, NamedTuple

from ...field_mapping import option_token
from ..field_names import candidate_meanings, fields_suggesting, stem
from ..parsers.times import is_time
from ..rows.table import values_at
from ..vocabulary import CONNECT_ERROR, NEMESIS, known_meaning
from .hints import is_invocation_word
from .intervals import IntervalSearch
from .pairing import Pairing
from .rules import first_result

SAMPLE_RECORDS: Final = 1000
"""The number of records used to infer a file's structure."""


class EventSearch(IntervalSearch):
    """Searches for the fields of an event log. It inherits `columns`, `candidates`, `times` and `infer_units`."""

    def find_events(self, f: Sequence[str | None], *, by_word: bool) -> bool:
        """Find the event type field, and the fields that pair and order events. Return whether this succeeded.

        `f` holds each row's operation name. Unless `by_word`, the first type that occurs may stand for an invocation.
        """
        builder = self.builder
        free = self.builder.free(self.columns)
        clients = self.table.first_filled(self.candidates("client", bool)[:1])  # `bool`: the name alone decides.
        first_operation = f.index(next(filter(None, f)))
        rows = [row for row in range(first_operation, len(clients)) if clients[row] != NEMESIS]

        for field in builder.fields_for("type") or dict.fromkeys((*fields_suggesting("type", free), *free)):
            type_field = _TypeField(self, field, rows, by_word=by_word)
            opening = type_field.invocation_types()
            events = type_field.event_rows(opening, f) if opening else None
            if opening is None or events is None:
                continue
            is_invocation = [type_field.column[row] in opening.words for row in events]
            if Pairing(self, field, events, is_invocation, values_at(f, events), is_sure=opening.is_sure).choose():
                builder.assign("type", *type_field.names)
                builder.invocations = tuple(map(option_token, opening.words))
                self._find_order(events)
                return True
        return False

    def _find_order(self, rows: Sequence[int]) -> None:
        """Find the index and the time of events. A field that contradicts the order of the lines is never ignored."""
        builder = self.builder
        times = cache(lambda field: self.times(field, rows))
        clients = values_at(self.table.joined(builder.fields_for("id") or builder.fields_for("client")), rows)
        unique_indexes = self.candidates("index", lambda field: len({*times(field)}) == len(rows))
        builder.assign("index", *unique_indexes[:1])

        free = builder.free(self.columns)
        unambiguous = [field for field in free if len(candidate_meanings(field)) == 1]
        calls = [field for field in fields_suggesting("call", unambiguous) if times(field)]
        ends = [field for field in fields_suggesting("return", unambiguous) if times(field)]
        by_name = self.candidates("time", lambda field: any(map(is_time, self.columns[field])))
        by_name.sort(key=lambda field: -len({*times(field)}))  # the finest clock first
        # Invocations may have their time in `start`, and completions in `end`: `start+end` takes whichever is filled.
        best = (by_name or [f"{call}+{end}" for call, end in product(calls, ends)])[:1]

        others = [field for field in free if field not in best and candidate_meanings(field).keys() <= {"time"}]
        other_clocks = [field for field in others if _is_alternative_order(clients, times(field))]
        choices = [*best, *other_clocks] if best else [*other_clocks, ""]  # "" selects line order.
        builder.choose_fields("which field is the time", [{"time": field} for field in choices])
        self.infer_units(rows, clients)


def _is_alternative_order(clients: Sequence[Any], timestamps: list[Any]) -> bool:
    """Whether the timestamps contradict the line order, but are mostly distinct and never decrease for a client."""
    if None in timestamps or timestamps == sorted(timestamps):
        return False
    latest: dict[Any, Any] = {}
    for client, timestamp in zip(clients, timestamps, strict=True):
        if timestamp < latest.get(client, timestamp):
            return False
        latest[client] = timestamp
    # A lower threshold would accept coarser clocks, but also more fields that are not clocks.
    return len({*timestamps}) > 0.7 * len(timestamps)


class _InvocationTypes(NamedTuple):
    """The event types that mark invocations. Unless `is_sure`, they are accepted only if all events pair up."""

    words: list[Any]
    is_sure: bool


class _TypeField:
    """A candidate for the event type field. Fields such as `request.type` and `response.type` are merged.

    `values` has its distinct values in file order. `is_sure` means that the user or its name identifies it as the type.
    """

    def __init__(self, search: IntervalSearch, field: str, rows: Sequence[int], *, by_word: bool) -> None:
        self.builder = search.builder
        self.field = field
        self.rows = rows
        self.by_word = by_word
        same_named = (name for name in self.builder.free(search.columns) if stem(name) == stem(field))
        self.names = self.builder.fields_for("type") or [*dict.fromkeys((field, *same_named))]
        self.column = search.table.first_filled(self.names)
        self.values = dict.fromkeys(
            value for value in values_at(self.column, rows) if value not in (None, CONNECT_ERROR)
        )
        self.is_named = self.builder.is_user_specified("type") or "type" in candidate_meanings(field)
        self.is_sure = self.builder.is_user_specified("type") or (by_word and self.is_named)

    def invocation_types(self) -> _InvocationTypes | None:
        """Return the values that mark invocations, or None if there are none, or too many or few values for a type."""
        if len(self.values) > 20 or (len(self.values) <= 1 and stem(self.field) not in ("type", "event")):
            return None
        found = first_result(INVOCATION_RULES, self)
        return found if found and found.words else None

    def event_rows(self, opening: _InvocationTypes, f: Sequence[str | None]) -> list[int] | None:
        """Return the first events' rows, or None if the invocation types are a guess and an operation has no type."""
        if not opening.is_sure and any(f[row] and self.column[row] is None for row in self.rows):
            return None
        typed = [row for row in self.rows[:SAMPLE_RECORDS] if self.column[row] in self.values]
        if not opening.is_sure or len(self.values) == 2:
            return typed
        return [row for row in typed if f[row] or known_meaning(self.column[row])]  # Other rows may be log messages.


def _only_completions(types: _TypeField) -> _InvocationTypes | None:
    """`type=ok` and no `invoke`: these are Jepsen's events, so the error can say that their invocations are missing."""
    applies = types.field == "type" and types.values.keys() <= {"ok", "fail", "info"}
    return _InvocationTypes(["invoke"], types.is_sure) if applies else None


def _first_word(types: _TypeField) -> _InvocationTypes | None:
    """`dir=>` and `dir=<`. Where no known word was found, the first event is an invocation."""
    applies = not types.by_word and (types.is_named or not candidate_meanings(types.field))
    return _InvocationTypes([*types.values][:1], types.is_sure) if applies else None


def _known_words(types: _TypeField) -> _InvocationTypes | None:
    """`event=call`, or the word of `--answers ask=invoke`."""
    user_tokens = [token for (_, token), meaning in types.builder.options.items() if meaning == "invoke"]
    words = [
        value
        for value in types.values
        if (option_token(value) in user_tokens if user_tokens else is_invocation_word(value))
    ]
    return _InvocationTypes(words, types.is_sure) if words else None


def _first_of_two_words(types: _TypeField) -> _InvocationTypes | None:
    """`phase=B` and `phase=E`. Under a known name, this wins against two fields that only look like times."""
    applies = types.is_sure and "outcome" not in candidate_meanings(types.field) and len(types.values) == 2
    return _InvocationTypes([*types.values][:1], is_sure=False) if applies else None


# The first match decides.
INVOCATION_RULES: Final = (_only_completions, _first_word, _known_words, _first_of_two_words)
