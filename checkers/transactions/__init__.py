"""Determines which isolation levels a history of transactions satisfies, and explains the violations.

The input of a `txn` operation is a list of steps. Its output is the same list with the read results filled in:

    ["r", "x", [1, 2]]     read the list x, or a register
    ["append", "x", 3]     append a unique element to a list
    ["w", "y", 4]          write a unique value to a register
    ["delete", "y"]        delete a register
    ["scan", [0, 9], rows] read a range of keys, including the absent ones

From Python:

    from splitbrain.checkers.transactions import isolation, judge, transactions_of

    found = judge(transactions_of(history))
    found.headline                                # "snapshot isolation holds; serializable is violated (write skew)"
    found.strongest, found.weakest_violated       # "snapshot-isolation", "serializable"
    found.levels["causal"].validity               # valid, invalid or unknown; see also reason and anomaly
    found.anomalies["G2-item"].reasons            # the edges of the cycle; transactions are numbers
    found.transactions.rows[t]                    # the index of transaction t among the history's operations
    found.explain()                               # the anomalies as text

    isolation("snapshot-isolation")               # a checker, for a workload: .check(history, budget) -> Verdict

`steps` converts a history to the columns of `histories.transactions`, after `expansion` has turned deletes and `scans`
into reads and writes. The native `kernel` finds the edges, and `analysis` decides the `levels` with graphs. For
`registers`, `polygraph` searches for a write order, and `inference` finds a cycle if there is none. `anomalies` names a
violation, `verification` confirms it from the recorded steps, and `messages` explains it. `unknown_outcomes` decides
when the reads of an indeterminate transaction count.

Terms in this package:

- An *open read* (`AmbiguousRead`) is a read that several writes could explain. These writes are its *rivals*.
- A transaction *misses* a write if it reads an older version. This is an `rw` edge, or anti-dependency.
- A *problem* is an anomaly in a single step, such as an aborted read.
- A *tangle* is a set of transactions that violates a level under every write order.
- `t` is a transaction number, `k` a key number, and `transactions` the `Transactions` columns. `spent()` returns
  whether the time limit has been reached. Long loops then raise OutOfTimeError (support/time_limit.py).
- A key's *versions* count from 1, and 0 is its initial state. `Transactions.place` has the version of each step.
"""

from splitbrain.histories.transactions.step_lists import are_transactions
lazy from splitbrain.histories.transactions.columns import Transactions

from .levels import EVERY, LEVELS, level_named
lazy from .anomalies import Anomaly, Reason
lazy from .checker import Isolation, isolation
lazy from .steps import transactions_of
lazy from .verdict import IsolationVerdict, LevelVerdict, judge

__all__ = [
    "EVERY",
    "LEVELS",
    "Anomaly",
    "Isolation",
    "IsolationVerdict",
    "LevelVerdict",
    "Reason",
    "Transactions",
    "are_transactions",
    "isolation",
    "judge",
    "level_named",
    "transactions_of",
]
