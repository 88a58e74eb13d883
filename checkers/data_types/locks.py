"""Checks mutual exclusion and fencing tokens of locks, without a search. The model `mutex` is exact.

The operations are `acquire`, which may return an integer fencing token, and `release`. Each key is a separate lock.

- Mutual exclusion: a process certainly holds the lock from the return of its acquire to the call of its release. These
  intervals must not overlap between processes.
- Fencing: an acquire that is called after another has returned must get a greater token (Kleppmann, "How to do
  distributed locking", 2016).
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate
from math import inf

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time, while_time_lasts

from ..checker import Budget, Checker, time_limited
from ..findings import ValueAnomaly, verdict
from ..input_validation import require_shapes
from ..models.lock_names import unknown_holders_reason, with_names_as_keys
from ..models.locks import token, token_signatures
from ..models.operation_names import have_no_input, inputs, outputs_of
from ..responses import check_both_meanings, resembles_status_code, without_responses
from ..signatures import Signature, Signatures
from ..ties import allows_for_ties
from ..verdict import Verdict

_NAMES_OR_DURATIONS = "the tokens increase only if the inputs of acquire name separate locks: record each lock as a key"


def lock(*, leases: bool = False) -> Checker:
    """Return a lock checker. With `leases`, a holder may lose the lock unknowingly, so only tokens are checked."""
    return _Lock(leases)


@dataclass(frozen=True)
class _Lock:
    leases: bool
    name: str = "lock"

    def signatures(self, history: History) -> Signatures:
        return {"acquire": Signature(), "release": Signature()}

    @time_limited
    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        may_have_durations = _may_have_durations(history)
        history, notes = with_names_as_keys(history, "mutex")
        if may_have_durations and fencing_violations(None, history.operations):
            history = history.with_source(unjudged=_NAMES_OR_DURATIONS)
        if not history.source.is_literal and _has_one_acknowledgement(history):
            history = without_responses(history, {"acquire"})
        require_shapes(self, token_signatures(history), history)

        def check_variant(variant: History) -> Iterator[Verdict]:
            yield self._check_locks(variant, notes)

        return next(check_both_meanings(check_variant, history, {"acquire"}, "fencing tokens"))

    def _check_locks(self, history: History, notes: Sequence[str]) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f in ("acquire", "release"):
                by_key.setdefault(operation.key, []).append(operation)
        unknown_holders = "" if self.leases else unknown_holders_reason(history)

        def violations() -> Iterator[ValueAnomaly]:
            for key, operations in by_key.items():
                yield from fencing_violations(key, operations)
                if not self.leases and not unknown_holders:
                    yield from overlapping_holds(key, operations, has_ties=history.coarse)

        anomalies = [*while_time_lasts(violations())]
        acquired = sum(each.f == "acquire" and each.outcome == "ok" for each in history.operations)
        unknown = history.source.unjudged if acquired else "the lock was never acquired"
        if acquired and self.leases and not any(token(each) is not None for each in history):
            unknown = "no acquire returned a fencing token, and leases cannot be checked without one"
        how = "with increasing tokens" if self.leases else "by one process at a time"
        summary = "; ".join((f"the lock was acquired {acquired} times, {how}", *notes))
        return verdict(self.name, anomalies, summary, unknown_reason=unknown or unknown_holders)


def _may_have_durations(history: History) -> bool:
    """Return whether only acquires have inputs, and these are numbers, as the durations of leases would be."""
    are_numbers = {*map(type, inputs(history, {"acquire"}))} == {int}
    return are_numbers and have_no_input(history, {"release"}) and history.by_key().keys() == {None}


def _has_one_acknowledgement(history: History) -> bool:
    """Return whether all acquires and releases have the same status code, such as 1, which is then not a token."""
    responses = outputs_of(history, "acquire")
    is_status_code = len(responses) == 1 and resembles_status_code(*responses)
    return is_status_code and responses == outputs_of(history, "release")


def overlapping_holds(key: Value, operations: Sequence[Operation], *, has_ties: bool = False) -> list[ValueAnomaly]:
    """Find pairs of acquires whose processes certainly held the lock at the same time: up to two per acquire."""
    releases = {process: _Releases(own, has_ties=has_ties) for process, own in _by_process(operations).items()}
    # (begin, end, acquire), in event positions. A hold is empty if a release may already be in flight at `begin`.
    holds = [
        (operation.return_, releases[operation.process].earliest_call_after(operation), operation)
        for operation in in_time(operations)
        if operation.f == "acquire" and operation.outcome == "ok" and operation.return_ is not None
    ]
    holds.sort(key=lambda hold: hold[0])
    anomalies = []
    open_holds: dict[int, tuple[float, Operation]] = {}  # For each process, (end, acquire) of the hold that ends last.
    for begin, end, operation in in_time(holds):
        for process, (until, other) in list(open_holds.items()):
            if until <= begin:
                del open_holds[process]
            elif process != operation.process and begin < end:
                anomalies.append(ValueAnomaly("held by two", key, (other, operation)))
        if operation.process not in open_holds or end > open_holds[operation.process][0]:
            open_holds[operation.process] = end, operation
        if len(open_holds) > 2:  # Of the two that end last, one belongs to another process than the next acquire.
            del open_holds[min(open_holds, key=lambda process: open_holds[process][0])]
    return anomalies


class _Releases:
    """The releases of one process."""

    def __init__(self, operations: Sequence[Operation], *, has_ties: bool) -> None:
        def end_of(release: Operation) -> float:
            if release.return_ is None:
                return inf
            # A reordered tie may list the return after the next call of its process, which it still precedes.
            return release.call if has_ties else release.return_

        ends = [(end_of(each), each.call) for each in operations if each.f == "release" and each.outcome != "fail"]
        ends.sort()
        self._ends = [end for end, _ in ends]
        self._earliest_calls_from = [*accumulate((call for _, call in reversed(ends)), min)][::-1]

    def earliest_call_after(self, acquired: Operation) -> float:
        """Return the earliest call position of a release that may have followed the acquire, or infinity."""
        # A release that timed out earlier counts too, because it may take effect at any later time.
        index = bisect_left(self._ends, acquired.call)
        return self._earliest_calls_from[index] if index < len(self._earliest_calls_from) else inf


def _by_process(operations: Sequence[Operation]) -> dict[int, list[Operation]]:
    by_process: dict[int, list[Operation]] = {}
    for operation in operations:
        by_process.setdefault(operation.process, []).append(operation)
    return by_process


def fencing_violations(key: Value, operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find acquires whose token is a duplicate, or is not greater than the token of a preceding acquire."""
    granted = [each for each in operations if each.f == "acquire" and each.outcome == "ok" and token(each) is not None]
    by_return = sorted(granted, key=lambda each: each.return_ or 0)
    anomalies: list[ValueAnomaly] = []
    greatest_acquire: Operation | None = None
    returned_count = 0
    for operation in in_time(sorted(granted, key=lambda each: each.call)):
        while returned_count < len(by_return) and by_return[returned_count].precedes(operation):
            earlier = by_return[returned_count]
            if greatest_acquire is None or _required_token(earlier) > _required_token(greatest_acquire):
                greatest_acquire = earlier
            returned_count += 1
        if greatest_acquire is not None and _required_token(operation) <= _required_token(greatest_acquire):
            anomalies.append(ValueAnomaly("token not greater than before", key, (greatest_acquire, operation)))
    acquire_by_token: dict[int, Operation] = {}
    reported = {each.operations[1].index for each in anomalies}
    for operation in by_return:
        fence = _required_token(operation)
        if fence in acquire_by_token and operation.index not in reported:
            anomalies.append(ValueAnomaly("token given out twice", key, (acquire_by_token[fence], operation)))
        acquire_by_token.setdefault(fence, operation)
    return anomalies


def _required_token(operation: Operation) -> int:
    fence = token(operation)
    assert fence is not None
    return fence
