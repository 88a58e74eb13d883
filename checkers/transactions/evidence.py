"""Converts isolation anomalies to the counterexamples (`Evidence`) that reports display.

For example, in a write skew, T1 reads x and writes y while T2 reads y and writes x. Its counterexample has both
operations, the cycle T1 → T2 → T1 with labels such as "x: missed 2", and a sentence for each edge.

An anomaly has one of three forms:

- A dependency cycle, as above. Each edge leads from transaction `before` to `after`.
- A single bad read or write, such as a read of an aborted value. Only this form sets `problem`, `reader` and `key`.
- A set of transactions that no order explains. Like the second form, it has no edges.
"""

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
"""If a transaction has more steps (reads, writes, scans), reports hide its reads and writes of irrelevant keys."""


def evidence_of(result: IsolationVerdict, level: str, history: History) -> tuple[Evidence, ...]:
    """Return a counterexample for each type of anomaly that violates the isolation level or a weaker one."""
    required = {level, *weaker(level)}
    anomalies = {
        each.anomaly.name: each.anomaly for name, each in result.levels.items() if each.anomaly and name in required
    }
    # `levels` has only the first anomaly of each level, and `further` the others that were found.
    for each in result.further:
        anomalies.setdefault(each.name, each)
    return tuple(_evidence(result.transactions, anomaly, history) for anomaly in anomalies.values())


def _evidence(transactions: Transactions, anomaly: Anomaly, history: History) -> Evidence:
    explanation = Explanation(transactions, anomaly)
    # Anomalies refer to transactions by number, and reports by operation index.
    index_of = transactions.rows
    edges = explanation.edges

    # Reports highlight one transaction, the culprit. In a cycle it is the first that missed a write (an `rw` edge). The
    # fallback is the first in `explanation.names`, whose keys are the transactions to show.
    stale_reader = next((edge.before for edge in edges if edge.kind == RW), next(iter(explanation.names)))
    cycle_keys = {canonical(edge.key): edge.key for edge in edges if edge.key is not None}
    cycle = [Dependency(index_of[edge.before], index_of[edge.after], edge_label(edge), edge.kind) for edge in edges]
    # A long cycle is shown as its first edges and its last one. A placeholder joins them.
    if explanation.omitted_count:
        cycle.insert(-1, Dependency(cycle[-2].after, cycle[-1].before, f"{explanation.omitted_count:,} more steps"))

    operations = operations_at(history, (index_of[t] for t in explanation.names))
    # `flattened` adds the edges that prove inferred edges. `canonical` keeps 1, 1.0 and true apart.
    relevant_keys = {canonical(anomaly.key), *(canonical(each.key) for each in flattened(edges))}
    long_transactions = (
        each for each in operations if isinstance(each.input, tuple) and len(each.input) > MAX_UNFILTERED_STEPS
    )
    only_key = next(iter(cycle_keys.values())) if len(cycle_keys) == 1 else None
    return Evidence(
        key=anomaly.key if anomaly.problem is not None else only_key,
        operations=operations,
        # Reports show these instead of the operations with the same index.
        relaxed=tuple(shortened for each in long_transactions if (shortened := _on_keys(each, relevant_keys)) != each),
        anomaly=anomaly.title,
        culprit=index_of[anomaly.reader if anomaly.problem is not None else stale_reader],
        sentences=(explanation.summary, *explanation.steps()),
        cycle=tuple(cycle),
    )


def _on_keys(operation: Operation, keys: Set[Hashable]) -> Operation:
    """Keep only the scans and the steps on `keys`, unless nothing would remain. A step is (name, key, value)."""

    def filtered(steps: Any) -> Any:
        if not are_steps(steps):
            return steps
        return tuple(step for step in steps if canonical(step[1]) in keys or STEPS[step[0]] == SCAN) or steps

    return replace(operation, input=filtered(operation.input), output=filtered(operation.output))
