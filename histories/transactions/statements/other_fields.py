"""Decides whether the fields of a statement log that were not recognized can safely be ignored.

Ignoring one could give a wrong verdict. For example, `limit` changes what a scan means, so the log is rejected. A field
that is 0 on some commits and 1 on others may be their outcome, so it is reported as an ambiguity. A number that differs
on every statement is taken for a measurement, and gets at most a warning.

`builder.ask` records an ambiguity and continues with its first choice. An `UnsupportedChoice` cannot be tried
automatically, so it carries advice. `candidate_meanings` gives the roles that a field's name suggests.
"""

import re
from collections import Counter
from collections.abc import Sequence
from itertools import groupby
from typing import Any, Final

from splitbrain.errors import HistoryError
from splitbrain.support.advice import advice_with, spelled

from ...field_mapping import UnsupportedChoice, field_option, option_token, spelled_fields
from ...formats.field_names import CONTEXT_FIELDS, IGNORABLE_FIELDS, MACHINES, QUALIFIERS, candidate_meanings, stem
from ...formats.inference.builder import MappingBuilder
from ...formats.parsers.times import is_recent, is_time, zone_of
from ...formats.vocabulary import UNITS, known_meaning
from .log import Log
from .remarks import MAX_CATEGORIES, reports_failure
from .statement import BEGIN, COMMIT, STEPS, Statement

_TIMES: Final = frozenset(("time", "call", "return", "duration"))
_REMARKS: Final = _TIMES | {"f", "client", "node", "id", "index", "remark"}

_MEANS_MORE: Final = UnsupportedChoice(
    "a part of the statement or of its response",
    advice_with("name it in {} as outcome, error, rows, output, table, low, high or where", "fields"),
)
_MEANS_TIMES: Final = UnsupportedChoice(
    "when statements ran", advice_with("name the fields in {} as call, return or duration", "fields"), only_adds=True
)


def account_for_others(log: Log, builder: MappingBuilder, statements: Sequence[Statement]) -> list[str]:
    """Ask about the fields that could change the verdict. Returns a warning about the other unknown ones.

    Fields with texts get the meaning `remark`, because these may report a failure. Raises HistoryError for a field
    that is known to change what a statement means.
    """
    unmapped = builder.free(log.names)
    if unmapped and not builder.fields_for("client", "txn"):
        by_client, by_transaction = spelled("fields", "client=FIELD"), spelled("fields", "txn=FIELD")
        ignore_all = spelled_fields("none", *unmapped)
        advice = f"pass {by_client} or {by_transaction}, or {ignore_all} if there is one session"
        raise HistoryError(f"no field identifies the session of a statement: {advice}", log.path)
    if statements[0].call is None:  # No time fields were recognized.
        _ask_about_times(log, builder, unmapped)

    ignored = []
    for field in unmapped:
        values = log.values(field)
        # A field such as `limit`, `condition` or `expected`.
        if (stem(field) in QUALIFIERS or "expected" in candidate_meanings(field)) and values:
            option = spelled_fields("none", field)
            advice = f"if it changes no result, pass {option}"
            raise HistoryError(f"statements with the field {field} cannot be checked: {advice}", log.path)
        are_texts = str in map(type, values) and not is_time(values[0])
        is_understood = _is_ignorable(field) or (are_texts and all(map(reports_failure, values)))
        if not is_understood and _may_matter(field, statements):
            builder.ask(f"what `{field}` is", {"irrelevant": field_option("none", field)}, _MEANS_MORE)
        elif not builder.fields_for("txn") and _may_group(field, statements):
            choices = {"irrelevant": field_option("none", field), "the transaction": field_option("txn", field)}
            builder.ask(f"what `{field}` is", choices)
        elif are_texts:
            builder.assign("remark", field)
        elif not is_understood:
            ignored.append(field)

    builder.fields["none"] = (*builder.fields_for("none"), *builder.free(unmapped))
    return [f"unknown fields were ignored: {', '.join(ignored)}"] if ignored else []


def _ask_about_times(log: Log, builder: MappingBuilder, fields: Sequence[str]) -> None:
    """Record an ambiguity if unmapped fields may hold start and end times: as a pair, or as a clock and a second field.

    A single clock orders nothing, since it may be read before a statement begins or after it has ended.
    """
    columns = {
        field: log.values(field)
        for field in fields
        if candidate_meanings(field).keys() <= _TIMES or _is_named_like_time(field)
    }
    interval_fields = [field for field, values in columns.items() if values and all(map(_is_interval, values[:100]))]
    columns = {field: values for field, values in columns.items() if values and all(map(_may_be_time, values[:100]))}
    time_like_fields = [field for field, values in columns.items() if _is_named_like_time(field) or len({*values}) > 1]
    has_clock = any(_is_named_like_time(field) or _is_clock(columns[field]) for field in time_like_fields)
    if doubtful := interval_fields + (time_like_fields if has_clock and len(time_like_fields) > 1 else []):
        subject = f"the meaning of {' and '.join(f'`{field}`' for field in doubtful)}"
        builder.ask(subject, {"irrelevant": field_option("none", *doubtful)}, _MEANS_TIMES)


def _may_be_time(value: Any) -> bool:
    """Whether it is a time, perhaps in a form that cannot be read, such as `4 Mar 2026 10:00:05`."""
    return is_time(value) or (isinstance(value, str) and re.fullmatch(r".{0,30}\d:\d\d:\d\d.{0,25}", value) is not None)


def _is_interval(value: Any) -> bool:
    return isinstance(value, list) and len(value) == 2 and all(map(is_time, value))


def _is_named_like_time(field: str) -> bool:
    return not _TIMES.isdisjoint(candidate_meanings(field))


def _is_clock(values: Sequence[Any]) -> bool:
    """Whether values that passed `_may_be_time` are dates, Unix times or ascending numbers, rather than durations."""
    if not is_time(values[0]) or zone_of(values[0]) is not None or any(is_recent(values[0], unit) for unit in UNITS):
        return True
    return all(isinstance(value, int | float) for value in values) and values == sorted(values)


def _is_ignorable(field: str) -> bool:
    is_metadata = stem(field) in IGNORABLE_FIELDS | MACHINES | CONTEXT_FIELDS
    return is_metadata or not _REMARKS.isdisjoint(candidate_meanings(field))


def _cell(statement: Statement, field: str) -> Any:
    return (statement.response or {}).get(field, statement.request.get(field))


def _may_matter(field: str, statements: Sequence[Statement]) -> bool:
    """Whether the values of an unknown field set some statements apart, as a bound, a count or an outcome does.

    A field of `begin` alone says how the transaction runs. A field that has one value everywhere says nothing, and
    one that is everywhere with many values is a measurement, unless these are lists, as rows are.
    """
    # The field's values as text, on reads and writes and on commits. A missing value is "null".
    on_steps = {option_token(_cell(statement, field)) for statement in statements if statement.kind in STEPS}
    on_commits = {option_token(_cell(statement, field)) for statement in statements if statement.kind == COMMIT}
    is_failure_flag = on_commits == {"true"} and known_meaning(stem(field)) == "fail"  # As in `aborted=true`.
    if 1 < len(on_commits) <= MAX_CATEGORIES or "false" in on_commits or is_failure_flag:
        return True
    if on_steps <= {"null"}:
        return False
    has_lists = len(on_steps) > 1 and any(token.lstrip('"').startswith("[") for token in on_steps)
    # It matters if some reads or writes lack it, it has few values, commits lack it, or it may hold rows.
    return "null" in on_steps or 1 < len(on_steps) <= MAX_CATEGORIES or on_commits == {"null"} or has_lists


def _may_group(field: str, statements: Sequence[Statement]) -> bool:
    """Return whether the field may be a transaction id: each session uses a value for one consecutive run only."""
    if _is_ignorable(field) or any(statement.kind in (BEGIN, COMMIT) for statement in statements):
        return False
    cells = [(str(statement.session), option_token(_cell(statement, field))) for statement in statements]
    runs = Counter(cell for cell, _ in groupby(sorted(cells, key=lambda cell: cell[0])))
    # Some session has several values, and some value covers several statements.
    return len({session for session, _ in cells}) < len(runs) < len(cells) and max(runs.values()) == 1
