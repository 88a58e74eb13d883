"""Builds a `Statement` from each request and its response. The general reader pairs them and reads their times."""

import re
from collections.abc import Iterator
from functools import cache
from typing import Any, Final

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...formats.inference.builder import MappingBuilder
from ...formats.inference.rounding import infer_rounding
from ...formats.mapping.labels import labels_of
from ...formats.mapping.rounding import widened_layout
from ...formats.parsers.forms import value_of
from ...formats.parsers.lines import Record
from ...labels import Labels
from .fields import kind_of
from .log import Log
from .statement import BEGIN, Statement

_PLAIN: Final = (int, str, type(None))

_Call = tuple[int, int | None, int | None, int | None]
"""A statement's request and response record indices (equal if one record has both), and its start and end times."""


def statements_of(log: Log, builder: MappingBuilder) -> tuple[list[Statement], Labels]:
    """Return the statements in time order, and the labels for their timestamps. Raises HistoryError."""
    # The names of the fields with the statement's text, its session and its transaction id.
    f, client, txn = (first_field(builder, meaning) for meaning in ("f", "client", "txn"))
    kind_named = cache(lambda text: kind_of(text, builder.options))
    calls, labels = _calls(log, builder)
    statements = []
    for request_index, response_index, start_time, end_time in calls:
        request = log.records[request_index]
        line = log.lines[request_index]
        response = None if response_index is None else log.records[response_index]  # None makes the outcome unknown.
        text = request.get(f)
        kind = kind_named(text) if isinstance(text, str) else None
        if kind is None or text is None:
            raise HistoryError(_why_unknown(text, request), log.path, line)
        session = request.get(client)
        txn_id = txn and (response or request).get(txn, request.get(txn))
        if type(session) not in _PLAIN or type(txn_id) not in _PLAIN:
            session = value_of(session)
            txn_id = value_of(txn_id)
        # A start without an end means no response. A `begin` is exempt: it changes no data, and only its start matters.
        if start_time is not None and end_time is None and kind != BEGIN:
            response = None
        statements.append(Statement(line, text, kind, session, txn_id, start_time, end_time, request, response))

    # A start time that is computed from a duration is less precise, so sort by the end time then.
    # The general reader has already rejected a record with neither time.
    is_stamped_at_end = builder.fields_for("return") and not builder.fields_for("call")
    statements.sort(key=lambda statement: (statement.return_ if is_stamped_at_end else statement.call) or 0)
    return statements, labels


def first_field(builder: MappingBuilder, meaning: str) -> Any:
    """Return the first field with this meaning, or None, which is safe to pass to `record.get`."""
    return next(iter(builder.fields_for(meaning)), None)


def _why_unknown(text: object, record: Record) -> str:
    if text is None and "initial" in record:
        return f"use {spelled('initial')} to specify the initial values of a statement log"
    if re.match(r"(?i)\s*rollback\b.*\bto\b", str(text)):
        return "rollback to a savepoint is not supported: remove it and the statements that it undoes from the log"
    if re.match(r"(?i)\s*(?:savepoint|release)\s", str(text)):
        option = spelled("f", "savepoint=none,release=none")
        return f"savepoints are not supported: if nothing is rolled back to one, pass {option}"
    known = "begin, commit, rollback, read, write, append, delete or scan, or none if it changes no row"
    return f"unknown statement {str(text)[:40]!r}: use {spelled('f')} to map it to {known}"


def _calls(log: Log, builder: MappingBuilder) -> tuple[Iterator[_Call], Labels]:
    """Pair requests with responses. They are separate records if `builder.invocations` is set."""
    if not builder.invocations and not builder.fields_for("call", "return"):
        return ((index, index, None, None) for index in range(len(log.records))), Labels("none")
    f = first_field(builder, "f")
    if not builder.invocations:
        for record, line in zip(log.records, log.lines, strict=True):
            if not record.get(f):  # the general reader would leave it out
                raise HistoryError(_why_unknown(None, record), log.path, line)
    infer_rounding(builder, log.table)
    mapping = builder.build()
    layout = widened_layout(mapping, log.table)  # Widens each interval by the rounding error of its times.
    calls = zip(layout.invocation_rows, layout.completion_rows, layout.invoked, layout.completed, strict=True)
    return calls, labels_of(mapping, log.table, layout, (), ())
