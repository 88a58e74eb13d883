"""Matches register reads to their possible writes when values are ambiguous.

A *read map* assigns a source write to each read (Gibbons & Korach, "Testing shared memories", SIAM J. Comput. 1997).
After `write 1, delete`, a read of null observed either the delete or the initial value, so there are two read maps. In
both, the delete is a separate version, like any other write.

`Versions` holds one register's operations and their `Access`: the value that each `reads`, `writes`, or requires the
register not to hold (`differs`, for an unsuccessful cas). ANY marks a field that does not apply.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import chain, islice
from operator import attrgetter

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import in_time

from ..models.model import ANY, Access
from .versions import Versions

type ReadMap = Mapping[int, Operation | None]
"""Maps the indexes of some reads to their source writes. None is the initial value."""


class ReadMaps:
    """The read maps of some registers. A compare-and-set is a read too, whether it succeeded or not."""

    def __init__(self, registers: Sequence[Versions]) -> None:
        self._registers = [_Register(register) for register in in_time(registers)]
        self._register_of = {operation.index: each for each in self._registers for operation in each.operations}

    def __len__(self) -> int:
        """Return the number of operations."""
        return len(self._register_of)

    def sources(self, read: Operation) -> Iterator[Operation | None]:
        """Yield the writes that the read may have observed, likeliest first."""
        return self._register_of[read.index].sources(read)

    def applied(self, chosen: ReadMap) -> tuple[list[Versions], list[Operation]]:
        """Return the registers with one version per write, and the reads whose source is still undecided.

        A read uses its `chosen` source, or its only possible one. An undecided read adds no constraints.
        """
        applied = [each.applied(chosen) for each in self._registers]
        return [register for register, _ in applied], [read for _, reads in applied for read in reads]


class _Register:
    def __init__(self, recorded: Versions) -> None:
        self.operations = recorded.operations
        self._recorded = recorded
        self._access = recorded.access
        self._writes = [operation for operation in self.operations if self._access[operation.index].writes is not ANY]
        self._writes_of: dict[Hashable, list[Operation]] = {}
        for write in self._writes:
            self._writes_of.setdefault(self._access[write.index].writes, []).append(write)

    def sources(self, read: Operation) -> Iterator[Operation | None]:
        """Yield the writes called before the read ended (latest first), the initial value, and then later writes."""
        access = self._access[read.index]
        writes = self._writes if access.reads is ANY else self._writes_of.get(access.reads, [])
        end = read.call if read.return_ is None else read.return_
        begun = bisect_left(writes, end, key=attrgetter("call"))
        for position in chain(reversed(range(begun)), [None], range(begun, len(writes))):
            write = None if position is None else writes[position]
            value = self._recorded.initial if write is None else self._access[write.index].writes
            if write is not read and value != access.differs and access.reads in (ANY, value):
                yield write

    def applied(self, chosen: ReadMap) -> tuple[Versions, list[Operation]]:
        happened = [each for each in self.operations if each.outcome == "ok"]
        seen: set[int] = set()
        read_versions: dict[int, Hashable] = {}
        open_reads = []
        for operation in in_time(happened):  # The loop appends observed writes with unknown outcomes.
            access = self._access[operation.index]
            if access.reads is ANY and access.differs is ANY:
                continue
            # Two candidates are enough to show that the source is undecided.
            sources = [chosen[operation.index]] if operation.index in chosen else [*islice(self.sources(operation), 2)]
            if len(sources) != 1:
                open_reads.append(operation)
                continue
            (source,) = sources
            read_versions[operation.index] = _version(source)
            if source is not None and source.outcome != "ok" and source.index not in seen:
                seen.add(source.index)
                happened.append(source)
        return self._versions(sorted(happened, key=attrgetter("call")), read_versions, frozenset(seen)), open_reads

    def _versions(
        self, happened: Sequence[Operation], read_versions: Mapping[int, Hashable], seen: frozenset[int]
    ) -> Versions:
        """Rebuild the register with version ids as values. `seen` has the indeterminate writes that were read."""
        access: dict[int, Access] = {}
        writers: dict[Hashable, Operation | None] = {_version(None): None}
        readers: dict[Hashable, list[Operation]] = {}
        for each in in_time(happened):
            is_write = self._access[each.index].writes is not ANY
            access[each.index] = Access(read_versions.get(each.index, ANY), _version(each) if is_write else ANY)
            if is_write:
                writers[_version(each)] = each
            if each.index in read_versions:
                readers.setdefault(read_versions[each.index], []).append(each)
        return Versions(self._recorded.key, _version(None), tuple(happened), access, writers, readers, (), (), seen)


def _version(write: Operation | None) -> Hashable:
    """Return a unique version id for the write."""
    return "initial" if write is None else write.index
