"""Checks that every enqueued element is dequeued, in any order, like Jepsen's `total-queue`.

`enqueue` takes an element, `dequeue` returns one (None if the queue is empty), and `drain` returns all that it removed.
Each key is a separate queue. The model `queue` also checks the order.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time, while_time_lasts

from ..checker import Budget, Checker, time_limited
from ..findings import Doubt, ValueAnomaly, non_list_outputs, verdict
from ..models.values import canonical
from ..signatures import LIST_OR_NIL, Signature, Signatures
from ..ties import allows_for_ties
from ..unread_writes import unread_writes
from ..verdict import Verdict
from .insertions import Insertions


def total_queue(*, at_most_once: bool = True) -> Checker:
    """Return a queue checker. If `at_most_once` is false, an element may be dequeued more often than enqueued."""
    return _TotalQueue(at_most_once)


@dataclass(frozen=True)
class _TotalQueue:
    at_most_once: bool
    name: str = "total-queue"

    def signatures(self, history: History) -> Signatures:
        return {"enqueue": Signature(), "dequeue": Signature(), "drain": Signature(output=LIST_OR_NIL)}

    @time_limited
    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f in ("enqueue", "dequeue", "drain"):
                by_key.setdefault(operation.key, []).append(operation)
        anomalies: list[ValueAnomaly] = []
        counts: Counter[str] = Counter()
        doubts: list[Doubt] = []
        unread = []
        queues = ((each, _MissingElements(each, at_most_once=self.at_most_once)) for each in by_key.values())
        for operations, missing in while_time_lasts(queues):
            anomalies += [*while_time_lasts(self._check_deliveries(operations, counts)), *missing.anomalies()]
            doubts += missing.doubts()
            reads = [each for each in operations if each.f == "drain" or leaves_empty(each)]
            unread.append((missing.maybe_queued, reads))
        doubts += unread_writes(history, unread)
        # A malformed drain replaces the other anomalies, because its elements would all seem lost.
        anomalies = non_list_outputs(history.operations, "drain") or anomalies
        summary = f"{counts['dequeued']} of {counts['acknowledged']} acknowledged elements were dequeued"
        if counts["duplicated"]:
            summary += f", {counts['duplicated']} more often than they were enqueued"
        unknown = "" if counts["dequeued"] or counts["recovered"] else "no element was dequeued"
        return verdict(self.name, anomalies, summary, unknown_reason=unknown, doubts=doubts, details=dict(counts))

    def _check_deliveries(self, operations: Sequence[Operation], counts: Counter[str]) -> Iterator[ValueAnomaly]:
        """Yield the anomalies among one queue's dequeued elements, and add its statistics to `counts`."""
        inserts = Insertions(operations, "enqueue")
        takers: dict[object, list[Operation]] = {}
        for operation in in_time(operations):
            for value in in_time(_dequeued_values(operation)):
                element = canonical(value)
                takers.setdefault(element, []).append(operation)
                if inserts.is_invented(element, operation):
                    yield ValueAnomaly("never enqueued", value, (operation,))
                elif inserts.is_refused(element, operation):
                    yield ValueAnomaly("refused, yet dequeued", value, (inserts.by_element[element][0], operation))
        for element, enqueues in in_time(inserts.by_element.items()):
            dequeued = len(takers.get(element, ()))
            possible = sum(enqueue.outcome != "fail" for enqueue in enqueues)
            acknowledged = sum(enqueue.outcome == "ok" for enqueue in enqueues)
            counts["acknowledged"] += acknowledged
            counts["dequeued"] += min(dequeued, acknowledged)
            # An element is recovered if it was dequeued although the outcome of its enqueue is unknown.
            counts["recovered"] += max(0, min(dequeued, possible) - acknowledged)
            if possible and dequeued > possible:  # If all enqueues failed, that is reported above.
                counts["duplicated"] += dequeued - possible
                if self.at_most_once:
                    yield ValueAnomaly("dequeued too often", enqueues[0].input, tuple(takers[element]))


class _MissingElements:
    """The acknowledged enqueues of one queue whose elements no client received.

    An element is `gone` if the queue was empty after its enqueue, and otherwise `maybe_queued`. A dequeue with an
    unknown outcome may have taken one element that is gone, and such a drain any number.
    """

    def __init__(self, operations: Sequence[Operation], *, at_most_once: bool) -> None:
        enqueues = [each for each in operations if each.f == "enqueue" and each.outcome != "fail"]
        acknowledged = [each for each in enqueues if each.outcome == "ok" and each.input is not None]
        acknowledged.sort(key=lambda enqueue: enqueue.return_ or 0)
        self._has_null = any(enqueue.input is None for enqueue in enqueues)
        timeouts = [each for each in operations if each.f != "enqueue" and each.outcome == "info"]
        # A dequeue may overlook an element that a later dequeue or drain then finds.
        has_unsuccessful_drain = any(each.f == "drain" and each.outcome != "ok" for each in operations)
        may_overlook = has_unsuccessful_drain or _has_overlooked_element(operations)

        def proves_empty(operation: Operation) -> bool:
            if operation.f == "drain":
                return True
            if may_overlook:
                return False
            # A queue with redelivery hides elements for a while, so an empty dequeue counts only at the end.
            is_at_end = all(last.precedes(operation) for last in acknowledged[-1:])
            return not self._has_null and (at_most_once or is_at_end)

        proofs = (each for each in operations if leaves_empty(each) and proves_empty(each))
        emptied = max(proofs, key=lambda each: each.call, default=None)
        self._takers = timeouts
        if emptied is not None and emptied.f == "drain":
            self._takers = [each for each in timeouts if not emptied.precedes(each)]
        self._drain = next((each for each in self._takers if each.f == "drain"), None)

        self.gone: list[Operation] = []
        self.maybe_queued: list[Operation] = []
        deliveries = Counter(canonical(value) for each in operations for value in _dequeued_values(each))
        for enqueue in in_time(acknowledged):
            element = canonical(enqueue.input)
            if deliveries[element]:
                deliveries[element] -= 1
            elif emptied is not None and enqueue.precedes(emptied):
                self.gone.append(enqueue)
            else:
                self.maybe_queued.append(enqueue)

    def anomalies(self) -> list[ValueAnomaly]:
        takers = len(self._takers)
        if self._drain is not None or len(self.gone) <= takers:
            return []
        name = f"lost (unanswered dequeues may have taken up to {takers} of them)" if takers else "lost"
        return [ValueAnomaly(name, enqueue.input, (enqueue,)) for enqueue in self.gone]

    def doubts(self) -> list[Doubt]:
        if self._has_null:
            return [Doubt("null was enqueued, but also stands for an empty queue: enqueue other values")]
        if not self.gone:
            return []
        subject = "1 element was" if len(self.gone) == 1 else f"{len(self.gone):,} elements were"
        if self._drain is not None:
            return [Doubt(f"{subject} either lost, or taken by a drain that timed out (operation {self._drain.index})")]
        return [Doubt(f"{subject} either lost, or taken by dequeues that timed out", is_caveat=True)]


def leaves_empty(operation: Operation) -> bool:
    """Whether the operation has drained the queue, or found it empty."""
    found_nothing = operation.f == "dequeue" and operation.output is None
    return operation.outcome == "ok" and (operation.f == "drain" or found_nothing)


def _has_overlooked_element(operations: Sequence[Operation]) -> bool:
    """Return whether an element was enqueued before the queue last seemed empty, and dequeued afterwards."""
    empty = max(filter(leaves_empty, operations), key=lambda each: each.call, default=None)
    if empty is None:
        return False
    newer = {canonical(each.input) for each in operations if each.f == "enqueue" and not each.precedes(empty)}
    later_values = (value for each in operations if empty.precedes(each) for value in _dequeued_values(each))
    return any(canonical(value) not in newer for value in later_values)


def _dequeued_values(operation: Operation) -> tuple[Value, ...]:
    if operation.outcome != "ok":
        return ()
    if operation.f == "dequeue":
        return () if operation.output is None else (operation.output,)
    if operation.f == "drain" and isinstance(operation.output, tuple):
        return operation.output
    return ()
