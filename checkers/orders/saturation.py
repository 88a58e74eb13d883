"""Refutes sequential consistency of registers by deriving precedences that every order must have, until they conflict.

For example, one process writes 1 and then 2, and another reads 2 and then 1. The write of 2 precedes the read of 1, so
it must also precede the write of 1. That forms a cycle with process order.

The derivation starts from process order and the order from each write to its reads. It uses only values with exactly
one possible source (versions.py). If read R observed write W, and V is another write to the same key:

- `found-later`: if V precedes R, then V precedes W.
- `overwritten-later`: if W precedes V, then R precedes V.

The rules are applied until they reach a fixed point. The absence of a cycle does not prove that an order exists. This
extends to all operations the per-process relation behind the bad pattern CyclicHB (Bouajjani, Enea, Guerraoui & Hamza,
"On verifying causal consistency", POPL 2017, section 5).
"""

from bisect import bisect_left
from collections.abc import Callable, Hashable, Iterator, Sequence
from itertools import pairwise
from typing import Final, Literal

from msgspec import Struct

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import in_time

from ..models.model import ANY
from .graphs import components, shortest_path
from .process_order import ProcessOrder
from .versions import Versions

Reason = Literal["process", "read", "found-later", "overwritten-later"]
"""Why one operation precedes another: process order, a read of its value, or one of the two rules above."""

MAX_CLOCK_CELLS: Final = 20_000_000
"""The maximum total size of the vector clocks: operations times processes."""

_MAX_CYCLE_STARTS: Final = 50
"""The number of start operations to try when looking for a short cycle."""


class Link(Struct, frozen=True):
    """A precedence between two operations. None represents the initial values.

    `via` is the rule's third operation: the read R for `found-later`, and the write W for `overwritten-later`.
    """

    before: Operation | None
    after: Operation | None
    because: Reason
    via: Operation | None = None


class Saturation(Struct, frozen=True):
    """The derived precedences, or a cycle among them.

    Attributes:
        links: Precedences in addition to process order, as pairs of operation indexes.
        writes: Pairs of writes to one key. With process order, they imply all known precedences between its writes.
        cycle: If not empty, there is no sequential order.
        involved: The operations that imply the cycle, including its own. They have no sequential order either.
        complete: False if the vector clocks would be too large.
    """

    links: Sequence[tuple[int, int]] = ()
    writes: Sequence[tuple[int, int]] = ()
    cycle: tuple[Link, ...] = ()
    involved: tuple[Operation, ...] = ()
    complete: bool = True


def saturate(registers: Sequence[Versions], cells: int = MAX_CLOCK_CELLS) -> Saturation:
    """Apply the rules until they reach a fixed point or a cycle. `cells` limits the size of the vector clocks."""
    processes = {operation.process for register in registers for operation in register.operations}
    if sum(len(register.operations) for register in registers) * len(processes) > cells:
        return Saturation(complete=False)
    relation = _Relation(registers)
    # Check again, because indeterminate operations can add clock entries. The initial write is not counted.
    if (len(relation.operations) - 1) * (len(relation.sequences) - 1) > cells:
        return Saturation(complete=False)
    while (order := relation.topological_order()) is not None:
        if not relation.extend(order):
            return Saturation(relation.links(), relation.writes())
    cycle = relation.cycle()
    return Saturation(cycle=relation.to_links(cycle), involved=relation.involved(cycle))


class _Register(Struct):
    """The writes to one key, by process: their positions within the process, and their operation numbers."""

    positions: dict[int, list[int]] = {}
    writes: dict[int, list[int]] = {}

    def last_before(self, process: int, position: int) -> int | None:
        """The last write of the process before that position."""
        index = bisect_left(self.positions[process], position)
        return self.writes[process][index - 1] if index else None


class _Relation:
    """The precedence relation on the operations that certainly took effect.

    They are numbered from 1. Number 0 writes the initial values, in a separate process. An operation's vector clock
    counts the operations of each process that are known to precede it, including itself. Each lane of the process order
    (process_order.py) counts as a process.
    """

    def __init__(self, registers: Sequence[Versions]) -> None:
        happened = [
            (operation, index)
            for index, register in enumerate(registers)
            for operation in register.operations
            if register.happened(operation)
        ]
        happened.sort(key=lambda each: each[0].index)
        self.operations: list[Operation | None] = [None, *(operation for operation, _ in happened)]
        number_of = {operation.index: index for index, (operation, _) in enumerate(happened, start=1)}
        process_order = ProcessOrder([operation for operation, _ in happened])

        # Each operation's process and position in it, and each process's operations.
        self.process = [0]
        self.position = [0]
        self.sequences: list[list[int]] = [[0]]
        for each, lane in enumerate(process_order.lane_of, start=1):
            process = lane + 1
            if process == len(self.sequences):
                self.sequences.append([])
            self.process.append(process)
            self.position.append(len(self.sequences[process]))
            self.sequences[process].append(each)

        # Each operation's direct successors. `successors` adds the next operation of its process.
        self.after: list[dict[int, Reason]] = [{} for _ in self.operations]
        self.rounds = 0
        self.round: dict[tuple[int, int], int] = {}
        """The round in which each derived edge was added. `via` has its third operation."""
        self.via: dict[tuple[int, int], int] = {}
        self.clocks: list[list[int]] = []
        # Operation 0 is the first write of every register.
        self.register = [_Register({0: [0]}, {0: [0]}) for _ in registers]
        self.reads: list[tuple[int, int, _Register]] = []
        """(read, observed write, register)."""
        self.written: list[tuple[int, _Register]] = []
        self.readers: dict[tuple[int, int], dict[int, int]] = {}
        """For each (write, register id), the last reader in each process."""

        # Add the starting edges: process order, and each write before its reads.
        for sequence in self.sequences[1:]:
            self.after[0][sequence[0]] = "process"
        for before, after in process_order.forks:
            self.after[before + 1][after + 1] = "process"
        for operation, index in in_time(happened):
            self._add(registers[index], index, number_of, operation)

    def _add(self, versions: Versions, register_index: int, number_of: dict[int, int], operation: Operation) -> None:
        this, register = number_of[operation.index], self.register[register_index]
        observed: Hashable = versions.value_read(operation)
        if observed is not ANY:
            writer = versions.writers[observed]
            write = 0 if writer is None else number_of[writer.index]
            self.reads.append((this, write, register))
            self.readers.setdefault((write, id(register)), {})[self.process[this]] = this
            if write != this:
                self.after[write].setdefault(this, "read")
        if versions.access[operation.index].writes is not ANY:
            self.written.append((this, register))
            register.positions.setdefault(self.process[this], []).append(self.position[this])
            register.writes.setdefault(self.process[this], []).append(this)

    def successors(self, number: int) -> Iterator[int]:
        sequence = self.sequences[self.process[number]]
        next_position = self.position[number] + 1
        if next_position < len(sequence):
            yield sequence[next_position]
        yield from self.after[number]

    def topological_order(self) -> list[int] | None:
        """Return the operation numbers in topological order, or None if there is a cycle."""
        in_degree = [0] * len(self.operations)
        for number in in_time(range(len(in_degree))):
            for following in self.successors(number):
                in_degree[following] += 1
        order = [number for number, count in enumerate(in_degree) if not count]
        for number in in_time(order):
            for following in self.successors(number):
                in_degree[following] -= 1
                if not in_degree[following]:
                    order.append(following)
        return order if len(order) == len(in_degree) else None

    def extend(self, order: Sequence[int]) -> bool:
        """Apply both rules once, and return whether they found new precedences."""
        self._set_clocks(order)
        new = [*self._found_later(), *self._overwritten_later()]
        self.rounds += 1
        for before, after, why, via in in_time(new):
            if after not in self.after[before]:
                self.after[before][after] = why
                self.round[before, after] = self.rounds
                self.via[before, after] = via
        return bool(new)

    def _found_later(self) -> Iterator[tuple[int, int, Reason, int]]:
        """Yield the rule's new edges as (before, after, rule, third operation), as does `_overwritten_later`."""
        for read, source, register in in_time(self.reads):
            for write in self._written_before(read, register):
                if write not in (source, read) and not self._precedes(write, source):
                    yield write, source, "found-later", read

    def _overwritten_later(self) -> Iterator[tuple[int, int, Reason, int]]:
        for write, register in in_time(self.written):
            for overwritten in self._written_before(write, register):
                for read in self.readers.get((overwritten, id(register)), {}).values():
                    if read != write and not self._precedes(read, write):
                        yield read, write, "overwritten-later", overwritten

    def _set_clocks(self, order: Sequence[int]) -> None:
        self.clocks = [[0] * len(self.sequences) for _ in order]
        for number in in_time(order):
            clock = self.clocks[number]
            clock[self.process[number]] = self.position[number] + 1
            for following in self.successors(number):
                self.clocks[following] = list(map(max, self.clocks[following], clock, strict=False))

    def _precedes(self, before: int, after: int) -> bool:
        return self.clocks[after][self.process[before]] > self.position[before]

    def _written_before(self, number: int, register: _Register) -> Iterator[int]:
        """Yield each process's last write to the register that precedes the operation."""
        own, clock = self.process[number], self.clocks[number]
        for process in register.positions:
            last = register.last_before(process, self.position[number] if process == own else clock[process])
            if last is not None:
                yield last

    def links(self) -> list[tuple[int, int]]:
        return [
            (before.index, after.index)
            for number, before in enumerate(in_time(self.operations))
            if before is not None
            for after in map(self.operations.__getitem__, self.after[number])
            if after is not None
        ]

    def writes(self) -> list[tuple[int, int]]:
        """Return (earlier, later) operation indexes of writes to one key, for `Saturation.writes`."""
        pairs = []
        for number, register in in_time(self.written):
            after = self.operations[number]
            for earlier in self._written_before(number, register):
                before = self.operations[earlier]
                if before is not None and after is not None:
                    pairs.append((before.index, after.index))
        return pairs

    def cycle(self) -> Sequence[int]:
        """Return a short cycle, with its first number repeated at the end."""
        paths: list[Sequence[int]] = []
        for component in components(range(len(self.operations)), self.successors):
            within = self._within(frozenset(component))
            for start in component[: _MAX_CYCLE_STARTS - len(paths)]:
                path = shortest_path(start, start, within)
                assert path is not None
                paths.append(path)
        return min(paths, key=len)

    def _within(self, inside: frozenset[int]) -> Callable[[int], Iterator[int]]:
        return lambda number: (each for each in in_time(self.successors(number)) if each in inside)

    def to_links(self, cycle: Sequence[int]) -> tuple[Link, ...]:
        """Convert the cycle to links, merging consecutive process order edges."""
        links: list[Link] = []
        for before, after in pairwise(cycle):
            via = self.via.get((before, after))
            this = self.operations[before], self.operations[after]
            why = self._edge_reason(before, after)
            if why == "process" and links and links[-1].because == "process":
                links[-1] = Link(links[-1].before, this[1], why)
            else:
                links.append(Link(*this, why, None if via is None else self.operations[via]))
        return tuple(links)

    def _edge_reason(self, before: int, after: int) -> Reason:
        follows = self.process[before] == self.process[after] and self.position[before] < self.position[after]
        return "process" if follows else self.after[before].get(after, "process")

    def involved(self, cycle: Sequence[int]) -> tuple[Operation, ...]:
        """Return the operations that imply the cycle, by tracing each derived edge back to its premises."""
        numbers: set[int] = set()
        pending_edges, done = list(pairwise(cycle)), set()
        while pending_edges:
            before, after = pending_edges.pop()
            why = self._edge_reason(before, after)
            if why == "process" or (before, after) in done:
                continue
            done.add((before, after))
            numbers |= {before, after}
            if why == "read":
                continue
            via = self.via[before, after]
            numbers.add(via)
            # Prove the rule's premise with edges from earlier rounds only, so that the proof is not circular.
            premise = (before, via) if why == "found-later" else (via, after)
            path = shortest_path(*premise, self._known_before(self.round[before, after]))
            assert path is not None
            pending_edges += pairwise(path)
        return self._with_sources(numbers)

    def _with_sources(self, numbers: set[int]) -> tuple[Operation, ...]:
        """Return the operations and, transitively, the writes that they read and their `_reader` witnesses."""
        source_of = {read: write for read, write, _ in self.reads}
        work = list(numbers)
        for number in work:
            for other in (source_of.get(number, number), self._reader(number)):
                if other not in numbers:
                    numbers.add(other)
                    work.append(other)
        return tuple(each for each in map(self.operations.__getitem__, sorted(numbers)) if each is not None)

    def _known_before(self, limit: int) -> Callable[[int], Iterator[int]]:
        return lambda number: (
            each for each in in_time(self.successors(number)) if self.round.get((number, each), 0) < limit
        )

    def _reader(self, number: int) -> int:
        """Return a witness that the operation took effect: itself if it was acknowledged, otherwise a reader."""
        operation = self.operations[number]
        if operation is None or operation.outcome == "ok":
            return number
        return next(read for read, source, _ in self.reads if source == number)
