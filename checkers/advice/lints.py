"""Signs that a history was recorded in a way that makes verdicts wrong or weak. Warnings, never a verdict."""

import re
from array import array
from collections.abc import Callable, Hashable, Iterator
from itertools import islice, pairwise
from typing import Final

from splitbrain.histories.column_functions import distinct, first_overlap, kinds, rows_with, take_rows, times_rise
from splitbrain.histories.columns import NEVER, NO_TIME, OUTCOMES, Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value, is_of_lock

from ..models.model import ANY, Anything
from ..models.values import all_canonical, canonical, format_model_value

DOUBTFUL: Final = (
    r"(?i)time[d -]*out|deadline|reset by peer|broken pipe|unexpected eof|connection (was )?(closed|lost|aborted)"
)
"""What an error says when nobody knows whether the operation took effect."""

NOTHING_SENT: Final = ("no connection: ", "no connection to ")
"""How an error begins that came before anything was asked, whatever the rest of it says."""

READS: Final = ("read", "get")
"""Operations that have no effect."""

OK, FAIL = OUTCOMES.index("ok"), OUTCOMES.index("fail")

REUSED: Final = 0.1
"""Which part of the writes may write a value that was written before, without a warning."""

LOOKED_AT: Final = 100_000
"""In how many operations such are looked for."""

MANY: Final = 3
ALIKE: Final = 0.98
LONG: Final = 10
"""How many failures have to take how much of the same time, and that how many times as long as half of the answers."""


def lints(history: History, *, understood: bool = False) -> tuple[str, ...]:
    """One sentence for each sign of misuse, with the first operation that shows it.

    `understood` says that whoever recorded it knows what each error means: what failed has certainly not happened.
    """
    left_out = [*_OF_ERRORS] if understood else []
    if history.reading is not None and history.reading.is_for_own_model:  # its clients may keep their processes
        left_out.append(overlapping_processes)
    return tuple(text for lint in _LINTS if lint not in left_out for text in lint(history.outline))


def timeouts_that_failed(columns: Columns) -> Iterator[str]:
    """`fail` means "certainly not"; a timeout means "unknown". Of a read it does not matter."""
    doubtful = _doubtful(columns)
    if not doubtful:
        return
    reads = _reads(columns)
    ends = zip(columns.outcome, columns.error, columns.f, strict=True)
    found = [
        row for row, (outcome, error, f) in enumerate(ends) if outcome == FAIL and error in doubtful and f not in reads
    ]
    if found:
        yield (
            f"{_counted(len(found), 'operation')} failed with an indeterminate error (first: operation "
            f"{found[0]}, {format_model_value(columns.values[columns.error[found[0]]])}); "
            "record such operations as info, unless "
            "the system guarantees that they had no effect"
        )


def _reads(columns: Columns) -> set[int]:
    return {each for each in distinct(columns.f) if columns.values[each] in READS}


def _doubtful(columns: Columns) -> set[int]:
    said = {each: str(columns.values[each] or "") for each in distinct(columns.error)}
    return {each for each, text in said.items() if re.search(DOUBTFUL, text) and not text.startswith(NOTHING_SENT)}


def failures_at_the_deadline(columns: Columns) -> Iterator[str]:
    """Other failures that took the same, long time have run into a deadline, whatever their error says.

    Of a read it does not matter, nor of a request that was never sent.
    """
    if FAIL not in columns.outcomes:
        return
    doubtful, reads = _doubtful(columns), _reads(columns)
    rows = zip(columns.f, columns.outcome, columns.error, columns.invoked, columns.completed, strict=True)
    took: dict[int, list[int]] = {OK: [], FAIL: []}
    for f, outcome, error, invoked, completed in rows:
        is_harmless = outcome == FAIL and (f in reads or str(columns.values[error]).startswith(NOTHING_SENT))
        if outcome in took and error not in doubtful and completed != NO_TIME and not is_harmless:
            took[outcome].append(completed - invoked)
    longest = max(took[FAIL], default=0)
    at_the_end = sum(duration >= ALIKE * longest for duration in took[FAIL])
    if at_the_end < MANY:
        return
    from statistics import median  # which loads much that no other history needs

    if longest and longest >= LONG * median(took[OK] or [0]):
        yield (
            f"{at_the_end} operations failed after {longest / 1000000000.0:.3g} s, probably by timeout; operations "
            "that time out may have taken effect, so record them as info"
        )


def failures_that_were_seen(columns: Columns) -> Iterator[str]:
    """What a refused operation would have written was found: the system, or who recorded it, did not tell the truth."""
    if FAIL not in columns.outcomes or columns.functions.isdisjoint(("write", "cas")):
        return
    numbers: dict[Hashable, int] = {}
    same = [numbers.setdefault(canonical(value), len(numbers)) for value in columns.values]
    names = {each: columns.values[each] for each in distinct(columns.f)}
    refused: dict[tuple[int, int], int] = {}
    written: set[tuple[int, int]] = set()
    found: set[tuple[int, int]] = set()
    rows = zip(columns.f, columns.outcome, columns.key, columns.input, columns.output, strict=True)
    for row, (f, outcome, key, given, output) in enumerate(rows):
        if names[f] == "read" and outcome == OK:
            found.add((same[key], same[output]))
        value = _written(names[f], columns.values[given])
        if value is ANY:
            continue
        place = same[key], numbers.setdefault(canonical(value), len(numbers))
        if outcome == FAIL:
            refused.setdefault(place, row)
        else:
            written.add(place)
    visible = [row for place, row in refused.items() if place in found and place not in written]
    if visible:
        yield (
            f"{_counted(len(visible), 'operation')} failed, but {'their' if len(visible) > 1 else 'its'} effect was "
            f"observed (first: operation {min(visible)}): either the system applies operations that it "
            "rejects, or an unknown outcome was recorded as fail; check how the client records errors"
        )


def _written(f: Value, given: Value) -> "Value | Anything":
    """The value that an operation on a register would write; ANY of others."""
    if f == "write":
        return given
    return given[1] if f == "cas" and isinstance(given, tuple) and len(given) == 2 else ANY


def nothing_acknowledged(columns: Columns) -> Iterator[str]:
    """A history in which nothing was ok proves nothing."""
    if len(columns) and OK not in columns.outcomes:
        errors = (columns.values[number] for number in reversed(columns.error))
        last_error = next(filter(None, errors), None)
        hint = f"the last error was {format_model_value(last_error)}" if last_error else "check the client errors"
        yield f"no operation succeeded, so there is nothing to check; {hint}"


def values_reused(columns: Columns) -> Iterator[str]:
    """Unique values make verdicts fast and evidence short."""
    names = {"write", "put", "enqueue", "append", *(["add"] if _adds_elements(columns) else [])}
    mutators = {each for each in distinct(columns.f) if columns.values[each] in names}
    rows = rows_with(columns.f[:LOOKED_AT], mutators)
    given = take_rows(columns.input, rows)
    of_rows, first = kinds(given)
    written = all_canonical([columns.values[number] for number in take_rows(given, first)])
    if len({*written}) < len(written):  # a value has several numbers
        numbers = {value: number for number, value in enumerate(written)}
        given = take_rows(array("i", map(numbers.__getitem__, written)), of_rows)
    elif len(written) == len(rows):
        return
    total, again = len(rows), len(rows) - len(kinds(take_rows(columns.key, rows), given)[1])
    if again > REUSED * total:
        yield (
            f"{again} of {total} writes repeat an earlier value; unique values make checks "
            "faster and more likely to find violations"
        )


def _adds_elements(columns: Columns) -> bool:
    """Whether what is added are elements of a set, and no numbers to a sum."""
    if "add" not in columns.functions:
        return False
    lists = {number for number, value in enumerate(columns.values) if type(value) is tuple}
    rows = zip(columns.f, columns.output, strict=True) if lists else ()
    return any(output in lists for f, output in rows if columns.values[f] == "read")


def overlapping_processes(columns: Columns) -> Iterator[str]:
    """A process does one operation at a time, and none after one whose outcome is unknown, but with locks."""
    if all(map(is_of_lock, columns.functions)):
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
    """Times that contradict the order of events are of no use, and may mean that events were merged wrongly."""
    events = columns.call, columns.invoked, columns.return_, columns.completed
    times = [] if times_rise(*(column[:LOOKED_AT] for column in events)) else _times(columns)
    place = next((place for place, (time, then) in enumerate(pairwise(times), 1) if then < time), None)
    if place is None:
        return
    both = list(islice(zip(columns.call, columns.return_, strict=True), LOOKED_AT))
    ranks = sorted({rank for each in both for rank in each} - {NEVER})
    row = next(row for row, (call, end) in enumerate(both) if ranks[place] in (call, end))
    yield (
        f"the clock went back by {(times[place - 1] - times[place]) / 1e6:.3g} ms at operation {row}; the checker "
        "uses event order, not timestamps, so make sure that events are listed in the order they happened"
    )


def _times(columns: Columns) -> list[int]:
    """The times of calls and returns, in the order of events, of the first operations."""
    rows = slice(LOOKED_AT)
    at = dict(zip(columns.call[rows], columns.invoked[rows], strict=True))
    at |= zip(columns.return_[rows], columns.completed[rows], strict=True)
    at.pop(NEVER, None)
    return [*map(at.__getitem__, sorted(at))]


_LINTS: Final[tuple[Callable[[Columns], Iterator[str]], ...]] = (
    nothing_acknowledged,
    timeouts_that_failed,
    failures_at_the_deadline,
    failures_that_were_seen,
    values_reused,
    overlapping_processes,
    clock_backwards,
)

_OF_ERRORS: Final = (timeouts_that_failed, failures_at_the_deadline)


def _counted(number: int, what: str) -> str:
    return f"{number} {what}{'' if number == 1 else 's'}"
