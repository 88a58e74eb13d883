"""Checks registers with uniquely written values in linear time. The Python equivalent of `_native/zones.hpp`.

For example, in the sequential history `write 1, write 2, read → 1`, the register must hold 1 from the first write until
the read, but must hold 2 at some instant in between. Comparing such periods (*zones*) needs no search:

1. Group the operations into *blocks* that nothing can interrupt, such as `write 1, read → 1, cas 1 3, read → 3`. The
   compare-and-set that replaces a value is its *taker*. Real time must allow each block's order.
2. Find each block's first return and last call. If the return comes first, the block is *forward*, and holds the
   register throughout that zone. Otherwise it is *backward*, and needs only one instant of it.
3. Concatenate the blocks. This works unless two forward zones overlap, or a backward one lies inside a forward one.
4. Insert the *rejected* compare-and-sets (DIFFERS), which returned False.

This extends Gibbons & Korach, "Testing shared memories" (SIAM J. Comput. 1997), section 4, to compare-and-sets. It only
gives the verdict; counterexample/zone_conflicts.py lists conflicts, and tolerates repeated values.

Operation n reads the value `a[n]` and writes `b[n]`. A *pending* one has an unknown outcome, and the return NEVER.
"""

from collections.abc import Iterator
from itertools import islice

from ..columns import CAS, DIFFERS, NEVER, READ, WRITE, RegisterColumns
from ..meter import Meter

_NO_OPERATION = -1

type Zone = tuple[int, bool, int, int, int, int]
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
    """Indexes the operations by value. A negative entry means that there is no such operation.

    `writer[v]` wrote the value v, `reader[v]` is its first read, and `next_reader[r]` is the read of v after read r.
    """

    def __init__(self, columns: RegisterColumns, meter: Meter) -> None:
        self.columns = columns
        self.meter = meter
        self.writer = [_NO_OPERATION] * columns.values
        self.reader = [_NO_OPERATION] * columns.values
        self.next_reader = [_NO_OPERATION] * len(columns.kind)
        self.takers: list[int] = []
        calls = columns.times.call
        # The operations must be in call order.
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
        """Return the operations of all blocks in the order of their zones, or None if real time rules that out."""
        zones = self._zones(happened, taker)
        if zones is None:
            return None
        order: list[int] = []
        deferred: list[int] = []  # Backward blocks that begin inside the latest forward block, and can follow it.
        forward_end = -2  # The end of the latest forward block. The initial value's block starts later, at -1.
        for start, _is_forward, first_return, first_writer, last_call, value in sorted(zones):
            self.meter.tick()
            if start > forward_end or (start == forward_end and first_return < last_call):
                order += deferred
                deferred.clear()
                if first_return < last_call:
                    forward_end = last_call
                self._emit(value, first_writer, taker, order)
            elif first_return < forward_end:  # Two forward blocks overlap, or a backward one lies inside a forward one.
                return None
            else:
                self._emit(value, first_writer, taker, deferred)
        return order + deferred

    def _zones(self, happened: list[bool], taker: list[int]) -> list[Zone] | None:
        """Return the zone of each block, or None if a block is internally inconsistent."""
        columns, reader, next_reader = self.columns, self.reader, self.next_reader
        call, return_ = columns.times.call, columns.times.return_
        zones: list[Zone] = []
        chained_cas_count = 0
        roots = (write for write, kind in enumerate(columns.kind) if kind == WRITE and happened[write])
        for root in (_NO_OPERATION, *roots):  # The initial value's block has no writer.
            value = columns.initial if root < 0 else columns.b[root]
            first_return, last_call = (-1, -1) if root < 0 else (return_[root], call[root])
            while True:
                self.meter.tick()
                # Add the value's reads. None may return before the call of an operation that it must follow.
                last_call_before_reads, read = last_call, reader[value]
                while read >= 0:
                    end = return_[read]
                    if end < last_call_before_reads:
                        return None
                    if end < first_return:
                        first_return = end
                    if call[read] > last_call:
                        last_call = call[read]
                    read = next_reader[read]

                # Add the value's taker, and continue with the value that it writes.
                cas = taker[value]
                if cas < 0:
                    break
                if return_[cas] < last_call:
                    return None
                first_return, last_call = min(first_return, return_[cas]), max(last_call, call[cas])
                value = columns.b[cas]
                chained_cas_count += 1
            if last_call >= 0:  # Skip an initial value that no operation saw.
                first_value = columns.initial if root < 0 else columns.b[root]
                zones.append(
                    (min(first_return, last_call), first_return < last_call, first_return, root, last_call, first_value)
                )
        # Any compare-and-sets outside the chains form a cycle, in which each needs another's value.
        return zones if chained_cas_count == sum(cas >= 0 for cas in taker) else None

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
    # `earliest` is the first index after all operations that returned before the current call.
    earliest = returned_cursor = rejected_cursor = 0
    for operation in rejected:
        while returned_cursor < len(returned) and returned[returned_cursor][0] < call[operation]:
            earliest = max(earliest, returned[returned_cursor][1])
            returned_cursor += 1
        while return_[by_return[rejected_cursor]] < call[operation]:
            earliest = max(earliest, slot_of[by_return[rejected_cursor]])
            rejected_cursor += 1

        # It would have succeeded while the register held its expected value, so move it past that period.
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
    """Yield `order` with each `extra` operation inserted at its slot. `extra` is sorted by slot."""
    following = iter(extra)
    operation = next(following, None)
    for index in range(len(order) + 1):
        while operation is not None and slot_of[operation] == index:
            yield operation
            operation = next(following, None)
        if index < len(order):
            yield order[index]
