"""Checks that every enqueued element is dequeued, in any order, like Jepsen's `total-queue`.

`enqueue` takes an element, `dequeue` returns one (None if the queue is empty), and `drain` returns all that it removed.
Each key is a separate queue. The model `queue` also checks the order.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, non_list_outputs, verdict
from ..models.values import canonical
from ..signatures import LIST_OR_NIL, Signature, Signatures
from ..verdict import Verdict


def total_queue(*, at_most_once: bool = True) -> Checker:
    """Return a queue checker. If `at_most_once` is false, an element may be dequeued more often than enqueued."""
    return _TotalQueue(at_most_once)


@dataclass(frozen=True)
class _TotalQueue:
    at_most_once: bool
    name: str = "total-queue"

    def signatures(self, history: History) -> Signatures:
        return {"enqueue": Signature(), "dequeue": Signature(), "drain": Signature(output=LIST_OR_NIL)}

    def check(self, history: History, budget: Budget) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f in ("enqueue", "dequeue", "drain"):
                by_key.setdefault(operation.key, []).append(operation)
        anomalies: list[ValueAnomaly] = []
        counts: Counter[str] = Counter()
        undrained = 0
        for operations in by_key.values():
            anomalies += self._check_queue(operations, counts)
            undrained += not is_drained(operations)
        # A malformed drain replaces the other anomalies, because its elements would all seem lost.
        anomalies = non_list_outputs(history.operations, "drain") or anomalies
        summary = f"{counts['dequeued']} of {counts['acknowledged']} acknowledged elements were dequeued"
        if counts["duplicated"]:
            summary += f", {counts['duplicated']} more often than they were enqueued"
        if undrained:
            summary += f"; {undrained} of {len(by_key)} queues were not drained, so lost elements cannot be detected"
        elif counts["dequeued"] < counts["acknowledged"]:
            summary += "; the others may have gone to clients that got no response"
        unknown = "" if counts["dequeued"] or counts["recovered"] else "no element was dequeued"
        return verdict(self.name, anomalies, summary, unknown_reason=unknown, details=dict(counts))

    def _check_queue(self, operations: Sequence[Operation], counts: Counter[str]) -> list[ValueAnomaly]:
        """Return the anomalies of one queue, and add its statistics to `counts`."""
        enqueued: dict[object, list[Operation]] = {}
        for operation in operations:
            if operation.f == "enqueue":
                enqueued.setdefault(canonical(operation.input), []).append(operation)
        taken = [
            (canonical(value), value, operation) for operation in operations for value in _dequeued_values(operation)
        ]
        dequeue_counts = Counter(element for element, _, _ in taken)
        anomalies: list[ValueAnomaly] = []
        for element, value, operation in taken:
            enqueues = [enqueue for enqueue in enqueued.get(element, ()) if not operation.precedes(enqueue)]
            if not enqueues:
                anomalies.append(ValueAnomaly("never enqueued", value, (operation,)))
            elif all(enqueue.outcome == "fail" for enqueue in enqueues):
                anomalies.append(ValueAnomaly("refused, yet dequeued", value, (enqueues[0], operation)))
        for element, enqueues in enqueued.items():
            possible = sum(enqueue.outcome != "fail" for enqueue in enqueues)
            acknowledged = sum(enqueue.outcome == "ok" for enqueue in enqueues)
            counts["acknowledged"] += acknowledged
            counts["dequeued"] += min(dequeue_counts[element], acknowledged)
            # An element is recovered if it was dequeued although the outcome of its enqueue is unknown.
            counts["recovered"] += max(0, min(dequeue_counts[element], possible) - acknowledged)
            if possible and dequeue_counts[element] > possible:  # If all enqueues failed, that is reported above.
                counts["duplicated"] += dequeue_counts[element] - possible
                if self.at_most_once:
                    takers = tuple(operation for other, _, operation in taken if other == element)
                    anomalies.append(ValueAnomaly("dequeued too often", enqueues[0].input, takers))
        return anomalies + lost_elements(operations, enqueued, dequeue_counts)


def lost_elements(
    operations: Sequence[Operation], enqueued: dict[object, list[Operation]], dequeue_counts: Counter[object]
) -> list[ValueAnomaly]:
    """Find acknowledged elements that were never dequeued, provided that the queue was emptied at the end.

    A dequeue with an unknown outcome may have taken one element, and such a drain any number. A loss is reported only
    if these cannot account for all missing elements.
    """
    if not is_drained(operations):
        return []
    missing: list[Operation] = []
    for element, enqueues in enqueued.items():
        acknowledged = [enqueue for enqueue in enqueues if enqueue.outcome == "ok"]
        missing += acknowledged[dequeue_counts[element] :]
    indeterminate = [each for each in operations if each.f in ("dequeue", "drain") and each.outcome == "info"]
    if any(each.f == "drain" for each in indeterminate) or len(missing) <= len(indeterminate):
        return []
    name = f"lost (unanswered dequeues may have taken up to {len(indeterminate)} of them)" if indeterminate else "lost"
    return [ValueAnomaly(name, operation.input, (operation,)) for operation in missing]


def is_drained(operations: Sequence[Operation]) -> bool:
    """Return whether the queue was drained or found empty after the last acknowledged enqueue."""
    ends = [each.return_ for each in operations if each.f == "enqueue" and each.outcome == "ok"]
    last = max((end for end in ends if end is not None), default=-1)
    return any(leaves_empty(each) and each.call > last for each in operations)


def leaves_empty(operation: Operation) -> bool:
    """Whether the operation has drained the queue, or found it empty."""
    found_nothing = operation.f == "dequeue" and operation.output is None
    return operation.outcome == "ok" and (operation.f == "drain" or found_nothing)


def _dequeued_values(operation: Operation) -> tuple[Value, ...]:
    if operation.outcome != "ok":
        return ()
    if operation.f == "dequeue":
        return () if operation.output is None else (operation.output,)
    if operation.f == "drain" and isinstance(operation.output, tuple):
        return operation.output
    return ()
