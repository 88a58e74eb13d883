"""Handles *unsure* transactions, whose outcome is unknown but whose reads are known.

Their reads count if and only if they committed. For example, an SQL log has the reads of a transaction whose commit
timed out. Likewise, an observed `w-if-empty` implies that its scan returned no rows.
"""

from collections.abc import Collection, Iterator
from itertools import chain, combinations, islice
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.histories.transactions.columns import IF_EMPTY, SCAN, Transactions
from splitbrain.histories.transactions.step_lists import STEPS
from splitbrain.support.time_limit import in_time

from .kernel import dependencies
from .steps import transactions_of

MAX_CASES: Final = 16
"""How many combinations of outcomes are tried at most."""


def with_seen_commits(history: History, transactions: Transactions) -> tuple[History, Transactions]:
    """Mark each unsure transaction as committed if a read requires its write, and repeat until nothing changes."""
    while True:
        happened = dependencies(transactions).happened
        seen = {transactions.rows[t] for t in transactions.unsure if happened[t]}
        if not seen:
            return history, transactions
        history = _with_outcomes(history, committed=seen)
        transactions = transactions_of(history)


def cases(history: History, transactions: Transactions) -> Iterator[History]:
    """Yield histories with definite outcomes for the unsure transactions that could explain a read.

    Yield nothing if there are none, because an unsure transaction that no read needs may simply have failed.
    """
    # `open` has the reads with several possible writers. If steps were `omitted`, any transaction may be needed. `rows`
    # maps transaction numbers to operation indexes.
    explaining = {writer for read in {read for _, _, read in transactions.open} for writer in read.writers}
    unsure = [transactions.rows[t] for t in transactions.unsure if t in explaining or transactions.omitted]
    # The number that committed: try none and all first.
    sizes = (0, len(unsure), *range(1, len(unsure))) if unsure else ()
    for committed in islice(chain.from_iterable(combinations(unsure, size) for size in sizes), MAX_CASES):
        yield _with_outcomes(history, committed={*committed}, failed={*unsure}.difference(committed))


def _with_outcomes(history: History, committed: Collection[int], failed: Collection[int] = ()) -> History:
    """Set the outcomes of the operations with these indexes. The committed ones return after all other events.

    They may therefore overlap later transactions of their processes (see `Transactions.unawaited`).
    """
    last = max(max(operation.call, operation.return_ or 0) for operation in history)
    time = history.span[1]
    operations = []
    for each in in_time(history):
        if each.index in committed:
            last += 1
            steps = each.output or _known_steps(each)
            operations.append(replace(each, outcome="ok", input=steps, output=steps, return_=last, completed=time))
        else:
            operations.append(replace(each, outcome="fail", output=None) if each.index in failed else each)
    return history.with_operations(operations)


def _known_steps(operation: Operation) -> tuple[Any, ...]:
    """Return the steps that a successful `w-if-empty` implies: the preceding scan with no rows, and the write."""
    steps: Any = operation.input
    at = next(at for at, step in enumerate(steps) if STEPS[step[0]] == IF_EMPTY)
    scan = next(step for step in reversed(steps[:at]) if STEPS[step[0]] == SCAN)
    # A scan is (f, low, high, rows) or (f, bounds, rows).
    bounds = scan[1:3] if len(scan) == 4 else scan[1]
    return (SCAN, bounds, ()), steps[at]
