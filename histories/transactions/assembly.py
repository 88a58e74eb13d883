"""Puts transactions into columns, one after the other, as their answers come."""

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
    """Transactions that are being read. `begin` them in the order of their calls, `add` the steps of each once."""

    def __init__(self, registers: Collection[Hashable] = frozenset()) -> None:
        """`registers` are the keys that are written whole. All others are lists."""
        self.registers = registers
        self.process = array("q")
        self.outcome = bytearray()
        self.call = array("i")
        self.return_ = array("i")
        self.first = array("i")
        self.last = array("i")
        self.standing = array("i")
        self.kind = bytearray()
        self.key = array("i")
        self.place = array("i")
        self.odd = array("i")
        self.keys: dict[Hashable, int] = {}
        self.found: list[list[Hashable]] = []
        """Of each list the elements in their order, of each register the values in the order in which they came."""
        self.slots: list[dict[Hashable, int] | None] = []
        """Of each register the number of each value; None of a list."""
        self.revisions: dict[tuple[int, int], Value] = {}
        self.written: list[tuple[int, int, Hashable]] = []
        """Transaction, step, element: appends."""
        self.open: list[tuple[int, int, AmbiguousRead]] = []

    def begin(self, process: int, call: int) -> int:
        """The number of a transaction that is called then."""
        self.process.append(process)
        self.outcome.append(INFO)
        self.call.append(call)
        self.return_.append(NEVER)
        self.first.append(0)
        self.last.append(0)
        return len(self.process) - 1

    def end(self, transaction: int, outcome: int, position: int) -> None:
        """Its outcome is known then."""
        self.outcome[transaction] = outcome
        if outcome != INFO:
            self.return_[transaction] = position

    def add(self, t: int, steps: Iterable[Sequence[Any]]) -> None:
        """The steps of a transaction whose outcome is known, in canonical form; what a list holds is a list."""
        keys, found, registers, key_column = self.keys, self.found, self.registers, self.key
        kinds, places, written = self.kind, self.place, self.written
        slots: Any = self.slots
        ok = self.outcome[t] == OK
        self.first[t] = len(kinds)
        self.standing.append(t)
        for f, key, value in steps:
            if f not in READS:
                k = keys[key] if key in keys else self._new_key(key)
                if key in registers:
                    places.append(self._slot(k, value))
                else:
                    written.append((t, len(kinds), value))
                    places.append(0)
                kinds.append(WRITE)
                key_column.append(k)
            elif ok:
                k = keys[key] if key in keys else self._new_key(key)
                place = 0
                if type(value) is AmbiguousRead:
                    place = self._open(t, value)
                elif key in registers:
                    place = 0 if value is None else slots[k].get(value) or self._slot(k, value)
                elif value:
                    place, order = len(value), found[k]
                    if place <= len(order):
                        if order[:place] != value:
                            place = self._incompatible(t)
                    elif value[: len(order)] == order:
                        found[k] = value
                    else:
                        place = self._incompatible(t)
                places.append(place)
                kinds.append(READ)
                key_column.append(k)
        self.last[t] = len(kinds)

    def give(self, key: Hashable, value: Hashable, version: Value) -> None:
        """The database says which version of a register the value is."""
        k = self.keys[key]
        self.revisions.setdefault((k, self._slot(k, value)), version)

    def _new_key(self, key: Hashable) -> int:
        """The number of a key that was not used before."""
        self.keys[key] = len(self.found)
        self.found.append([])
        self.slots.append({} if key in self.registers else None)
        return len(self.found) - 1

    def _slot(self, k: int, value: Hashable) -> int:
        """The number of a register's value."""
        slots = self.slots[k]
        assert slots is not None
        if value not in slots:
            slots[value] = len(slots) + 1
            self.found[k].append(value)
        return slots[value]

    def _open(self, t: int, read: AmbiguousRead) -> int:
        self.open.append((t, len(self.kind), read))
        if read.is_internal:
            self.odd.extend((Problem.INTERNAL, t, len(self.kind)))
        return -1

    def _incompatible(self, t: int) -> int:
        self.odd.extend((Problem.INCOMPATIBLE, t, len(self.kind)))
        return -1

    def transactions(
        self,
        steps_of: Callable[[int], Sequence[Step]],
        rows: Sequence[int] | None = None,
    ) -> Transactions:
        """All of them, once every step was added."""
        names = list(self.keys)
        versions = array("i", [0])
        for order in self.found:
            versions.append(versions[-1] + len(order))
        writers = array("i", [UNWRITTEN]) * versions[-1]
        self._place_appends(versions, writers)
        if self.registers:
            self._place_writes(versions, writers)
        ordered = array("B", [LIST if slots is None else UNORDERED for slots in self.slots])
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
            place=self.place,
            versions=versions,
            writers=writers,
            ordered=ordered,
            odd=self.odd,
            steps_of=steps_of,
            key_named=lambda k: original(names[k]),
            elements_of=lambda k: [*map(original, self.found[k])],
            rows=range(len(self.process)) if rows is None else rows,
            revisions=self.revisions,
            open=self.open,
        )

    def _place_appends(self, versions: "array[int]", writers: "array[int]") -> None:
        """Find out where in its list each append is."""
        where: list[dict[Hashable, int]] = []
        for k, order in enumerate(self.found if self.written else ()):
            places = {element: place for place, element in enumerate(order, 1)} if self.slots[k] is None else {}
            where.append(places)
        key, place, outcome = self.key, self.place, self.outcome
        for t, step, element in self.written:
            k = key[step]
            at = where[k].get(element)
            if at is not None:
                place[step] = at
                version = versions[k] + at - 1
                if writers[version] == UNWRITTEN and outcome[t] != FAIL:
                    writers[version] = t
                else:
                    self._write(version, t, step, writers)
        for k, places in enumerate(where):
            if len(places) < len(self.found[k]) and self.slots[k] is None:
                self._find_duplicates(k, places, versions[k], writers)

    def _find_duplicates(self, k: int, places: Mapping[Hashable, int], base: int, writers: "array[int]") -> None:
        """Look at elements that are in a list twice. If they were appended twice, nobody knows by whom."""
        for place, element in enumerate(self.found[k], 1):
            last = places[element]
            if place != last:
                if writers[base + last - 1] >= 0:
                    self.odd.extend((Problem.DUPLICATE, writers[base + last - 1], k))
                writers[base + place - 1] = AMBIGUOUS if writers[base + last - 1] != UNWRITTEN else UNWRITTEN

    def _place_writes(self, versions: "array[int]", writers: "array[int]") -> None:
        for t in self.standing:
            for step in range(self.first[t], self.last[t]):
                k = self.key[step]
                if self.slots[k] is not None and self.kind[step] == WRITE:
                    self._write(versions[k] + self.place[step] - 1, t, step, writers)

    def _write(self, version: int, t: int, step: int, writers: "array[int]") -> None:
        """The transaction wrote the version. If several have, and not all but one of them failed, nobody knows who."""
        before = writers[version]
        if before == UNWRITTEN or (before >= 0 and self.outcome[before] == FAIL):
            writers[version] = t
        elif self.outcome[t] != FAIL:
            writers[version] = AMBIGUOUS
            self.odd.extend((Problem.AMBIGUOUS, t, step))


def original(value: Hashable) -> Value:
    """The value whose canonical form it is."""
    if not isinstance(value, tuple):
        return cast("Value", value)
    kind, *rest = value
    return tuple(map(original, rest)) if kind == "tuple" else cast("Value", rest[0])
