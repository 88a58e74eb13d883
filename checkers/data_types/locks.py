"""Locks: `acquire` and `release`, by processes. An acquire may answer a fencing token, a whole number.

Two things are looked at, in linear time. *Mutual exclusion*: a process certainly holds the lock from when its acquire
returned to when its release was called, and no two may at once. *Fencing*: an acquire that was called after another one
had returned has a greater token. (Kleppmann, "How to do distributed locking", 2016.) The model `mutex` is exact.
Every object (key) is a lock of its own.
"""

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate
from math import inf

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.locks import require_tokens, token
from ..models.try_lock import without_refusals
from ..signatures import Signature, Signatures
from ..verdict import Verdict


def lock(*, leases: bool = False) -> Checker:
    """The checker of locks. With `leases` a holder may lose the lock unawares: then only the tokens are looked at."""
    return _Lock(leases)


@dataclass(frozen=True)
class _Lock:
    leases: bool
    name: str = "lock"

    def signatures(self, history: History) -> Signatures:
        return {"acquire": Signature(), "release": Signature()}

    def check(self, history: History, budget: Budget) -> Verdict:
        history, _ = without_refusals(history)
        require_tokens(history)
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f in ("acquire", "release"):
                by_key.setdefault(operation.key, []).append(operation)
        wrong: list[ValueAnomaly] = []
        for key, operations in by_key.items():
            wrong += unfenced(key, operations)
            wrong += [] if self.leases else held_by_two(key, operations)
        acquired = sum(each.f == "acquire" and each.outcome == "ok" for each in history.operations)
        unknown = "" if acquired else "the lock was never acquired"
        if acquired and self.leases and not any(token(each) is not None for each in history):
            unknown = "no acquire returned a fencing token, and leases cannot be checked without one"
        how = "with increasing tokens" if self.leases else "by one process at a time"
        return verdict(self.name, wrong, f"the lock was acquired {acquired} times, {how}", unknown=unknown)


def held_by_two(key: Value, operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Pairs of acquires whose processes both certainly held the lock at some moment."""
    releases = {process: _Releases(own) for process, own in _by_process(operations).items()}
    holds = [
        (operation.return_, releases[operation.process].after(operation), operation)
        for operation in operations
        if operation.f == "acquire" and operation.outcome == "ok" and operation.return_ is not None
    ]
    holds.sort(key=lambda hold: hold[0])
    wrong = []
    longest: dict[int, tuple[float, Operation]] = {}
    for begin, end, operation in holds:
        for process, (until, other) in list(longest.items()):
            if until <= begin:
                del longest[process]
            elif process != operation.process and begin < end:
                wrong.append(ValueAnomaly("held by two", key, (other, operation)))
        if operation.process not in longest or end > longest[operation.process][0]:
            longest[operation.process] = end, operation
    return wrong


class _Releases:
    """The releases of one process."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        ends = [
            (inf if each.return_ is None else each.return_, each.call)
            for each in operations
            if each.f == "release" and each.outcome != "fail"
        ]
        ends.sort()
        self._returns = [end for end, _ in ends]
        self._calls = [*accumulate((call for _, call in reversed(ends)), min)][::-1]

    def after(self, acquired: Operation) -> float:
        """From which position on the process may have released again what it acquired."""
        place = bisect_left(self._returns, acquired.call)
        return self._calls[place] if place < len(self._calls) else inf


def _by_process(operations: Sequence[Operation]) -> dict[int, list[Operation]]:
    found: dict[int, list[Operation]] = {}
    for operation in operations:
        found.setdefault(operation.process, []).append(operation)
    return found


def unfenced(key: Value, operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Acquires whose token is not greater than that of one which had returned before they were called."""
    granted = [each for each in operations if each.f == "acquire" and each.outcome == "ok" and token(each) is not None]
    by_return = sorted(granted, key=lambda each: each.return_ or 0)
    wrong: list[ValueAnomaly] = []
    greatest: Operation | None = None
    place = 0
    for operation in sorted(granted, key=lambda each: each.call):
        while place < len(by_return) and by_return[place].precedes(operation):
            if greatest is None or _order(by_return[place]) > _order(greatest):
                greatest = by_return[place]
            place += 1
        if greatest is not None and _order(operation) <= _order(greatest):
            wrong.append(ValueAnomaly("token not greater than before", key, (greatest, operation)))
    seen: dict[int, Operation] = {}
    told = {each.operations[1].index for each in wrong}
    for operation in by_return:
        given = _order(operation)
        if given in seen and operation.index not in told:
            wrong.append(ValueAnomaly("token given out twice", key, (seen[given], operation)))
        seen.setdefault(given, operation)
    return wrong


def _order(operation: Operation) -> int:
    given = token(operation)
    assert given is not None
    return given
