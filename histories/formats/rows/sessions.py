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

from ...column_functions import distinct, group_equal_rows, rows_with, take_rows
from ...columns import OUTCOMES
from ...history import History
from ...process_splits import ProcessSplits
from ..vocabulary import READ_ONLY_OPS


def with_whole_sessions(history: History, names: Mapping[str, str]) -> History:
    """Reassign processes so that no read ends a session. `names` has the kind of each operation name."""
    splits = history.source.process_splits  # The operations that the reader moved to new processes.
    if not splits.has_any_after_unknown:
        return history
    columns = history.columns
    unknown_rows = rows_with(columns.outcome, {OUTCOMES.index("info")})
    read_ids = {f for f in distinct(columns.f) if names.get(str(columns.values[f])) in READ_ONLY_OPS}
    read_rows = [row for row in unknown_rows if columns.f[row] in read_ids]
    if not read_rows:
        return history

    # `labels.clients` maps each process that the reader numbered to its client in the file.
    process = _reassigned(columns.process, dict(history.labels.clients), read_rows)
    history = history.with_columns(replace(columns, process=process))
    if len(read_rows) < len(unknown_rows):
        return history

    # Only reads were indeterminate, so no session is split for that reason any more.
    remaining = ProcessSplits(while_open=splits.while_open)
    obsolete = {*splits.warnings()} - {*remaining.warnings()}
    warnings = [warning for warning in history.warnings if warning not in obsolete]
    return history.with_warnings(warnings).with_source(process_splits=remaining)


def _reassigned(process: array[int], clients: Mapping[int, int | str], read_rows: list[int]) -> array[int]:
    """Return a process column in which each read has swapped numbers with the rest of its client's session."""
    # Native column functions take 32-bit numbers, but processes have 64 bits.
    halves = array("i", process.tobytes())
    process_indices, first_rows = group_equal_rows(halves[::2], halves[1::2])
    begins = {process[row]: row for row in first_rows}
    successors = _successors(process, begins, clients, read_rows)

    session_of = {number: number for number in begins}  # The process with which each one's session began.
    for row, successor in successors.items():
        session_of[successor] = session_of[process[row]]
    new_process = _take_64_bit([*session_of.values()], process_indices)
    for row, successor in successors.items():
        new_process[row] = successor
    return new_process


def _take_64_bit(numbers: list[int], indices: array[int]) -> array[int]:
    """Return `numbers[i]` for each index, as a 64-bit column."""
    halves = array("i", array("q", numbers).tobytes())
    result = array("i", [0]) * (2 * len(indices))
    result[::2] = take_rows(halves[::2], indices)
    result[1::2] = take_rows(halves[1::2], indices)
    return array("q", result.tobytes())


def _successors(
    process: array[int], begins: Mapping[int, int], clients: Mapping[int, int | str], rows: list[int]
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
