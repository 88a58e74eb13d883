"""Transactions on several keys of a sharded store, while its configuration changes."""

import random
from itertools import count

from splitbrain.checkers.checker import Checker
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.transactions import transactions

from ..definition.generators import Mix, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names
from .sharded import ShardedChecker, master_requests

STRICTLY_SERIALIZABLE: Checker = ShardedChecker(transactions(), linearizable(transactions()))
"""The checker for the transactions. Nothing else depends on this choice."""


def calls(test: Test, random: random.Random) -> Calls:
    """Mix multi-gets, multi-puts of unique values, swaps and shard master operations 8:5:5:2."""
    numbers = count(1)
    names = key_names(test)

    def some(fewest: int) -> tuple[str, ...]:
        return tuple(random.sample(names, random.randint(min(fewest, len(names)), len(names))))

    def get() -> Request:
        return Request("multi_get", input=some(1))

    def put() -> Request:
        return Request("multi_put", input=tuple((key, f"{next(numbers)}") for key in some(1)))

    def swap() -> Request:
        return Request("swap", input=tuple(random.sample(names, 2)))

    def get_all() -> Request:
        return Request("multi_get", input=names)

    return Calls(
        faults=Mix(
            random,
            (8, Repeat(get)),
            (5, Repeat(put)),
            (5 if len(names) > 1 else 0, Repeat(swap)),
            (2, master_requests(random)),
        ),
        # Each client reads all keys first, because its put could overwrite a lost value.
        probes=(get_all, put, get),
        final=(get_all(), get_all()),
        write_to=lambda key: Request("multi_put", input=((key, f"{next(numbers)}"),)) if key in names else None,
    )


WORKLOAD = Workload(
    name="transactions",
    summary="multi-get, multi-put and swap, while groups join and leave and shards move",
    calls=calls,
    checkers=(STRICTLY_SERIALIZABLE,),
)
