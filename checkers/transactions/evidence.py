"""Converts anomalies to the counterexamples in reports: operations, an explanation and a cycle."""

from collections.abc import Hashable, Set
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.histories.transactions.columns import SCAN, Transactions
from splitbrain.histories.transactions.step_lists import STEPS, are_steps

from ..models.values import canonical
from ..verdict import Dependency, Evidence
from .anomalies import RW, Anomaly, flattened
from .levels import weaker
from .messages import Explanation, edge_label
from .steps import operations_at
from .verdict import IsolationVerdict

MAX_UNFILTERED_STEPS: Final = 4
"""If a transaction has more steps than this, reports show only its scans and its steps on relevant keys."""


def evidence_of(result: IsolationVerdict, level: str, history: History) -> tuple[Evidence, ...]:
    """Return a counterexample for each anomaly that the level forbids."""
    forbidden = {level, *weaker(level)}
    anomalies = {
        each.anomaly.name: each.anomaly for name, each in result.levels.items() if each.anomaly and name in forbidden
    }
    for each in result.further:
        anomalies.setdefault(each.name, each)
    return tuple(_evidence(result.transactions, anomaly, history) for anomaly in anomalies.values())


def _evidence(transactions: Transactions, anomaly: Anomaly, history: History) -> Evidence:
    explanation = Explanation(transactions, anomaly)
    # `rows` maps transaction numbers to operation indexes. `explanation.names` has the transactions to show.
    rows = transactions.rows
    reasons = explanation.edges
    # The culprit is the first transaction that missed a write (an `rw` edge), or else the first one shown.
    stale_reader = next((reason.before for reason in reasons if reason.kind == RW), next(iter(explanation.names)))
    keys = {canonical(reason.key): reason.key for reason in reasons if reason.key is not None}
    cycle = [Dependency(rows[reason.before], rows[reason.after], edge_label(reason), reason.kind) for reason in reasons]
    # A long cycle is shown as its first edges and its last one. A placeholder joins them.
    if explanation.omitted_count:
        cycle.insert(-1, Dependency(cycle[-2].after, cycle[-1].before, f"{explanation.omitted_count:,} more steps"))
    operations = operations_at(history, (rows[t] for t in explanation.names))
    relevant_keys = {canonical(anomaly.key), *(canonical(each.key) for each in flattened(reasons))}
    long_transactions = (
        each for each in operations if isinstance(each.input, tuple) and len(each.input) > MAX_UNFILTERED_STEPS
    )
    only_key = next(iter(keys.values())) if len(keys) == 1 else None
    return Evidence(
        key=anomaly.key if anomaly.problem is not None else only_key,
        operations=operations,
        # These shortened transactions stand in for the operations with the same index.
        relaxed=tuple(part for each in long_transactions if (part := _on_keys(each, relevant_keys)) != each),
        anomaly=anomaly.title,
        culprit=rows[anomaly.reader if anomaly.problem is not None else stale_reader],
        sentences=(explanation.summary, *explanation.steps()),
        cycle=tuple(cycle),
    )


def _on_keys(operation: Operation, keys: Set[Hashable]) -> Operation:
    """The transaction with only its scans and its steps on these keys, or whole if it has none."""

    def filtered(steps: Any) -> Any:
        if not are_steps(steps):
            return steps
        return tuple(step for step in steps if canonical(step[1]) in keys or STEPS[step[0]] == SCAN) or steps

    return replace(operation, input=filtered(operation.input), output=filtered(operation.output))
