"""Pairs the requests of a log with their answers, and reads their times."""

from collections.abc import Iterator
from functools import lru_cache
from typing import Any

from splitbrain.errors import HistoryError

from ...formats.inference.draft import Draft
from ...formats.inference.signs import invokes
from ...formats.notations.forms import value_of
from ...formats.notations.lines import Record
from ...formats.notations.times import nanoseconds, never_came, span, unit_of
from ...formats.vocabulary import NEMESIS, UNITS, normal
from .fields import kind_of
from .log import Log
from .statement import BEGIN, Statement

_Call = tuple[int, int | None]
"""The places of the two records of a statement. They are equal if one record has the request and the answer."""


def statements_of(log: Log, draft: Draft) -> tuple[list[Statement], int]:
    """The statements in the order of their lines, and the unit of their times. Raises HistoryError."""
    f, client, txn = (first_field(draft, meaning) for meaning in ("f", "client", "txn"))
    clock, kind_named = _Clock(log, draft), lru_cache(1024)(lambda text: kind_of(text, draft.options))
    statements = []
    for begin, end in _calls(log, draft):
        request, response = log.records[begin], None if end is None else log.records[end]
        text = request.get(f)
        try:
            kind = kind_named(text) if isinstance(text, str) else None
            if kind is None or text is None:
                raise HistoryError(_why_unknown(text, request))
            call, return_ = clock.times(begin, end)
        except HistoryError as error:
            raise HistoryError(error.reason, log.path, log.lines[begin]) from None
        session, name = value_of(request.get(client)), value_of((response or request).get(txn, request.get(txn)))
        if call is not None and return_ is None and kind != BEGIN:
            response = None
        statements.append(Statement(log.lines[begin], text, kind, session, name, call, return_, request, response))
    return statements, clock.unit


def first_field(draft: Draft, meaning: str) -> Any:
    """The field with this meaning; None if there is none, which no record has as a name."""
    return next(iter(draft.having(meaning)), None)


def _why_unknown(text: object, record: Record) -> str:
    if text is None and "initial" in record:
        return "give the first values of a log of statements with --initial"
    known = "begin, commit, rollback, read, write, append, delete or scan"
    return f"{str(text)[:40]!r} is no statement that is known: say with --f whether it is {known}"


def _calls(log: Log, draft: Draft) -> Iterator[_Call]:
    """The records of each statement. An invocation belongs to the next completion of its client."""
    type_, caller = first_field(draft, "type"), first_field(draft, "client") or first_field(draft, "txn")
    if type_ is None:
        yield from ((place, place) for place in range(len(log.records)))
        return
    ends: dict[int, int | None] = {}
    waiting: dict[object, int] = {}
    for place, record in enumerate(log.records):
        who = value_of(record.get(caller))
        if who == NEMESIS:
            continue
        if invokes(record.get(type_)):
            waiting[who], ends[place] = place, None
        elif who in waiting:
            ends[waiting.pop(who)] = place
        else:
            raise HistoryError("this completion has no invocation", log.path, log.lines[place])
    yield from ends.items()


class _Clock:
    """The times of a log. Invocations and completions without times have their places in the file instead."""

    def __init__(self, log: Log, draft: Draft) -> None:
        self.records, self.has_events = log.records, bool(draft.having("type"))
        begin, end = ("time", "time") if self.has_events else ("call", "return")
        if not draft.having(begin) and draft.having("return", "duration"):
            begin = "time"
        self.begin, self.end, self.duration = (first_field(draft, meaning) for meaning in (begin, end, "duration"))
        self.unit = self.unit_of_spans = 1
        if self.begin is not None:
            self.unit = UNITS.get(draft.units.get(begin) or normal(self.begin)[1] or unit_of(log.values(self.begin)), 1)
        if self.duration is not None:
            self.unit_of_spans = UNITS.get(draft.units.get("duration") or normal(self.duration)[1], 0)
        self.latest = (2**63 - 1) // self.unit
        has_spans = self.duration is not None and self.unit_of_spans and begin == "call"  # `time` may be either end
        self.is_timed = self.begin is not None and (self.end is not None or bool(has_spans))

    def times(self, begin: int, end: int | None) -> tuple[int | None, int | None]:
        """The call and the return of the statement that has its records at these places. Raises HistoryError."""
        if not self.is_timed:
            return (begin, end) if self.has_events else (None, None)
        call = self.records[begin].get(self.begin)
        time = None if end is None else self.records[end].get(self.end or self.duration)
        if type(call) is type(time) is int and self.end and 0 <= call <= time < self.latest:
            return call * self.unit, time * self.unit
        call = nanoseconds(call, self.unit)
        if never_came(time):
            return call, None
        return call, nanoseconds(time, self.unit) if self.end else call + span(time, self.unit_of_spans)
