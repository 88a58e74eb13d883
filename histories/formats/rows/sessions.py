"""Keeps a client's session intact across an indeterminate read.

An indeterminate operation ends its process, and the client continues as a new one. But a read changes nothing, so
session guarantees should span it. The read is therefore moved to the new process, and the client keeps the old one:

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
    """Reassign processes so that no read ends a session. `names` has the kind of each operation name."""
    columns, clients = history.columns, dict(history.labels.clients)
    if not any(AFTER_UNKNOWN in each for each in history.warnings):
        return history
    unknown = rows_with(columns.outcome, {OUTCOMES.index("info")})
    read_ids = {each for each in distinct(columns.f) if names.get(str(columns.values[each])) in ONLY_READING}
    if not (reads := [row for row in unknown if columns.f[row] in read_ids]):
        return history
    # Native column functions take 32-bit numbers, but processes have 64 bits.
    halves = array("i", columns.process.tobytes())
    process_indices, first_rows = kinds(halves[::2], halves[1::2])
    begins = {columns.process[row]: row for row in first_rows}
    successors = _successors(columns.process, begins, clients, reads)
    session = {each: each for each in begins}
    for row, successor in successors.items():
        session[successor] = session[columns.process[row]]
    process = _spread([*session.values()], process_indices)
    for row, successor in successors.items():
        process[row] = successor
    warnings = [each for each in history.warnings if len(reads) < len(unknown) or AFTER_UNKNOWN not in each]
    return history.with_columns(replace(columns, process=process)).with_warnings(warnings)


def _spread(numbers: list[int], indices: "array[int]") -> "array[int]":
    """Return `numbers[i]` for each index, as a 64-bit column."""
    halves, result = array("i", array("q", numbers).tobytes()), array("i", [0]) * (2 * len(indices))
    result[::2], result[1::2] = take_rows(halves[::2], indices), take_rows(halves[1::2], indices)
    return array("q", result.tobytes())


def _successors(
    process: "array[int]", begins: Mapping[int, int], clients: Mapping[int, int | str], rows: list[int]
) -> dict[int, int]:
    """Map each row to the next process that its client starts, if any. `begins` has each process's first row."""
    processes_by_client = defaultdict[int | str, deque[int]](deque)
    for number in begins:
        processes_by_client[clients.get(number, number)].append(number)
    successors = {}
    for row in rows:
        later = processes_by_client[clients.get(process[row], process[row])]
        while later and begins[later[0]] <= row:
            later.popleft()
        if later:
            successors[row] = later.popleft()
    return successors
