"""The ways in which the reads of registers can be matched with writes, where values do not tell.

A read map says for each read which write it found (Gibbons & Korach, "Testing shared memories", SIAM J. Comput. 1997).
After `write 1, delete`, a read of null has found the delete or the initial value, so there are two read maps. In both,
the delete is a version of its own, like any other write.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import chain, islice
from operator import attrgetter
from typing import TypeAlias

from splitbrain.histories.operation import Operation

from ..models.model import ANY, Access
from .versions import Versions

ReadMap: TypeAlias = Mapping[int, Operation | None]
"""For some operations, by index, the write that each has found; None is the initial value."""


class ReadMaps:
    """The read maps of some registers. A compare-and-set is a read too, whether it succeeded or not."""

    def __init__(self, registers: Sequence[Versions]) -> None:
        self._registers = [_Register(each) for each in registers]
        self._register_of = {operation.index: each for each in self._registers for operation in each.operations}

    def __len__(self) -> int:
        """How many operations there are."""
        return len(self._register_of)

    def sources(self, read: Operation) -> Iterator[Operation | None]:
        """The writes that the operation can have found, the likeliest first."""
        return self._register_of[read.index].sources(read)

    def applied(self, chosen: ReadMap) -> tuple[list[Versions], list[Operation]]:
        """The registers in which each write is a version, and the reads whose source is still open.

        A read has the source that is `chosen`, or its only one. An open read constrains nothing.
        """
        applied = [each.applied(chosen) for each in self._registers]
        return [register for register, _ in applied], [read for _, reads in applied for read in reads]


class _Register:
    def __init__(self, recorded: Versions) -> None:
        self.operations = recorded.operations
        self._recorded, self._access = recorded, recorded.access
        self._writes = [each for each in self.operations if self._access[each.index].writes is not ANY]
        self._writes_of: dict[Hashable, list[Operation]] = {}
        for write in self._writes:
            self._writes_of.setdefault(self._access[write.index].writes, []).append(write)

    def sources(self, read: Operation) -> Iterator[Operation | None]:
        """First the writes that began before the read ended, from the last one back; then the later ones."""
        access = self._access[read.index]
        writes = self._writes if access.reads is ANY else self._writes_of.get(access.reads, [])
        end = read.call if read.return_ is None else read.return_
        begun = bisect_left(writes, end, key=attrgetter("call"))
        for place in chain(reversed(range(begun)), [None], range(begun, len(writes))):
            write = None if place is None else writes[place]
            value = self._recorded.initial if write is None else self._access[write.index].writes
            if write is not read and value != access.differs and access.reads in (ANY, value):
                yield write

    def applied(self, chosen: ReadMap) -> tuple[Versions, list[Operation]]:
        happened = [each for each in self.operations if each.outcome == "ok"]
        seen: set[int] = set()
        found: dict[int, Hashable] = {}
        open_reads = []
        for operation in happened:  # which grows by the writes of unknown outcome that were found
            access = self._access[operation.index]
            if access.reads is ANY and access.differs is ANY:
                continue
            sources = [chosen[operation.index]] if operation.index in chosen else [*islice(self.sources(operation), 2)]
            if len(sources) != 1:
                open_reads.append(operation)
                continue
            (source,) = sources
            found[operation.index] = _version(source)
            if source is not None and source.outcome != "ok" and source.index not in seen:
                seen.add(source.index)
                happened.append(source)
        return self._versions(sorted(happened, key=attrgetter("call")), found, frozenset(seen)), open_reads

    def _versions(self, happened: Sequence[Operation], found: Mapping[int, Hashable], seen: frozenset[int]) -> Versions:
        access: dict[int, Access] = {}
        writers: dict[Hashable, Operation | None] = {_version(None): None}
        readers: dict[Hashable, list[Operation]] = {}
        for each in happened:
            is_write = self._access[each.index].writes is not ANY
            access[each.index] = Access(found.get(each.index, ANY), _version(each) if is_write else ANY)
            if is_write:
                writers[_version(each)] = each
            if each.index in found:
                readers.setdefault(found[each.index], []).append(each)
        return Versions(self._recorded.key, _version(None), tuple(happened), access, writers, readers, (), (), seen)


def _version(write: Operation | None) -> Hashable:
    """What stands for the value of a write, and of no other."""
    return "initial" if write is None else write.index
