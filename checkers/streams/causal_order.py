"""Causal order of broadcasts, as clients saw it.

`add` broadcasts its input, which is a unique value. `read` returns the values that the server has delivered, in order.
Each process uses one server, so the values that it has read or broadcast precede its next broadcast (Lamport 1978,
happens-before). A read whose input names a server goes to that server.
"""

from collections.abc import Hashable, Sequence

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..checker import Budget, Checker
from ..consistency.clients import unproven_sessions_reason
from ..data_types.sets import SIGNATURES
from ..findings import ValueAnomaly, verdict
from ..models.values import canonical
from ..signatures import Signatures
from ..verdict import Verdict


class _CausalOrder:
    name = "causal-order"

    def signatures(self, history: History) -> Signatures:
        return SIGNATURES

    def check(self, history: History, budget: Budget) -> Verdict:
        anomalies = _anomalies(history)
        count = sum(map(_is_list_read, history))
        unknown = unproven_sessions_reason(history, lambda joined: not _anomalies(joined))
        summary = f"{count} reads list every value after the values that caused it"
        return verdict(self.name, anomalies, summary, unknown_reason=unknown if count else "no read succeeded")


def causal_predecessors(operations: Sequence[Operation]) -> dict[Hashable, dict[Hashable, Operation]]:
    """Map each broadcast value to the values that its process already knew, each with the operation that revealed it.

    An unacknowledged broadcast may have had no effect, so it does not make its value known. A value that was broadcast
    twice gets no causes, because it is unknown which broadcast was delivered.
    """
    known: dict[Hashable, dict[Hashable, Operation]] = {}
    before: dict[Hashable, dict[Hashable, Operation]] = {}
    for operation in sorted(operations, key=lambda each: each.invoked):
        known_to_process = known.setdefault(operation.process, {})
        if operation.f == "add":
            value = canonical(operation.input)
            before[value] = {} if value in before else dict(known_to_process)
            if operation.outcome == "ok":
                known_to_process.setdefault(value, operation)
        elif operation.f == "read" and operation.input is None and isinstance(operation.output, tuple):
            for value in operation.output:
                known_to_process.setdefault(canonical(value), operation)
    return before


def _anomalies(history: History) -> list[ValueAnomaly]:
    anomalies = []
    for operations in history.by_key().values():
        before = causal_predecessors(operations)
        for read in filter(_is_list_read, operations):
            anomalies += _early_deliveries(read, before)
    return anomalies


def _is_list_read(operation: Operation) -> bool:
    return operation.f == "read" and isinstance(operation.output, tuple)


def _early_deliveries(read: Operation, before: dict[Hashable, dict[Hashable, Operation]]) -> list[ValueAnomaly]:
    """Find the values that the read lists before, or without, one of their causes."""
    assert isinstance(read.output, tuple)
    seen: set[Hashable] = set()
    anomalies = []
    for value in read.output:
        for cause, operation in before.get(canonical(value), {}).items():
            if cause not in seen:
                anomalies.append(ValueAnomaly("before what caused it", value, (operation, read)))
                break
        seen.add(canonical(value))
    return anomalies


causal_order: Checker = _CausalOrder()
"""Checks that broadcasts are delivered in causal order."""
