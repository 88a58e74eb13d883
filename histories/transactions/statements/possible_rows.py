"""The rows that a table may hold, by all writes in the log. They show which rows a statement has found.

insert into t values (1, 10), (2, 20)
update t set v = 0 where v > 15             1 row, which can only be that of the key 2

This works only if the table `begins_empty`, so that the log has all inserts. A *test* is the condition on one column,
and `holds` returns None if it cannot evaluate one. *Listed* keys are those in a condition such as `id in (1, 2)`.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cache, cached_property
from itertools import chain
from typing import NamedTuple

from splitbrain.errors import HistoryError

from ...operation import Value
from .execution import Execution, holds
from .query import INSERT, UPDATE
from .statement import Statement
from .table import Key, Row, Table

_Writers = dict[Value, list[Statement]]
"""The statements that wrote each value. None stands for a value that is not known, and may be any."""


class _WriteIndex(NamedTuple):
    inserts: dict[Key, list[Statement]]
    by_cell: dict[tuple[Key | None, str], _Writers]
    """By (key, column), with None for an unknown key."""
    by_column: dict[str, _Writers]


class PossibleRows:
    """The writes to one table, indexed on first use."""

    def __init__(self, table: Table, executions: Sequence[Execution]) -> None:
        self.table = table
        self.executions = executions
        self.results = cache(self._results)

    def found_by(self, execution: Execution, count: int) -> list[Key] | None:
        """Return the keys of the `count` rows that a statement matched, or None if they are not uniquely determined."""
        listed = execution.listed_keys()
        if listed is not None and len(listed) == count:
            return listed
        keys = self._matching(execution) if self.table.begins_empty else []
        return keys if len(keys) == count else None

    def with_keys(self, execution: Execution, rows: Sequence[Row]) -> list[tuple[Key, Row]]:
        """Pair each result row with its key. Raises HistoryError if a missing key cannot be deduced."""
        keyed_rows = [(key, row) for row in rows if (key := self.table.key_of(row)) is not None]
        return keyed_rows if len(keyed_rows) == len(rows) else [*zip(self._keys_of(execution, rows), rows, strict=True)]

    def keys_for(self, execution: Execution) -> Iterator[Key]:
        """Yield the inserted keys that the condition may match."""
        listed = execution.listed_keys()
        inserted = self._writes.inserts
        tests = [*map(execution.test, self.table.key)]
        if listed is not None:
            return (key for key in listed if key in inserted)
        return (key for key in inserted if False not in map(holds, tests, key, strict=False))

    def was_written(self, column: str, value: Value, by_other_than: Statement) -> bool:
        """Whether another statement may have written the value to some row."""
        writers = self._writes.by_column[column]
        return any(writer is not by_other_than for writer in chain(writers.get(value, ()), writers.get(None, ())))

    def _keys_of(self, execution: Execution, rows: Sequence[Row]) -> list[Key]:
        """Deduce the keys of result rows: from the condition, from `order by` the key, or from the rows' values."""
        listed = execution.listed_keys()
        query = execution.query
        if listed is not None and len(listed) == 1:
            return listed * len(rows)
        possible = self._matching(execution) if self.table.begins_empty else []
        are_numbers = all(type(part) is int for key in possible for part in key)  # Strings sort by collation.
        if len(possible) == len(rows) and (len(rows) == 1 or ((query.order,) == self.table.key and are_numbers)):
            return sorted(possible, reverse=query.descends)
        fitting = [[key for key in possible if self._may_be(key, row)] for row in rows]
        if any(len(keys) != 1 for keys in fitting):
            raise HistoryError(f"the rows of this result cannot be told apart: select {self.table.key[0]} too")
        return [key for [key] in fitting]

    def _results(self, key: Key, column: str, test: str) -> set[bool | None]:
        """The results that a test can have on a cell."""
        return {holds(test, value) for value, _ in self._values(key, column)}

    def _matching(self, execution: Execution) -> list[Key]:
        """Return the keys whose rows may have met the condition, ignoring writes that began after the response."""
        tests = {name: execution.test(name) for name in execution.query.where.tests if name not in self.table.key}

        def is_earlier(writers: Sequence[Statement]) -> bool:
            return any(_may_precede(writer, execution.statement) for writer in writers)

        def may_pass(key: Key, column: str) -> bool:
            cells = self._values(key, column)
            return any(holds(tests[column], value) is not False and is_earlier(by) for value, by in cells)

        keys = (key for key in self.keys_for(execution) if is_earlier(self._writes.inserts[key]))
        return [key for key in keys if all(may_pass(key, column) for column in tests)]

    def _may_be(self, key: Key, row: Row) -> bool:
        cells = dict(zip(self.table.key, key, strict=True))
        return all(
            cells[name] == value
            if name in cells
            else any(written in (None, value) for written, _ in self._values(key, name))
            for name, value in row.items()
        )

    def _values(self, key: Key, column: str) -> Iterator[tuple[Value, list[Statement]]]:
        cells = self._writes.by_cell
        return chain(cells[key, column].items(), cells[None, column].items())

    @cached_property
    def _writes(self) -> _WriteIndex:
        inserts: dict[Key, list[Statement]] = {}
        cells: dict[tuple[Key | None, str], _Writers] = defaultdict(lambda: defaultdict(list))
        columns: dict[str, _Writers] = defaultdict(lambda: defaultdict(list))
        for execution in self.executions:
            if execution.statement.outcome == "fail":
                continue
            for key, row, is_new in written_by(execution):
                if is_new and key is not None:
                    inserts.setdefault(key, []).append(execution.statement)
                for name, value in row.items():
                    cells[key, name][value].append(execution.statement)
                    columns[name][value].append(execution.statement)
        return _WriteIndex(inserts, cells, columns)


def written_by(execution: Execution) -> Iterator[tuple[Key | None, Row, bool]]:
    """The rows that a statement may write: the key if it is known, the cells, and whether the key is new."""
    table = execution.table
    if execution.query.verb == INSERT:
        yield from ((table.key_of(row), row, True) for row in execution.inserted())
    elif execution.query.verb == UPDATE:
        cells = execution.assigned()
        listed = execution.listed_keys()
        if cells.keys().isdisjoint(table.key):
            yield from ((key, cells, False) for key in listed) if listed else [(None, cells, False)]
        else:
            # A moved row; its other cells are unknown.
            yield table.key_of(cells), dict.fromkeys(table.columns) | cells, True


def _may_precede(write: Statement, other: Statement) -> bool:
    if write is other:
        return False
    if write.session is not None and write.session == other.session:
        return (write.call or 0, write.line) <= (other.call or 0, other.line)
    return write.call is None or other.return_ is None or write.call <= other.return_
