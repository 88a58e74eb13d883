"""Puts recorded invocations and completions in order, and pairs them."""

from collections.abc import Sequence
from itertools import accumulate, pairwise
from operator import sub
from typing import Any, Final

from msgspec import Struct

from ....errors import HistoryError
from ...operation import Value
from .moments import in_time_order

MAX_OPEN: Final = 1000
"""How many operations one process may have open. Each completion looks at all of them."""

SLACK: Final = 100
"""Jepsen's times may go back by a hundredth of the whole, because its threads race for their place in the file."""


class Layout(Struct):
    """For each operation, the rows and the times (nanoseconds) of its invocation and its completion.

    `order` and `coarse` are those of `in_time_order`. `faults` has the row and the time of each record of the nemesis.
    """

    asked: list[int] = []
    answered: list[int | None] = []
    order: list[int] = []
    invoked: list[int] = []
    completed: list[int | None] = []
    faults: list[tuple[int, int]] = []
    warnings: list[str] = []
    coarse: bool = False


class Events(Struct):
    """The events in a file of this format, as columns. The `type` of an invocation is `invoke`."""

    path: str
    format: str
    line: Sequence[int]
    process: Sequence[Any]
    type: Sequence[Any]
    f: Sequence[Any]
    key: Sequence[Any]
    value: Sequence[Any]
    time: Sequence[Any]
    index: Sequence[Any]

    def layout(self, rows: list[int], faults: list[int]) -> Layout:
        """The operations in these rows. Unless every row has a time, positions stand in. Raises `HistoryError`."""
        rows, by = self._sorted(rows)
        times: Any = self.time
        if None in map(times.__getitem__, (*rows, *faults)):
            times = {row: place for place, row in enumerate([*rows, *faults] if by else sorted((*rows, *faults)))}
        found = self._paired(rows)
        found.faults = sorted(((row, times[row]) for row in faults), key=lambda each: each[bool(by)])
        found.invoked = [times[row] for row in found.asked]
        found.completed = [None if row is None else times[row] for row in found.answered]
        for row, call, end in zip(found.asked, found.invoked, found.completed, strict=True):
            if end is not None and end < call:
                raise self._blame(row, f"it ended at {end}, before it began at {call}")
        if by == "time":
            clients = [self.process[row] for row in found.asked]
            found.order, found.coarse = in_time_order(clients, found.invoked, found.completed)
        found.warnings = [f"the lines are not in the order of the {by}, and were sorted by it"] if by else []
        return found

    def _sorted(self, rows: list[int]) -> tuple[list[int], str]:
        """The events in the order of their indexes, or else of their times; and which of the two changed the order."""
        if len({self.index[row] for row in rows if type(self.index[row]) is int}) == len(rows):
            found = sorted(rows, key=self.index.__getitem__)
            return found, "index" * (found != rows)
        times = [self.time[row] for row in rows]
        slack = (max(times) - min(times)) // SLACK if self.format == "jepsen" and None not in times else 0
        if None in times or max(map(sub, accumulate(times, max), times)) <= slack:
            return rows, ""
        if self.type[rows[-1]] == "invoke" and all(earlier >= later for earlier, later in pairwise(times)):
            return rows[::-1], "time"  # the newest line is the first
        last: dict[Any, int] = {}
        for row in rows:
            who = self.process[row]
            before, last[who] = last.get(who, row), row
            if self.time[before] > self.time[row]:
                why = ", and ".join(f"at {self.time[each]} ns on line {self.line[each]}" for each in (before, row))
                raise self._blame(row, f"process {who} was {why}: sort the lines, and say --fields time= to go by them")
        return sorted(rows, key=self.time.__getitem__), "time"

    def _paired(self, rows: list[int]) -> Layout:
        """A process that invokes again has given up its open operation, except in the format `events`.

        There it may have several open, and a completion belongs to the one that it repeats.
        """
        found, open_ = Layout(), dict[Any, dict[int, int]]()
        for row in rows:
            process, f, key = self.process[row], self.f[row], self.key[row]
            waiting = open_.setdefault(process, {})
            if self.type[row] == "invoke":
                if f is None or len(waiting) == MAX_OPEN:
                    why = f"process {process} has {MAX_OPEN} operations open: give each a process of its own"
                    raise self._blame(row, "an invocation without field `f`" if f is None else why)
                if self.format != "events":
                    waiting.clear()
                waiting[row] = len(found.asked)
                found.order.append(len(found.asked))
                found.asked.append(row)
                found.answered.append(None)
                continue
            fitting = [each for each in waiting if f is None or (f == self.f[each] and key in (None, self.key[each]))]
            if len(fitting) > 1:
                fitting = [each for each in fitting if self.value[each] == self.value[row]] or fitting
            if len(fitting) != 1:
                raise self._blame(row, f"{self.type[row]} of process {process}{self._why(f, key, [*waiting], fitting)}")
            number = waiting.pop(fitting[0])
            found.answered[number] = row
            found.order.append(~number)
        return found

    def _why(self, f: str, key: Value, waiting: list[int], fitting: list[int]) -> str:
        if not waiting:
            return ", which has no operation open"
        if not fitting:
            row = waiting[-1]
            return f" for {f} on {key!r}, but it invoked {self.f[row]} on {self.key[row]!r} on line {self.line[row]}"
        lines = " and ".join(str(self.line[row]) for row in fitting)
        return f" fits not exactly one of its open operations, of lines {lines}: give each a process of its own"

    def _blame(self, row: int, reason: str) -> HistoryError:
        return HistoryError(reason, self.path, self.line[row])
