"""Checks that every server has every acknowledged update once the faults are over.

final_reads.py has the shared rules. Other reads only have to return values that were written, or a sum within the
range of the additions that had begun.
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Value

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.values import all_canonical, canonical, format_model_value
from ..signatures import Signature, Signatures
from ..ties import allows_for_ties
from ..verdict import Verdict
from . import counters, sets
from .final_reads import ReplicatedObject, convergence_doubts, split_by_key
from .replicated_registers import ReplicatedRegister, diverged_or_lost, rollbacks, unwritten_values


@dataclass(frozen=True)
class _ConvergedRegister:
    across_keys: bool  # whether causal order spans keys
    name: str = "converged-register"

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(("read", "write", "delete"), Signature())

    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        functions = self.signatures(history)
        operations = (each for each in history if each.f in functions)
        registers = [ReplicatedRegister(each) for each in split_by_key(operations)]
        anomalies = unwritten_values(registers) or diverged_or_lost(registers)
        if not anomalies:
            groups = [registers] if self.across_keys else [[register] for register in registers]
            anomalies = [anomaly for group in groups for anomaly in rollbacks(group)]
        return _verdict(self.name, history, registers, anomalies, canonical)


@dataclass(frozen=True)
class _ConvergedCollection:
    name: str
    operations: Signatures
    find_anomalies: Callable[[ReplicatedObject], list[ValueAnomaly]]
    state_of: Callable[[Value], Hashable]  # makes the results of reads comparable

    def signatures(self, history: History) -> Signatures:
        return self.operations

    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        if self.operations is counters.SIGNATURES:
            return counters.check_counters(self._check_objects, history)
        return self._check_objects(history)

    def _check_objects(self, history: History) -> Verdict:
        operations = [each for each in history if each.f in self.operations]
        # If no read has a key, the reads cover all updates, whatever their keys.
        has_keys = any(each.f == "read" and each.key is not None for each in operations)
        groups = split_by_key(operations) if has_keys else [operations]
        objects = [ReplicatedObject(group) for group in groups]
        anomalies = [anomaly for each in objects for anomaly in self.find_anomalies(each)]
        return _verdict(self.name, history, objects, anomalies, self.state_of)


def _verdict(
    name: str,
    history: History,
    objects: Sequence[ReplicatedObject],
    anomalies: Sequence[ValueAnomaly],
    state_of: Callable[[Value], Hashable],
) -> Verdict:
    doubts = convergence_doubts(history, objects, state_of)
    count = sum(len(each.final_reads) for each in objects)
    summary = "the final read includes every update" if count == 1 else f"all {count} final reads agree"
    return verdict(name, anomalies, "no final read misses an earlier update" if doubts else summary, doubts=doubts)


def _elements(output: Value) -> frozenset[Hashable]:
    return frozenset(all_canonical(output) if isinstance(output, tuple) else ())


def _set_anomalies(replicated: ReplicatedObject) -> list[ValueAnomaly]:
    """Find impossible elements, and confirmed elements that a final read lacks."""
    confirmations = [(add, add) for add in replicated.updates if add.outcome == "ok"]
    unconfirmed = {canonical(add.input): add for add in replicated.updates if add.outcome == "info"}
    for read in sorted(replicated.reads, key=lambda read: read.return_ or 0):
        if not unconfirmed:
            break
        returned = _elements(read.output)
        confirmed = [element for element in unconfirmed if element in returned]
        confirmations += [(unconfirmed.pop(element), read) for element in confirmed]

    anomalies = list(sets.impossible_elements(replicated.operations))
    for read in replicated.final_reads:
        returned = _elements(read.output)
        anomalies += [
            ValueAnomaly(f"missing at {format_model_value(read.input)}", add.input, (confirmation, read))
            for add, confirmation in confirmations
            if confirmation.precedes(read) and canonical(add.input) not in returned
        ]
    return anomalies


def _counter_anomalies(replicated: ReplicatedObject) -> list[ValueAnomaly]:
    """Check the final reads' bounds, their exact sums, and then all reads' bounds. Stop at the first that fails."""
    operations, finals = replicated.operations, replicated.final_reads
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
        for read, bounds in counters.reads_with_bounds(operations, lagging=True)
        if (missed := bounds.describe_miss(read.output))
    ]


converged_register: Checker = _ConvergedRegister(across_keys=False)
"""Checks that all servers end with the same value of each register, and that no write to it causally follows that."""

converged_causal_register: Checker = _ConvergedRegister(across_keys=True)
"""The same for a store that is causally consistent across keys."""

converged_set: Checker = _ConvergedCollection("converged-set", sets.SIGNATURES, _set_anomalies, _elements)
"""Checks the convergence of a replicated grow-only set, with the operations of sets.py."""

converged_counter: Checker = _ConvergedCollection(
    "converged-counter", counters.SIGNATURES, _counter_anomalies, canonical
)
"""Checks the convergence of a replicated counter, with the operations of counters.py."""
