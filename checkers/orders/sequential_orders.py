"""Verifies sequential orders, and guesses one for registers in linear time.

With unique values, each key's write order determines the rest: a read lies between the write that it observed and the
next one. The guess picks write orders that respect the session guarantees and, if possible, real time. It then advances
each process as far as it can, until all are finished or blocked.

For example, P writes 1 and then 2, and Q reads 1. P is blocked after its first write until Q has read that value, which
gives `write 1, read 1, write 2`.

`Versions` maps each unique value of a register to its writer (None for the initial value) and its readers. A *version*
is a position in `Versions.writers`, and a node of the `VersionGraph`, whose edges are selected by label bits such as
REAL_TIME. In an operation's `access`, ANY means that it does not read, or does not write.
"""

from collections.abc import Hashable, Iterable, Sequence
from itertools import accumulate
from math import inf
from operator import itemgetter

from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time

from ..models.model import ANY, Model, State
from ..models.values import canonical
from .process_order import ProcessOrder
from .version_graph import ALL_GUARANTEES, ALWAYS, KNOWN, REAL_TIME, VersionGraph
from .versions import Versions


def is_sequential(model: Model, operations: Iterable[Operation], order: Sequence[int]) -> bool:
    """Return whether `order`, a list of operation indexes, proves sequential consistency.

    It must contain every `ok` operation, no failed one and no duplicate, respect process order, and be legal for each
    object.
    """
    by_index = {operation.index: operation for operation in operations if operation.outcome != "fail"}
    required = {index for index, operation in by_index.items() if operation.outcome == "ok"}
    if len(set(order)) != len(order) or not required <= set(order) <= by_index.keys():
        return False
    ranks = {index: rank for rank, index in enumerate(by_index)}  # The parts of a drain have indexes out of call order.
    last_rank: dict[int, int] = {}
    states: dict[Value, tuple[State, ...]] = {}
    for index in in_time(order):
        operation = by_index[index]
        if ranks[index] > last_rank.get(operation.process, -1):
            last_rank[operation.process] = ranks[index]
        elif operation.outcome == "ok":  # Only an operation with an unknown outcome may take effect late.
            return False
        key = model.partition(operation)
        before = states.get(key, (model.initial,))
        after = {canonical(each): each for state in before for each in model.after(state, operation)}
        if not after:
            return False
        states[key] = tuple(after.values())
    return True


def guess(
    registers: Sequence[Versions], graphs: Sequence[VersionGraph], known: Iterable[tuple[int, int]] = ()
) -> tuple[int, ...] | None:
    """Return a candidate order, which the caller must verify. None does not mean that no order exists.

    `known` has precedences between writes to one key, as pairs of operation indexes. They are added to `graphs`.
    """
    node_of = {
        writer.index: (graph, version)
        for register, graph in zip(registers, graphs, strict=True)
        for version, writer in enumerate(register.writers.values())
        if writer is not None
    }
    for before, after in in_time(known):
        if before in node_of and after in node_of:
            graph, version = node_of[before]
            graph.edges[version].append((node_of[after][1], KNOWN, None))
    objects = []
    for register, graph in zip(registers, graphs, strict=True):
        order = _order_of_writes(register, graph)
        if order is None:
            return None
        objects.append(_Object(register, order))
    return _run(objects)


def _order_of_writes(register: Versions, graph: VersionGraph) -> list[Operation] | None:
    """Order the writes that took effect under this key's constraints, or return None if they conflict."""
    cas_chains = _blocks(register)
    if cas_chains is None:
        return None

    # Sort the versions, with real time if possible, and otherwise without it.
    zone_starts = [_begin_of_zone(register, value) for value in in_time(register.writers)]
    order = graph.sorted(ALWAYS | ALL_GUARANTEES | KNOWN | REAL_TIME, zone_starts)
    if order is None:
        order = graph.sorted(ALWAYS | ALL_GUARANTEES | KNOWN, zone_starts)
    if order is None:
        return None
    # A compare-and-set must directly follow the version that it replaced.
    order = [version for head in order for version in cas_chains.get(head, ())]
    writers = list(register.writers.values())
    writes: list[tuple[float, Operation]] = []
    # Merge in the writes of repeated values, which have no version, by their return. The running maximum gives the
    # other writes sort keys that preserve their order.
    positions = accumulate((zone_starts[version] for version in order), max)
    for begin, writer in zip(positions, map(writers.__getitem__, order), strict=True):
        if writer is not None and register.happened(writer):
            writes.append((begin, writer))
    writes += [
        (each.return_, each)
        for each in register.operations
        if each.return_ is not None
        and register.access[each.index].writes is not ANY
        and register.value_written(each) is ANY
    ]
    return [writer for _, writer in sorted(writes, key=itemgetter(0))]


def _blocks(register: Versions) -> dict[int, list[int]] | None:
    """Group the versions into compare-and-set chains, by first version. Return None if one was replaced twice."""
    version_of = {value: version for version, value in enumerate(register.writers)}
    replaced_by: dict[int, int] = {}
    for writer in register.writers.values():
        if writer is not None and register.access[writer.index].reads in version_of and register.happened(writer):
            older = version_of[register.access[writer.index].reads]
            if older in replaced_by:
                return None
            replaced_by[older] = version_of[register.value_written(writer)]
    newer = set(replaced_by.values())
    chains = {version: [version] for version in range(len(version_of)) if version not in newer}
    for chain in chains.values():
        while chain[-1] in replaced_by:
            chain.append(replaced_by[chain[-1]])
    return chains


def _begin_of_zone(register: Versions, value: Hashable) -> float:
    """Return the start of the value's zone. Sorting by it avoids all stale reads whenever that is possible.

    See write_orders.py, and Gibbons & Korach (1997), section 4.
    """
    writer = register.writers[value]
    if writer is None:
        return -1
    # The zone lies between the first return and the last call among the value's write and reads.
    around = (writer, *register.readers.get(value, ()))
    first_return = min([operation.return_ for operation in around if operation.return_ is not None], default=inf)
    return min(first_return, max(operation.call for operation in around))


class _Object:
    """A register that is replayed with a fixed write order. `written` counts the writes applied so far."""

    def __init__(self, register: Versions, writes: Sequence[Operation]) -> None:
        self.access = register.access
        self.operations = [operation for operation in register.operations if register.happened(operation)]
        self.writes = writes
        self.written = 0
        self.value = register.initial
        self.waiting: list[int] = []
        """The lanes (process_order.py) that are blocked on this register."""
        self.remaining_reads = dict.fromkeys(register.writers, 0)
        """For each value, the number of operations that must still read it before it is overwritten."""
        for operation in in_time(self.operations):
            if self.access[operation.index].reads in self.remaining_reads:
                self.remaining_reads[self.access[operation.index].reads] += 1

    def is_ready(self, operation: Operation) -> bool:
        """Return whether the operation can be applied now."""
        effect = self.access[operation.index]
        if effect.reads is not ANY and effect.reads != self.value:
            return False
        if effect.writes is ANY:
            return effect.differs is ANY or effect.differs != self.value
        if self.written == len(self.writes) or self.writes[self.written] is not operation:
            return False
        # A write waits for all reads of the current value. A cas is one of them, so 1 remains instead of 0.
        return self.remaining_reads.get(self.value, 0) == (effect.reads in self.remaining_reads)

    def apply(self, operation: Operation) -> bool:
        """Apply the operation, and return whether that may unblock other processes."""
        effect = self.access[operation.index]
        if effect.reads in self.remaining_reads:
            self.remaining_reads[effect.reads] -= 1
        if effect.writes is ANY:
            return self.remaining_reads.get(self.value, 0) <= 1  # A compare-and-set must be the value's last reader.
        self.written += 1
        self.value = effect.writes
        return True


def _run(objects: Sequence[_Object]) -> tuple[int, ...] | None:
    """Advance each process as far as possible. Return the resulting order, or None if some process stays blocked."""
    entries = sorted(
        ((each, register) for register in objects for each in register.operations), key=lambda entry: entry[0].index
    )
    process_order = ProcessOrder([operation for operation, _ in entries])
    # A lane is a process, or an indeterminate operation that forks from one. A fork waits for its predecessor.
    lanes_after: dict[int, list[int]] = {}
    for before, after in process_order.forks:
        lanes_after.setdefault(before, []).append(process_order.lane_of[after])
    forked_lanes = {lane for lanes in lanes_after.values() for lane in lanes}

    progress = [0] * len(process_order.lanes)
    order: list[int] = []
    runnable_lanes = [lane for lane in range(len(progress)) if lane not in forked_lanes]
    while runnable_lanes:
        lane = runnable_lanes.pop()
        positions = process_order.lanes[lane]
        for position in in_time(map(positions.__getitem__, range(progress[lane], len(positions)))):
            operation, register = entries[position]
            if not register.is_ready(operation):
                register.waiting.append(lane)
                break
            progress[lane] += 1
            runnable_lanes += lanes_after.get(position, ())
            order.append(operation.index)
            if register.apply(operation) and register.waiting:
                runnable_lanes += register.waiting
                register.waiting = []
    return tuple(order) if len(order) == len(entries) else None
