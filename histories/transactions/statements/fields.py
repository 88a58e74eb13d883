"""Finds the meaning of each field of a log, and asks about an unknown field that could change the verdict."""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...formats.field_names import (
    CIRCUMSTANCES,
    HARMLESS,
    MACHINES,
    OF_SQL,
    OF_STATEMENTS,
    QUALIFIERS,
    named,
    stem,
    suggested,
)
from ...formats.inference.draft import Draft
from ...formats.inference.signs import invokes
from ...formats.notations.records import BEGINNING
from ...formats.vocabulary import BOUNDARIES, OPERATIONS, SCANNING, known_meaning, normal, operation
from ...reading import Doubt, Options, Reading, field_option, word
from ..columns import APPEND, DELETE, SCAN
from . import sql
from .log import Log
from .statement import BEGIN, COMMIT, READ, STEPS, WRITE, Statement

FEW: Final = 8
"""A field with more different values than this measures or numbers something, and holds no outcomes or tables."""

_MEANINGS: Final = (
    *("txn", "f", "low", "high", "where", "table", "rows", "client", "type", "outcome", "error", "key"),
    *("call", "return", "time", "duration", "value", "input", "output", "found"),
)
"""A field gets the first of these meanings that fits it."""
_OF_SEVERAL: Final = ("rows", "outcome", "error", "output")
"""The meanings that several fields may have, such as `rows` and `rowcount`."""
_REMARKS: Final = frozenset(("f", "client", "node", "id", "index", "time", "call", "return", "duration", "remark"))

_KINDS: Final = {
    **dict.fromkeys(("read", "get"), READ),
    **dict.fromkeys(("write", "put", "insert", "create"), WRITE),
    **dict.fromkeys(SCANNING, SCAN),
    DELETE: DELETE,
    APPEND: APPEND,
}
_MEANS_MORE: Final = Doubt(
    "a part of the statement or of its answer",
    "name it in --fields as outcome, rows, output, table, low, high or where",
)


def kind_of(name: object, options: Options) -> str | None:
    """The kind of a statement, by its name or by its SQL; None if it is not known."""
    if not isinstance(name, str):
        return None
    name = options.get(("f", name), name)
    if kind := sql.kind_of(name):
        return kind
    plain = normal(name)[0]
    boundary = next((kind for kind, names in BOUNDARIES.items() if plain in names), None)
    return boundary or _KINDS.get(plain) or _KINDS.get(operation(name))


def draft_of(log: Log, options: Options) -> Draft:
    """A reading with the fields that have each meaning."""
    draft = Draft(options, Reading(records=len(log.records)))
    for (flag, name), said in options.items():
        if flag == "fields":
            names, _, unit = said.partition(":")
            draft.fields[name] = tuple(filter(None, names.split("+")))
            draft.units |= {name: unit} if unit else {}
        elif flag == "none":
            draft.fields["none"] = (*draft.having("none"), name)
    for meaning in _MEANINGS:
        fitting = [name for name in draft.free(_candidates(log, draft, meaning)) if _fits(log, draft, meaning, name)]
        draft.give(meaning, *(fitting if meaning in _OF_SEVERAL else fitting[:1]))
    return draft


def is_sql(log: Log, draft: Draft) -> bool:
    """Whether the statements of a log are SQL."""
    return any(_has_sql(log, field) for field in draft.having("f"))


def is_only_sql(log: Log, draft: Draft) -> bool:
    """Whether no field names an operation beside the SQL. If one does, the SQL may only say how that was done."""
    names = (name for field in draft.free(named("f", log.names)) for name in _first_values(log, field))
    return is_sql(log, draft) and not any(isinstance(name, str) and operation(name) in OPERATIONS for name in names)


def account_for_others(log: Log, draft: Draft, statements: Sequence[Statement]) -> list[str]:
    """Ask about the fields without a meaning that could change the verdict. Returns a warning about the others.

    Raises HistoryError for a field that is known to change what a statement means.
    """
    others = draft.free(log.names)
    if others and not draft.having("client", "txn"):
        advice = f"say --fields client=FIELD or txn=FIELD, or none={'+'.join(others)} if there is one session"
        raise HistoryError(f"no field says whose a statement is: {advice}", log.path)
    passed_over = []
    for field in others:
        if (stem(field) in QUALIFIERS or "expected" in suggested(field)) and log.values(field):
            advice = f"if it changes no result, say --fields none={field}"
            raise HistoryError(f"statements with the field {field} cannot be judged: {advice}", log.path)
        if _is_harmless(field):
            continue
        if _may_matter(field, statements):
            draft.ask(f"what `{field}` is", {"no meaning": field_option("none", field)}, _MEANS_MORE)
        else:
            passed_over.append(field)
    draft.fields["none"] = (*draft.having("none"), *others)
    return [f"these fields are not known, and were passed over: {', '.join(passed_over)}"] if passed_over else []


def _candidates(log: Log, draft: Draft, meaning: str) -> list[str]:
    """The fields whose names suggest the meaning, the likeliest first. SQL is known in a field of any name."""
    names = OF_STATEMENTS.get(meaning, frozenset())
    if meaning in OF_SQL and is_sql(log, draft):
        names |= OF_SQL[meaning]
    own = [name for name in log.names if stem(name) in names]
    with_sql = [name for name in log.names if meaning == "f" and _has_sql(log, name)]
    return [*dict.fromkeys((*(name for name in own if name in with_sql), *with_sql, *own, *named(meaning, log.names)))]


def _fits(log: Log, draft: Draft, meaning: str, field: str) -> bool:
    """Whether the values in a field allow the meaning that its name suggests."""
    if meaning == "f":
        return any(kind_of(each, draft.options) in STEPS for each in _first_values(log, field))
    if meaning == "type":
        return any(map(invokes, _first_values(log, field))) and not _fits(log, draft, "f", field)
    if meaning == "outcome" and not suggested(field).keys().isdisjoint(("output", "value")):
        return _has_outcomes_of_reads(log, draft, field)
    return True


def _has_outcomes_of_reads(log: Log, draft: Draft, field: str) -> bool:
    """Whether a field such as `result` says `ok` or `timeout` for reads, whose values are in another field."""
    if len({*named("output", log.names), *named("value", log.names)}) < 2:
        return False
    if not all(type(each) in (str, bool) and known_meaning(each) for each in log.values(field)):
        return False
    answered = (record for record in log.records if record.get(field) is not None)
    return any(kind_of(each.get(f), draft.options) in (READ, SCAN) for each in answered for f in draft.having("f"))


def _first_values(log: Log, field: str) -> Iterator[Any]:
    return (record.get(field) for record in log.records[:BEGINNING])


def _has_sql(log: Log, field: str) -> bool:
    """Whether most texts in a field are SQL, and some of them read or change rows."""
    kinds = [sql.kind_of(each) for each in _first_values(log, field) if isinstance(each, str)]
    return 2 * kinds.count(None) <= len(kinds) and any(kind in STEPS for kind in kinds)


def _is_harmless(field: str) -> bool:
    return stem(field) in HARMLESS | MACHINES | CIRCUMSTANCES or not _REMARKS.isdisjoint(suggested(field))


def _may_matter(field: str, statements: Sequence[Statement]) -> bool:
    """Whether the values of an unknown field set some statements apart, as a bound, a count or an outcome does.

    A field of `begin` alone says how the transaction runs. A field that has one value everywhere says nothing, and
    one that is everywhere with many values is a measurement.
    """
    on_steps, on_commits, on_begins = set[str](), set[str](), set[str]()
    for each in statements:
        value = (each.response or {}).get(field, each.request.get(field))
        if each.kind in (*STEPS, COMMIT, BEGIN):
            (on_steps if each.kind in STEPS else on_commits if each.kind == COMMIT else on_begins).add(word(value))
    if (
        1 < len(on_commits) <= FEW
        or "false" in on_commits
        or (on_commits == {"true"} and known_meaning(stem(field)) == "fail")
    ):
        return True
    if on_steps <= {"null"}:
        return False
    return "null" in on_steps or 1 < len(on_steps) <= FEW or on_commits == {"null"}
