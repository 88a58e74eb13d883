"""Transactions: which level of isolation a history has, and why it has no stronger one.

An operation `txn` has steps as its input, and the same steps with what the reads found as its output:

    ["r", "x", [1, 2]]     read the list x, or a register
    ["append", "x", 3]     append to a list; every element once
    ["w", "y", 4]          write a register; every value once
    ["delete", "y"]        delete a register
    ["scan", [0, 9], rows] read a range of keys, the absent ones too

From Python:

    from splitbrain.checkers.transactions import isolation, judge, transactions_of

    found = judge(transactions_of(history))
    found.headline                                # "snapshot isolation holds; serializable is violated (write skew)"
    found.strongest, found.weakest_violated       # "snapshot-isolation", "serializable"
    found.levels["causal"].validity               # valid, invalid or unknown; see also reason and anomaly
    found.anomalies["G2-item"].reasons            # the edges of the cycle; transactions are numbers
    found.transactions.rows[t]                    # the place of transaction t among the operations of the history
    found.explain()                               # the same in sentences

    isolation("snapshot-isolation")               # a checker, for a workload: .check(history, budget) -> Verdict

`steps` puts a history into the columns of `histories.transactions`, after `expansion` has turned deletes and `scans`
into reads and writes. `dependencies` finds the edges, and `analysis` decides each of the `levels` with a graph. For
`registers`, `polygraph` searches for an order of writes, and `inference` finds a cycle if there is none. `anomalies`
names a violation, `verification` confirms it from the recorded steps, and `sentences` explains it.
`unknown_outcomes` decides when the reads of a transaction without an answer count.
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from splitbrain.histories.transactions.columns import Transactions

    from .anomalies import Anomaly, Reason
    from .checker import Isolation, isolation
    from .levels import EVERY, LEVELS, level_named
    from .steps import are_transactions, transactions_of
    from .verdict import IsolationVerdict, LevelVerdict, judge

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

_MODULES = ("steps", "levels", "verdict", "checker", "anomalies")
"""The modules with these names. A check of other histories loads only the first."""


def __getattr__(name: str) -> object:
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    contents = (vars(import_module(f".{module}", __name__)) for module in _MODULES)
    return next(content[name] for content in contents if name in content)
