"""Converts logged statements that have an operation name instead of SQL to `(kind, key, value)` steps for the checker.

A write or a delete may also imply a read, because its row count shows whether the row existed:

    statement     response    steps
    read x        5           (READ, x, 5)
    update x 6    1 row       (EXISTS, x, None), (WRITE, x, 6)
    delete x      0 rows      (READ, x, None), which asserts that x had no row

The `builder` knows which fields hold the key, the value and so on. Its `ask` methods are not interactive: they record
an ambiguity, and reading continues with the default.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Any

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...field_mapping import ALL
from ...formats.inference.builder import MappingBuilder
from ...formats.parsers.forms import value_of
from ...formats.vocabulary import DUPLICATE, operation, stems
from ...operation import Value
from ..columns import APPEND, DELETE, EXISTS, SCAN
from .ambiguities import COUNTS_UNCHANGED
from .column_types import as_number
from .fields import is_select_without_table
from .responses import ResponseReader, StatementResult, decoded
from .statement import READ, STEPS, WRITE, ErrorLocation, Statement


def add_steps(statements: Sequence[Statement], builder: MappingBuilder, path: str) -> None:
    """Set each statement's outcome and steps. Raises HistoryError if its effect cannot be determined."""
    reader = _Reader(statements, builder)
    with ErrorLocation(path) as location:
        for location.statement in statements:  # An error gets this statement's line.
            reader.read(location.statement)
    reader.responses.ask()
    _decode_numbers(statements, reader.written, builder)


class _Reader:
    def __init__(self, statements: Sequence[Statement], builder: MappingBuilder) -> None:
        self.builder = builder
        self.written = {
            self._key_and_value(statement)[1] for statement in statements if statement.kind in (WRITE, APPEND)
        }
        self.responses = ResponseReader(builder, statements, self.written)
        self.has_tables = len({self._cell(statement, "table") for statement in statements} - {None}) > 1
        deletes = (statement.response or {} for statement in statements if statement.kind == DELETE)
        self.deletes_report_presence = any(
            record.get(field) is False for record in deletes for field in self.responses.result_fields
        )
        """Whether a delete that returns true found its row, because others return false."""
        outputs = (self._cell(statement, "output") for statement in statements if statement.kind == WRITE)
        self.writes_report_counts = any(type(output) is int and output == 1 for output in outputs)
        """Whether a write that returns 0 changed no row, because others return 1. Otherwise, 0 means success."""

    def read(self, statement: Statement) -> None:
        """Set the outcome and the steps of a statement."""
        response = self.responses.read(statement, has_input=statement.kind in (WRITE, APPEND))
        if is_select_without_table(statement, self.builder.options):  # or a name such as `select for update`
            option = spelled("f")
            raise HistoryError(f"use {option} to specify whether {statement.text[:40]!r} is a read, a scan or none")
        if statement.kind not in STEPS:
            return

        is_query = statement.kind in (READ, SCAN)
        steps = [self._query(statement, response)] if is_query else [*self._change(statement, response)]
        if self.has_tables:
            if any(f == SCAN for f, _, _ in steps):
                raise HistoryError("scans support only one table: include the table name in keys and bounds")
            table = self._cell(statement, "table")
            steps = [(f, (table, key), value) for f, key, value in steps]
            statement.duplicate = None if statement.duplicate is None else (table, statement.duplicate)
        statement.steps = tuple(steps)

    def _cell(self, statement: Statement, *meanings: str) -> Any:
        """The first value in the fields with these meanings."""
        for field in self.builder.fields_for(*meanings):
            for record in (statement.request, statement.response or {}):
                if record.get(field) is not None:
                    return value_of(record[field])
        return None

    def _key_and_value(self, statement: Statement) -> tuple[Value, Value]:
        """The key and the input. Without a field for keys they may be a pair, as Jepsen has it."""
        value = self._cell(statement, "input", "value")
        if not self.builder.fields_for("key") and isinstance(value, tuple) and len(value) == 2:
            return value[0], value[1]
        return self._cell(statement, "key"), value

    def _key(self, statement: Statement) -> Value:
        key = self._key_and_value(statement)[0]
        if key is None:
            option = spelled("fields", "key=FIELD")
            raise HistoryError(f"this {statement.text} has no key: specify the key field with {option}")
        if self._cell(statement, "where"):
            advice = "record a scan, and a step for each row that it changed"
            raise HistoryError(f"this {statement.text} has a predicate: {advice}")
        return key

    def _query(self, statement: Statement, response: StatementResult) -> Any:
        if not self.builder.fields_for("output", "value", "rows"):
            option = spelled("fields", "output=FIELD")
            raise HistoryError(f"cannot find the field with read results: specify it with {option}")
        result = None if self._cell(statement, "found") is False else value_of(response.result)
        if response.count and result is None:
            option = spelled("fields", "output=FIELD")
            raise HistoryError(f"this read found rows, but no field has them: name it with {option}")
        has_range = any(self._cell(statement, meaning) is not None for meaning in ("low", "high", "where"))
        if statement.kind == SCAN or (has_range and self._cell(statement, "key") is None):
            return SCAN, self._bounds(statement), result or ()
        key = self._key(statement)
        is_pair = (
            not self.builder.fields_for("key") and isinstance(result, tuple) and len(result) == 2 and result[0] == key
        )
        return READ, key, result[1] if is_pair and isinstance(result, tuple) else result

    def _bounds(self, statement: Statement) -> Value:
        key = value_of(decoded(self._cell(statement, "key")))
        where = self._cell(statement, "where")
        low = self._cell(statement, "low")
        high = self._cell(statement, "high")
        if not isinstance(key, tuple) and key is not None and not self.builder.fields_for("high"):
            raise HistoryError("a scan needs [LOW, HIGH] as its key, or the fields low and high")
        if self._cell(statement, "input") is not None:
            raise HistoryError("this scan has arguments: record its bounds in the fields low and high")
        # A single key is the lower bound.
        bounds = key if isinstance(key, tuple) else (key if low is None else low, high)
        return (*bounds, where) if where else bounds

    def _change(self, statement: Statement, response: StatementResult) -> Iterator[Any]:
        """The steps of a write, an append or a delete. Its count says whether it found a row."""
        kind = statement.kind
        key = self._key(statement)
        if kind != DELETE and not self.builder.fields_for("input", "value"):
            option = spelled("fields", "input=FIELD")
            raise HistoryError(f"cannot find the field with written values: specify it with {option}")
        value = None if kind == DELETE else self._key_and_value(statement)[1]
        if kind == DELETE and response.result:
            raise HistoryError("this delete has a result: record the value that it returned as a read before it")

        count = self._count(statement, response)
        needs_row = kind == DELETE or "update" in stems(statement.text)

        # First the implied read, if any, and then the change itself, unless it affected no row.
        if kind == WRITE and self._needs_absence(statement.text):
            is_duplicate = statement.outcome == "fail" and re.search(DUPLICATE, statement.error or "")
            statement.duplicate = key if is_duplicate else None
            yield (EXISTS if count == 0 else READ), key, None
        elif count == 0 and operation(statement.text) == "insert":
            yield EXISTS, key, None
        # MariaDB also reports 0 for a row that already had the new value.
        elif count == 0 and (kind == DELETE or COUNTS_UNCHANGED.ask(self.builder)):
            yield READ, key, None
        elif needs_row and count:
            yield EXISTS, key, None
        if count != 0:
            yield kind, key, value

    def _count(self, statement: Statement, response: StatementResult) -> int | None:
        """The number of rows that a change has found or made; None if the log does not say."""
        if statement.outcome != "ok":
            return None
        if statement.kind == DELETE:
            return 1 if response.count is None and self.deletes_report_presence else response.count
        is_code = not self.writes_report_counts and self._cell(statement, "output") == 0  # A return code, not a count.
        return None if is_code and self._cell(statement, "rows") is None else response.count

    def _needs_absence(self, name: str) -> bool:
        """Whether a write of this name succeeds only if there is no row. An `insert` of a map replaces the row."""
        kind = operation(self.builder.options.get(("f", name), name))
        if kind == "insert":
            choices = {"it replaces a row": {("f", name): "write"}, "it needs a new key": {("f", name): "create"}}
            self.builder.ask(f"what `{name}` does if its key has a row", choices)
        return kind == "create"


def _decode_numbers(statements: Sequence[Statement], written: set[Value], builder: MappingBuilder) -> None:
    """Ask whether a read of "10" has seen the write of 10, or the other way round."""
    written_by_number = {as_number(value): value for value in written}

    def as_written(value: Value) -> Value:
        return value if value is None or value in written else written_by_number.get(as_number(value), value)

    def decoded_step(f: str, key: Value, found: Any) -> Any:
        if f == SCAN and isinstance(found, tuple) and all(isinstance(row, tuple) and len(row) == 2 for row in found):
            return f, key, tuple((row_key, as_written(value)) for row_key, value in found)
        if f == READ and isinstance(found, tuple) and found not in written:
            return f, key, tuple(map(as_written, found))
        return f, key, as_written(found) if f == READ else found

    steps = [tuple(decoded_step(*step) for step in statement.steps) for statement in statements]
    if steps != [statement.steps for statement in statements]:
        # `--answers 'read:<all>=decoded'` says that it has, and `=value` compares the values as recorded.
        meaning = builder.user_meaning("read", ALL) or builder.choose_meaning(ALL, ("decoded", "value"), "read")
        if meaning == "decoded":
            for statement, decoded_steps in zip(statements, steps, strict=True):
                statement.steps = decoded_steps
