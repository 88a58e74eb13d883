"""Finds the columns and the key of a table: in its `create table`, or else in the statements that use it.

For example, after `insert into t values (1, 10, 'a')`, the condition `where id = 1 and v = 10` shows that the columns
are `id`, `v` and an unnamed `3`. `where.listed` has the columns that are tested with `=` or `in`.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, Final

from splitbrain.errors import HistoryError

from ..predicates import VALUES
from .column_types import as_number
from .execution import Execution
from .query import INSERT, STAR, Definition, Query
from .statement import ErrorLocation
from .table import Table

KEYS: Final = ("id", "key", "k")
"""The column names that are assumed to be the key if the log has no `create table`, most reliable first."""

_CREATE_ADVICE: Final = "begin the log with its `create table`"


def table_of(definition: Definition | None, executions: Sequence[Execution], location: ErrorLocation) -> Table:
    """Build the table for these executions. Raises HistoryError if a column that they name cannot be located."""
    first_use: dict[Query, Execution] = {}
    for execution in executions:
        first_use.setdefault(execution.query, execution)

    name = executions[0].query.table
    if definition:
        key = definition.key or _undeclared_key(definition.columns, executions)
        table = Table(name, definition.columns, key, bool(definition.key), definition.defaults)
        table.types, table.has_second_key = definition.types, definition.has_second_key
    else:
        columns = _Usage([*first_use], executions).columns()
        table = Table(name, columns, _undeclared_key(columns[:1], executions) if len(columns) == 1 else columns[:1])

    for query, execution in first_use.items():
        location.statement = execution.statement
        if unknown := [column for column in query.names if column not in table.columns]:
            why = "its `create table` lacks it" if definition else _CREATE_ADVICE
            raise HistoryError(f"the position of the column {unknown[0]} in the table {name} is not known: {why}")
    return table


def _undeclared_key(columns: Sequence[str], executions: Sequence[Execution]) -> tuple[str, ...]:
    """The first column that is never updated. If there is none, a single row needs no key."""
    assigned = {name for execution in executions for name in execution.query.assigned}
    if never_updated := [name for name in columns if name not in assigned]:
        return (never_updated[0],)
    return () if sum(len(execution.query.inserted) for execution in executions) == 1 else (columns[0],)


class _Usage:
    """Infers a table's columns from its statements, which use them by name or, like `select *`, by position."""

    def __init__(self, queries: Sequence[Query], executions: Sequence[Execution]) -> None:
        self.queries = queries
        self.executions = executions
        select_star_rows = [
            row
            for execution in executions
            if execution.query.result_columns == (STAR,)
            for row in _result_rows(execution.response.result)
        ]
        names = [name for query in queries for name in (*query.names, query.order) if name]
        labels = dict.fromkeys(name for row in select_star_rows if isinstance(row, dict) for name in row)
        self.names = [*dict.fromkeys((*names, *(str(name).lower() for name in labels)))]
        self.unnamed_rows = [row for row in select_star_rows if not isinstance(row, dict)]
        """The rows of `select *` whose cells have no names."""
        # The numbers of values in inserts without a column list.
        self.insert_widths = {len(row) for query in queries if not query.insert_columns for row in query.inserted}

    def columns(self) -> tuple[str, ...]:
        """Return the column names in table order, key first.

        A column that cannot be matched to a name gets its number.
        """
        key = self._key()
        if key and not self.insert_widths and not self.unnamed_rows:  # Nothing depends on positions.
            others = [name for name in self.names if name != key]
            if not others and any(query.result_columns == (STAR,) for query in self.queries):
                return key, "2"  # Assume one unnamed value column.
            return key, *others

        min_width = max(len(self.names), *map(len, self.unnamed_rows[:1]), 1 if self.unnamed_rows else 2)
        width = max(self.insert_widths, default=0) or min_width
        is_key_value_table = width <= 2 and not any(key in query.insert_columns[1:] for query in self.queries)
        if key and not is_key_value_table and 0 not in self._likely_positions(key, [*range(width)]):
            # The key is not first. Without names, `table_of` rejects the log.
            return tuple(map(str, range(1, width + 1)))

        # Locate each column by its values. One remaining name gets the one remaining position.
        columns = {0: key} if key else {}
        for name in self.names:
            # A known key has taken position 0.
            positions = [] if name == key else self._likely_positions(name, [*range(bool(key), width)])
            if len(positions) == 1:
                columns.setdefault(positions[0], name)
        unplaced_names = [n for n in self.names if n not in columns.values()]
        free_positions = {*range(width)} - columns.keys()
        if len(unplaced_names) == len(free_positions) == 1:
            columns[free_positions.pop()] = unplaced_names[0]
        return tuple(columns.get(position, str(position + 1)) for position in range(width))

    def _key(self) -> str | None:
        """Guess the key column: a conventional name, one that an insert leaves to the engine, or an insert's first."""
        inserts = [query for query in self.queries if query.insert_columns]
        engine_generated = [
            query.result_columns[0]
            for query in inserts
            if query.result_columns and query.result_columns[0] not in (STAR, *query.insert_columns)
        ]
        candidates = [
            *(name for name in KEYS if name in self.names),
            *engine_generated,
            *(query.insert_columns[0] for query in inserts),
        ]
        uses_positions = self.insert_widths or self.unnamed_rows
        if not candidates and not uses_positions:
            assigned = {name for query in self.queries for name in query.assigned}
            candidates = [
                name for query in self.queries for name in query.where.listed if name not in {*assigned, *VALUES}
            ]
            candidates += [query.result_columns[0] for query in self.queries if len(query.result_columns) > 1]
        return next(iter(candidates), None)

    def _likely_positions(self, name: str, positions: list[int]) -> list[int]:
        """Narrow a column's possible positions to the ones that share the most values with it."""
        is_assigned = any(name in query.assigned for query in self.queries)
        is_lookup_column = any(name in query.where.listed for query in self.queries)
        # Of two columns, the second is the one that is named like a value, or that is only assigned.
        if positions == [0, 1] and (name in VALUES or (is_assigned and not is_lookup_column)):
            return [1]
        if len(positions) <= 1:
            return positions
        values: dict[str | int, set[Any]] = defaultdict(set)
        for column, value in self._cells():
            values[column].add(as_number(value) if isinstance(value, str | int | float) else None)
        shared_counts = {position: len(values[name] & values[position]) for position in positions}
        best = [position for position in positions if shared_counts[position] == max(shared_counts.values())]
        # Break a tie by the order of an insert that lists all columns.
        insert_positions = (
            q.insert_columns.index(name)
            for q in self.queries
            if name in q.insert_columns and len(q.insert_columns) == positions[-1] + 1
        )
        return [position for position in insert_positions if position in best][:1] or best

    def _cells(self) -> Iterator[tuple[str | int, Any]]:
        """Yield all values, each with its column's name or position."""
        for execution in self.executions:
            query = execution.query
            terms = [*query.assigned.items(), *((name, at) for at, name in query.where.compared.items())]
            if query.verb == INSERT:
                for row in query.inserted:
                    terms += zip(query.insert_columns or range(len(row)), row, strict=False)  # type: ignore[arg-type]
            yield from ((column, execution.constants[term]) for column, term in terms if type(term) is int)
            if not query.result_columns:
                continue
            for result_row in _result_rows(execution.response.result):
                if isinstance(result_row, dict):
                    yield from ((str(label).lower(), value) for label, value in result_row.items())
                elif query.result_columns == (STAR,):
                    yield from enumerate(result_row)
                else:
                    yield from zip(query.result_columns, result_row, strict=False)


def _result_rows(result: Any) -> Sequence[Any]:
    """Return the result's rows if it clearly has rows. A single object may instead map keys to values."""
    if isinstance(result, dict):
        return [result] if any(str(name).lower() in (*KEYS, *VALUES) for name in result) else ()
    if not isinstance(result, list | tuple) or not result:
        return ()
    if isinstance(result[0], list | tuple | dict):
        return [row for row in result if isinstance(row, list | tuple | dict)]
    return [result] if len(result) > 1 else ()
