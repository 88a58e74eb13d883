"""Runs the stages that turn a statement log into a history.

The package's docstring lists the stages. The `builder` collects the field mapping and its ambiguities (`questions`).
"""

import re
from functools import partial
from itertools import groupby
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import HistoryError
from splitbrain.support.garbage_collection import without_collector

from ...field_mapping import NO_OPTIONS, Options, UnsupportedChoice
from ...formats.inference.builder import MappingBuilder
from ...formats.inference.guessed_client import possible_clients
from ...formats.inference.spaces import cells_to_restore
from ...formats.vocabulary import operation
from ...history import History
from ...lost_records import with_lost_records
from ...source import LastLine
from . import ambiguities, computed, fields, named_steps, uncounted
from .calls import first_field, statements_of
from .log import Log, first_records, read_log
from .operations import operations_of
from .other_fields import account_for_others
from .sessions import Transaction, transactions_of
from .statement import AUTOCOMMIT_OFF, AUTOCOMMIT_ON, BEGIN, COMMIT, ENDS, STEPS, Statement
lazy from . import sql_steps

_NO_ENDS: Final = "the file has no commits, so each transaction counts as committed at its last statement"
_NO_BOUNDARIES: Final = "the file has no `begin` and no `commit`, so each statement counts as a transaction"
_UNRECORDED: Final = UnsupportedChoice(
    "in transactions that the log lacks", "record each begin, commit and rollback too"
)
_TRANSACTION_SIGNS: Final = (
    r"(?i)\bfor (?:no key |key )?(?:update|share)\b|in share mode|^\s*savepoint\b"
    r"|could not serialize|serialization.?failure|deadlock|transaction is aborted|\b40001$"
)
"""Statements and errors that are rare outside of transactions."""
_NO_TIMES: Final = "the file has no statement start or end times, so statements are ordered only within each session"


def read(name: str, data: bytes, options: Options) -> History | None:
    """Read a statement log, or return None if the file is not one. Raises HistoryError."""
    first = first_records(data)
    builder = fields.preliminary_mapping(first, options)
    f = first_field(builder, "f")  # The field with the statement's name or SQL.
    kinds = {fields.kind_of(record.get(f), options) for record in first.records}
    # Otherwise, a field such as `txn` may only number the operations of an ordinary history.
    is_sure = (
        not kinds.isdisjoint((BEGIN, *ENDS)) or fields.is_only_sql(first, builder) or builder.is_user_specified("txn")
    )
    if kinds.isdisjoint(STEPS) or not (is_sure or builder.fields_for("txn")):
        return None
    with without_collector():
        log = read_log(name, data, first)
        if is_sure:
            return _history(log, options)
        try:
            return _history(log, options) if _has_groups(log, builder) else None
        except HistoryError:
            return None  # Leave it to the general reader, which asks whether the field groups the operations.


def _has_groups(log: Log, builder: MappingBuilder) -> bool:
    """Return whether several statements share a transaction id."""
    statements, _ = statements_of(log, fields.infer_mapping(log, builder.options))
    ids = [(statement.session, statement.txn) for statement in statements if statement.txn is not None]
    return len({*ids}) < len(ids)


def _history(log: Log, options: Options, more: Options = NO_OPTIONS) -> History:
    """Build the history. The `more` options override `options`."""
    options = {**options, **more}
    with without_collector():
        builder = _mapping_builder(log, options)
        restored = cells_to_restore(builder, log.table)
        statements, labels = statements_of(log.with_cells(restored) if restored else log, builder)
        warnings = [
            *log.warnings,
            *dict.fromkeys(log.table.source.warnings),
            *account_for_others(log, builder, statements),
        ]
        unchecked_reason = _add_steps(statements, log, builder)
        transactions = transactions_of(statements, builder, log.path)
        uncounted.resolve_changes(transactions, builder, log.path)
        computed.resolve_placeholders(transactions, builder)
        operations, clients = operations_of(transactions, builder)

    if builder.fields_for("txn") and not any(statement.kind in (BEGIN, COMMIT) for statement in statements):
        warnings.append(_NO_ENDS)
    if not builder.fields_for("txn"):
        warnings += _ask_about_autocommit(statements, builder, log.path)
    if labels.times == "none":
        warnings.append(_NO_TIMES)

    builder.possible_clients = possible_clients(builder, log.values)
    mapping = builder.build()
    has_sessions = builder.fields_for("client") != builder.fields_for("txn")  # Events may be paired by transaction.
    anonymous = sum(not has_sessions or transaction.statements[0].session is None for transaction in transactions)
    labels = replace(labels, clients=tuple(clients), anonymous=anonymous)
    # With `coarse`, equal times count as concurrent. A reason in `unjudged` rules out a valid verdict.
    empty = History(warnings=(*warnings, *map(str, mapping.questions)), coarse=True, labels=labels)
    history = empty.with_operations(operations).with_source(reading=mapping, unjudged=unchecked_reason)
    # Without boundaries, a lost statement may have committed.
    shows_pending = not {_NO_ENDS, _NO_BOUNDARIES} & {*warnings} and not _has_autocommits(transactions)
    history = history.with_source(shows_pending=shows_pending)
    if log.truncated_line:
        history = with_lost_records(history, LastLine(f"line {log.truncated_line}"), b"", dict)
    # The checker rereads the log to try the other choices.
    return (
        history.with_reader(partial(_history, log, options))
        if mapping.questions or mapping.possible_clients
        else history
    )


def _has_autocommits(transactions: list[Transaction]) -> bool:
    """Whether single statements commit between the other transactions, and not only as a setup or a final read."""
    are_single = (len(each.statements) == 1 and each.outcome == "ok" for each in transactions)
    return True in [is_single for is_single, _ in groupby(are_single)][1:-1]


def _ask_about_autocommit(statements: list[Statement], builder: MappingBuilder, path: str) -> list[str]:
    """Return a warning if the log has no `begin` or `commit`, and ask if it has signs of transactions.

    Django's `execute_wrapper`, for example, records neither.
    """
    ambiguity = ambiguities.AUTOCOMMIT
    has_boundaries = any(statement.kind in (BEGIN, *ENDS, AUTOCOMMIT_ON, AUTOCOMMIT_OFF) for statement in statements)
    if has_boundaries or ambiguity.user_choice(builder):
        return []
    if ambiguity.user_choice(builder) is False:
        raise HistoryError(f"the log does not show where transactions end: {_UNRECORDED.advice}", path)
    texts = {f"{statement.text} {statement.error}" for statement in statements}
    if any(re.search(_TRANSACTION_SIGNS, text) for text in texts):
        builder.ask(ambiguity.subject, {ambiguity.yes: {("answers", ambiguity.name): "true"}}, _UNRECORDED)
    return [_NO_BOUNDARIES]


def _add_steps(statements: list[Statement], log: Log, builder: MappingBuilder) -> str:
    """Set the statements' outcomes and steps. Return a description of any omission that could hide a violation."""
    if not fields.is_sql(log, builder):
        named_steps.add_steps(statements, builder, log.path)
        return ""
    return sql_steps.add_steps(statements, builder, log.path)


def _mapping_builder(log: Log, options: Options) -> MappingBuilder:
    """Infer the field mapping, and record the user's choices even for questions that this log does not raise."""
    builder = fields.infer_mapping(log, options)
    for ambiguity in ambiguities.ALL:
        ambiguity.user_choice(builder)
    # Record each `--f NAME=KIND` that applies. With `none`, NAME may be only a statement's first words.
    if renamed := {name: kind for (flag, name), kind in options.items() if flag == "f"}:
        names = {name for name in log.values(first_field(builder, "f")) if isinstance(name, str)}
        starts = {name for name, kind in renamed.items() if kind == "none"}
        names |= {start for start in starts if any(fields.begins_with(name, start) for name in names)}
        builder.names = {name: operation(kind) for name, kind in renamed.items() if name in names}
    return builder
