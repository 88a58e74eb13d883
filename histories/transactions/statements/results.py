"""Converts the recorded results of SQL statements to rows whose values can be compared with the written ones.

For `select id, v from t`, a driver may return `[[1, 10]]`, `[1, 10]` or `{"id": 1, "v": "10"}`.

1. `read_result` turns each into a list of dicts, `execution.rows`. There, `[]` means that no row matched, and None
   that the log does not show the rows.
2. `unify_types` gives each column one type, so that the returned "10" equals a written 10.
3. `require_same_spelling` rejects the log if the engine may have reformatted a value in some other way.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import Any, Final

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...field_mapping import UnsupportedChoice
from ...formats.inference.builder import MappingBuilder
from ..predicates import NULL
from .ambiguities import ROWS_REORDERED
from .column_types import (
    OTHER,
    as_number,
    ascends,
    converter_for,
    is_mixed,
    is_printed_object,
    is_structured,
    loose_form,
    require_digits,
    stored_forms,
    undeclared_kind,
)
from .execution import Execution
from .query import SELECT, STAR, Formula, Query
from .statement import ErrorLocation
from .table import Row

_CELL_TYPES: Final = frozenset((int, float, str, bool))


def read_result(execution: Execution, builder: MappingBuilder) -> None:
    """Set the rows of an execution, or its count if the result is one. Raises HistoryError."""
    query, response = execution.query, execution.response
    if execution.statement.outcome != "ok":
        return
    if query.verb == SELECT and not builder.fields_for("output", "value", "rows"):
        option = spelled("fields", "output=FIELD")
        raise HistoryError(f"cannot find the field with read results: specify it with {option}")
    if query.is_count:
        response.count = count_in(response.result)
        if response.count is None:
            raise HistoryError("the result of count(*) must be a number, such as [[2]]")
    elif query.verb != SELECT and not response.result:  # without `returning`, an empty list says nothing
        execution.rows = [] if query.result_columns and response.result is not None and not response.count else None
    elif not query.result_columns and (count := count_in(response.result)) is not None:
        # DuckDB returns the count as a row.
        response.count = count
    else:
        execution.rows = rows = _rows(execution)
        if response.count and not rows:
            option = spelled("fields", "output=FIELD")
            raise HistoryError(f"this read found rows, but no field has them: name it with {option}")
        if query.limit is not None or query.offset is not None:
            _require_all_rows(execution, len(rows))


def unify_types(executions: Sequence[Execution]) -> None:
    """Convert the constants and results of each of a table's columns to one type, in place."""
    table = executions[0].table
    by_query: dict[Query, list[Execution]] = defaultdict(list)
    for execution in executions:
        by_query[execution.query].append(execution)
    # By column: (query, index into the `constants` of each of its executions).
    constant_locations: dict[str, list[tuple[Query, int]]] = defaultdict(list)
    for query in by_query:
        for index, name in _columns_of_constants(query, table.columns):
            constant_locations[name].append((query, index))

    rows = [row for execution in executions for row in execution.rows or ()]
    defaults = dict(table.defaults)
    for name in table.columns:
        returned = [row[name] for row in rows if name in row]
        constants = [
            execution.constants[index] for query, index in constant_locations[name] for execution in by_query[query]
        ]
        column_type = table.types.get(name) or undeclared_kind(name, constants, returned)
        is_ordered = any(re.search(" [<>]=? ", query.where.tests.get(name, "")) for query in by_query)
        if is_mixed(column_type, constants, returned, is_ordered=is_ordered):
            raise HistoryError(
                f"engines differ on how they compare the values in the column {name}: use values of its type"
            )
        convert = converter_for([*returned, *constants, defaults.get(name, NULL)], column_type)
        if convert is None:
            continue

        require_digits(name, [*returned, *constants])
        for row in (*rows, defaults):
            if name in row:
                row[name] = convert(row[name])
        for query, index in constant_locations[name]:
            for execution in by_query[query]:
                execution.constants[index] = convert(execution.constants[index])
    table.defaults = defaults


def require_same_spelling(executions: Sequence[Execution], location: ErrorLocation) -> None:
    """Raise HistoryError if a returned value was never written, but may be a written one that the engine reformatted.

    For example, 1.239 may come back as 1.24, which the checker would wrongly report as a value that nobody wrote.
    `loose_form` and `stored_forms` reduce values to forms that ignore rounding, padding and time zones.
    """
    table = executions[0].table
    has_fractions = any(float in map(type, execution.constants) for execution in executions)
    reformattable_types = (str, float, int) if has_fractions or OTHER in table.types.values() else (str, float)
    # Each returned cell, with the first execution that returned it.
    returned = {
        (name, value): execution
        for execution in reversed(executions)
        for row in execution.rows or ()
        for name, value in row.items()
        if type(value) in reformattable_types
    }
    if not returned:
        return

    changes = (execution for execution in executions if execution.query.verb != SELECT)
    rows = (row for change in changes for row in (change.inserted() if change.query.inserted else [change.assigned()]))
    written = {cell for row in rows for cell in row.items()}
    unwritten = {
        cell: execution
        for cell, execution in returned.items()
        if cell not in written and (cell[0], None) not in written  # None is an unknown value, which may be any.
    }

    loose_forms = {(n, form) for n, v in written for form in stored_forms(v)} if unwritten else set()
    columns_with_reprs = {name for name, value in written if is_printed_object(value)} if unwritten else set()
    for (name, value), execution in unwritten.items():
        # `OTHER` is a type such as JSON, which engines reformat freely.
        kind = table.types.get(name) or (OTHER if is_structured(value) else None)
        may_be_written = (kind == OTHER and value != NULL) or (name, loose_form(value)) in loose_forms
        if name in columns_with_reprs or (may_be_written and table.begins_empty):
            location.statement = execution.statement
            advice = "write the values of this column as the engine returns them"
            raise HistoryError(f"{value!r} in the column {name} may be another spelling of a written value: {advice}")


def ask_about_order(execution: Execution, builder: MappingBuilder) -> None:
    """Ask about rows that contradict `order by`. No isolation level covers this, so it cannot make a log invalid."""
    query = execution.query
    rows = execution.rows or ()
    cells = [row[query.order] for row in rows if query.order in row]
    if isinstance(execution.response.result, dict) or ascends(cells[::-1] if query.descends else cells):
        return
    ambiguity = ROWS_REORDERED
    why = f"the engine has sorted the rows of line {execution.statement.line} wrongly"
    if ambiguity.user_choice(builder) is False:
        raise HistoryError(why)
    if ambiguity.user_choice(builder) is None:
        choices = {ambiguity.yes: {("answers", ambiguity.name): "true"}}
        builder.ask(ambiguity.subject, choices, UnsupportedChoice(ambiguity.no, why, only_adds=True))


def count_in(result: Any) -> int | None:
    """The number in a result such as `[[1]]` or `[{"Count": 1}]`; None for any other result."""
    while isinstance(result, list | tuple | dict) and len(result) == 1:
        [result] = result.values() if isinstance(result, dict) else result
    number = as_number(result) if isinstance(result, str) else result
    return number if type(number) is int and number >= 0 else None


def _rows(execution: Execution) -> list[Row]:
    result = execution.response.result
    query = execution.query
    columns = execution.table.columns
    has_all_columns = query.result_columns in ((), (STAR,))
    names, labels = (columns, columns) if has_all_columns else (query.result_columns, query.labels)
    if result is None:
        return []
    if type(result) is list and "" not in names:  # The fast path. "" names a constant, as in `select 1`.
        rows = [dict(zip(names, item, strict=True)) for item in result if _is_plain(item, len(names))]
        if len(rows) == len(result):
            return rows

    # Normalize a map, a single value or a flat list to a list of rows.
    if isinstance(result, dict):
        is_row = len(names) == 1 == len(result) or any(str(name).lower() in (*labels, *columns) for name in result)
        # A map is one row, or maps the keys of a two-column table to their values.
        result = [result] if is_row or len(columns) != 2 else [*result.items()]
    elif not isinstance(result, list | tuple):
        may_not_be_cell = type(result) is str or result in (0, 1)  # a printed row, or a count
        result = [[]] if len(names) > 1 and may_not_be_cell else [[result]]  # `_row` rejects the empty row.
    elif result and not isinstance(result[0], list | tuple | dict):
        result = [result] if len(names) > 1 else [[item] for item in result]
    return [_row(item, names, labels, execution) for item in result]


def _is_plain(row: Any, width: int) -> bool:
    return type(row) is list and len(row) == width and _CELL_TYPES.issuperset(map(type, row))


def _row(cells: Any, names: Sequence[str], labels: Sequence[str], execution: Execution) -> Row:
    """Name the cells of one row. In `select v as x`, the name is `v` and the label is `x`."""
    columns = execution.table.columns
    if isinstance(cells, dict):
        # Match the cells by the query's labels, or else by the table's column names, or else by position.
        by_label = {str(label).lower(): cell for label, cell in cells.items()}
        if by_label.keys() >= {*labels}:
            cells = [by_label[label] for label in labels]
        elif by_label.keys() <= {*columns} and by_label.keys() - {*execution.table.key}:
            names = [*by_label]
            cells = [*by_label.values()]
        else:
            cells = [*cells.values()]

    if isinstance(cells, list | tuple) and len(cells) != len(names) and len(columns) == 2:
        is_value = len(cells) == 1 and execution.query.where.key_indices(execution.table.key) is not None
        names = columns[1:] if is_value else columns  # the recorder has left out the key, or has added it
    if not isinstance(cells, list | tuple) or len(cells) != len(names):
        advice = f"if a word means an empty result, pass {spelled('answers', 'WORD=null')}"
        raise HistoryError(f"the result must be a list of rows, each with {len(names)} of the columns; {advice}")

    row = dict(zip(names, cells, strict=True))
    row.pop("", None)
    if not _CELL_TYPES.issuperset(map(type, cells)):
        row = {name: NULL if cell is None else cell for name, cell in row.items()}
        for name, cell in row.items():
            if type(cell) not in _CELL_TYPES:
                raise HistoryError(
                    f"a cell of this result is a list or an object: use numbers and strings in the column {name}"
                )
    return row


def _require_all_rows(execution: Execution, row_count: int) -> None:
    """Raise HistoryError if a `limit` or `offset` may have hidden rows."""
    query = execution.query
    constants = execution.constants
    keys = execution.listed_keys()
    limit = None if query.limit is None else as_number(constants[query.limit])
    # In SQLite, a negative limit means none.
    limit_hides_nothing = (
        not isinstance(limit, int) or limit < 0 or row_count < limit or (keys is not None and len(keys) <= limit)
    )
    if not limit_hides_nothing or (query.offset is not None and as_number(constants[query.offset]) != 0):
        raise HistoryError("unsupported SQL (its limit may hide rows): record the range that it covered")


def _columns_of_constants(query: Query, columns: Sequence[str]) -> list[tuple[int, str]]:
    """The index of each constant that is written to a column or compared with one, and that column."""
    terms = [*query.assigned.items()]
    terms += (cell for row in query.inserted for cell in zip(query.insert_columns or columns, row, strict=False))
    operands = ((term.operand if isinstance(term, Formula) else term, name) for name, term in terms)
    return [*query.where.compared.items(), *((index, name) for index, name in operands if type(index) is int)]
