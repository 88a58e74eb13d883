"""Pairs invocations with completions, and puts the operations into columns."""

from array import array
from collections.abc import Iterable, Mapping, Sequence
from itertools import count
from typing import Any, Final

from msgspec import Struct

from ....errors import HistoryError
from ...columns import NEVER, NO_TIME, OUTCOMES, Columns
from ...operation import Value
from ...value import to_value
from .processes import Processes

MAX_OPEN: Final = 1000
"""How many operations one process may have open. Each completion looks at all of them."""


class Pairs(Struct):
    """For each operation, the rows of its invocation and its completion.

    `order` has the events in real-time order: `n` for the call of operation n, and `~n` for its return.
    """

    asked: list[int] = []
    answered: list[int | None] = []
    order: list[int] = []


def pair(path: str, lines: Sequence[int], events: Iterable[tuple[Any, ...]], *, sequential: bool = True) -> Pairs:
    """Pair events, each given as row, process, type, f, key and value. Raises `HistoryError` if one has no partner.

    A `sequential` process that invokes again has given up its open operation. Other processes may have several open,
    and a completion belongs to the one that it repeats.
    """
    found = Pairs()
    open_: dict[Any, list[tuple[Any, ...]]] = {}
    for row, process, kind, f, key, value in events:
        waiting = open_.get(process)
        if kind == "invoke":
            if waiting is None or sequential:
                waiting = open_[process] = []
            if f is None or len(waiting) == MAX_OPEN:
                why = f"process {process} has {MAX_OPEN} operations open: give each a process of its own"
                raise HistoryError("an invocation without field `f`" if f is None else why, path, lines[row])
            waiting.append((len(found.asked), f, key, value, lines[row]))
            found.order.append(len(found.asked))
            found.asked.append(row)
            found.answered.append(None)
            continue
        if waiting and len(waiting) == 1 and waiting[0][1:3] == (f, key):  # as nearly always
            number = waiting.pop()[0]
            found.answered[number] = row
            found.order.append(~number)
            continue
        fitting = [each for each in waiting or () if f is None or (f == each[1] and key in (None, each[2]))]
        if len(fitting) > 1:
            fitting = [each for each in fitting if each[3] == value] or fitting
        if not waiting or len(fitting) != 1:
            raise HistoryError(f"{kind} of process {process}{_mismatch(f, key, waiting, fitting)}", path, lines[row])
        waiting.remove(fitting[0])
        found.answered[fitting[0][0]] = row
        found.order.append(~fitting[0][0])
    return found


def _mismatch(f: str, key: Value, waiting: Sequence[Any] | None, fitting: Sequence[Any]) -> str:
    if not waiting:
        return ", which has no operation open"
    if not fitting:
        return " for {0} on {1!r}, but it invoked {3} on {4!r} on line {6}".format(f, key, *waiting[-1])
    lines = " and ".join(str(each[4]) for each in fitting)
    return f" fits not exactly one of its open operations, of lines {lines}: give each a process of its own"


def in_columns(
    path: str, given: Mapping[str, Sequence[Any]], order: Sequence[int], processes: Processes, *, gives_up: bool = True
) -> Columns:
    """Put operations into columns, in the `order` of `Pairs`. Raises `HistoryError` for anything that is no value.

    `given` has a list for each field of `Operation` but the positions, and for `line`. If a client `gives_up`, its
    operation without a completion does not count as open.
    """
    client, f, outcome, ended, line = (given[name] for name in ("process", "f", "outcome", "completed", "line"))
    process, call, return_ = [0] * len(f), [0] * len(f), [NEVER] * len(f)
    for position, each in enumerate(order):
        if each >= 0:
            process[each], call[each] = processes.take(client[each], line[each]), position
            if ended[each] is None and gives_up:
                processes.leave(client[each], process[each], f[each])
        elif outcome[~each] == "info":
            processes.leave(client[~each], process[~each], f[~each])
        else:
            processes.give_back(client[~each], process[~each])
            return_[~each] = position
    rows = [each for each in order if each >= 0]
    values: list[Value] = [None]
    numbers: dict[Value, int] = {None: 0}
    objects: dict[int, int] = {}

    def added(value: Any, line: int) -> int:
        if id(value) in objects:
            return objects[id(value)]
        objects[id(value)] = len(values)
        if type(value) in (int, str):  # values of other types may be equal without being the same
            numbers[value] = len(values)
        try:
            values.append(to_value(value))
        except HistoryError as error:
            raise HistoryError(error.reason, path, line) from None
        return len(values) - 1

    def numbered(name: str) -> "array[int]":
        cells, lines = [*map(given[name].__getitem__, rows)], given.get("last line", line) if name == "output" else line
        if _SIMPLE.issuperset(map(type, cells)):
            new = [each for each in dict.fromkeys(cells) if each not in numbers]
            numbers.update(zip(new, count(len(values))))
            values.extend(new)
            return array("i", map(numbers.__getitem__, cells))
        both = zip(cells, rows, strict=True)
        return array(
            "i", [numbers[v] if type(v) in _SIMPLE and v in numbers else added(v, lines[row]) for v, row in both]
        )

    return Columns(
        process=array("q", map(process.__getitem__, rows)),
        **{name: numbered(name) for name in ("f", "key", "input", "output", "node", "error")},
        outcome=array("B", [OUTCOMES.index(outcome[row]) for row in rows]),
        call=array("i", map(call.__getitem__, rows)),
        return_=array("i", map(return_.__getitem__, rows)),
        invoked=array("q", map(given["invoked"].__getitem__, rows)),
        completed=array("q", [NO_TIME if ended[row] is None else ended[row] for row in rows]),
        values=values,
    )


_SIMPLE: Final = frozenset((int, str, type(None)))
