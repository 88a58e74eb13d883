"""Infers the role (*meaning*) of each field of a statement log, from the field's name and its values.

In `{"session": 1, "sql": "select * from t", "rows": [], "start": 3, "end": 4}`, the fields get the meanings `client`,
`f` (the statement's SQL or name), `rows`, `call` and `return`. Among the other meanings, `low` and `high` are a scan's
bounds, `type` tells requests from responses, and `none` is ignored. The user can set any of them with `--fields`.

The `builder` collects the result, and `builder.free` returns the fields that have no meaning yet. A statement's *kind*
is in `STEPS` if it accesses rows, and is `SETTING` if it can be skipped.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import product
from typing import Any, Final

from ...field_mapping import FieldMapping, Options, field_option
from ...formats.field_names import SQL_NAMES, STATEMENT_NAMES, candidate_meanings, fields_suggesting, stem
from ...formats.inference.builder import MappingBuilder
from ...formats.inference.events import SAMPLE_RECORDS, EventSearch
from ...formats.inference.hints import is_invocation_word
from ...formats.inference.layout import apply_field_options, require_readable_times
from ...formats.mapping.layout import functions_of
from ...formats.parsers.records import HEAD_RECORD_COUNT
from ...formats.vocabulary import BOUNDARIES, OPERATIONS, SCANNING, known_meaning, normalize_name, operation
from ..columns import APPEND, DELETE, SCAN
from . import sql
from .log import Log
from .statement import ENDS, READ, SETTING, STEPS, WRITE, Statement

_STATEMENT_MEANINGS: Final = ("txn", "f", "low", "high", "where", "table", "rows")
_GENERAL_MEANINGS: Final = ("client", "outcome", "error", "key", "value", "input", "output", "found")
"""A field gets the first meaning that fits it. Time fields are assigned between these two groups."""
_MULTI_FIELD_MEANINGS: Final = ("rows", "outcome", "error", "output")
"""The meanings that several fields may have, such as `rows` and `rowcount`."""

_KINDS: Final = {
    **dict.fromkeys(("read", "get"), READ),
    **dict.fromkeys(("write", "put", "insert", "create"), WRITE),
    **dict.fromkeys(SCANNING, SCAN),
    DELETE: DELETE,
    APPEND: APPEND,
}


def kind_of(name: object, options: Options) -> str | None:
    """The kind of a statement, by its name or by its SQL; None if it is not known."""
    if not isinstance(name, str):
        return None
    if options and is_left_out(name, options):
        return SETTING
    name = options.get(("f", name), name)  # The user's `--f NAME=KIND`.
    if kind := sql.kind_of(name):
        return kind
    plain = normalize_name(name)[0]
    boundary = next((kind for kind, names in BOUNDARIES.items() if plain in names), None)
    return boundary or _KINDS.get(plain) or _KINDS.get(operation(name))


def is_left_out(name: str, options: Options) -> bool:
    """Whether the user has said `--f NAME=none`, with the whole statement or with its first words."""
    return any(begins_with(name, start) for (flag, start), kind in options.items() if (flag, kind) == ("f", "none"))


def is_select_without_table(statement: Statement, options: Options) -> bool:
    """Whether a statement is like `select 1`, and is not left out."""
    is_select = statement.kind == SETTING and re.match(r"(?i)\s*(?:select|do)\b", sql.without_comments(statement.text))
    return bool(is_select) and not is_left_out(statement.text, options)


def begins_with(text: str, start: str) -> bool:
    return re.match(rf"(?i)\s*{re.escape(start)}(?!\w)", text) is not None


def infer_mapping(log: Log, options: Options) -> MappingBuilder:
    """Infer the log's field mapping. Raises HistoryError for options that do not fit the log."""
    builder = MappingBuilder(options, FieldMapping(records=len(log.records)))
    apply_field_options(builder, log.table)
    _assign_fields(log, builder, _STATEMENT_MEANINGS)
    _find_times(log, builder)
    _assign_fields(log, builder, _GENERAL_MEANINGS)
    require_readable_times(builder, log.table)
    return builder


def preliminary_mapping(log: Log, options: Options) -> MappingBuilder:
    """Map only the statement and transaction id fields, from the first records."""
    builder = MappingBuilder(options, FieldMapping(records=len(log.records)))
    builder.fields = {
        meaning: (options["fields", meaning],) for meaning in ("txn", "f") if options.get(("fields", meaning))
    }
    builder.fields["none"] = tuple(name for flag, name in options if flag == "none")
    _assign_fields(log, builder, ("txn", "f"))
    return builder


def is_sql(log: Log, builder: MappingBuilder) -> bool:
    """Whether the statements of a log are SQL."""
    return any(_has_sql(log, field) for field in builder.fields_for("f"))


def is_only_sql(log: Log, builder: MappingBuilder) -> bool:
    """Return whether the log has SQL and no separate operation name. With a name, the SQL may be only a detail."""
    names = (name for field in builder.free(fields_suggesting("f", log.names)) for name in _first_values(log, field))
    return is_sql(log, builder) and not any(isinstance(name, str) and operation(name) in OPERATIONS for name in names)


def _assign_fields(log: Log, builder: MappingBuilder, meanings: Sequence[str]) -> None:
    for meaning in meanings:
        fitting = [
            name for name in builder.free(_candidates(log, builder, meaning)) if _fits(log, builder, meaning, name)
        ]
        if meaning in _MULTI_FIELD_MEANINGS:
            builder.assign(meaning, *fitting)
        elif not builder.fields_for(meaning):
            builder.assign(meaning, *fitting[:1])


def _find_times(log: Log, builder: MappingBuilder) -> None:
    """Find the time fields, if any. They may describe single statements or whole transactions."""
    search = EventSearch(builder, log.table)
    rows = range(min(len(log.records), SAMPLE_RECORDS))

    # First, look for separate request and response records, which a field such as `type=invoke` tells apart.
    candidates = builder.free(fields_suggesting("type", log.names))
    type_fields = builder.fields_for("type") or [field for field in candidates if _has_invocations(log, builder, field)]
    if type_fields:
        # Events are paired by client. Without one, the transaction id serves instead.
        if not fields_suggesting("client", builder.free(log.names)) and not builder.is_user_specified("client"):
            builder.options = {**builder.options, **field_option("client", *builder.fields_for("txn"))}
            builder.fields["client"] = (*builder.fields_for("txn"),)
        builder.fields["type"] = (type_fields[0],)
        is_found = search.find_events(functions_of(builder.build(), log.table), by_word=True)
        builder.fields["type"] = (type_fields[0],) if is_found else ()
        if is_found:
            return

    # Otherwise, look for a start and an end: in all rows, or in each transaction's first row.
    ids = log.table.joined([*fields_suggesting("client", log.names)[:1], *builder.fields_for("txn")])
    first_rows_of_transactions = (
        sorted({ids[row]: row for row in reversed(rows)}.values()) if builder.fields_for("txn") else []
    )
    for by_name, candidate_rows in product((True, False), filter(None, (rows, first_rows_of_transactions))):
        if search.find_interval(candidate_rows, by_name=by_name):
            return


def _has_invocations(log: Log, builder: MappingBuilder, field: str) -> bool:
    """Return whether the field has event types such as `invoke`. Alongside `select`, `begin` is a statement instead."""
    return any(map(is_invocation_word, _first_values(log, field))) and not _fits(log, builder, "f", field)


def _candidates(log: Log, builder: MappingBuilder, meaning: str) -> list[str]:
    """Return the fields whose names suggest the meaning, most likely first. SQL is recognized under any name."""
    usual_names = STATEMENT_NAMES.get(meaning, frozenset())
    if meaning in SQL_NAMES and is_sql(log, builder):
        usual_names |= SQL_NAMES[meaning]
    by_name = [name for name in log.names if stem(name) in usual_names]
    with_sql = [name for name in log.names if meaning == "f" and _has_sql(log, name)]
    return [
        *dict.fromkeys(
            (
                *(name for name in by_name if name in with_sql),
                *with_sql,
                *by_name,
                *fields_suggesting(meaning, log.names),
            )
        )
    ]


def _fits(log: Log, builder: MappingBuilder, meaning: str, field: str) -> bool:
    """Whether the values in a field allow the meaning that its name suggests."""
    if meaning == "f":
        return any(kind_of(value, builder.options) in STEPS for value in _first_values(log, field))
    if meaning == "outcome" and not candidate_meanings(field).keys().isdisjoint(("output", "value")):
        return _has_outcomes_of_reads(log, builder, field)
    if meaning == "client" and stem(field) == "tid" and len(fields_suggesting("client", builder.free(log.names))) > 1:
        return _outlasts_a_transaction(log, builder, field)  # Otherwise it is a transaction id.
    return True


def _outlasts_a_transaction(log: Log, builder: MappingBuilder, field: str) -> bool:
    """Whether a value of the field occurs in two transactions. Without commits, each statement is one."""
    statement_fields = builder.fields_for("f")
    ends = [
        record.get(field)
        for record in log.records
        if any(kind_of(record.get(name), builder.options) in ENDS for name in statement_fields)
    ]
    ids = [*map(str, ends or log.values(field))]
    return len({*ids}) < len(ids)


def _has_outcomes_of_reads(log: Log, builder: MappingBuilder, field: str) -> bool:
    """Whether a field such as `result` says `ok` or `timeout` for reads, whose values are in another field."""
    if len({*fields_suggesting("output", log.names), *fields_suggesting("value", log.names)}) < 2:
        return False
    if not all(type(value) in (str, bool) and known_meaning(value) for value in log.values(field)):
        return False
    with_value = (record for record in log.records if record.get(field) is not None)
    return any(
        kind_of(record.get(f), builder.options) in (READ, SCAN)
        for record in with_value
        for f in builder.fields_for("f")
    )


def _first_values(log: Log, field: str) -> Iterator[Any]:
    return (record.get(field) for record in log.records[:HEAD_RECORD_COUNT])


def _has_sql(log: Log, field: str) -> bool:
    """Whether most texts in a field are SQL, and some of them read or change rows."""
    kinds = [sql.kind_of(value) for value in _first_values(log, field) if isinstance(value, str)]
    return 2 * kinds.count(None) <= len(kinds) and any(kind in STEPS for kind in kinds)
