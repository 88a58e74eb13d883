"""Counters: `add` (input: a whole number, which may be negative), `inc`, `decr` (by 1 if nothing is given) and `read`
(output: the sum of all so far). A change may answer the sum before or after it.

Like Jepsen's `counter`, this checks that each read lies between the sum of the certain additions before it and the sum
of the possible ones. The check is quick, and necessary for linearizability; the model `counter` is exact. Each key is a
separate counter.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import Final

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..signatures import INTEGER, INTEGER_OR_NIL, Signature, Signatures
from ..verdict import Verdict

CHANGES: Final = frozenset({"add", "inc", "decr"})
WIDEST: Final = 1 << 20
"""Between bounds that are further apart, every sum counts as possible."""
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

    def check(self, history: History, budget: Budget) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f == "read" or operation.f in CHANGES:
                by_key.setdefault(operation.key, []).append(operation)
        wrong = [finding for operations in by_key.values() for finding in out_of_bounds(operations)]
        reads = sum(each.f == "read" and each.outcome == "ok" for each in history.operations)
        unknown = "" if reads else "no read succeeded, so the counter was not checked"
        return verdict(self.name, wrong, f"all {reads} reads are within their bounds", unknown=unknown)


counter: Checker = _Counter()
"""The checker of counters."""


class Bounds(Struct, frozen=True):
    """Between which sums a read must lie."""

    lower: int
    upper: int

    def missed(self, value: Value) -> str:
        """How a value is not between them, "" if it is."""
        if isinstance(value, int) and self.lower <= value <= self.upper:
            return ""
        where = ("below" if value < self.lower else "above") if isinstance(value, int) else "outside of"
        return f"{where} the range {self.lower} to {self.upper}"


def out_of_bounds(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """The reads that no counter could have answered."""
    wrong = []
    for read, bounds in bounded(operations):
        if missed := bounds.missed(read.output):
            wrong.append(ValueAnomaly(missed, read.output, (read,)))
    return wrong


def bounded(operations: Sequence[Operation], *, lagging: bool = False) -> list[tuple[Operation, Bounds]]:
    """The operations that answered a sum, with its bounds; in time n log n.

    With `lagging`, a server need not have received any change yet.
    """
    changes = [each for each in operations if each.f in CHANGES and each.outcome != "fail"]
    done = [each for each in changes if each.outcome == "ok" and not lagging]
    ups, downs = (
        _Sums((each.call, max(0, _amount(each))) for each in changes),
        _Sums((each.call, min(0, _amount(each))) for each in changes),
    )
    sure_ups, sure_downs = (
        _Sums((each.return_, max(0, _amount(each))) for each in done),
        _Sums((each.return_, min(0, _amount(each))) for each in done),
    )
    found, sums = [], {"read", *_answering_sums(changes)}
    for read in operations:
        if read.f in sums and read.outcome == "ok" and read.return_ is not None:
            if read.f != "read" and read.output is None:
                continue
            lower = sure_ups.before(read.call) + downs.before(read.return_)
            upper = ups.before(read.return_) + sure_downs.before(read.call)
            found.append((read, Bounds(lower, upper)))
    return found


def is_possible(read: Operation, operations: Sequence[Operation]) -> bool:
    """Whether a read within its bounds has the sum of the certain changes and of some of the uncertain ones."""
    changes = [each for each in operations if each.f in CHANGES and each.outcome != "fail" and not read.precedes(each)]
    uncertain = [_amount(each) for each in changes if not each.precedes(read)]
    least = sum(_amount(each) for each in changes if each.precedes(read)) + sum(min(0, each) for each in uncertain)
    if not isinstance(read.output, int) or sum(map(abs, uncertain)) > WIDEST:
        return True
    sums = 1  # bit n is set if least + n is possible
    for amount in uncertain:
        sums |= sums << abs(amount)
    return read.output >= least and bool(sums >> (read.output - least) & 1)


def _answering_sums(changes: Sequence[Operation]) -> set[str]:
    """The names of the changes, if they answer the sum. They do not if each answers the same, or its own input."""
    answered = [each for each in changes if each.outcome == "ok" and each.output is not None]
    answers = {each.output for each in answered}
    if len(answers) < 2 or int not in map(type, answers) or all(each.output == each.input for each in answered):
        return set()
    return {each.f for each in answered}


def _amount(operation: Operation) -> int:
    given = operation.input
    if operation.f == "add":
        return given if isinstance(given, int) else 0
    size = given if isinstance(given, int) else 1
    return size if operation.f == "inc" else -size


class _Sums:
    """Sums of amounts by position."""

    def __init__(self, amounts: Iterable[tuple[int | None, int]]) -> None:
        rows = sorted((place, amount) for place, amount in amounts if place is not None)
        self._places = [place for place, _ in rows]
        self._sums = [0, *accumulate(amount for _, amount in rows)]

    def before(self, position: int) -> int:
        """The sum of all amounts at positions before that."""
        return self._sums[bisect_left(self._places, position)]
