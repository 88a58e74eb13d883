"""Translates SQL inserts, updates and deletes (*changes*) into the reads and writes (*steps*) that the checker takes.

A change also reads, because its response shows whether it found its rows:

    statement                                          response     steps
    insert into t values (1, 10)                                    r 1 null, w 1 10
    update t set v = 11 where id = 1                   1 row        exists 1, w 1 11
    update t set v = 11 where id = 1                   0 rows       r 1 null
    update t set v = v + 1 where id = 1 returning *    [[1, 11]]    r 1 10, w 1 11
    update t set v = v + 1 where id = 1                1 row        r 1 OLD, w 1 Computed
    delete from t where v > 5 returning *              [[1, 10]]    scan "value > 5" [[1, 10]], delete 1

`computed.py` later replaces the placeholders `OLD` and `Computed`. If a response has no row count, `uncounted.py` later
decides whether the change found its row.

A step accesses a *register*, which is a row or one cell. Only the columns in `table.observed`, whose values affect some
response, are checked.
"""

import re
from collections.abc import Iterator
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...formats.inference.builder import MappingBuilder
from ...formats.vocabulary import DUPLICATE
from ...operation import Value
from ..columns import DELETE, EXISTS
from ..predicates import literal_of
from .ambiguities import COUNTS_UNCHANGED
from .computed import OLD, Computed
from .execution import Execution, holds
from .query import INSERT, Formula, LinearFunction, Opaque
from .read_steps import MatchedRows, Reads
from .statement import READ, WRITE
from .table import PRESENT, Key, Row, Table

UNEVEN_BATCH: Final = "the response does not show what each set of parameters changed: record them one by one"
_CONSTRAINT: Final = r"""(?:constraint failed: |constraint "|for key ')([\w.]+)"""
"""The column or the index that an error of SQLite, PostgreSQL or MariaDB names."""
_UNKNOWN_ROWS: Final = "the rows that this statement changed are unknown: record the result of `returning *`"


class Changes:
    """Builds the steps for the inserts, updates and deletes of one table."""

    def __init__(self, reads: Reads, builder: MappingBuilder) -> None:
        self.reads = reads
        self.table = reads.table
        self.possible = reads.possible
        self.builder = builder

    def steps(self, execution: Execution) -> list[Any]:
        """The steps of a change. Raises HistoryError if the log does not show what it did."""
        statement, rows = execution.statement, execution.rows
        if execution.query.verb == INSERT:
            return [*self._insert(execution)]
        if statement.outcome == "ok" and not rows and (rows is not None or execution.response.count == 0):
            return self._no_change(execution)
        # An `executemany` reports only a total, which can be divided only if each execution names one row.
        if statement.is_in_batch and statement.outcome == "ok" and len(execution.listed_keys() or ()) != 1:
            raise HistoryError(UNEVEN_BATCH)

        matched = self._matched_rows(execution)
        if matched is None:
            if statement.outcome == "fail":
                return []
            raise HistoryError(_UNKNOWN_ROWS)

        statement.is_uncounted = not rows and execution.response.count is None and statement.outcome == "ok"
        if execution.query.verb == DELETE:
            deletes = [step for key, _ in matched for step in _deletes(self.table, key)]
            return deletes if statement.is_uncounted else [*self.reads.steps(execution, matched), *deletes]
        return self._update(execution, matched)

    def _matched_rows(self, execution: Execution) -> MatchedRows | None:
        """Return the rows that a change matched, with the cells that it returned, or None if they are unknown."""
        rows, count = execution.rows, execution.response.count
        if rows and execution.query.assigned.keys().isdisjoint(self.table.key):
            return self.possible.with_keys(execution, rows)
        if (key := execution.only_key) is not None and count in (None, 1):
            keys: list[Key] | None = [key]
        elif rows or count is not None:
            keys = self.possible.found_by(execution, len(rows) if rows else count or 0)
        else:  # Without a count, assume that a failed or indeterminate change targets its one listed row.
            keys = execution.listed_keys() if execution.statement.outcome != "ok" else None
            keys = keys if keys and len(keys) == 1 else None
        return None if keys is None else [(key, rows[0] if rows else {}) for key in keys]

    def _insert(self, execution: Execution) -> Iterator[Any]:
        table = self.table
        statement = execution.statement
        count = execution.response.count
        rows = [*execution.inserted()]
        if statement.outcome == "ok" and count not in (None, len(rows)) and not execution.rows:
            raise HistoryError(f"this insert of {len(rows)} rows reports a row count of {count}: record its error")

        for row in rows:
            key = table.key_of(row)
            unknown = [name for name in (*table.key, *table.observed) if row[name] is None]
            if key is None or unknown:
                if statement.outcome == "fail":
                    continue
                raise _unknown_value(unknown[0])
            if len(rows) == 1 and statement.outcome == "fail" and self._is_duplicate_key(statement.error or ""):
                statement.duplicate = table.register(key, table.register_columns[0])  # This row must have existed.
            yield from _new_row(table, key, row)

        for row in execution.rows or ():  # The rows of `returning` read the new cells back.
            if (key := table.key_of(row)) is not None:
                yield from ((READ, table.register(key, name), row[name]) for name in table.observed if name in row)

    def _is_duplicate_key(self, error: str) -> bool:
        """Whether an insert was refused because of its key. Another column may be unique too."""
        table = self.table
        constraint = re.search(_CONSTRAINT, error)
        if constraint:
            may_be_key = any(
                re.search(rf"(?i)(?<![a-z])(?:pk|{re.escape(column)})(?![a-z])", constraint[1].removesuffix("_key"))
                for column in table.key
            )
        else:
            may_be_key = not table.has_second_key
        # In a table with more than two columns, trust only an error that explicitly names the primary key.
        is_of_key = (may_be_key and len(table.columns) <= 2) or re.search(r"(?i)primary|_pkey", error)
        return bool(is_of_key and re.search(DUPLICATE, error))

    def _no_change(self, execution: Execution) -> list[Any]:
        """Return the reads of a change with a row count of 0. In MariaDB, matching rows may have had the new values."""
        if not self._may_be_unchanged(execution) or COUNTS_UNCHANGED.ask(self.builder):
            return self.reads.steps(execution, ())

        # Unchanged rows are not counted, so `set v = 5` shows only that no row met both the condition and `v <> 5`.
        cells = [(name, value) for name, value in execution.assigned().items() if name in self.table.observed]
        tests = [{name: f"value <> {literal_of(value)}"} for name, value in cells if value is not None]
        return [step for test in tests for step in self.reads.steps(execution, (), test)]

    def _may_be_unchanged(self, execution: Execution) -> bool:
        """Return whether an update may have matched rows that already had the new values.

        Such values must come from another statement, or from before the log if the log does not create the table.
        """
        # A command tag such as `UPDATE 0` is from PostgreSQL, which counts unchanged rows too.
        if execution.statement.has_tag or execution.rows is not None or not execution.query.assigned:
            return False
        for name, term in execution.query.assigned.items():
            if isinstance(term, Formula) and term.column == name and term.operator != "*" and not term.is_second:
                if term.linear_function(execution.constants) != LinearFunction():  # `v = v + 1` changes the value.
                    return False
            elif (value := execution.value_of(term, name)) is not None:
                is_created = self.table.has_primary_key is not None  # It is None without a `create table`.
                no_row_had_value = is_created and not self.possible.was_written(name, value, execution.statement)
                # The condition may also exclude the new value, as in `set v = 5 where v = 4`.
                if no_row_had_value or holds(execution.test(name), value) is False:
                    return False
        return True

    def _update(self, execution: Execution, matched: MatchedRows) -> list[Any]:
        """The reads of the old rows, and then the writes."""
        table = self.table
        cells = execution.assigned()
        is_constant = not execution.rows and None not in cells.values() and cells.keys().isdisjoint(table.key)
        if is_constant and not execution.statement.is_uncounted:  # Fast path for the most common updates.
            names = [name for name in table.register_columns if name in cells]
            writes = [(WRITE, table.register(key, name), cells[name]) for key, _ in matched for name in names]
            return self.reads.steps(execution, matched) + writes

        updates = [_RowUpdate(execution, key, returned) for key, returned in matched]
        writes = [step for update in updates for step in update.writes()]
        unknown_registers = [register for update in updates for register in update.needed]
        if execution.statement.is_uncounted and writes:
            return [*((READ, register, OLD) for register in unknown_registers), *writes]
        execution.statement.is_uncounted = False
        if not writes and execution.response.count is None and not execution.rows:
            return []  # It reveals nothing, and the changed columns are never observed.

        opaque = next((update.opaque for update in updates if update.opaque), "")
        reads = self.reads.steps(execution, [(update.key, update.old) for update in updates], opaque=opaque)
        if unknown_registers:
            redundant = {(EXISTS, register, None) for register in unknown_registers}
            reads = [
                *((READ, register, OLD) for register in unknown_registers),
                *(step for step in reads if step not in redundant),
            ]
        return [*reads, *writes]


class _RowUpdate:
    """Builds the writes for one updated row. `writes()` also fills in what the update shows about the old row.

    Attributes:
        returned: The row's cells in the result of `returning`.
        old: The cells whose values before the update are known.
        needed: The registers whose unknown old values the update used, as in `v = v + 1` without `returning`.
    """

    def __init__(self, execution: Execution, key: Key, returned: Row) -> None:
        self.table = execution.table
        self.execution = execution
        self.key = key
        self.returned = returned
        self.old = {name: value for name, value in returned.items() if name not in execution.query.assigned}
        self.needed: list[Value] = []
        self.opaque = ""
        """An expression that cannot be inverted to find the old row."""

    def writes(self) -> list[Any]:
        table, assigned = self.table, self.execution.query.assigned
        if assigned.keys().isdisjoint(table.key):
            cells = {name: self._new_value(name) for name in table.register_columns if name in assigned}
            steps = [(WRITE, table.register(self.key, n), value) for n, value in cells.items() if value is not None]
            return steps + self._contradictions(self.key, cells) if self.returned else steps
        key = table.key_of(self.execution.assigned())  # A new key makes it a delete and an insert.
        if key is None:
            raise HistoryError("unsupported SQL (the new key is not a constant): record a delete and an insert")
        cells = {
            name: self._new_value(name) if name in assigned else self._computed_from(name, LinearFunction())
            for name in table.observed
        }
        return [*_deletes(table, self.key), *_new_row(table, key, cells), *self._contradictions(key, cells)]

    def _contradictions(self, key: Key, cells: dict[str, Any]) -> list[Any]:
        """The reads of returned cells that differ from the written ones."""
        names = (name for name in self.table.observed if name in cells and name in self.returned)
        return [(READ, self.table.register(key, n), self.returned[n]) for n in names if self.returned[n] != cells[n]]

    def _new_value(self, name: str) -> Any:
        """The value that is written to a column; None for an unknown value of a statement that has failed."""
        execution = self.execution
        term = self.execution.query.assigned[name]
        if (value := execution.value_of(term, name)) is not None:
            return value
        if name not in self.table.observed:
            return PRESENT  # Records only that the row exists.

        function = term.linear_function(execution.constants) if isinstance(term, Formula) else None
        if name in self.returned:
            old = function.invert(self.returned[name]) if function else None  # If `v + 1` returned 11, v was 10.
            if isinstance(term, Formula) and old is not None and term.column not in (*self.table.key, *self.old):
                self.old[term.column] = old
            elif not isinstance(term, Opaque) or term.reads_row:
                self.opaque = f"({term.text if isinstance(term, Opaque) else name} = {literal_of(self.returned[name])})"
            return self.returned[name]

        if execution.statement.outcome == "fail":
            return None
        if function is None or not isinstance(term, Formula):
            raise _unknown_value(name)
        return self._computed_from(term.column, function)

    def _computed_from(self, source: str, function: LinearFunction) -> Any:
        """Apply the function to the old value of column `source`, or return a `Computed` if that is not known.

        The old value may be known from the key, the result, or a condition such as `v = 10`.
        """
        table = self.table
        indices = self.execution.query.where.listed.get(source, ())
        from_condition = {source: self.execution.constants[indices[0]]} if len(indices) == 1 else {}
        old = (from_condition | self.old | dict(zip(table.key, self.key, strict=True))).get(source)
        if old is not None and float not in map(type, (old, function.factor, function.term)):
            if (new := function.apply(old)) is None:
                raise _unknown_value(source)
            return new
        if source not in table.observed:
            raise _unknown_value(source)
        self.needed.append(table.register(self.key, source))
        return Computed(self.needed[-1], function)


def _new_row(table: Table, key: Key, row: dict[str, Any]) -> Iterator[Any]:
    for name in table.register_columns:
        register = table.register(key, name)
        value = row.get(name)
        yield from ((READ, register, None), (WRITE, register, PRESENT if value is None else value))


def _deletes(table: Table, key: Key) -> list[Any]:
    return [(DELETE, table.register(key, name), None) for name in table.register_columns]


def _unknown_value(column: str) -> HistoryError:
    advice = f"use a constant, or record the rows of `returning {column}`"
    return HistoryError(f"the value that this statement writes to the column {column} is not known: {advice}")
