"""A fast path for object stores such as S3: converts each object to a register of its version *tags* (ETags).

    put "a" → t1               write t1
    get → ("a", t1)            read → t1
    put-if (t1, "b") → t2      cas t1 t2
    delete-if t2               cas t2 null
    create "c" → t3            cas null t3

An unrecorded tag is guessed: it is the key's first recorded tag with the same content, or else a new one. An order that
fits these tags is a linearization. If there is none, different tags may still fit, so only a valid result counts.

This works on whole columns: `take_rows(column, rows)` is `[column[row] for row in rows]`.
Columns hold value numbers. `ValueTables` maps each to a canonical number (`same`, below `count`) and, for a pair, to
those of its elements (`first` and `second`, otherwise NOWHERE).
"""

from array import array
from collections.abc import Sequence, Set
from operator import itemgetter
from typing import Any

from splitbrain.histories.column_functions import (
    distinct,
    filter_rows,
    group_equal_rows,
    rows_with,
    sort_into_groups,
    take_rows,
)
from splitbrain.histories.columns import OUTCOMES, Columns

from ...models.object_requests import EXISTS
from . import kernel
from .columns import CAS, NOWHERE, READ, WRITE
from .meter import Limits
from .registers import Registers, ValueTables, as_registers

_KINDS = {"get": READ, "put": WRITE, "delete": WRITE, "create": CAS, "put-if": CAS, "delete-if": CAS}
_OK, _FAIL = OUTCOMES.index("ok"), OUTCOMES.index("fail")
_TRUE, _NOT_BOOLEAN = 1, 2
"""Entries of `ValueTables.truth`."""
_MISSING = 0
"""The number of null, which is the value of a key without an object."""


def registers_with_guessed_tags(history: Columns, limits: Limits) -> tuple[Registers, Set[int]] | None:
    """Return the registers, and the indices of the keys on which one tag has two contents.

    Return None if the history has unsupported operation shapes. May raise LimitReachedError.
    """
    numbers, size = ValueTables(history, None), len(history)
    rows = _Rows(history, numbers)
    if not rows.are_supported:
        return None

    # 1. Guess the missing tags.
    tagged, untagged = rows.split(rows.with_content)
    key = take_rows(rows.key, tagged + untagged)
    content = take_rows(rows.content, tagged + untagged)
    new_tags = array("i", range(numbers.count, numbers.count + len(untagged)))
    # Group by key and content. Tagged rows come first, so a group's first member has a recorded tag if any member has.
    group_of, first_members = group_equal_rows(key, content)
    candidates = take_rows(rows.tag, tagged) + new_tags
    guesses = take_rows(candidates, take_rows(first_members, group_of[len(tagged) :]))
    tag = _scatter(rows.tag, untagged, guesses)

    # 2. Build the registers. The kernel looks up names, inputs and outputs in tables by value number, but equal inputs
    # may have different tags here. So each row gets its own table entry, and the keys' entries follow those.
    row_numbers = _range_array(size)
    keys = take_rows(_range_array(size + numbers.count)[size:], rows.key)
    key_padding = array("i", [NOWHERE]) * numbers.count
    arrays = kernel.registers(
        # The first four columns are f, key, input and output.
        (row_numbers, keys, row_numbers, row_numbers, history.call, history.return_, history.outcome),
        (
            # Substitutes for the fields of `ValueTables`: kind, same, first, second, truth and count.
            rows.kind.tobytes() + bytes(numbers.count),
            tag + _range_array(numbers.count),
            rows.expected + key_padding,
            tag + key_padding,
            rows.is_done.tobytes() + bytes(numbers.count),
            numbers.count + len(untagged),
        ),
        limits,
    )
    if arrays is None:
        return None
    registers = as_registers(history, arrays)
    ambiguous_keys = {history.values[history.key[row]] for row in rows.with_second_content(tagged)}
    return registers, {i for i, each in enumerate(registers.keys) if each in ambiguous_keys}


class _Rows:
    """The key, content, tag and expected tag of each operation, as columns of canonical value numbers.

    All work is on whole arrays: `take_rows` gathers, `filter_rows` filters by a column, and `+` concatenates.
    """

    def __init__(self, history: Columns, numbers: ValueTables) -> None:
        self._history = history
        nulls = array("i", [_MISSING]) * len(history)
        truth = take_rows(array("B", numbers.truth), history.output)
        kind_by_name = array("B", bytes(len(history.values)))
        for number in distinct(history.f):
            kind_by_name[number] = _KINDS[str(history.values[number])]
        self.kind = take_rows(kind_by_name, history.f)
        self.key = take_rows(numbers.same, history.key)
        self.is_done = take_rows(array("B", [0, 1, 1]), array("i", truth))  # Whether the output is not False.
        outputs = take_rows(numbers.same, history.output)

        def part(table: array[int], column: array[int], rows: array[int]) -> array[int]:
            return take_rows(table, take_rows(column, rows))

        # Select the rows of each type of operation.
        gets = filter_rows(self._rows_named("get"), history.outcome, {_OK})
        found_gets = _non_null_rows(gets, outputs)
        plain_puts = self._rows_named("put", "create")
        put_ifs = self._rows_named("put-if")
        delete_ifs = self._rows_named("delete-if")
        # The puts that may have taken effect: they neither returned False nor failed.
        puts = self._rows_named("put") + filter_rows(self._rows_named("create", "put-if"), truth, {_TRUE, _NOT_BOOLEAN})
        puts = filter_rows(puts, history.outcome, history.outcomes - {_FAIL})
        tagged = filter_rows(filter_rows(puts, history.outcome, {_OK}), truth, {_NOT_BOOLEAN})

        # Unpack the results of gets, (content, tag), and the expected tags.
        contents = part(numbers.first, history.output, found_gets)
        conditions = part(numbers.first, history.input, put_ifs) + part(numbers.same, history.input, delete_ifs)
        tags = part(numbers.second, history.output, found_gets)
        if NOWHERE in contents:  # Some gets returned only a content instead of a pair. Their tag is missing.
            plain = take_rows(outputs, found_gets)
            contents = array("i", [each if each != NOWHERE else own for each, own in zip(contents, plain, strict=True)])
            tags = array("i", [max(each, _MISSING) for each in tags])
        # Each condition must be a specific tag, not null or a wildcard. Each found object needs a content or a tag.
        has_tags = min(conditions, default=1) > _MISSING and not self._has_wildcard(put_ifs, delete_ifs)
        self.are_supported = has_tags and not filter_rows(rows_with(contents, {_MISSING}), tags, {_MISSING})

        # Spread these values over full-length columns, with null in all other rows.
        written = part(numbers.same, history.input, plain_puts) + part(numbers.second, history.input, put_ifs)
        self.content = _scatter(nulls, found_gets + plain_puts + put_ifs, contents + written)
        self.tag = _scatter(nulls, found_gets + tagged, tags + take_rows(outputs, tagged))
        self.expected = _scatter(nulls, put_ifs + delete_ifs, conditions)
        self.with_content = puts + _non_null_rows(found_gets, self.content) if self.are_supported else puts

    def _rows_named(self, *names: str) -> array[int]:
        history = self._history
        return rows_with(history.f, {number for number in distinct(history.f) if history.values[number] in names})

    def _has_wildcard(self, replacing: array[int], deleting: array[int]) -> bool:
        values: Sequence[Any] = self._history.values
        pairs, tags = (map(values.__getitem__, take_rows(self._history.input, rows)) for rows in (replacing, deleting))
        return EXISTS in map(itemgetter(0), pairs) or EXISTS in tags

    def split(self, rows: array[int]) -> tuple[array[int], array[int]]:
        """Split the rows into tagged and untagged ones."""
        return _non_null_rows(rows, self.tag), filter_rows(rows, self.tag, {_MISSING})

    def with_second_content(self, rows: array[int]) -> array[int]:
        """Return the rows that introduce a different content for an earlier row's tag."""
        key, tag, content = (take_rows(each, rows) for each in (self.key, self.tag, self.content))
        # The first row of each group.
        tags, pairs = group_equal_rows(key, tag)[1], group_equal_rows(key, tag, content)[1]
        return take_rows(rows, array("i", {*pairs} - {*tags} if len(pairs) > len(tags) else ()))


def _range_array(size: int) -> array[int]:
    """Return the array 0, 1, 2, … without creating int objects."""
    return sort_into_groups(array("i", [0]) * size, 1)[0]


def _non_null_rows(rows: array[int], column: array[int]) -> array[int]:
    """Return the rows in which the column is not null."""
    is_filled = array("B", [1]) * len(rows)
    for i in rows_with(take_rows(column, rows), {_MISSING}):
        is_filled[i] = 0
    return take_rows(rows, rows_with(is_filled, {1}))


def _scatter(column: array[int], rows: array[int], cells: array[int]) -> array[int]:
    """Return a copy of the column with `cells` written to `rows`."""
    changed = column[:]
    for row, cell in zip(rows, cells, strict=True):
        changed[row] = cell
    return changed
