"""Clients add unique elements to a single set. At the end, every client reads it."""

import random
from itertools import count

from splitbrain.checkers.data_types.sets import set_full
from splitbrain.support.units import SECOND

from ..definition.generators import Mix, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload

SETTLE_NS = 2 * SECOND


def calls(test: Test, random: random.Random) -> Calls:
    """Mix additions and reads 1000:1. Finally each client reads the set from its server."""
    elements = count(1)
    return Calls(
        faults=Mix(
            random,
            (1000, Repeat(lambda: Request("add", input=next(elements)))),
            (1, Repeat(lambda: Request("read"))),
        ),
        probes=(lambda: Request("add", input=next(elements)), lambda: Request("read")),
        final=tuple(Request("read", thread=thread) for thread in range(test.clients)),
        settle=SETTLE_NS,
    )


WORKLOAD = Workload(
    name="set",
    summary="set additions, and a final read at every server",
    calls=calls,
    checkers=(set_full(linearizable=True),),
)
