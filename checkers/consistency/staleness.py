"""Measures how stale a register's reads are, and checks that none is more than a given number of writes old.

For example, in `write 1, write 2, write 3, read → 1`, the read has *age* 2: two writes came after the one that it
observed. If `write 2` overlaps `write 1`, it may have come first, and only an age of 1 is certain.

The result is the age of the stalest read, in the most favorable order that real time allows. If each value is written
only once, an age of 0 (linearizable) or 1 is found exactly. Beyond that, the result is a range:

- The lower bound counts the writes that began after the observed write ended, and ended before the read began.
- The upper bound is the best result of a few heuristic write orders (orders/write_orders.py).

A write *ends* when it or one of its readers first returns, because it has taken effect by then. A successful
compare-and-set counts as a read and a separate write. A read of a value that had not been written yet has no age, and
is counted as *unexplained*.

Golab, Li & Shah call a history k-atomic if some order has no age above k - 1 ("Analyzing consistency properties for fun
and profit", PODC 2011).
"""

from bisect import bisect_right, insort
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time

from ..checker import Budget, Checker, time_limited
from ..models.model import ANY, Model
from ..models.values import on_key
from ..orders.versions import Versions, versions
from ..orders.write_orders import Write, age, by_end, by_need, by_zone, no_older_than_one
from ..signatures import Signature, Signatures
from ..ties import allows_for_ties
from ..verdict import Validity, Verdict


class Staleness(Struct, frozen=True):
    """The staleness of the reads of one key.

    Attributes:
        least: Every order that respects real time has a read of at least this age.
        most: Some such order has no read above this age. None if a value was written more than once.
        ages: A histogram of the reads' minimum ages. `{0: 9, 2: 1}` has one read that is at least two writes old.
        stalest: A read with the greatest minimum age, or None if all of these are 0.
        overdue: When that read began, its value had been overwritten for at least this many nanoseconds.
        unexplained: The number of reads that were excluded.
    """

    key: Value
    least: int
    most: int | None
    ages: Mapping[int, int]
    stalest: Operation | None = None
    overdue: int = 0
    unexplained: int = 0


def staleness(model: Model, allowed: int = 0) -> Checker:
    """Return a checker that requires each read of a register to be at most `allowed` writes old.

    The verdict is unknown if the bounds do not decide it or no read can be checked. An unexplained read is a violation.
    """
    return _StalenessChecker(model, allowed)


class _TimedWrite(Struct, frozen=True):
    """A write, and the reads that observed it.

    `write` has three positions (indexes into the history's events): its call, its end, and its readers' last call. Ages
    depend only on positions. `end_ns` is the clock time of the end, for `Staleness.overdue`.
    """

    write: Write
    end_ns: int
    readers: tuple[Operation, ...] = ()


def measure_register(register: Versions) -> Staleness:
    """Measure the staleness of one register.

    `register.writers` and `.readers` cover the values that have exactly one source. Reads of other values are in
    `.unwritten` (no source) or `.ambiguous` (several).
    """
    timed_writes, unexplained = _timed_writes(register)

    ages: Counter[int] = Counter()
    stalest: Operation | None = None
    stalest_age = stalest_overdue_ns = 0
    for read_age, overdue_ns, read in in_time(_minimum_ages(timed_writes)):
        ages[read_age] += 1
        if (read_age, overdue_ns) > (stalest_age, stalest_overdue_ns):
            stalest, stalest_age, stalest_overdue_ns = read, read_age, overdue_ns

    # An upper bound needs the source of every value. `value_written` is ANY for a value with several sources.
    written = map(register.value_written, _writers(register))
    has_unique_values = not register.ambiguous and all(value is not ANY for value in written)
    writes = [timed.write for timed in timed_writes]
    least, most = _bounds(writes, stalest_age) if has_unique_values else (stalest_age, None)
    return Staleness(
        key=register.key,
        least=least,
        most=most,
        ages=dict(sorted(ages.items())),
        stalest=stalest,
        overdue=stalest_overdue_ns,
        unexplained=unexplained,
    )


def _bounds(writes: Sequence[Write], lower: int) -> tuple[int, int]:
    """Return lower and upper bounds on the stalest read's age, given that some read is at least `lower` writes old.

    `age` returns that age for one write order. Reads need no ordering: each goes as early as it can, after its own
    write and all writes that ended before its call. An earlier read's write is among those, so real time holds.
    """
    # 1. Try for age 0. `by_zone` achieves it if any order does.
    upper = age(writes, by_zone(writes))
    if upper == lower or upper == 0:
        return upper, upper

    # 2. Try for age 1. This search is exact too, so a failure proves an age of at least 2.
    if lower < 2:
        order = no_older_than_one(writes)
        if order is not None:
            return 1, age(writes, order)
        lower = 2

    # 3. Take the best heuristic order as the upper bound.
    return lower, min(upper, age(writes, by_end(writes)), age(writes, by_need(writes)))


def _writers(register: Versions) -> Iterator[Operation]:
    return (each for each in register.operations if register.access[each.index].writes is not ANY)


def _timed_writes(register: Versions) -> tuple[list[_TimedWrite], int]:
    """Return the writes that certainly took effect, initial value first, and the number of unexplained reads."""
    unexplained = len(register.unwritten)
    timed_writes = []
    if register.initial in register.writers:  # No operation writes the initial value again.
        readers = tuple(register.readers.get(register.initial, ()))
        # Treat it as a write that ended before the first event.
        timed_writes.append(_TimedWrite(Write(-1, -1, _last_call(readers)), 0, readers))

    for writer in in_time(_writers(register)):
        all_readers = register.readers.get(register.value_written(writer), ())
        readers = tuple(each for each in all_readers if not each.precedes(writer))
        unexplained += len(all_readers) - len(readers)
        returned = [each for each in (writer, *readers) if each.return_ is not None]
        if returned:  # Otherwise the write timed out and was never read, so it may not have happened.
            first_returned = min(returned, key=_return_position)
            write = Write(writer.call, _return_position(first_returned), _last_call(readers))
            end_ns = first_returned.invoked if first_returned.completed is None else first_returned.completed
            timed_writes.append(_TimedWrite(write, end_ns, readers))
    return timed_writes, unexplained


def _return_position(operation: Operation) -> int:
    assert operation.return_ is not None
    return operation.return_


def _last_call(readers: Sequence[Operation]) -> int:
    return max((reader.call for reader in readers), default=-1)


def _minimum_ages(timed_writes: Sequence[_TimedWrite]) -> Iterator[tuple[int, int, Operation]]:
    """Yield (minimum age, nanoseconds since its value was overwritten, read) for each read."""
    # `first_to_end_from[i]` is the write in `by_call[i:]` that ended first.
    by_call = sorted(timed_writes, key=lambda each: each.write.call)
    calls = [each.write.call for each in by_call]
    first_to_end_from = list(accumulate(reversed(by_call), _first_ended))[::-1]

    # Go through the reads in call order, and collect the writes that have ended so far.
    by_end_position = sorted(timed_writes, key=lambda each: each.write.end)
    reads = [(read.call, each.write.end, read) for each in timed_writes for read in each.readers]
    ended_calls: list[int] = []  # The call positions of those writes, sorted.
    ended_count = 0
    for read_call, source_end, read in sorted(reads, key=lambda each: each[0]):
        while ended_count < len(by_end_position) and by_end_position[ended_count].write.end < read_call:
            insort(ended_calls, by_end_position[ended_count].write.call)
            ended_count += 1

        # Count those that began after the observed write ended. The value was gone when the first of them ended.
        writes_between = len(ended_calls) - bisect_right(ended_calls, source_end)
        overdue_ns = read.invoked - first_to_end_from[bisect_right(calls, source_end)].end_ns if writes_between else 0
        yield writes_between, overdue_ns, read


def _first_ended(one: _TimedWrite, two: _TimedWrite) -> _TimedWrite:
    return one if one.write.end < two.write.end else two


class _StalenessChecker(Struct, frozen=True):
    model: Model
    allowed: int
    name: str = "staleness"

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(self.model.functions, Signature())

    @time_limited
    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        registers = versions(self.model, history)
        measured = [*map(measure_register, registers)]
        both = zip(measured, registers, strict=True)
        with_reads = [each for each, register in both if each.ages or each.unexplained or register.ambiguous]
        details = {"scope": "per key", "allowed": self.allowed} | as_data(measured)
        if not any(each.ages or each.unexplained for each in with_reads):
            return Verdict(self.name, Validity.UNKNOWN, "no read can be matched to a single write", details=details)
        return Verdict(self.name, self._validity(with_reads), describe_staleness(with_reads), details=details)

    def _validity(self, measured: Sequence[Staleness]) -> Validity:
        if any(each.least > self.allowed or each.unexplained for each in measured):
            return Validity.INVALID
        if all(each.most is not None and each.most <= self.allowed for each in measured):
            return Validity.VALID
        return Validity.UNKNOWN


def as_data(measured: Sequence[Staleness]) -> dict[str, object]:
    """Return the totals and the keys with stale reads, in the format of `results.json`."""
    ages: Counter[int] = Counter()
    for each in measured:
        ages.update(each.ages)
    worst = _worst(measured)
    return {
        "least": 0 if worst is None else worst.least,
        "most": _upper_bound(measured),
        "ages": {str(count): reads for count, reads in sorted(ages.items())},
        "unexplained": sum(each.unexplained for each in measured),
        "stale_keys": [
            {
                "key": each.key,
                "least": each.least,
                "most": each.most,
                "stalest": None if each.stalest is None else each.stalest.index,
                "overdue_ns": each.overdue,
            }
            for each in measured
            if each.least
        ],
    }


def describe_staleness(measured: Sequence[Staleness]) -> str:
    """Describe the stalest reads across all keys."""
    unexplained = sum(each.unexplained for each in measured)
    reads = "1 read" if unexplained == 1 else f"{unexplained} reads"
    also = f"; {reads} returned a value that had not been written yet" if unexplained else ""
    return _how_stale(_worst(measured), _upper_bound(measured)) + also


def _how_stale(worst: Staleness | None, most: int | None) -> str:
    if worst is None or not worst.least:
        return "no read was stale" if most == 0 else "no read was certainly stale"
    if most is None:
        how = f"at least {_writes_old(worst.least)}"
    elif most == worst.least:
        how = _writes_old(most)
    else:
        how = f"between {worst.least} and {_writes_old(most)}"
    return f"the stalest reads were {how}" + ("" if worst.key is None else f",{on_key(worst.key)}")


def _worst(measured: Sequence[Staleness]) -> Staleness | None:
    return max(measured, key=lambda each: each.least, default=None)


def _upper_bound(measured: Sequence[Staleness]) -> int | None:
    bounds = [each.most for each in measured]
    return None if None in bounds else max((bound for bound in bounds if bound is not None), default=0)


def _writes_old(count: int) -> str:
    return f"{count} write{'' if count == 1 else 's'} old"
