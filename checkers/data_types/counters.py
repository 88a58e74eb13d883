"""Checks that each read of a counter lies within the bounds that its certain and possible updates allow.

`add` takes any integer, `inc` and `decr` default to 1, and `read` returns the sum. An update may return the sum before
or after it. Each key is a separate counter.

Like Jepsen's `counter`, this is a fast necessary condition for linearizability. The model `counter` is exact.

For example, after an acknowledged `add 5` and a timed-out `add 2`, the bounds are 5 to 7. Only `is_possible` rejects 6.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate
from operator import attrgetter
from typing import Final

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time, while_time_lasts

from ..checker import Budget, Checker, time_limited
from ..findings import ValueAnomaly, verdict
from ..responses import COUNTER_UPDATES, check_both_meanings, normalize_responses, with_null_as_zero
from ..signatures import INTEGER, INTEGER_OR_NIL, Signature, Signatures
from ..ties import allows_for_ties
from ..unread_writes import unread_writes
from ..verdict import Verdict

MAX_EXACT_RANGE: Final = 1 << 20
"""If the bounds are further apart than this, `is_possible` accepts every sum."""
SIGNATURES: Final = {
    "add": Signature(INTEGER),
    "inc": Signature(INTEGER_OR_NIL),
    "decr": Signature(INTEGER_OR_NIL),
    "read": Signature(output=INTEGER_OR_NIL),
}


class _Counter(Struct, frozen=True):
    name: str = "counter"

    def signatures(self, history: History) -> Signatures:
        return SIGNATURES

    @time_limited
    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        return check_counters(self._check_bounds, history)

    def _check_bounds(self, history: History) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f == "read" or operation.f in COUNTER_UPDATES:
                by_key.setdefault(operation.key, []).append(operation)
        anomalies = [*while_time_lasts(each for operations in by_key.values() for each in out_of_bounds(operations))]
        reads = sum(each.f == "read" and each.outcome == "ok" for each in history.operations)
        unknown = "" if reads else "no read succeeded, so the counter was not checked"
        summary = f"all {reads} reads are within their bounds"
        doubts = unread_writes(history, map(_unread_updates, by_key.values()))
        return verdict(self.name, anomalies, summary, unknown_reason=unknown, doubts=doubts)


counter: Checker = _Counter()
"""Checks that counter reads are within their bounds."""


class Bounds(Struct, frozen=True):
    """The inclusive range of sums that a read may return."""

    lower: int
    upper: int

    def describe_miss(self, value: Value) -> str:
        """Describe how the value misses the range, or return "" if it is inside."""
        if isinstance(value, int) and self.lower <= value <= self.upper:
            return ""
        where = "outside of"
        if isinstance(value, int):
            where = "below" if value < self.lower else "above"
        return f"{where} the range {self.lower} to {self.upper}"


def check_counters(check: Callable[[History], Verdict], history: History) -> Verdict:
    """Run a check that takes every response for a sum, on a history that may also have acknowledgements and nulls."""
    history = with_null_as_zero(normalize_responses(history, COUNTER_UPDATES))
    return next(check_both_meanings(lambda variant: iter([check(variant)]), history, COUNTER_UPDATES, "sums"))


def out_of_bounds(operations: Sequence[Operation]) -> Iterator[ValueAnomaly]:
    """Find the responses that are outside their bounds."""
    for read, bounds in reads_with_bounds(operations):
        if missed := bounds.describe_miss(read.output):
            yield ValueAnomaly(missed, read.output, (read,))


def reads_with_bounds(operations: Sequence[Operation], *, lagging: bool = False) -> list[tuple[Operation, Bounds]]:
    """Return each operation that returned a sum, with its bounds. This takes O(n log n) time.

    With `lagging`, a server need not have received any update yet.
    """
    updates = [update for update in operations if update.f in COUNTER_UPDATES and update.outcome != "fail"]
    acknowledged = [] if lagging else [update for update in updates if update.outcome == "ok"]
    possible_increase = _PrefixSums((update.call, max(0, _amount(update))) for update in updates)
    possible_decrease = _PrefixSums((update.call, min(0, _amount(update))) for update in updates)
    certain_increase = _PrefixSums((update.return_, max(0, _amount(update))) for update in acknowledged)
    certain_decrease = _PrefixSums((update.return_, min(0, _amount(update))) for update in acknowledged)

    results = []
    for read in in_time(operations):
        returns_sum = read.f == "read" or (read.f in COUNTER_UPDATES and read.output is not None)
        if returns_sum and read.outcome == "ok" and read.return_ is not None:
            # An update is certain if it returned before the read began, and possible if it began before the read ended.
            lower = certain_increase.before(read.call) + possible_decrease.before(read.return_)
            upper = possible_increase.before(read.return_) + certain_decrease.before(read.call)
            results.append((read, Bounds(lower, upper)))
    return results


def is_possible(read: Operation, operations: Sequence[Operation]) -> bool:
    """Return whether the read equals the sum of all certain updates and some subset of the uncertain ones."""
    changes = [
        each for each in operations if each.f in COUNTER_UPDATES and each.outcome != "fail" and not read.precedes(each)
    ]
    uncertain = [_amount(each) for each in changes if not each.precedes(read)]
    certain_sum = sum(_amount(change) for change in changes if change.precedes(read))
    min_sum = certain_sum + sum(min(0, amount) for amount in uncertain)
    if not isinstance(read.output, int) or sum(map(abs, uncertain)) > MAX_EXACT_RANGE:
        return True
    sums = 1  # Bit n is set if min_sum + n is possible.
    for amount in uncertain:
        sums |= sums << abs(amount)  # `min_sum` includes the negative amounts, so omitting one raises the sum.
    return read.output >= min_sum and bool(sums >> (read.output - min_sum) & 1)


def _unread_updates(operations: Sequence[Operation]) -> tuple[list[Operation], list[Operation]]:
    """Return the acknowledged updates of one counter that no returned sum had to include, and its reads."""
    reads = [each for each in operations if each.f == "read" or each.output is not None]
    last_read = max((read for read in reads if read.outcome == "ok"), key=attrgetter("call"), default=None)
    updates = [each for each in operations if each.f != "read" and each.outcome == "ok" and each.output is None]
    return [update for update in updates if last_read is None or not update.precedes(last_read)], reads


def _amount(operation: Operation) -> int:
    argument = operation.input
    if operation.f == "add":
        return argument if isinstance(argument, int) else 0
    size = argument if isinstance(argument, int) else 1
    return size if operation.f == "inc" else -size


class _PrefixSums:
    """Prefix sums of amounts, by event position."""

    def __init__(self, amounts: Iterable[tuple[int | None, int]]) -> None:
        rows = sorted((position, amount) for position, amount in in_time(amounts) if position is not None)
        self._positions = [position for position, _ in rows]
        self._sums = [0, *accumulate(amount for _, amount in rows)]

    def before(self, position: int) -> int:
        """Return the sum of the amounts before `position`."""
        return self._sums[bisect_left(self._positions, position)]
