"""Finds small sets of operations that would need a register to hold two values at once, in linear time.

For example, in the sequential history `write 1, write 2, read → 1`, the register must hold 1 from the first write until
the read, because 1 is written only once. But it must hold 2 at some instant in between.

These periods are *zones* (Gibbons & Korach, "Testing shared memories", SIAM J. Comput. 1997, section 4). A value's zone
lies between the first return and the last call of the operations on it:

- *Forward*, like 1: the return comes first, so the value is held throughout. Two such zones must not overlap.
- *Backward*, like 2: the call comes first, so one instant suffices. It must not lie inside a forward zone.

Nothing can come between the values of a chain such as `write 1, cas 1 2, cas 2 3`. They form a *block*, with one zone.

The absence of conflicts does not prove linearizability. This module ignores compare-and-sets that returned False,
values that were written more than once, and chains that start from such values. `model.access` gives the values that an
operation reads and writes, with ANY for none. A *pending* operation has an unknown outcome and no return.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterator, Sequence, Set
from functools import cached_property
from math import inf

from msgspec import Struct

from splitbrain.histories.operation import Operation

from ...models.model import ANY, Access, Model
from ...models.values import canonical

type Conflict = tuple[Operation, ...]
"""Operations that cannot all be linearized."""

MAX_CONFLICTS = 64
"""Maximum number of conflicts to return. Short chains are preferred."""


def conflicts(model: Model, operations: Sequence[Operation]) -> list[Conflict]:
    """Return conflicts among the operations of one object, short chains first.

    Each conflict is in call order and self-contained (see `_Values.close`). With only reads and writes, it has at most
    six operations. The result is empty if the model has no `access`.
    """
    if model.access is None:
        return []
    values = _Values.of(model, operations)
    blocks, candidates = _blocks(values)
    candidates += _unwritten_reads(values)
    zones = []
    for block in blocks:
        zone, disorder = _zone_of(values, block)
        candidates += disorder
        if not disorder and zone is not None:
            zones.append(zone)
    candidates += _overlaps(zones)
    index_in_chain = {value: position for block in blocks for position, value in enumerate(block)}

    def links(conflict: Conflict) -> int:
        """Estimate the number of compare-and-sets that `close` will add to the conflict."""
        return sum({index_in_chain.get(values.value_of(operation), 0) for operation in conflict})

    return [values.close(conflict) for conflict in sorted(candidates, key=links)[:MAX_CONFLICTS]]


class _Values(Struct):
    """The writers and the readers of each value; compare-and-sets that certainly happened are among both."""

    initial: Hashable
    writers: dict[Hashable, list[Operation]] = {}
    readers: dict[Hashable, list[Operation]] = {}
    access: dict[int, Access] = {}
    """By operation index."""

    @classmethod
    def of(cls, model: Model, operations: Sequence[Operation]) -> _Values:
        assert model.access is not None
        values = cls(canonical(model.initial))
        for operation in operations:
            values.access[operation.index] = access = model.access(operation)
            if access.writes is not ANY:
                values.writers.setdefault(access.writes, []).append(operation)
            if access.reads is not ANY and operation.return_ is not None:
                values.readers.setdefault(access.reads, []).append(operation)
        values._add_pending_readers()
        return values

    def _add_pending_readers(self) -> None:
        """Count a pending compare-and-set as a reader if it certainly took effect, because its value was read."""
        work = list(self.readers)
        while work:
            value = work.pop()
            writers = self.writers.get(value, ())
            if self.is_unique(value) and writers and writers[0].return_ is None:
                expected = self.access[writers[0].index].reads
                if expected is not ANY:
                    if expected not in self.readers:
                        work.append(expected)
                    self.readers.setdefault(expected, []).append(writers[0])

    def is_writer(self, operation: Operation) -> bool:
        return self.access[operation.index].writes is not ANY

    def value_of(self, operation: Operation) -> Hashable:
        """Return the register's value just after the operation."""
        access = self.access[operation.index]
        return access.reads if access.writes is ANY else access.writes

    def close(self, conflict: Conflict) -> Conflict:
        """Extend the conflict until it stands on its own.

        Add all writers of each value that it reads. For a pending write, add a reader to prove that it took effect.
        """
        closed: dict[int, Operation] = {}
        read_values: set[Hashable] = set()
        work = list(conflict)
        while work:
            for operation in work:
                closed[operation.index] = operation
            new_read_values = {
                access.reads: None for each in work if (access := self.access[each.index]).reads is not ANY
            }
            read_values.update(new_read_values)
            pending_values = (self.access[each.index].writes for each in work if each.return_ is None)
            readers = [
                min(self.readers[value], key=returned)
                for value in pending_values
                if self._needs_reader(value, read_values)
            ]
            writers = [writer for value in new_read_values for writer in self.writers.get(value, ())]
            work = [each for each in (*writers, *readers) if each.index not in closed]
        return tuple(sorted(closed.values(), key=lambda each: each.index))

    def _needs_reader(self, value: Hashable, read_values: Set[Hashable]) -> bool:
        return value not in read_values and value in self.readers

    def is_unique(self, value: Hashable) -> bool:
        """Return whether the value has at most one source, counting the initial value as a source."""
        return len(self.writers.get(value, ())) + (value == self.initial) <= 1

    def happened(self, value: Hashable) -> bool:
        """Return whether the writer of a unique value certainly took effect."""
        return value in self.readers or self.writers[value][0].return_ is not None


def _unwritten_reads(values: _Values) -> Iterator[Conflict]:
    for value, readers in values.readers.items():
        if value not in values.writers and value != values.initial:
            yield (min(readers, key=returned),)


type Block = list[Hashable]
"""The values of a chain, in the order in which they were held."""


def _blocks(values: _Values) -> tuple[list[Block], list[Conflict]]:
    """Return the blocks, and the conflicts between compare-and-sets that fork a chain or form a cycle."""
    follower: dict[Hashable, Hashable] = {}  # `cas 1 2` gives {1: 2}.
    conflicts: list[Conflict] = []
    roots: list[Hashable] = [] if values.initial in values.writers else [values.initial]
    for value, (writer, *others) in values.writers.items():
        if others or value == values.initial or not values.happened(value):
            continue
        expected = values.access[writer.index].reads
        if expected is ANY:
            roots.append(value)
        elif expected not in follower:
            follower[expected] = value
        elif values.is_unique(expected):
            # A fork: two compare-and-sets replaced a value that was held only once.
            conflicts.append((values.writers[follower[expected]][0], writer))

    # Follow each chain from its plain write or the initial value. Links that are left over may form cycles.
    blocks = []
    for root in roots:
        block = [root]
        while block[-1] in follower:
            block.append(follower.pop(block[-1]))
        blocks.append(block)
    return blocks, conflicts + _cycles(values, follower)


def _cycles(values: _Values, follower: dict[Hashable, Hashable]) -> list[Conflict]:
    """Return cycles of compare-and-sets, in which each expects the value that the previous one writes."""
    cycles: list[Conflict] = []
    seen: set[Hashable] = set()
    for start in follower:
        path: dict[Hashable, None] = {}
        value = start
        while value in follower and value not in seen:
            seen.add(value)
            path[value] = None
            value = follower[value]
        if value in path and all(map(values.is_unique, path)):
            cycle = list(path)[list(path).index(value) :]
            cycles.append(tuple(values.writers[each][0] for each in cycle))
    return cycles


class _Zone(Struct, frozen=True, dict=True):
    """The zone of a block.

    Attributes:
        first: The earliest return position, or -1 for the initial value's block.
        last: The latest call position.
        returned: The operation that returned at `first`.
        called: The operation that was called at `last`.
        members: The block's completed operations, in call order.
    """

    first: float
    last: float
    returned: Operation | None
    called: Operation | None
    members: list[Operation]

    @property
    def endpoints(self) -> tuple[Operation, ...]:
        return tuple(operation for operation in (self.returned, self.called) if operation is not None)

    @cached_property
    def _earliest(self) -> list[Operation]:
        """For each suffix of `members`, the operation that returned first."""
        earliest: list[Operation] = []
        for member in reversed(self.members):
            earliest.append(member if not earliest else min(member, earliest[-1], key=returned))
        return earliest[::-1]

    def called_after(self, position: float) -> tuple[Operation, ...]:
        """Return the first member to complete among those called after `position`, or `endpoints` if there is none."""
        i = bisect_right(self.members, position, key=lambda member: member.call)
        return (self._earliest[i],) if i < len(self.members) else self.endpoints


def _zone_of(values: _Values, block: Block) -> tuple[_Zone | None, list[Conflict]]:
    """Return the block's zone, or a conflict with its internal order. An unread initial value has neither."""
    first_return, last_call = inf, -1.0
    first_returned: Operation | None = None
    last_called: Operation | None = None
    members: list[Operation] = []
    if block[0] == values.initial:
        first_return = -1.0
    for value in block:
        readers = [reader for reader in values.readers.get(value, ()) if not values.is_writer(reader)]
        # The groups are in a forced order, so no operation may return before a call in an earlier group.
        for group in (values.writers.get(value, []), readers):
            for operation in group:
                if returned(operation) < last_call and last_called is not None:
                    return None, [(operation, last_called)]
                if returned(operation) < first_return:
                    first_return, first_returned = returned(operation), operation
            for operation in group:
                if operation.call > last_call:
                    last_call, last_called = operation.call, operation
            members += [operation for operation in group if operation.return_ is not None]
    if last_called is None:
        return None, []
    members.sort(key=lambda member: member.call)
    return _Zone(first_return, last_call, first_returned, last_called, members), []


def _overlaps(zones: Sequence[_Zone]) -> Iterator[Conflict]:
    """Yield conflicts between zones. Compare each zone with the earlier forward zone that extends furthest."""
    # Forward zones that overlap. `furthest[i]` is the zone in `forward[: i + 1]` that ends last.
    forward = sorted((zone for zone in zones if zone.first < zone.last), key=lambda zone: zone.first)
    furthest: list[_Zone] = []
    for zone in forward:
        if furthest and zone.first < furthest[-1].last:
            yield _overlap_conflict(furthest[-1], zone)
        furthest.append(zone if not furthest or zone.last > furthest[-1].last else furthest[-1])

    # Backward zones, which run from `last` to `first`, inside a forward zone.
    starts = [zone.first for zone in forward]
    for zone in zones:
        if zone.first > zone.last:
            begun = bisect_left(starts, zone.last)
            if begun and furthest[begun - 1].last > zone.first:
                yield _overlap_conflict(furthest[begun - 1], zone)


def _overlap_conflict(around: _Zone, zone: _Zone) -> Conflict:
    """Return the operations that show a value of `around` both before and after a value of `zone`."""
    before = () if around.returned is None else (around.returned,)
    return (*before, *around.called_after(zone.first), *zone.endpoints)


def returned(operation: Operation) -> float:
    """Return the operation's return position, or infinity if it is pending."""
    return inf if operation.return_ is None else operation.return_
