"""Warns about recording mistakes that make a history's verdict wrong or weak. Warnings never change the verdict.

For example, a client records a timed-out write as failed. If the write took effect, a correct read looks like a bug.

For speed, the lints use `Columns`: one integer array per field, with one row per operation. `f`, `key`, `input`,
`output` and `error` hold *ids*, so the key of operation 3 is `columns.values[columns.key[3]]`. Equal values may have
different ids. `call` and `return_` are positions in the event order, while `invoked` and `completed` are timestamps.
"""

import re
from array import array
from collections.abc import Callable, Container, Hashable, Iterator
from itertools import islice, pairwise
from typing import Final
lazy from statistics import median

from splitbrain.histories.column_functions import (
    distinct,
    first_overlap,
    group_equal_rows,
    rows_with,
    take_rows,
    times_rise,
)
from splitbrain.histories.columns import NEVER, NO_TIME, OUTCOMES, Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value, is_lock_operation

from ..models.model import ANY
from ..models.values import all_canonical, canonical, format_model_value

INDETERMINATE_ERROR_PATTERN: Final = (
    r"(?i)time[d -]*out|deadline|reset by peer|broken pipe|unexpected eof|connection (was )?(closed|lost|aborted)"
)
"""Matches errors that leave it unknown whether the operation took effect."""

UNSENT_ERROR_PREFIXES: Final = ("no connection: ", "no connection to ")
"""Prefixes of errors that occur before a request is sent. They take precedence over `INDETERMINATE_ERROR_PATTERN`."""

READS: Final = ("read", "get")
"""Operations that have no effect."""

OK, FAIL = OUTCOMES.index("ok"), OUTCOMES.index("fail")

MAX_REUSED_FRACTION: Final = 0.1
"""The fraction of writes that may repeat an earlier value without a warning."""

MAX_SAMPLED_OPERATIONS: Final = 100_000
"""The number of leading operations that are checked for repeated values and decreasing timestamps."""

MIN_TIMEOUTS: Final = 3
MIN_RATIO_TO_SLOWEST: Final = 0.98
MIN_RATIO_TO_MEDIAN: Final = 10
"""A timeout is suspected if this many failures took nearly as long as the slowest failure, and that one took much
longer than the median successful operation.
"""


def lints(history: History, *, trust_outcomes: bool = False, paused: Container[int] = ()) -> tuple[str, ...]:
    """Return a warning for each sign of a faulty recording.

    If `trust_outcomes`, the recorder classifies errors reliably, so failures that look like timeouts are not reported.
    `paused` has the indices of the operations that the workload made slow.
    """
    skipped_lints = [*_ERROR_LINTS] if trust_outcomes else []
    if history.reading is not None and history.reading.is_for_own_model:  # Its clients may reuse process numbers.
        skipped_lints.append(overlapping_processes)
    warnings: list[str] = []
    for lint in _LINTS:
        if lint in skipped_lints:
            continue
        if lint is failures_at_the_deadline:
            warnings += failures_at_the_deadline(history.outline, paused)
        else:
            warnings += lint(history.outline)
    return tuple(warnings)


def timeouts_that_failed(columns: Columns) -> Iterator[str]:
    """Warn about timeouts recorded as `fail`, which means "had no effect". Reads are exempt."""
    doubtful = _indeterminate_error_ids(columns)
    if not doubtful:
        return
    reads = _read_function_ids(columns)
    ends = zip(columns.outcome, columns.error, columns.f, strict=True)
    suspect_rows = [
        row for row, (outcome, error, f) in enumerate(ends) if outcome == FAIL and error in doubtful and f not in reads
    ]
    if suspect_rows:
        yield (
            f"{_format_count(len(suspect_rows), 'operation')} failed with an indeterminate error (first: operation "
            f"{suspect_rows[0]}, {format_model_value(columns.values[columns.error[suspect_rows[0]]])}); "
            "record such operations as info, unless "
            "the system guarantees that they had no effect"
        )


def _read_function_ids(columns: Columns) -> set[int]:
    return {each for each in distinct(columns.f) if columns.values[each] in READS}


def _indeterminate_error_ids(columns: Columns) -> set[int]:
    messages = {each: str(columns.values[each] or "") for each in distinct(columns.error)}
    return {
        each
        for each, text in messages.items()
        if re.search(INDETERMINATE_ERROR_PATTERN, text) and not text.startswith(UNSENT_ERROR_PREFIXES)
    }


def failures_at_the_deadline(columns: Columns, paused: Container[int] = ()) -> Iterator[str]:
    """Warn about failures with nearly the same long duration, which suggests a timeout despite the error message.

    Reads, requests that were never sent, and the `paused` operations are exempt.
    """
    if FAIL not in columns.outcomes:
        return
    doubtful, reads = _indeterminate_error_ids(columns), _read_function_ids(columns)
    rows = zip(columns.f, columns.outcome, columns.error, columns.invoked, columns.completed, strict=True)
    durations: dict[int, list[int]] = {OK: [], FAIL: []}
    for index, (f, outcome, error, invoked, completed) in enumerate(rows):
        if index in paused:
            continue
        is_harmless = outcome == FAIL and (f in reads or str(columns.values[error]).startswith(UNSENT_ERROR_PREFIXES))
        # `timeouts_that_failed` already reports the `doubtful` errors.
        if outcome in durations and error not in doubtful and completed != NO_TIME and not is_harmless:
            durations[outcome].append(completed - invoked)
    longest = max(durations[FAIL], default=0)
    timeout_count = sum(duration >= MIN_RATIO_TO_SLOWEST * longest for duration in durations[FAIL])
    if timeout_count < MIN_TIMEOUTS:
        return
    if longest and longest >= MIN_RATIO_TO_MEDIAN * median(durations[OK] or [0]):
        yield (
            f"{timeout_count} operations failed after {longest / 1000000000.0:.3g} s, probably by timeout; operations "
            "that time out may have taken effect, so record them as info"
        )


def failures_that_were_seen(columns: Columns) -> Iterator[str]:
    """Warn about reads of a value that only failed operations wrote. The system or the recorder is wrong."""
    if FAIL not in columns.outcomes or columns.functions.isdisjoint(("write", "cas")):
        return
    # Renumber the ids so that equal values share a number. The collections below hold (key, value) as such numbers.
    numbers: dict[Hashable, int] = {}
    canonical_ids = [numbers.setdefault(canonical(value), len(numbers)) for value in columns.values]
    names = {each: columns.values[each] for each in distinct(columns.f)}
    failed_rows: dict[tuple[int, int], int] = {}
    written: set[tuple[int, int]] = set()
    observed: set[tuple[int, int]] = set()
    rows = zip(columns.f, columns.outcome, columns.key, columns.input, columns.output, strict=True)
    for row, (f, outcome, key, input_id, output) in enumerate(rows):
        if names[f] == "read" and outcome == OK:
            observed.add((canonical_ids[key], canonical_ids[output]))
        value = _written_value(names[f], columns.values[input_id])
        if value is ANY:
            continue
        key_and_value = canonical_ids[key], numbers.setdefault(canonical(value), len(numbers))
        if outcome == FAIL:
            failed_rows.setdefault(key_and_value, row)
        else:
            written.add(key_and_value)
    visible = [
        row for key_and_value, row in failed_rows.items() if key_and_value in observed and key_and_value not in written
    ]
    if visible:
        first = min(visible)
        error = columns.values[columns.error[first]]
        example = f"operation {first}, {format_model_value(error)}" if error else f"operation {first}"
        pronoun = "their" if len(visible) > 1 else "its"
        yield (
            f"{_format_count(len(visible), 'operation')} failed, but {pronoun} effect was "
            f"observed (first: {example}): either the system applies operations that it "
            "rejects, or an unknown outcome was recorded as fail"
        )


def _written_value(f: Value, argument: Value) -> Value | ANY:
    """Return the value that a `write` or `cas` would write, or ANY for other operations."""
    if f == "write":
        return argument
    return argument[1] if f == "cas" and isinstance(argument, tuple) and len(argument) == 2 else ANY


def nothing_acknowledged(columns: Columns) -> Iterator[str]:
    """Warn if no operation succeeded."""
    if len(columns) and OK not in columns.outcomes:
        errors = (columns.values[number] for number in reversed(columns.error))
        last_error = next(filter(None, errors), None)
        hint = f"the last error was {format_model_value(last_error)}" if last_error else "check the client errors"
        yield f"no operation succeeded, so there is nothing to check; {hint}"


def values_reused(columns: Columns) -> Iterator[str]:
    """Warn about repeated values, because unique values make checks faster and counterexamples shorter."""
    names = {"write", "put", "enqueue", "append", *(["add"] if _adds_elements(columns) else [])}
    mutators = {f for f in distinct(columns.f) if columns.values[f] in names}
    rows = rows_with(columns.f[:MAX_SAMPLED_OPERATIONS], mutators)
    input_ids = take_rows(columns.input, rows)
    # `written` has one value per distinct id, and `group_of_row` has each write's index into it.
    group_of_row, first_rows = group_equal_rows(input_ids)
    written = all_canonical([columns.values[number] for number in take_rows(input_ids, first_rows)])
    if len({*written}) < len(written):  # Some equal values have different ids, so give each value a single one.
        numbers = {value: number for number, value in enumerate(written)}
        input_ids = take_rows(array("i", map(numbers.__getitem__, written)), group_of_row)
    elif len(written) == len(rows):  # Every write has its own value.
        return
    _, distinct_writes = group_equal_rows(take_rows(columns.key, rows), input_ids)
    total = len(rows)
    repeat_count = total - len(distinct_writes)
    if repeat_count > MAX_REUSED_FRACTION * total:
        yield (
            f"{repeat_count} of {total} writes repeat an earlier value; unique values make checks "
            "faster and more likely to find violations"
        )


def _adds_elements(columns: Columns) -> bool:
    """Return whether `add` inserts set elements, as opposed to incrementing a counter."""
    if "add" not in columns.functions:
        return False
    lists = {number for number, value in enumerate(columns.values) if type(value) is tuple}
    rows = zip(columns.f, columns.output, strict=True) if lists else ()
    return any(output in lists for f, output in rows if columns.values[f] == "read")


def overlapping_processes(columns: Columns) -> Iterator[str]:
    """Warn if a process overlaps its own operations or continues after an unknown outcome. Locks are exempt."""
    if all(map(is_lock_operation, columns.functions)):
        return
    row = first_overlap(columns.process, columns.call, columns.return_)
    if row is None:
        return
    process = columns.process[row]
    last = max(before for before in range(row) if columns.process[before] == process)
    why = "is unknown" if columns.return_[last] == NEVER else "came later"
    yield (
        f"process {process} invoked operation {row} although the outcome of its operation {last} {why}; a process "
        "runs one operation at a time and stops after an unknown outcome, so use a new process number"
    )


def clock_backwards(columns: Columns) -> Iterator[str]:
    """Warn if timestamps contradict the event order, which may mean that logs were merged incorrectly."""
    events = columns.call, columns.invoked, columns.return_, columns.completed
    times = [] if times_rise(*(column[:MAX_SAMPLED_OPERATIONS] for column in events)) else _times(columns)
    index = next((index for index, (time, next_time) in enumerate(pairwise(times), 1) if next_time < time), None)
    if index is None:
        return
    intervals = list(islice(zip(columns.call, columns.return_, strict=True), MAX_SAMPLED_OPERATIONS))
    # Find the operation of that event. `positions[i]` belongs to the event with the timestamp `times[i]`.
    positions = sorted({position for interval in intervals for position in interval} - {NEVER})
    row = next(row for row, (call, end) in enumerate(intervals) if positions[index] in (call, end))
    yield (
        f"the clock went back by {(times[index - 1] - times[index]) / 1e6:.3g} ms at operation {row}; the checker "
        "uses event order, not timestamps, so make sure that events are listed in the order they happened"
    )


def _times(columns: Columns) -> list[int]:
    """Return the call and return timestamps of the first `MAX_SAMPLED_OPERATIONS` operations, in event order."""
    rows = slice(MAX_SAMPLED_OPERATIONS)
    time_by_position = dict(zip(columns.call[rows], columns.invoked[rows], strict=True))
    time_by_position |= zip(columns.return_[rows], columns.completed[rows], strict=True)
    time_by_position.pop(NEVER, None)
    return [*map(time_by_position.__getitem__, sorted(time_by_position))]


_LINTS: Final[tuple[Callable[[Columns], Iterator[str]], ...]] = (
    nothing_acknowledged,
    timeouts_that_failed,
    failures_at_the_deadline,
    failures_that_were_seen,
    values_reused,
    overlapping_processes,
    clock_backwards,
)

_ERROR_LINTS: Final = (timeouts_that_failed, failures_at_the_deadline)


def _format_count(number: int, what: str) -> str:
    return f"{number} {what}{'' if number == 1 else 's'}"
