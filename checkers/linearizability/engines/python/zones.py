"""Checks registers with uniquely written values in linear time. The Python equivalent of `_native/zones.hpp`.

This extends Gibbons & Korach, "Testing shared memories" (SIAM J. Comput. 1997), section 4, to successful
compare-and-sets. A value's *taker* is the compare-and-set that replaced it. A *block* consists of a blind write (or the
initial value), the chain of takers that follows it, and the reads of these values. Its internal order is forced.

Let `first` be a block's earliest return, and `last` its latest call. If first < last, the block is *forward*: it holds
the register throughout that interval. Otherwise it is *backward*, and needs only one instant between last and first.
The history is linearizable if and only if each block is internally consistent, no two forward blocks overlap, and no
backward block lies inside a forward one.

For example, in the sequential history `write 1, write 2, read → 1`, the backward block of 2 lies inside the forward
block of 1.

This module only gives the verdict. counterexample/zone_conflicts.py lists conflicts, and tolerates repeated values.

Operation n reads the value `a[n]` and writes `b[n]`. DIFFERS is a compare-and-set that returned False (*rejected*). A
*pending* operation has an unknown outcome, and the return NEVER.
"""

from collections.abc import Iterator
from itertools import islice
from typing import TypeAlias

from ..columns import CAS, DIFFERS, NEVER, READ, WRITE, RegisterColumns
from ..meter import Meter

_NO_OPERATION = -1

Zone: TypeAlias = tuple[int, bool, int, int, int, int]
"""A block's (start, is forward, first return, first writer, last call, first value). At equal starts, backward blocks
sort first, because they start with a call.
"""


class InapplicableError(Exception):
    """A value is written twice, a compare-and-set keeps its value, or one that returned False fits nowhere."""


def decide(columns: RegisterColumns, meter: Meter) -> list[int] | None:
    """Return a linearization, or None if there is none. The operations must be in call order.

    May raise InapplicableError or LimitReachedError.
    """
    order = _Blocks(columns, meter).linearize()
    if order is not None and DIFFERS in columns.kind:
        return _insert_rejected_cas(columns, order)
    return order


class _Blocks:
    """Indexes each value's writer and readers, with -1 for none. Its readers form a linked list in call order."""

    def __init__(self, columns: RegisterColumns, meter: Meter) -> None:
        self.columns = columns
        self.meter = meter
        self.writer = [_NO_OPERATION] * columns.values
        self.reader = [_NO_OPERATION] * columns.values
        self.next_reader = [_NO_OPERATION] * len(columns.kind)
        self.takers: list[int] = []
        calls = columns.times.call
        if any(after < before for before, after in zip(calls, islice(calls, 1, None), strict=False)):
            raise InapplicableError
        self._fill()

    def _fill(self) -> None:
        columns, writer, reader = self.columns, self.writer, self.reader
        last_reader = list(reader)
        rows = zip(columns.kind, columns.a, columns.b, columns.times.return_, strict=True)
        for operation, (kind, a, b, end) in enumerate(rows):
            self.meter.tick()
            if kind == READ:
                if end == NEVER:
                    continue
                if reader[a] < 0:
                    reader[a] = operation
                else:
                    self.next_reader[last_reader[a]] = operation
                last_reader[a] = operation
            elif kind != DIFFERS:
                if writer[b] >= 0 or b == columns.initial or a == b:
                    raise InapplicableError
                writer[b] = operation
                if kind == CAS:
                    self.takers.append(operation)

    def linearize(self) -> list[int] | None:
        """Return a linearization without the compare-and-sets that returned False, or None if there is none."""
        happened = self._happened()
        if self._has_unwritten_read():
            return None
        taker = self._taker(happened)
        return None if taker is None else self._concatenate(happened, taker)

    def _happened(self) -> list[bool]:
        """Flag the operations that took effect: completed ones, and pending ones whose value a flagged one saw."""
        columns, writer = self.columns, self.writer
        happened = [end != NEVER for end in columns.times.return_]
        if all(happened):
            return happened
        observed = [value for value, reader in enumerate(self.reader) if reader >= 0]
        observed += [columns.a[each] for each in self.takers if happened[each]]
        while observed:
            self.meter.tick()
            operation = writer[observed.pop()]
            if operation >= 0 and not happened[operation]:
                happened[operation] = True
                if columns.kind[operation] == CAS:
                    observed.append(columns.a[operation])
        return happened

    def _has_unwritten_read(self) -> bool:
        pairs = enumerate(zip(self.reader, self.writer, strict=True))
        return any(reader >= 0 > writer and value != self.columns.initial for value, (reader, writer) in pairs)

    def _taker(self, happened: list[bool]) -> list[int] | None:
        """Return each value's taker. Return None if a value has two takers, or was taken but never written."""
        taker = [_NO_OPERATION] * self.columns.values
        for operation in self.takers:
            if happened[operation]:
                value = self.columns.a[operation]
                if taker[value] >= 0 or (self.writer[value] < 0 and value != self.columns.initial):
                    return None
                taker[value] = operation
        return taker

    def _concatenate(self, happened: list[bool], taker: list[int]) -> list[int] | None:
        zones = self._zones(happened, taker)
        if zones is None:
            return None
        order: list[int] = []
        deferred: list[int] = []  # Backward blocks that begin inside the latest forward block, and can follow it.
        covered = -2  # The end of the latest forward block. The initial value's block starts later, at -1.
        for start, _, first, root, last, value in sorted(zones):
            self.meter.tick()
            if start > covered or (start == covered and first < last):
                order += deferred
                deferred.clear()
                if first < last:
                    covered = last
                self._emit(value, root, taker, order)
            elif first < covered:  # Two forward blocks overlap, or a backward one lies inside a forward one.
                return None
            else:
                self._emit(value, root, taker, deferred)
        return order + deferred

    def _zones(self, happened: list[bool], taker: list[int]) -> list[Zone] | None:
        """Return the zone of each block, or None if a block is internally inconsistent."""
        columns, reader, next_reader = self.columns, self.reader, self.next_reader
        call, return_ = columns.times.call, columns.times.return_
        zones: list[Zone] = []
        chained = 0
        roots = (write for write, kind in enumerate(columns.kind) if kind == WRITE and happened[write])
        for root in (_NO_OPERATION, *roots):  # The initial value's block has no writer.
            value = columns.initial if root < 0 else columns.b[root]
            first, last = (-1, -1) if root < 0 else (return_[root], call[root])
            while True:
                self.meter.tick()
                block_last_call, read = last, reader[value]
                while read >= 0:
                    end = return_[read]
                    if end < block_last_call:
                        return None
                    if end < first:
                        first = end
                    if call[read] > last:
                        last = call[read]
                    read = next_reader[read]
                cas = taker[value]
                if cas < 0:
                    break
                if return_[cas] < last:
                    return None
                first, last = min(first, return_[cas]), max(last, call[cas])
                value = columns.b[cas]
                chained += 1
            if last >= 0:  # Skip an initial value that no operation saw.
                first_value = columns.initial if root < 0 else columns.b[root]
                zones.append((min(first, last), first < last, first, root, last, first_value))
        # Any compare-and-sets outside the chains form a cycle, in which each needs another's value.
        return zones if chained == sum(cas >= 0 for cas in taker) else None

    def _emit(self, value: int, writer: int, taker: list[int], order: list[int]) -> None:
        """Append the block that starts with this value to `order`."""
        while True:
            if writer >= 0:
                order.append(writer)
            read = self.reader[value]
            while read >= 0:
                order.append(read)
                read = self.next_reader[read]
            writer = taker[value]
            if writer < 0:
                return
            value = self.columns.b[writer]


def _insert_rejected_cas(columns: RegisterColumns, order: list[int]) -> list[int]:
    """Insert each compare-and-set that returned False at its earliest legal index in the order.

    Raise InapplicableError if one does not fit, because a different order might admit it.
    """
    call, return_ = columns.times.call, columns.times.return_
    slot_of = _earliest_slots(columns, order)
    merged = list(_merged(order, sorted(slot_of, key=slot_of.__getitem__), slot_of))
    latest_call = -1
    for operation in merged:
        if return_[operation] < latest_call:
            raise InapplicableError
        latest_call = max(latest_call, call[operation])
    return merged


def _earliest_slots(columns: RegisterColumns, order: list[int]) -> dict[int, int]:
    """Map each rejected compare-and-set to the first index after its predecessors that has a different value."""
    call, return_ = columns.times.call, columns.times.return_
    held_from, held_until = _value_spans(columns, order)
    returned = sorted((return_[operation], index + 1) for index, operation in enumerate(order))
    rejected = [
        operation for operation, kind in enumerate(columns.kind) if kind == DIFFERS and return_[operation] != NEVER
    ]
    by_return = sorted(rejected, key=return_.__getitem__)

    slot_of: dict[int, int] = {}
    # `earliest` is the first index after all operations that returned before the current call. The other two are
    # cursors into `returned` and `by_return`.
    earliest = passed = passed_rejected = 0
    for operation in rejected:
        while passed < len(returned) and returned[passed][0] < call[operation]:
            earliest = max(earliest, returned[passed][1])
            passed += 1
        while return_[by_return[passed_rejected]] < call[operation]:
            earliest = max(earliest, slot_of[by_return[passed_rejected]])
            passed_rejected += 1
        excluded = columns.a[operation]
        is_held = excluded in held_from and held_from[excluded] <= earliest <= held_until[excluded]
        slot_of[operation] = held_until[excluded] + 1 if is_held else earliest
        if slot_of[operation] > len(order):
            raise InapplicableError
    return slot_of


def _value_spans(columns: RegisterColumns, order: list[int]) -> tuple[dict[int, int], dict[int, int]]:
    """Return the first and the last index of the order at which an inserted operation would see each value."""
    value = columns.initial
    held_from = {value: 0}
    held_until: dict[int, int] = {}
    for index, operation in enumerate(order):
        if columns.kind[operation] in (WRITE, CAS):
            held_until[value] = index
            value = columns.b[operation]
            held_from[value] = index + 1
    held_until[value] = len(order)
    return held_from, held_until


def _merged(order: list[int], extra: list[int], slot_of: dict[int, int]) -> Iterator[int]:
    following = iter(extra)
    operation = next(following, None)
    for index in range(len(order) + 1):
        while operation is not None and slot_of[operation] == index:
            yield operation
            operation = next(following, None)
        if index < len(order):
            yield order[index]
