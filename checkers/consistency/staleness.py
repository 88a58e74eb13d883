"""Computes a lower and an upper bound on the staleness of reads.

In a total order of operations, a read's *age* is the number of writes between it and the write that it observed. A
history is k-atomic (Golab, Li & Shah, "Analyzing consistency properties for fun and profit", PODC 2011) if some order
respects real time and has no age above k - 1, so 1-atomic means linearizable. For k up to 2 the result is exact.
Otherwise there are two bounds:

- lower: the number of writes that lie entirely between the observed write and the call of the read;
- upper: the greatest age in the best order that was found.

Only the write order matters. A write has taken effect when its first reader returns, so its interval is cut off there.
A write order that respects real time then extends to a k-atomic order if and only if, for each read, no write that
ended before its call is more than k - 1 positions after the write that it observed. Real-time order among reads
follows: if one read returned before another was called, its write ended before that call too.

A successful compare-and-set counts as a read and a separate write. Reads of values that had not been written yet fit no
order. They are counted as *unexplained*, and excluded from the bounds.

For example, in the sequential history `write 1, write 2, write 3, read → 1`, the read has age 2.
"""

from bisect import bisect_right, insort
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..models.model import ANY, Model
from ..models.values import on_key
from ..orders.versions import Versions, versions
from ..orders.write_orders import Write, age, by_end, by_need, by_zone, no_older_than_one
from ..signatures import Signature, Signatures
from ..verdict import Validity, Verdict


class Staleness(Struct, frozen=True):
    """The staleness of the reads of one key.

    Attributes:
        least: Every order that respects real time has a read of at least this age.
        most: Some such order has no read above this age. None if a value was written more than once.
        ages: The number of reads for each lower bound on a read's age.
        stalest: A read with the greatest lower bound, or None if all of these are 0.
        overdue: The minimum time since that read's value had been overwritten, in nanoseconds.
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
    """A write, its end time in nanoseconds, and the reads that observed it."""

    write: Write
    end_ns: int
    readers: tuple[Operation, ...] = ()


def measure_register(register: Versions) -> Staleness:
    """Measure the staleness of one register."""
    timed_writes, unexplained = _timed_writes(register)

    ages: Counter[int] = Counter()
    stalest: Operation | None = None
    stalest_age = stalest_overdue_ns = 0
    for read_age, overdue_ns, read in _minimum_ages(timed_writes):
        ages[read_age] += 1
        if (read_age, overdue_ns) > (stalest_age, stalest_overdue_ns):
            stalest, stalest_age, stalest_overdue_ns = read, read_age, overdue_ns

    written = map(register.value_written, _writers(register))  # ANY stands for a value with several sources.
    is_traceable = not register.ambiguous and all(value is not ANY for value in written)
    writes = [timed.write for timed in timed_writes]
    least, most = _bounds(writes, stalest_age) if is_traceable else (stalest_age, None)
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
    """Return lower and upper bounds on the greatest age, given that some read is at least `lower` writes old."""
    # `age` is the greatest age in a write order. `by_zone` reaches 0 if any order does, and `no_older_than_one` does
    # the same for 1, so each failure raises the lower bound. `by_end` and `by_need` are heuristic orders.
    upper = age(writes, by_zone(writes))
    if upper == lower or upper == 0:
        return upper, upper
    if lower < 2:
        order = no_older_than_one(writes)
        if order is not None:
            return 1, age(writes, order)
        lower = 2
    return lower, min(upper, age(writes, by_end(writes)), age(writes, by_need(writes)))


def _writers(register: Versions) -> Iterator[Operation]:
    return (each for each in register.operations if register.access[each.index].writes is not ANY)


def _timed_writes(register: Versions) -> tuple[list[_TimedWrite], int]:
    """Return the writes that certainly took effect, initial value first, and the number of unexplained reads."""
    unexplained = len(register.unwritten)
    timed_writes = []
    if register.initial in register.writers:  # No operation writes the initial value again.
        readers = tuple(register.readers.get(register.initial, ()))
        # A `Write` has three event positions: its call, its end, and the last call of a reader. -1 precedes all.
        timed_writes.append(_TimedWrite(Write(-1, -1, _last_call(readers)), 0, readers))
    for writer in _writers(register):
        all_readers = register.readers.get(register.value_written(writer), ())
        readers = tuple(each for each in all_readers if not each.precedes(writer))
        unexplained += len(all_readers) - len(readers)
        ends = [each for each in (writer, *readers) if each.return_ is not None]
        if ends:  # Otherwise the write timed out and was never read, so it may not have happened.
            first = min(ends, key=_return_position)
            write = Write(writer.call, _return_position(first), _last_call(readers))
            end_ns = first.invoked if first.completed is None else first.completed
            timed_writes.append(_TimedWrite(write, end_ns, readers))
    return timed_writes, unexplained


def _return_position(operation: Operation) -> int:
    assert operation.return_ is not None
    return operation.return_


def _last_call(readers: Sequence[Operation]) -> int:
    return max((reader.call for reader in readers), default=-1)


def _minimum_ages(timed_writes: Sequence[_TimedWrite]) -> Iterator[tuple[int, int, Operation]]:
    """Yield (minimum age, nanoseconds since its value was overwritten, read) for each read."""
    by_call = sorted(timed_writes, key=lambda each: each.write.call)
    calls = [each.write.call for each in by_call]
    earliest = list(accumulate(reversed(by_call), _first_ended))[::-1]
    """`earliest[i]` is the write in `by_call[i:]` that ended first."""
    by_end_position = sorted(timed_writes, key=lambda each: each.write.end)
    reads = [(read.call, each.write.end, read) for each in timed_writes for read in each.readers]
    ended_calls: list[int] = []  # The sorted calls of the writes that ended before the current read began.
    ended_count = 0
    for read_call, source_end, read in sorted(reads, key=lambda each: each[0]):
        while ended_count < len(by_end_position) and by_end_position[ended_count].write.end < read_call:
            insort(ended_calls, by_end_position[ended_count].write.call)
            ended_count += 1
        writes_between = len(ended_calls) - bisect_right(ended_calls, source_end)
        overdue_ns = read.invoked - earliest[bisect_right(calls, source_end)].end_ns if writes_between else 0
        yield writes_between, overdue_ns, read


def _first_ended(one: _TimedWrite, two: _TimedWrite) -> _TimedWrite:
    return one if one.write.end < two.write.end else two


class _StalenessChecker(Struct, frozen=True):
    model: Model
    allowed: int
    name: str = "staleness"

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(self.model.functions, Signature())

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
