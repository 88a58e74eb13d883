"""Checks read committed for replicated stores whose servers must also converge.

The rest of this package checks the isolation level. This module treats each key as a replicated register, whose final
reads must converge. Every other write to the key must precede the write of the final value. Read committed has no
session guarantees, so that value may stem from a client's earlier transaction.

The steps of a `txn` are (`read`, key, value), (`write`, key, value) and (`abort`, …). A successful one also returns its
steps. In its input, a final read names a server instead of a value.
"""

from collections import defaultdict, deque
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Literal, cast

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.transactions.columns import Transactions

from ..checker import Budget, Checker
from ..data_types.final_reads import convergence_doubts, split_by_key
from ..data_types.replicated_registers import ReplicatedRegister, diverged_or_lost
from ..findings import Doubt, ValueAnomaly, verdict
from ..models.values import canonical
from ..signatures import Shape, Signature, Signatures
from ..ties import allows_for_ties
from ..verdict import Validity, Verdict
from .analysis import IsolationAnalysis
from .checker import isolation
from .dependencies import Edges
from .kernel import short_cycle
from .steps import transactions_of
from .verdict import judge

type Step = tuple[str, Value, Value]

LEVEL = "read-committed"
REQUEST = Shape(
    'a list of steps such as ["read", key, nil]', tuple[tuple[Literal["read", "write", "abort"], Any, Any], ...]
)
RESPONSE = Shape('a list of steps such as ["read", key, value]', tuple[tuple[Literal["read", "write"], Any, Any], ...])


@dataclass(frozen=True)
class _ReadCommitted:
    name: str = LEVEL

    def signatures(self, history: History) -> Signatures:
        return {"txn": Signature(REQUEST, RESPONSE)}

    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        transactions = [operation for operation in history.operations if operation.f == "txn"]
        plain = history.with_operations(map(_without_abort, transactions))
        columns = transactions_of(plain)
        result = judge(columns, (LEVEL,))
        if result.levels[LEVEL].validity is Validity.INVALID:
            # Check again with the full checker, which also builds the counterexample.
            return isolation(LEVEL).check(plain, budget)
        accesses = (access for transaction in transactions for access in _register_operations(transaction))
        registers = [ReplicatedRegister(each) for each in split_by_key(accesses)]
        anomalies = diverged_or_lost(registers) or _cycles(transactions, columns, registers)
        summary = f"{sum(each.outcome == 'ok' for each in transactions)} transactions read only committed values"
        doubts = convergence_doubts(history, registers)
        if unknown_reason := result.levels[LEVEL].reason:
            doubts.append(Doubt(unknown_reason))
        return verdict(self.name, anomalies, summary, doubts=doubts)


read_committed: Checker = _ReadCommitted()
"""Checks read committed, and convergence once the faults are over."""


def _without_abort(operation: Operation) -> Operation:
    """Remove the `abort` steps from the transaction's input."""
    remaining = tuple(each for each in steps(operation.input) if each[0] != "abort")
    return replace(operation, input=cast("Value", remaining))


def _register_operations(transaction: Operation) -> Iterator[Operation]:
    """Yield the transaction's reads of other transactions' values, and its last write to each key."""
    results: dict[Hashable, deque[Value]] = defaultdict(deque)
    for f, key, value in steps(transaction.output):
        if f == "read":
            results[canonical(key)].append(value)

    writes: dict[Hashable, Operation] = {}
    for f, key, argument in steps(transaction.input):
        step = replace(transaction, f=f, key=key, input=argument, output=None)
        if f == "write":
            writes[canonical(key)] = step
        elif f == "read" and canonical(key) not in writes:
            values = results[canonical(key)]
            yield replace(step, output=values.popleft()) if values else replace(step, outcome="fail")
    yield from writes.values()


def _cycles(
    transactions: Sequence[Operation], columns: Transactions, registers: Sequence[ReplicatedRegister]
) -> list[ValueAnomaly]:
    """Find a dependency cycle, given that the writer of each final value follows the key's other writers."""
    position = {transaction.index: number for number, transaction in enumerate(transactions)}
    pairs = {(position[earlier.index], position[last.index]) for earlier, last in _overwrites(registers)}
    edges = Edges.of(sorted(pairs))
    graph = IsolationAnalysis(columns).graph(LEVEL)
    # Try the write-write edges alone first, because a cycle among them is the more specific anomaly.
    for name, before in (("G0 (dirty write)", (edges,)), ("G1c (circular information flow)", (*graph.before, edges))):
        cycle = short_cycle(replace(graph, before=before))
        if cycle:
            return [ValueAnomaly(name, None, tuple(transactions[t] for t in cycle))]
    return []


def _overwrites(registers: Sequence[ReplicatedRegister]) -> Iterator[tuple[Operation, Operation]]:
    """Yield each write that was confirmed before a final read of its key, with the write that this read returned."""
    confirmations = defaultdict(list)  # A read of any of its keys confirms the whole transaction.
    for register in registers:
        for index, confirmation in register.confirmations.items():
            confirmations[index].append(confirmation)

    for register in registers:
        for read in register.final_reads:
            last = register.only_source(read)
            if last is None:
                continue
            for write in register.updates:
                if write is not last and any(each.precedes(read) for each in confirmations[write.index]):
                    yield write, last


def steps(value: Value) -> tuple[Step, ...]:
    return cast("tuple[Step, ...]", value) if isinstance(value, tuple) else ()
