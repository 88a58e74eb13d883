"""Read committed, for stores whose servers must also agree in the end.

The package `transactions` judges the isolation level. This module adds the final reads: all servers must return the
same value, and every other write of the key comes before the write of that value.

A `txn` has steps as input, and if it was ok as output: (`read`, key, value), (`write`, key, value), (`abort`, …).
The last reads of the run name a server instead of a value in their input.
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
from ..models.transaction_responses import invented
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
Finals: TypeAlias = Mapping[tuple[Value, Value], tuple[Operation, Value]]
"""By server and key: the read that the server answered last, and what it found."""

LEVEL = "read-committed"
REQUEST = Shape(
    'a list of steps such as ["read", key, nil]', tuple[tuple[Literal["read", "write", "abort"], Any, Any], ...]
)
ANSWER = Shape('a list of steps such as ["read", key, value]', tuple[tuple[Literal["read", "write"], Any, Any], ...])


@dataclass(frozen=True)
class _ReadCommitted:
    name: str = LEVEL

    def signatures(self, history: History) -> Signatures:
        return {"txn": Signature(REQUEST, ANSWER, mismatch=invented)}

    def check(self, history: History, budget: Budget) -> Verdict:
        transactions = [each for each in history.operations if each.f == "txn"]
        plain = history.with_operations(map(_without_abort, transactions))
        given = transactions_of(plain)
        found = judge(given, (LEVEL,))
        if found.levels[LEVEL].validity is Validity.INVALID:
            return isolation(LEVEL).check(plain, budget)
        finals, unanswered = last_reads(transactions)
        finals = settled(transactions, finals)
        wrong = disagreements(finals) or cycles(transactions, given, finals)
        fine = f"{sum(each.outcome == 'ok' for each in transactions)} transactions read only committed values"
        unknown = found.levels[LEVEL].reason
        if not finals:
            unknown = "the history has no final reads after the last write"
        if unanswered:
            unknown = f"{', '.join(unanswered)} did not respond to the final reads"
        return verdict(self.name, wrong, fine, unknown=unknown)


read_committed: Checker = _ReadCommitted()
"""The checker of read committed, and of agreement once the faults are over."""


def _without_abort(operation: Operation) -> Operation:
    """The transaction with the steps that read and write alone."""
    kept = tuple(each for each in steps(operation.input) if each[0] != "abort")
    return replace(operation, input=cast("Value", kept))


def last_reads(transactions: Iterable[Operation]) -> tuple[Finals, list[str]]:
    """What each server answered last for each key; and the servers that did not answer."""
    finals: dict[tuple[Value, Value], tuple[Operation, Value]] = {}
    unanswered = set()
    for operation in transactions:
        asked = [(key, server) for f, key, server in steps(operation.input) if f == "read" and server is not None]
        if operation.outcome != "ok":
            unanswered |= {format_model_value(server) for _, server in asked}
            continue
        if asked:
            found = {canonical(key): value for f, key, value in steps(operation.output) if f == "read"}
            for key, server in asked:
                if canonical(key) in found:
                    finals[server, key] = operation, found[canonical(key)]
                else:
                    unanswered.add(format_model_value(server))
    return finals, sorted(unanswered)


def settled(transactions: Iterable[Operation], finals: Finals) -> Finals:
    """The last reads of those keys that nobody was still writing: what was found there came after all other writes."""
    written_late = {
        canonical(written)
        for each in transactions
        if each.outcome == "ok"
        for f, written, _ in steps(each.input)
        if f == "write"
        for (_, key), (read, _) in finals.items()
        if canonical(key) == canonical(written) and not each.precedes(read)
    }
    return {place: found for place, found in finals.items() if canonical(place[1]) not in written_late}


def disagreements(finals: Finals) -> list[ValueAnomaly]:
    """Keys of which two servers have different values at last."""
    first: dict[object, tuple[Value, Operation, Value]] = {}
    wrong = []
    for (server, key), (operation, value) in finals.items():
        other, read, found = first.setdefault(canonical(key), (server, operation, value))
        if canonical(found) != canonical(value):
            wrong.append(
                ValueAnomaly(
                    f"{format_model_value(other)} and {format_model_value(server)} differ", key, (read, operation)
                )
            )
    return wrong


def cycles(transactions: Sequence[Operation], given: Transactions, finals: Finals) -> list[ValueAnomaly]:
    """Transactions that come before each other, given which values were the last."""
    judged = IsolationAnalysis(given)
    last = {canonical(key): canonical(value) for (_, key), (_, value) in finals.items() if value is not None}
    edges = Edges.of(list(_replaced(given, last, judged.found.happened)))
    graph = judged.graph(LEVEL)
    for name, before in (("G0 (dirty write)", (edges,)), ("G1c (circular information flow)", (*graph.before, edges))):
        cycle = short_cycle(replace(graph, before=before))
        if cycle:
            return [ValueAnomaly(name, None, tuple(transactions[t] for t in cycle))]
    return []


def _replaced(given: Transactions, last: Mapping[object, object], happened: Sequence[int]) -> Iterator[tuple[int, int]]:
    """Who wrote a key before the one whose value is the last, with that one."""
    for k, (first, end) in enumerate(zip(given.versions, given.versions[1:], strict=False)):
        values = [canonical(value) for value in given.elements_of(k)]
        wanted = last.get(canonical(given.key_named(k)))
        if wanted in values:
            final = given.writers[first + values.index(wanted)]
            own = {writer for writer in given.writers[first:end] if writer >= 0 and happened[writer]}
            yield from ((writer, final) for writer in sorted(own - {final}))


def steps(value: Value) -> tuple[Step, ...]:
    """The steps of a transaction."""
    return cast("tuple[Step, ...]", value) if isinstance(value, tuple) else ()
