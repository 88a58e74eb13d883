"""Queues of any order: `enqueue` (input: the element), `dequeue` (output: an element, None for empty), `drain` (output:
all that was taken).

Like Jepsen's `total-queue`, this checks that every enqueued element is dequeued. It ignores the order, which the model
`queue` checks. Each key is a separate queue.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, no_lists, verdict
from ..models.values import canonical
from ..signatures import LIST_OR_NIL, Signature, Signatures
from ..verdict import Verdict


def total_queue(*, at_most_once: bool = True) -> Checker:
    """The checker of queues. Without `at_most_once` an element may be dequeued more often than it was enqueued."""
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
        wrong: list[ValueAnomaly] = []
        counts: Counter[str] = Counter()
        undrained = 0
        for operations in by_key.values():
            wrong += self._wrong(operations, counts)
            undrained += not drained(operations)
        wrong = no_lists(history.operations, "drain") or wrong
        fine = f"{counts['dequeued']} of {counts['acknowledged']} acknowledged elements were dequeued"
        if counts["duplicated"]:
            fine += f", {counts['duplicated']} more often than they were enqueued"
        if undrained:
            fine += f"; {undrained} of {len(by_key)} queues were not drained, so lost elements cannot be detected"
        elif counts["dequeued"] < counts["acknowledged"]:
            fine += "; the others may have gone to clients that got no response"
        unknown = "" if counts["dequeued"] or counts["recovered"] else "no element was dequeued"
        return verdict(self.name, wrong, fine, unknown=unknown, details=dict(counts))

    def _wrong(self, operations: Sequence[Operation], counts: Counter[str]) -> list[ValueAnomaly]:
        enqueued: dict[object, list[Operation]] = {}
        for operation in operations:
            if operation.f == "enqueue":
                enqueued.setdefault(canonical(operation.input), []).append(operation)
        taken = [(canonical(value), value, operation) for operation in operations for value in _taken(operation)]
        out = Counter(element for element, _, _ in taken)
        wrong: list[ValueAnomaly] = []
        for element, value, operation in taken:
            tried = [each for each in enqueued.get(element, ()) if not operation.precedes(each)]
            if not tried:
                wrong.append(ValueAnomaly("never enqueued", value, (operation,)))
            elif all(each.outcome == "fail" for each in tried):
                wrong.append(ValueAnomaly("refused, yet dequeued", value, (tried[0], operation)))
        for element, tried in enqueued.items():
            possible = sum(each.outcome != "fail" for each in tried)
            acknowledged = sum(each.outcome == "ok" for each in tried)
            counts["acknowledged"] += acknowledged
            counts["dequeued"] += min(out[element], acknowledged)
            counts["recovered"] += max(0, min(out[element], possible) - acknowledged)
            if possible and out[element] > possible:
                counts["duplicated"] += out[element] - possible
                if self.at_most_once:
                    takers = tuple(operation for other, _, operation in taken if other == element)
                    wrong.append(ValueAnomaly("dequeued too often", tried[0].input, takers))
        return wrong + lost(operations, enqueued, out)


def lost(
    operations: Sequence[Operation], enqueued: dict[object, list[Operation]], out: Counter[object]
) -> list[ValueAnomaly]:
    """Acknowledged elements that never came out of a queue that was emptied at the end.

    A dequeue of unknown outcome may have taken one of them: only if there are more of them than such dequeues (a drain
    may have taken any number) they are certainly lost.
    """
    if not drained(operations):
        return []
    missing = [
        operation
        for element, tried in enqueued.items()
        for operation in [each for each in tried if each.outcome == "ok"][out[element] :]
    ]
    crashed = [each for each in operations if each.f in ("dequeue", "drain") and each.outcome == "info"]
    if any(each.f == "drain" for each in crashed) or len(missing) <= len(crashed):
        return []
    name = f"lost (unanswered dequeues may have taken up to {len(crashed)} of them)" if crashed else "lost"
    return [ValueAnomaly(name, operation.input, (operation,)) for operation in missing]


def drained(operations: Sequence[Operation]) -> bool:
    """Whether somebody found the queue empty, or drained it, after the last enqueue that may have taken effect."""
    ends = [each.return_ for each in operations if each.f == "enqueue" and each.outcome == "ok"]
    last = max((end for end in ends if end is not None), default=-1)
    return any(leaves_empty(each) and each.call > last for each in operations)


def leaves_empty(operation: Operation) -> bool:
    """Whether the operation has drained the queue, or found it empty."""
    found_nothing = operation.f == "dequeue" and operation.output is None
    return operation.outcome == "ok" and (operation.f == "drain" or found_nothing)


def _taken(operation: Operation) -> tuple[Value, ...]:
    if operation.outcome != "ok":
        return ()
    if operation.f == "dequeue":
        return () if operation.output is None else (operation.output,)
    if operation.f == "drain" and isinstance(operation.output, tuple):
        return operation.output
    return ()
