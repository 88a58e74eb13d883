"""Checks read committed for replicated stores whose servers must also converge.

The rest of this package checks the isolation level. This module adds the *final reads*: all servers must return the
same value, and every other write to the key must precede the write of that value.

The steps of a `txn` are (`read`, key, value), (`write`, key, value) and (`abort`, …). A successful one also returns its
steps. In its input, a final read names a server instead of a value.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal, TypeAlias, cast

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.transactions.columns import Transactions

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.transaction_responses import unrequested_step
from ..models.values import canonical, format_model_value
from ..signatures import Shape, Signature, Signatures
from ..verdict import Validity, Verdict
from .analysis import IsolationAnalysis
from .checker import isolation
from .dependencies import Edges
from .kernel import short_cycle
from .steps import transactions_of
from .verdict import judge

Step: TypeAlias = tuple[str, Value, Value]
FinalReads: TypeAlias = Mapping[tuple[Value, Value], tuple[Operation, Value]]
"""Maps (server, key) to the last successful final read and its value."""

LEVEL = "read-committed"
REQUEST = Shape(
    'a list of steps such as ["read", key, nil]', tuple[tuple[Literal["read", "write", "abort"], Any, Any], ...]
)
RESPONSE = Shape('a list of steps such as ["read", key, value]', tuple[tuple[Literal["read", "write"], Any, Any], ...])


@dataclass(frozen=True)
class _ReadCommitted:
    name: str = LEVEL

    def signatures(self, history: History) -> Signatures:
        return {"txn": Signature(REQUEST, RESPONSE, mismatch=unrequested_step)}

    def check(self, history: History, budget: Budget) -> Verdict:
        transactions = [operation for operation in history.operations if operation.f == "txn"]
        plain = history.with_operations(map(_without_abort, transactions))
        columns = transactions_of(plain)
        result = judge(columns, (LEVEL,))
        if result.levels[LEVEL].validity is Validity.INVALID:
            # Check again with the full checker, which also builds the counterexample.
            return isolation(LEVEL).check(plain, budget)
        finals, silent_servers = last_reads(transactions)
        finals = without_late_writes(transactions, finals)
        anomalies = disagreements(finals) or cycles(transactions, columns, finals)
        summary = f"{sum(each.outcome == 'ok' for each in transactions)} transactions read only committed values"
        unknown = result.levels[LEVEL].reason
        if not finals:
            unknown = "the history has no final reads after the last write"
        if silent_servers:
            unknown = f"{', '.join(silent_servers)} did not respond to the final reads"
        return verdict(self.name, anomalies, summary, unknown_reason=unknown)


read_committed: Checker = _ReadCommitted()
"""Checks read committed, and convergence once the faults are over."""


def _without_abort(operation: Operation) -> Operation:
    """Remove the `abort` steps from the transaction's input."""
    remaining = tuple(each for each in steps(operation.input) if each[0] != "abort")
    return replace(operation, input=cast("Value", remaining))


def last_reads(transactions: Iterable[Operation]) -> tuple[FinalReads, list[str]]:
    """Return the final reads, and the servers that failed to respond to one."""
    finals: dict[tuple[Value, Value], tuple[Operation, Value]] = {}
    silent_servers = set()
    for operation in transactions:
        requested = [(key, server) for f, key, server in steps(operation.input) if f == "read" and server is not None]
        if operation.outcome != "ok":
            silent_servers |= {format_model_value(server) for _, server in requested}
            continue
        if requested:
            values = {canonical(key): value for f, key, value in steps(operation.output) if f == "read"}
            for key, server in requested:
                if canonical(key) in values:
                    finals[server, key] = operation, values[canonical(key)]
                else:
                    silent_servers.add(format_model_value(server))
    return finals, sorted(silent_servers)


def without_late_writes(transactions: Iterable[Operation], finals: FinalReads) -> FinalReads:
    """Keep only the keys whose acknowledged writes all preceded their final reads."""
    written_late = {
        canonical(written)
        for operation in transactions
        if operation.outcome == "ok"
        for f, written, _ in steps(operation.input)
        if f == "write"
        for (_, key), (read, _) in finals.items()
        if canonical(key) == canonical(written) and not operation.precedes(read)
    }
    return {
        server_and_key: final
        for server_and_key, final in finals.items()
        if canonical(server_and_key[1]) not in written_late
    }


def disagreements(finals: FinalReads) -> list[ValueAnomaly]:
    """Find keys whose final values differ between servers."""
    first: dict[object, tuple[Value, Operation, Value]] = {}
    anomalies = []
    for (server, key), (operation, value) in finals.items():
        other, read, other_value = first.setdefault(canonical(key), (server, operation, value))
        if canonical(other_value) != canonical(value):
            anomalies.append(
                ValueAnomaly(
                    f"{format_model_value(other)} and {format_model_value(server)} differ", key, (read, operation)
                )
            )
    return anomalies


def cycles(transactions: Sequence[Operation], columns: Transactions, finals: FinalReads) -> list[ValueAnomaly]:
    """Find a dependency cycle, given that the writer of each final value follows the key's other writers."""
    analysis = IsolationAnalysis(columns)
    last = {canonical(key): canonical(value) for (_, key), (_, value) in finals.items() if value is not None}
    edges = Edges.of(list(_final_write_edges(columns, last, analysis.edges.happened)))
    graph = analysis.graph(LEVEL)
    # Try the write-write edges alone first, because a cycle among them is the more specific anomaly.
    for name, before in (("G0 (dirty write)", (edges,)), ("G1c (circular information flow)", (*graph.before, edges))):
        cycle = short_cycle(replace(graph, before=before))
        if cycle:
            return [ValueAnomaly(name, None, tuple(transactions[t] for t in cycle))]
    return []


def _final_write_edges(
    columns: Transactions, last: Mapping[object, object], happened: Sequence[int]
) -> Iterator[tuple[int, int]]:
    """Yield a `ww` edge from each other writer of a key to the writer of its final value."""
    # `writers[first:end]` has the transaction that wrote each value of key k. It is negative if that is unknown.
    for k, (first, end) in enumerate(zip(columns.versions, columns.versions[1:], strict=False)):
        values = [canonical(value) for value in columns.elements_of(k)]
        final_value = last.get(canonical(columns.key_named(k)))
        if final_value in values:
            final = columns.writers[first + values.index(final_value)]
            if final < 0:
                continue
            own = {writer for writer in columns.writers[first:end] if writer >= 0 and happened[writer]}
            yield from ((writer, final) for writer in sorted(own - {final}))


def steps(value: Value) -> tuple[Step, ...]:
    return cast("tuple[Step, ...]", value) if isinstance(value, tuple) else ()
