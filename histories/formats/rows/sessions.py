"""Lets the session of a client go on after a read of unknown outcome.

A process ends with an operation of unknown outcome, so its client goes on as a fresh process. But a read changes
nothing, and session guarantees should span it. So the read takes the fresh process, and the client keeps its own:

    before:  process 0: read 1, read (timeout)    process 7: read null
    after:   process 0: read 1, read null         process 7: read (timeout)
"""

from array import array
from collections import defaultdict, deque
from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from ...column_functions import distinct, rows_with
from ...columns import OUTCOMES
from ...history import History
from ..vocabulary import READING, TAKING
from .numbering import AFTER_UNKNOWN

_READS: Final = READING - TAKING - {"generate"}


def with_whole_sessions(history: History, names: Mapping[str, str]) -> History:
    """The history in which no read ends a session. `names` has the usual name of each operation."""
    columns, clients = history.columns, dict(history.labels.clients)
    if not any(AFTER_UNKNOWN in each for each in history.warnings):
        return history
    unknown = rows_with(columns.outcome, {OUTCOMES.index("info")})
    reading = {each for each in distinct(columns.f) if names.get(str(columns.values[each])) in _READS}
    if not (reads := [row for row in unknown if columns.f[row] in reading]):
        return history
    successors = _successors(columns.process, clients, reads)
    session: dict[int, int] = {}
    for row, successor in successors.items():
        session[successor] = session.get(columns.process[row], columns.process[row])
    process = array("q", map(session.get, columns.process, columns.process))
    for row, successor in successors.items():
        process[row] = successor
    warnings = [each for each in history.warnings if len(reads) < len(unknown) or AFTER_UNKNOWN not in each]
    return history.with_columns(replace(columns, process=process)).with_warnings(warnings)


def _successors(process: "array[int]", clients: Mapping[int, int | str], rows: list[int]) -> dict[int, int]:
    """For each of the rows, the next process that its client begins, if there is one."""
    begins = dict(zip(reversed(process), reversed(range(len(process))), strict=True))
    waiting = defaultdict[int | str, deque[int]](deque)
    for each in sorted(begins, key=begins.__getitem__):
        waiting[clients.get(each, each)].append(each)
    found = {}
    for row in rows:
        later = waiting[clients.get(process[row], process[row])]
        while later and begins[later[0]] <= row:
            later.popleft()
        if later:
            found[row] = later.popleft()
    return found
