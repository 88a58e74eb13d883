"""Converts statements of SQL and their answers to the steps of transactions.

A change also reads. An insert has found no row, and an update that counts 1 has found one:

    insert into t values (1, 10)                                   r 1 null, w 1 10
    update t set v = 11 where id = 1               1               exists 1, w 1 11
    update t set v = 11 where id = 1               0               r 1 null
    update t set v = v + 1 where id = 1 returning *   [[1, 11]]    r 1 10, w 1 11
    delete from t where v > 5 returning *          [[1, 10]]       scan "value > 5" [[1, 10]], delete 1
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import chain, cycle
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import HistoryError

from ...formats.inference.draft import Draft
from ...formats.vocabulary import DUPLICATE
from ...operation import Value
from ...reading import Doubt
from ..columns import DELETE, EXISTS, SCAN
from ..predicates import KEYS, Comparison, literal_of, meets, parse
from . import sql
from .answers import Answer, Answers, decoded
from .calls import first_field
from .questions import COUNTS_UNCHANGED, ROWS_REORDERED
from .sql import INSERT, SELECT, Query
from .statement import READ, RESET, SETTING, STEPS, WRITE, Blame, Statement
from .table import KEY, VALUE, Plan, Row, Table, one_type

_CELLS: Final = frozenset((int, float, str, bool))
_UNKNOWN_ROWS: Final = "the rows that this statement changed are not known: record those of `returning *`"


class _Bound(Struct, gc=False):
    """A statement with its parts. `rows` is None unless the log has the rows of its result."""

    statement: Statement
    query: Query
    constants: list[Value]
    plan: Plan = Plan("", "", (), is_by_key=False)
    answer: Answer | None = None
    rows: tuple[Row, ...] | None = None
    may_be_unchanged: bool = False
    """Whether it is an update that counts 0, and whose rows may have had the new value already."""

    @property
    def columns(self) -> Iterator[str | None]:
        """The column of each constant."""
        return cycle((KEY, VALUE)) if self.query.verb == INSERT else iter(self.plan.columns)

    @property
    def key(self) -> Value:
        """The key of a statement about one row, else None."""
        return self.constants[-1] if self.plan.is_by_key else None

    @property
    def where(self) -> str:
        """The condition as a predicate of scans."""
        return self.plan.where.format(*map(literal_of, self.constants[self.query.new.count("?") :]))

    @property
    def sets_constant(self) -> bool:
        """Whether it is an update that assigns its first constant."""
        return self.query.new == "?"


def add_steps(statements: Sequence[Statement], draft: Draft, path: str) -> None:
    """Give each statement its outcome and its steps. Raises HistoryError for one that does not show what was done."""
    table, parameters = Table(), first_field(draft, "input")
    _require_setup_first(statements, path)
    with Blame(path) as blame:
        bound = []
        for blame.statement in statements:
            if blame.statement.kind in STEPS:
                given = decoded(blame.statement.request.get(parameters))
                bound.append(_Bound(blame.statement, *sql.parse(blame.statement.text, given)))
        plans = _plans(table, statements, bound, blame)
        written = {constant for each in bound if each.query.verb != SELECT for constant in each.constants}
        answers = Answers(draft, statements, written)
        for statement in statements:
            if statement.kind not in STEPS:
                answers.read(statement)
        for each in bound:
            blame.statement, each.plan = each.statement, plans[each.query]
            each.answer = answers.read(each.statement)
            each.rows = _rows(each, each.answer, table, draft)
        _unify_types(bound)
        _mark_unchanged(bound, is_created=table.has_primary_key is not None)
        for each in bound:
            blame.statement = each.statement
            each.statement.steps = tuple(_steps(each, draft))
    _require_key(table, bound, path)


def _require_setup_first(statements: Sequence[Statement], path: str) -> None:
    """Raises HistoryError if the table is dropped or emptied between statements that use it."""
    used = [place for place, each in enumerate(statements) if each.kind in STEPS]
    for each in statements[used[0] : used[-1]]:
        if each.kind == RESET:
            raise HistoryError("this statement removes all rows: give each test a file of its own", path, each.line)


def _plans(table: Table, statements: Sequence[Statement], bound: Sequence[_Bound], blame: Blame) -> dict[Query, Plan]:
    """Learn the names of the columns from all statements, and then plan each query."""
    for blame.statement in (each for each in statements if each.kind in (SETTING, RESET)):
        if (created := sql.created(blame.statement.text)) and created[0] == bound[0].query.table:
            table.create(*created[1:])
    first: dict[Query, Statement] = {}
    for each in bound:
        first.setdefault(each.query, each.statement)
    for query, blame.statement in first.items():
        table.learn(query)
    return {query: table.plan(query) for query in first}


def _rows(bound: _Bound, answer: Answer, table: Table, draft: Draft) -> tuple[Row, ...] | None:
    """The rows that a statement returned. After a change without `returning`, an empty list says nothing."""
    query = bound.query
    if bound.statement.outcome != "ok":
        return None
    if query.verb != SELECT and not answer.result:
        return () if query.returns and answer.result is not None and not answer.count else None
    if not draft.having("output", "value", "rows"):
        raise HistoryError("no field has the results of reads: name it with --fields output=FIELD")
    rows = table.rows(answer.result, bound.key, query.returns or 2)
    if answer.count and not rows:
        raise HistoryError("this read found rows, but no field has them: name it with --fields output=FIELD")
    if not _CELLS.issuperset(map(type, chain.from_iterable(rows))):
        raise HistoryError("a key or a value in this result is null or a list: use numbers and texts")
    if query.order and len(rows) > 1 and not isinstance(answer.result, dict) and not table.is_ordered(rows, query):
        _doubt_order(bound.statement, draft)
    return rows


def _doubt_order(statement: Statement, draft: Draft) -> None:
    """Ask about rows in a wrong order. No isolation level speaks of it, so it cannot make a log invalid."""
    question, why = ROWS_REORDERED, f"the engine has sorted the rows of line {statement.line} wrongly"
    if question.given(draft) is False:
        raise HistoryError(why)
    if question.given(draft) is None:
        choices = {question.yes: {("answers", question.name): "true"}}
        draft.ask(question.subject, choices, Doubt(question.no, why, only_adds=True))


def _unify_types(bound: Sequence[_Bound]) -> None:
    """Give the constants and the results of each column one type."""
    cells = chain.from_iterable(chain.from_iterable(each.rows for each in bound if each.rows))
    types = {*map(type, cells), *map(type, chain.from_iterable(each.constants for each in bound))}
    if types in ({int}, {str}):
        return
    values: dict[str | None, list[Value]] = {KEY: [], VALUE: [], None: []}
    for each in bound:
        for column, constant in zip(each.columns, each.constants, strict=False):
            values[column].append(constant)
        values[KEY] += [key for key, _ in each.rows or ()]
        values[VALUE] += [value for _, value in each.rows or ()]
    typed = {column: one_type(found) for column, found in values.items()}
    for each in bound:
        each.constants = [typed[column](value) for column, value in zip(each.columns, each.constants, strict=False)]
        each.rows = each.rows and tuple((typed[KEY](key), typed[VALUE](value)) for key, value in each.rows)


def _mark_unchanged(bound: Sequence[_Bound], *, is_created: bool) -> None:
    """Mark the updates whose count of 0 may be for an unchanged row.

    A row can have had the value only from another statement, or from before the log, unless that creates the table.
    """
    counted = (each for each in bound if each.answer and each.answer.count == 0 and not each.statement.has_tag)
    updates = [each for each in counted if each.sets_constant and each.rows is None]
    written: Counter[Value] = Counter()
    for each in bound if updates and is_created else ():
        written.update(value for _, value in each.rows or ())
        written.update(each.constants[1::2] if each.query.verb == INSERT else each.constants[: each.sets_constant])
    for each in updates:
        each.may_be_unchanged = not is_created or written[each.constants[0]] > 1


def _steps(bound: _Bound, draft: Draft) -> Iterator[Any]:
    verb, count = bound.query.verb, bound.answer.count if bound.answer else None
    if verb == INSERT:
        yield from _insert(bound)
    elif verb == SELECT:
        yield _read(bound, bound.rows or ())
    elif bound.rows:
        yield from _change_with_rows(bound, bound.rows)
    elif bound.statement.outcome == "ok" and (bound.rows == () or count == 0):
        yield _no_change(bound, draft)
    else:
        yield from _change_by_count(bound, count)


def _read(bound: _Bound, rows: tuple[Row, ...]) -> Any:
    """The step that finds these rows by the condition of the statement."""
    key = bound.key
    if key is not None and (not rows or (len(rows) == 1 and rows[0][0] == key)):
        return READ, key, rows[0][1] if rows else None
    return SCAN, (None, None, bound.where), rows


def _insert(bound: _Bound) -> Iterator[Any]:
    statement, keys = bound.statement, bound.constants[::2]
    if len(keys) == 1 and statement.outcome == "fail" and re.search(DUPLICATE, statement.error or ""):
        statement.duplicate = keys[0]
    if statement.outcome == "ok" and bound.answer and bound.answer.count not in (None, len(keys)) and not bound.rows:
        raise HistoryError(f"this insert of {len(keys)} rows counts {bound.answer.count}: record its error")
    for key, value in zip(keys, bound.constants[1::2], strict=True):
        yield from ((READ, key, None), (WRITE, key, value))
    yield from ((READ, key, value) for key, value in bound.rows or ())


def _no_change(bound: _Bound, draft: Draft) -> Any:
    """The read of an update or a delete that changed no row. For MariaDB, the row may have had the new value."""
    if bound.may_be_unchanged and not COUNTS_UNCHANGED.ask(draft):
        return SCAN, (None, None, _all_of(bound.where, f"value <> {literal_of(bound.constants[0])}")), ()
    return _read(bound, ())


def _change_by_count(bound: _Bound, count: int | None) -> Iterator[Any]:
    """The steps of a change that returned no rows. Its condition must list the keys, and it must have changed all."""
    statement, is_delete = bound.statement, bound.query.verb == DELETE
    keys = _listed_keys(bound)
    if count is None:
        is_whole = bound.plan.is_by_key or (len(keys) == 1 and statement.outcome != "ok")
    else:
        is_whole = count == len(keys)
    if not keys or not is_whole or not (is_delete or bound.sets_constant):
        if statement.outcome == "fail":
            return
        raise HistoryError(_UNKNOWN_ROWS)
    statement.is_uncounted = count is None and statement.outcome == "ok"
    for key in keys:
        if not statement.is_uncounted:
            yield _found(key, "" if bound.plan.is_by_key else bound.where)
        yield (DELETE, key, None) if is_delete else (WRITE, key, bound.constants[0])


def _change_with_rows(bound: _Bound, rows: tuple[Row, ...]) -> Iterator[Any]:
    """The steps of a change with `returning`. A delete returns the old rows, and an update the new ones."""
    if bound.query.verb == DELETE:
        yield _read(bound, rows)
        yield from ((DELETE, key, None) for key, _ in rows)
        return
    if len(dict(rows)) < len(rows):
        yield SCAN, (None, None, ""), rows  # in which the checker finds the row that is there twice
        return
    old = tuple((key, _value_before(bound, value)) for key, value in rows)
    if all(value is not None for _, value in old):
        yield _read(bound, old)
    else:
        keys = _listed_keys(bound)
        if not keys or not dict(rows).keys() >= {*keys}:
            others = (f"key <> {literal_of(key)}" for key, _ in rows)
            yield SCAN, (None, None, _all_of(bound.where, *others)), ()
        expression = "" if bound.sets_constant else bound.plan.new.format(*map(literal_of, bound.constants))
        for key, value in rows:
            yield _found(key, _all_of(bound.where, expression and f"{expression} = {literal_of(value)}"))
    for key, value in rows:
        yield WRITE, key, bound.constants[0] if bound.sets_constant else value
        if bound.sets_constant and value != bound.constants[0]:
            yield READ, key, value


def _value_before(bound: _Bound, new: Value) -> Value:
    """The integer from which an update computed this one by a sum or a product; None if it is not known."""
    operand = bound.constants[0] if bound.constants else None
    if type(new) is not int or type(operand) is not int:
        return None
    match bound.plan.new.replace(" ", ""):
        case "value+{}" | "{}+value" | "value{}":  # in `value -1` the sign is a part of the constant
            return new - operand
        case "value-{}":
            return new + operand
        case "{}-value":
            return operand - new
        case "value*{}" | "{}*value" if operand and not new % operand:
            return new // operand
    return None


def _found(key: Value, where: str) -> Any:
    """The step that finds a row which meets a condition. If that is `value = 5`, it reads 5."""
    predicate = parse(where) if where else None
    if predicate and meets(predicate.of_key, key) and len(values := _listed(predicate.of_value)) == 1:
        return READ, key, values[0]
    return EXISTS, key, where or None


def _listed_keys(bound: _Bound) -> list[Value]:
    """The keys of a condition such as `key in (1, 2) and value > 5`; none if it does not list them."""
    if bound.plan.is_by_key:
        return [bound.key]
    predicate = parse(bound.where)
    return _listed(predicate.of_key) if predicate else []


def _listed(comparisons: Sequence[Comparison]) -> list[Value]:
    match comparisons:
        case [Comparison(sign="=", constants=constants, modulus=0)]:
            return [*dict.fromkeys(constants)]
    return []


def _all_of(*conditions: str) -> str:
    return " and ".join(filter(None, conditions))


def _require_key(table: Table, bound: Sequence[_Bound], path: str) -> None:
    """Raises HistoryError if rows share their first column, and the log does not show that it is a key.

    Else the second insert is a violation. A first column is a key if it is declared so, has the name of a key, or is
    used to look up single rows.
    """
    inserts = [each for each in bound if each.query.verb == INSERT and each.statement.outcome == "ok"]
    is_named = any(each.query.key in KEYS for each in inserts) or not any(each.query.key for each in inserts)
    is_used = any(each.plan.is_by_key for each in bound)
    is_by_other = any(re.fullmatch(r"(?!key|value)\w+ ?= ?\{}", each.plan.where) for each in bound)
    if table.has_primary_key or (table.has_primary_key is None and (is_used or (is_named and not is_by_other))):
        return
    deleted = {key for each in bound for f, key, _ in each.statement.steps if f == DELETE}
    times: Counter[Value] = Counter()
    for each in inserts:
        times.update(each.constants[::2])
        if twice := [key for key in each.constants[::2] if times[key] > 1 and key not in deleted]:
            advice = "list the key first, or begin the log with a `create table` that has the primary key"
            why = f"{literal_of(twice[0])} is inserted twice, so the first column may be no key: {advice}"
            raise HistoryError(why, path, each.statement.line)
