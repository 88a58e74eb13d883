"""Register and transaction workloads for eventually or weakly consistent stores.

A final read names the server that must respond, in place of an input.
"""

import random
from functools import partial
from itertools import count

from splitbrain.checkers.consistency.causal import causal, causal_per_key
from splitbrain.checkers.data_types.convergence import converged_causal_register, converged_register
from splitbrain.checkers.transactions.read_committed import read_committed
from splitbrain.histories.operation import Value
from splitbrain.support.units import SECOND

from ..definition.generators import Mix, PerKey, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names

SETTLE_NS = 4 * SECOND
"""The time allowed for convergence after fault injection ends."""


def calls(test: Test, random: random.Random, *, deletes: bool = False) -> Calls:
    """Mix reads and unique writes equally. Finally read every key at every server."""
    values = count(1)

    # A delete may win any conflict, so only a key without deletes can show that all data was lost.
    never_deleted = key_names(test)[1::2]

    def register(key: str) -> Mix:
        return Mix(
            random,
            (5, Repeat(lambda: Request("write", input=next(values)))),
            (5, Repeat(lambda: Request("read"))),
            (2 if deletes and key not in never_deleted else 0, Repeat(lambda: Request("delete"))),
        )

    servers = [f"s{number}" for number in range(1, test.servers + 1)]
    return Calls(
        faults=PerKey(random, {key: register(key) for key in key_names(test)}),
        # Probes use a separate key, so that they cannot hide earlier violations.
        probes=(lambda: Request("write", "probe", next(values)), lambda: Request("read", "probe")),
        final=tuple(Request("read", key, server) for key in key_names(test) for server in servers),
        write_to=lambda key: Request("write", key, next(values)),
        settle=SETTLE_NS,
    )


ABORT_SHARE = 0.15
"""The fraction of transactions that abort."""


def transactions(test: Test, random: random.Random) -> Calls:
    """Generate transactions of two to five reads and unique writes. Finally read all keys at every server."""
    values = count(1)
    keys = key_names(test)
    final_keys = (*keys, "probe")

    def step() -> tuple[Value, ...]:
        key = random.choice(keys)
        return ("write", key, next(values)) if random.random() < 0.5 else ("read", key, None)

    def transaction() -> Request:
        steps = [step() for _ in range(random.randint(2, 5))]
        return Request("txn", input=(*steps, ("abort", None, None)) if random.random() < ABORT_SHARE else tuple(steps))

    return Calls(
        faults=Repeat(transaction),
        probes=(lambda: Request("txn", input=(("read", "probe", None), ("write", "probe", next(values)))),),
        final=tuple(
            Request("txn", input=tuple(("read", key, f"s{number}") for key in final_keys))
            for number in range(1, test.servers + 1)
        ),
        write_to=lambda key: Request("txn", input=(("write", key, next(values)),)),
        settle=SETTLE_NS,
    )


EVENTUAL = Workload(
    "eventual",
    "register writes and deletes; all replicas must converge",
    partial(calls, deletes=True),
    (converged_register, causal_per_key),
)
CAUSAL = Workload(
    "causal",
    "register reads and writes at any server; must be causally consistent",
    calls,
    (causal, converged_causal_register),
)
READ_COMMITTED = Workload(
    "read_committed", "transactions that must not read uncommitted writes", transactions, (read_committed,)
)
