"""Checks that every server has every acknowledged update once the faults are over.

The checker uses the reads that name a server as their input, the last one for each server and key. Reads without input
only have to return values that were written, or a sum within the range of the additions that had begun.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.values import canonical, format_model_value
from ..signatures import Signature, Signatures
from ..verdict import Verdict
from . import counters, sets


@dataclass(frozen=True)
class _Converged:
    name: str
    operations: Signatures
    wrong: Callable[[Sequence[Operation], Sequence[Operation]], list[ValueAnomaly]]

    def signatures(self, history: History) -> Signatures:
        return self.operations

    def check(self, history: History, budget: Budget) -> Verdict:
        last: dict[tuple[Value, Value], Operation] = {}
        for operation in history.operations:
            if operation.f == "read" and operation.input is not None:
                last[operation.input, operation.key] = operation
        silent_servers = sorted(
            {format_model_value(server) for (server, _), read in last.items() if read.outcome != "ok"}
        )
        finals = [read for read in last.values() if read.outcome == "ok"]
        unknown = "" if finals and not silent_servers else "the history has no final reads"
        if silent_servers:
            unknown = f"{', '.join(silent_servers)} did not respond to the final read"
        summary = "the final read includes every update" if len(finals) == 1 else f"all {len(finals)} final reads agree"
        return verdict(self.name, self.wrong(history.operations, finals), summary, unknown=unknown)


def _set_wrong(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    anomalies = sets.impossible(operations)
    added = [each for each in operations if each.f == "add" and each.outcome == "ok"]
    for read in finals:
        elements = {canonical(value) for value in read.output} if isinstance(read.output, tuple) else set()
        anomalies += [
            ValueAnomaly(f"missing at {format_model_value(read.input)}", each.input, (each, read))
            for each in added
            if each.precedes(read) and canonical(each.input) not in elements
        ]
    return anomalies


def _counter_wrong(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    last = {each.index for each in finals}
    anomalies = [
        ValueAnomaly(f"{missed} at {format_model_value(read.input)}", read.output, (read,))
        for read, bounds in counters.bounded(operations)
        if read.index in last and (missed := bounds.missed(read.output))
    ]
    anomalies = anomalies or [
        ValueAnomaly(f"no sum of the additions at {format_model_value(read.input)}", read.output, (read,))
        for read in finals
        if not counters.is_possible(read, operations)
    ]
    return anomalies or [
        ValueAnomaly(f"{missed} of any additions so far", read.output, (read,))
        for read, bounds in counters.bounded(operations, lagging=True)
        if (missed := bounds.missed(0 if read.output is None else read.output))
    ]


def _register_wrong(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    writes = (each for each in operations if each.f == "write" and each.outcome != "fail")
    written = {(canonical(each.key), canonical(each.input)) for each in writes}
    anomalies = [
        ValueAnomaly("value nobody wrote", each.output, (each,))
        for each in operations
        if each.f == "read"
        and each.outcome == "ok"
        and each.output is not None
        and (canonical(each.key), canonical(each.output)) not in written
    ]
    by_key: dict[object, list[Operation]] = {}
    for read in finals:
        by_key.setdefault(canonical(read.key), []).append(read)
    for each in operations:
        if each.f in ("write", "delete") and each.outcome == "ok":
            reads = by_key.get(canonical(each.key), [])
            if not all(each.precedes(read) for read in reads):
                by_key.pop(canonical(each.key))  # A write did not precede the final reads, so they may differ.
    for reads in by_key.values():
        first = reads[0]
        other = next((each for each in reads if canonical(each.output) != canonical(first.output)), None)
        if other is not None:
            anomalies.append(
                ValueAnomaly(
                    f"{format_model_value(first.input)} and {format_model_value(other.input)} differ",
                    first.key,
                    (first, other),
                )
            )
    return anomalies or _lost_registers(operations, finals)


def _lost_registers(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find empty final reads after an acknowledged write. Any delete may win a conflict, so its key is skipped."""
    clearable = set()
    first_writes: dict[object, Operation] = {}
    for each in operations:
        if each.f == "delete" or (each.f == "write" and each.input is None):
            clearable.add(canonical(each.key))
        elif each.f == "write" and each.outcome == "ok":
            first_writes.setdefault(canonical(each.key), each)

    anomalies = []
    for read in finals:
        key = canonical(read.key)
        write = first_writes.get(key)
        if read.output is None and key not in clearable and write is not None and write.precedes(read):
            anomalies.append(ValueAnomaly(f"missing at {format_model_value(read.input)}", write.input, (write, read)))
    return anomalies


converged_register: Checker = _Converged(
    "converged-register", dict.fromkeys(("read", "write", "delete"), Signature()), _register_wrong
)
"""Checks that all servers return the same value in their final read of each register, and have not lost it."""

converged_set: Checker = _Converged("converged-set", sets.SIGNATURES, _set_wrong)
"""Checks the convergence of a replicated grow-only set, with the operations of sets.py."""

converged_counter: Checker = _Converged("converged-counter", counters.SIGNATURES, _counter_wrong)
"""Checks the convergence of a replicated counter, with the operations of counters.py."""
