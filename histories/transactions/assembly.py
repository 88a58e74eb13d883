"""Converts transactions to the integer columns that the isolation checker reads, and finds the writer of each value.

Each read or write (a *step*) is stored as a key number `k` and a version of that key. Version 0 is the initial state,
and -1 is undetermined. For a list, the longest read gives the order of the versions:

    transaction t    step            version
    0                append x 9      2
    1                append x 7      1
    2                r x [7, 9]      2          so the writers of x's versions are [1, 0]

A register's versions are numbered as its values appear, which implies no order. Values must be *canonical*: tagged, as
in `("float", 1.0)`, so that 1 and 1.0 stay distinct. `columns.py` describes the resulting columns.
"""

from array import array
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from typing import Any, cast

from ..columns import NEVER
from ..operation import Value
from .columns import (
    AMBIGUOUS,
    FAIL,
    INFO,
    LIST,
    OK,
    READ,
    READS,
    UNORDERED,
    UNWRITTEN,
    WRITE,
    Step,
    Transactions,
)
from .open_reads import AmbiguousRead
from .problems import Problem


class Assembly:
    """Collects transactions. Call `begin` in invocation order, then `end` and `add` once for each."""

    def __init__(self, registers: Collection[Hashable] = frozenset()) -> None:
        """`registers` are the keys that are written whole. All others are lists."""
        self.registers = registers
        self.process = array("q")
        self.outcome = bytearray()
        self.call = array("i")
        self.return_ = array("i")
        self.first = array("i")  # Transaction t owns the steps from `first[t]` up to, but excluding, `last[t]`.
        self.last = array("i")
        self.standing = array("i")  # The transactions in the order of `add`.
        self.kind = bytearray()
        self.key = array("i")
        self.step_version = array("i")
        self.odd = array("i")  # Anomalies, as flat (Problem, transaction, step) triples.
        self.keys: dict[Hashable, int] = {}
        self.values_by_key: list[list[Hashable]] = []
        """Per key: a list's elements in order, or a register's values in order of first appearance."""
        self.version_numbers: list[dict[Hashable, int] | None] = []
        """Per key: a register's version number for each value, or None for a list."""
        self.revisions: dict[tuple[int, int], Value] = {}
        self.appends: list[tuple[int, int, Hashable]] = []
        """(transaction, step, element) for each append."""
        self.open: list[tuple[int, int, AmbiguousRead]] = []  # (transaction, step, read) with several explanations.

    def begin(self, process: int, call: int) -> int:
        """Start a transaction at the event position `call`, and return its number."""
        self.process.append(process)
        self.outcome.append(INFO)
        self.call.append(call)
        self.return_.append(NEVER)
        self.first.append(0)
        self.last.append(0)
        return len(self.process) - 1

    def end(self, transaction: int, outcome: int, position: int) -> None:
        """Record the outcome, and the return position unless the outcome is unknown."""
        self.outcome[transaction] = outcome
        if outcome != INFO:
            self.return_[transaction] = position

    def add(self, t: int, steps: Iterable[Sequence[Any]]) -> None:
        """Add a transaction's steps, after `end`. Values must be canonical, and a read of a list must be a `list`."""
        keys = self.keys
        values_by_key = self.values_by_key
        registers = self.registers
        key_column = self.key
        kinds = self.kind
        version_column = self.step_version
        appends = self.appends
        version_numbers: Any = self.version_numbers
        is_committed = self.outcome[t] == OK

        self.first[t] = len(kinds)
        self.standing.append(t)
        for f, key, value in steps:
            if f not in READS:
                k = keys[key] if key in keys else self._new_key(key)
                if key in registers:
                    version_column.append(self._version_of(k, value))
                else:
                    appends.append((t, len(kinds), value))
                    version_column.append(0)  # `_resolve_appends` sets it, once the longest read is known.
                kinds.append(WRITE)
                key_column.append(k)
            elif is_committed:  # Only committed reads are stored.
                k = keys[key] if key in keys else self._new_key(key)
                version = 0
                if type(value) is AmbiguousRead:
                    version = self._add_ambiguous_read(t, value)
                elif key in registers:
                    version = 0 if value is None else version_numbers[k].get(value) or self._version_of(k, value)
                elif value:
                    # Of this read and the longest one so far, one must be a prefix of the other.
                    version = len(value)
                    longest_read = values_by_key[k]
                    if version <= len(longest_read):
                        if longest_read[:version] != value:
                            version = self._add_incompatible_read(t)
                    elif value[: len(longest_read)] == longest_read:
                        values_by_key[k] = value
                    else:
                        version = self._add_incompatible_read(t)
                version_column.append(version)
                kinds.append(READ)
                key_column.append(k)
        self.last[t] = len(kinds)

    def set_revision(self, key: Hashable, value: Hashable, version: Value) -> None:
        """Record the version that the database reported for a register's value."""
        k = self.keys[key]
        self.revisions.setdefault((k, self._version_of(k, value)), version)

    def _new_key(self, key: Hashable) -> int:
        """Register a new key, and return its number."""
        self.keys[key] = len(self.values_by_key)
        self.values_by_key.append([])
        self.version_numbers.append({} if key in self.registers else None)
        return len(self.values_by_key) - 1

    def _version_of(self, k: int, value: Hashable) -> int:
        """Return the version number of a register's value, assigning the next one if the value is new."""
        version_by_value = self.version_numbers[k]
        assert version_by_value is not None
        if value not in version_by_value:
            version_by_value[value] = len(version_by_value) + 1
            self.values_by_key[k].append(value)
        return version_by_value[value]

    def _add_ambiguous_read(self, t: int, read: AmbiguousRead) -> int:
        self.open.append((t, len(self.kind), read))
        if read.is_internal:
            self.odd.extend((Problem.INTERNAL, t, len(self.kind)))
        return -1

    def _add_incompatible_read(self, t: int) -> int:
        self.odd.extend((Problem.INCOMPATIBLE, t, len(self.kind)))
        return -1

    def transactions(
        self,
        steps_of: Callable[[int], Sequence[Step]],
        rows: Sequence[int] | None = None,
    ) -> Transactions:
        """Resolve each version's writer and return the columns. Call this after adding all steps."""
        names = list(self.keys)
        key_offsets = array("i", [0])  # The writer of version v of key k is `writers[key_offsets[k] + v - 1]`.
        for values in self.values_by_key:
            key_offsets.append(key_offsets[-1] + len(values))
        writers = array("i", [UNWRITTEN]) * key_offsets[-1]
        self._resolve_appends(key_offsets, writers)
        if self.registers:
            self._resolve_writes(key_offsets, writers)

        key_kinds = array("B", [LIST if numbers is None else UNORDERED for numbers in self.version_numbers])
        return Transactions(
            process=self.process,
            outcome=array("B", self.outcome),
            call=self.call,
            return_=self.return_,
            first=self.first,
            last=self.last,
            standing=self.standing,
            kind=array("B", self.kind),
            key=self.key,
            place=self.step_version,
            versions=key_offsets,
            writers=writers,
            ordered=key_kinds,
            odd=self.odd,
            steps_of=steps_of,
            key_named=lambda k: original(names[k]),
            elements_of=lambda k: [*map(original, self.values_by_key[k])],
            rows=range(len(self.process)) if rows is None else rows,
            revisions=self.revisions,
            open=self.open,
        )

    def _resolve_appends(self, key_offsets: array[int], writers: array[int]) -> None:
        """Find each append's position in its list, and record it as that version's writer."""
        positions_by_key: list[dict[Hashable, int]] = []
        for k, elements in enumerate(self.values_by_key if self.appends else ()):
            positions = (
                {element: index for index, element in enumerate(elements, 1)} if self.version_numbers[k] is None else {}
            )
            positions_by_key.append(positions)

        key = self.key
        step_version = self.step_version
        outcome = self.outcome
        for t, step, element in self.appends:
            k = key[step]
            position = positions_by_key[k].get(element)
            if position is not None:
                step_version[step] = position
                writer_index = key_offsets[k] + position - 1
                if writers[writer_index] == UNWRITTEN and outcome[t] != FAIL:
                    writers[writer_index] = t
                else:
                    self._record_writer(writer_index, t, step, writers)

        for k, positions in enumerate(positions_by_key):
            if len(positions) < len(self.values_by_key[k]) and self.version_numbers[k] is None:
                self._find_duplicates(k, positions, key_offsets[k], writers)

    def _find_duplicates(
        self, k: int, last_positions: Mapping[Hashable, int], key_offset: int, writers: array[int]
    ) -> None:
        """Handle elements that occur twice in a list: an anomaly if appended once, and ambiguous if appended twice."""
        for position, element in enumerate(self.values_by_key[k], 1):
            last = last_positions[element]
            if position != last:
                if writers[key_offset + last - 1] >= 0:  # UNWRITTEN and AMBIGUOUS are negative.
                    self.odd.extend((Problem.DUPLICATE, writers[key_offset + last - 1], k))
                writers[key_offset + position - 1] = (
                    AMBIGUOUS if writers[key_offset + last - 1] != UNWRITTEN else UNWRITTEN
                )

    def _resolve_writes(self, key_offsets: array[int], writers: array[int]) -> None:
        for t in self.standing:
            for step in range(self.first[t], self.last[t]):
                k = self.key[step]
                if self.version_numbers[k] is not None and self.kind[step] == WRITE:
                    self._record_writer(key_offsets[k] + self.step_version[step] - 1, t, step, writers)

    def _record_writer(self, writer_index: int, t: int, step: int, writers: array[int]) -> None:
        """Record a version's writer. It is ambiguous if more than one of its writes did not fail."""
        previous_writer = writers[writer_index]
        if previous_writer == UNWRITTEN or (previous_writer >= 0 and self.outcome[previous_writer] == FAIL):
            writers[writer_index] = t
        elif self.outcome[t] != FAIL:
            writers[writer_index] = AMBIGUOUS
            self.odd.extend((Problem.AMBIGUOUS, t, step))


def original(value: Hashable) -> Value:
    """Convert a value back from its canonical form."""
    if not isinstance(value, tuple):
        return cast("Value", value)
    kind, *rest = value
    return tuple(map(original, rest)) if kind == "tuple" else cast("Value", rest[0])
