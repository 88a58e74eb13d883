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
    # Takes all operations, and the successful final reads.
    find_anomalies: Callable[[Sequence[Operation], Sequence[Operation]], list[ValueAnomaly]]
    # Whether `find_anomalies` ignores keys, and must be called for each object.
    is_per_object: bool = False

    def signatures(self, history: History) -> Signatures:
        return self.operations

    def check(self, history: History, budget: Budget) -> Verdict:
        last_reads: dict[tuple[Value, Value], Operation] = {}
        for operation in history.operations:
            if operation.f == "read" and operation.input is not None:
                last_reads[operation.input, operation.key] = operation
        silent_servers = sorted(
            {format_model_value(server) for (server, _), read in last_reads.items() if read.outcome != "ok"}
        )
        finals = [read for read in last_reads.values() if read.outcome == "ok"]
        unknown = "" if finals and not silent_servers else "the history has no final reads"
        if silent_servers:
            unknown = f"{', '.join(silent_servers)} did not respond to the final read"
        summary = "the final read includes every update" if len(finals) == 1 else f"all {len(finals)} final reads agree"

        anomalies = []
        # If no read has a key, the reads cover all updates, whatever their keys.
        if self.is_per_object and any(each.f == "read" and each.key is not None for each in history.operations):
            finals_by_key = _by_key(finals)
            for key, operations in _by_key(history.operations).items():
                anomalies += self.find_anomalies(operations, finals_by_key.get(key, []))
                is_updated = any(each.f in counters.UPDATE_FUNCTIONS and each.outcome == "ok" for each in operations)
                if is_updated and key not in finals_by_key:
                    unknown = unknown or f"the key {format_model_value(key)} has no final read"
        else:
            anomalies = self.find_anomalies(history.operations, finals)
        return verdict(self.name, anomalies, summary, unknown_reason=unknown)


def _by_key(operations: Sequence[Operation]) -> dict[Value, list[Operation]]:
    groups: dict[Value, list[Operation]] = {}
    for operation in operations:
        groups.setdefault(operation.key, []).append(operation)
    return groups


def _set_anomalies(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    anomalies = sets.impossible_elements(operations)
    added = [add for add in operations if add.f == "add" and add.outcome == "ok"]
    for read in finals:
        elements = {canonical(value) for value in read.output} if isinstance(read.output, tuple) else set()
        anomalies += [
            ValueAnomaly(f"missing at {format_model_value(read.input)}", add.input, (add, read))
            for add in added
            if add.precedes(read) and canonical(add.input) not in elements
        ]
    return anomalies


def _counter_anomalies(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    """Check the final reads' bounds, their exact sums, and then all reads' bounds. Stop at the first that fails."""
    final_indexes = {read.index for read in finals}
    anomalies = [
        ValueAnomaly(f"{missed} at {format_model_value(read.input)}", read.output, (read,))
        for read, bounds in counters.reads_with_bounds(operations)
        if read.index in final_indexes and (missed := bounds.describe_miss(read.output))
    ]
    anomalies = anomalies or [
        ValueAnomaly(f"no sum of the additions at {format_model_value(read.input)}", read.output, (read,))
        for read in finals
        if not counters.is_possible(read, operations)
    ]
    return anomalies or [
        ValueAnomaly(f"{missed} of any additions so far", read.output, (read,))
        # A lagging server may have received no update yet, and may then return null.
        for read, bounds in counters.reads_with_bounds(operations, lagging=True)
        if (missed := bounds.describe_miss(0 if read.output is None else read.output))
    ]


def _register_anomalies(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    anomalies = _unwritten_values(operations) + _diverged_registers(operations, finals)
    return anomalies or _lost_registers(operations, finals)


def _unwritten_values(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    writes = (write for write in operations if write.f == "write" and write.outcome != "fail")
    written = {(canonical(write.key), canonical(write.input)) for write in writes}
    reads = (read for read in operations if read.f == "read" and read.outcome == "ok")
    return [
        ValueAnomaly("value nobody wrote", read.output, (read,))
        for read in reads
        if read.output is not None and (canonical(read.key), canonical(read.output)) not in written
    ]


def _diverged_registers(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find keys whose final reads differ between servers."""
    by_key: dict[object, list[Operation]] = {}
    for read in finals:
        by_key.setdefault(canonical(read.key), []).append(read)
    for operation in operations:
        if operation.f in ("write", "delete") and operation.outcome == "ok":
            key = canonical(operation.key)
            if not all(operation.precedes(read) for read in by_key.get(key, [])):
                del by_key[key]  # A write did not precede the final reads, so they may differ.

    anomalies = []
    for reads in by_key.values():
        first = reads[0]
        other = next((read for read in reads if canonical(read.output) != canonical(first.output)), None)
        if other is not None:
            name = f"{format_model_value(first.input)} and {format_model_value(other.input)} differ"
            anomalies.append(ValueAnomaly(name, first.key, (first, other)))
    return anomalies


def _lost_registers(operations: Sequence[Operation], finals: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find empty final reads after an acknowledged write. Any delete may win a conflict, so its key is skipped."""
    clearable = set()
    first_writes: dict[object, Operation] = {}
    for operation in operations:
        if operation.f == "delete" or (operation.f == "write" and operation.input is None):
            clearable.add(canonical(operation.key))
        elif operation.f == "write" and operation.outcome == "ok":
            first_writes.setdefault(canonical(operation.key), operation)

    anomalies = []
    for read in finals:
        key = canonical(read.key)
        write = first_writes.get(key)
        if read.output is None and key not in clearable and write is not None and write.precedes(read):
            anomalies.append(ValueAnomaly(f"missing at {format_model_value(read.input)}", write.input, (write, read)))
    return anomalies


converged_register: Checker = _Converged(
    "converged-register", dict.fromkeys(("read", "write", "delete"), Signature()), _register_anomalies
)
"""Checks that all servers return the same value in their final read of each register, and have not lost it."""

converged_set: Checker = _Converged("converged-set", sets.SIGNATURES, _set_anomalies, is_per_object=True)
"""Checks the convergence of a replicated grow-only set, with the operations of sets.py."""

converged_counter: Checker = _Converged(
    "converged-counter", counters.SIGNATURES, _counter_anomalies, is_per_object=True
)
"""Checks the convergence of a replicated counter, with the operations of counters.py."""
