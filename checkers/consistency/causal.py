"""Checks causal consistency of registers with unique values, across all keys or per key.

The *causal order* is the transitive closure of process order and the order from each write to its reads. A history is
causally consistent if and only if it has none of these patterns (Bouajjani, Enea, Guerraoui & Hamza, "On verifying
causal consistency", POPL 2017, section 5, for the weakest variant, CC):

- a read of a value that was never written;
- a cycle in the causal order;
- a read of the initial value, causally after a write to the same key;
- a read of an overwritten value: another write to the key lies causally between the value's write and the read.

`write` takes a value, and `read` returns one, or None for the initial value. `delete` writes None, so a read of None is
a violation only if neither the initial value nor any delete explains it.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.values import canonical, format_model_value
from ..orders.causal_past import CausalPast
from ..signatures import Signature, Signatures
from ..verdict import Verdict
from .clients import unproven_sessions_reason


@dataclass(frozen=True)
class _Causal:
    name: str
    across_keys: bool

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(("read", "write", "delete"), Signature())

    def check(self, history: History, budget: Budget) -> Verdict:
        anomalies = self._anomalies(history)
        reads = sum(each.f == "read" and each.outcome == "ok" for each in history.operations)
        unknown = "" if reads else "no read succeeded, so there is nothing to check"
        repeated_write = first_repeated_write(history.operations)
        if repeated_write is not None:
            anomalies = []
            value = format_model_value(repeated_write.input)
            unknown = f"{value} was written twice, so reads cannot be matched to writes"
        if not anomalies and not unknown:
            unknown = unproven_sessions_reason(history, lambda joined: not self._anomalies(joined))
        where = "across all keys" if self.across_keys else "(checked per key)"
        return verdict(self.name, anomalies, f"{reads} reads {where} are causally consistent", unknown_reason=unknown)

    def _anomalies(self, history: History) -> list[ValueAnomaly]:
        anomalies: list[ValueAnomaly] = []
        parts = [history.operations] if self.across_keys else list(history.by_key().values())
        for part in parts:
            operations = relevant_operations(part)
            anomalies += unwritten_reads(operations) or causal_anomalies(operations)
        return anomalies


causal: Checker = _Causal("causal", across_keys=True)
"""Checks causal consistency across all keys."""

causal_per_key: Checker = _Causal("causal-per-key", across_keys=False)
"""Checks each key separately: the session guarantees hold, and no overwritten value reappears."""


def first_repeated_write(operations: Sequence[Operation]) -> Operation | None:
    """Return the first write that repeats a value on its key or writes None, if any."""
    seen = set()
    for operation in operations:
        if operation.f == "write":
            written = canonical(operation.key), canonical(operation.input)
            if written in seen or operation.input is None:
                return operation
            seen.add(written)
    return None


def relevant_operations(operations: Sequence[Operation]) -> list[Operation]:
    """Return the successful operations, and the deletes and observed writes whose outcome is unknown."""
    observed = {
        (canonical(each.key), canonical(each.output)) for each in operations if each.f == "read" and _is_ok(each)
    }
    return [
        each
        for each in operations
        if (each.f in ("read", "write", "delete") and _is_ok(each))
        or (each.f == "write" and each.outcome == "info" and (canonical(each.key), canonical(each.input)) in observed)
        or (each.f == "delete" and each.outcome == "info")
    ]


def unwritten_reads(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find reads of values that were never written."""
    written = {(canonical(each.key), canonical(each.input)) for each in operations if each.f == "write"}
    return [
        ValueAnomaly("value nobody wrote", each.output, (each,))
        for each in operations
        if each.f == "read" and each.output is not None and (canonical(each.key), canonical(each.output)) not in written
    ]


def causal_anomalies(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Find a cycle in the causal order or, if there is none, the reads of causally overwritten values."""
    past = CausalPast(operations)
    if past.unordered:  # the operations on or after a cycle
        return [ValueAnomaly("cycle in the causal order", None)]
    anomalies = []
    for newer, read in past.missed():  # the positions of a write or delete, and of a read that missed it
        value = operations[read].output
        name = f"{'initial' if value is None else 'overwritten'} value read causally after it was replaced"
        anomalies.append(ValueAnomaly(name, value, (operations[newer], operations[read])))
    return anomalies


def _is_ok(operation: Operation) -> bool:
    return operation.outcome == "ok"
