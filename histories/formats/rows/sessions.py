"""Lets the session of a client go on after a read of unknown outcome.

A process ends with an operation of unknown outcome, so its client goes on as a fresh process. But a read changes
nothing, and session guarantees should span it. So the read takes the fresh process, and the client keeps its own:

    before:  process 0: read 1, read (timeout)    process 7: read null
    after:   process 0: read 1, read null         process 7: read (timeout)
"""

from array import array
from collections import defaultdict, deque
from collections.abc import Mapping

from msgspec.structs import replace

from ...column_functions import distinct, kinds, rows_with, take_rows
from ...columns import OUTCOMES
from ...history import History
from ..vocabulary import ONLY_READING
from .numbering import AFTER_UNKNOWN


def with_whole_sessions(history: History, names: Mapping[str, str]) -> History:
    """The history in which no read ends a session. `names` has the usual name of each operation."""
    columns, clients = history.columns, dict(history.labels.clients)
    if not any(AFTER_UNKNOWN in each for each in history.warnings):
        return history
    unknown = rows_with(columns.outcome, {OUTCOMES.index("info")})
    reading = {each for each in distinct(columns.f) if names.get(str(columns.values[each])) in ONLY_READING}
    if not (reads := [row for row in unknown if columns.f[row] in reading]):
        return history
    halves = array("i", columns.process.tobytes())  # native passes take 32 bits, and a process has 64
    places, first_rows = kinds(halves[::2], halves[1::2])
    begins = {columns.process[row]: row for row in first_rows}
    successors = _successors(columns.process, begins, clients, reads)
    session = {each: each for each in begins}
    for row, successor in successors.items():
        session[successor] = session[columns.process[row]]
    process = _spread([*session.values()], places)
    for row, successor in successors.items():
        process[row] = successor
    warnings = [each for each in history.warnings if len(reads) < len(unknown) or AFTER_UNKNOWN not in each]
    return history.with_columns(replace(columns, process=process)).with_warnings(warnings)


def _spread(numbers: list[int], places: "array[int]") -> "array[int]":
    """The number at each of these places, as a column of 64 bits."""
    halves, found = array("i", array("q", numbers).tobytes()), array("i", [0]) * (2 * len(places))
    found[::2], found[1::2] = take_rows(halves[::2], places), take_rows(halves[1::2], places)
    return array("q", found.tobytes())


def _successors(
    process: "array[int]", begins: Mapping[int, int], clients: Mapping[int, int | str], rows: list[int]
) -> dict[int, int]:
    """For each of the rows, the next process that its client begins, if any. `begins` has their first rows."""
    waiting = defaultdict[int | str, deque[int]](deque)
    for each in begins:
        waiting[clients.get(each, each)].append(each)
    found = {}
    for row in rows:
        later = waiting[clients.get(process[row], process[row])]
        while later and begins[later[0]] <= row:
            later.popleft()
        if later:
            found[row] = later.popleft()
    return found
