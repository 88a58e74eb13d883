"""Workloads for clocks, in which clients broadcast in causal order or read the time."""

import random
from itertools import count

from splitbrain.checkers.data_types.clocks import clock_bounds, clocks_together
from splitbrain.checkers.data_types.convergence import converged_set
from splitbrain.checkers.streams.causal_order import causal_order
from splitbrain.support.units import SECOND

from ..definition.generators import Mix, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload

SETTLE_NS = 3 * SECOND
"""The time allowed for convergence after fault injection ends."""


def broadcasts(test: Test, random: random.Random) -> Calls:
    """Mix reads and broadcasts equally, to create many causal dependencies. Finally read every process."""
    values = count(1)

    def add() -> Request:
        return Request("add", input=next(values))

    def read() -> Request:
        return Request("read")

    return Calls(
        faults=Mix(random, (1, Repeat(add)), (1, Repeat(read))),
        probes=(add, read),
        # The input of a read names the server that must respond.
        final=tuple(Request("read", input=f"s{number}") for number in range(1, test.servers + 1)),
        settle=SETTLE_NS,
    )


def times(test: Test, random: random.Random) -> Calls:
    """Read the time repeatedly."""

    def time() -> Request:
        return Request("time")

    return Calls(faults=Repeat(time), probes=(time,))


CAUSAL_BROADCAST = Workload(
    "causal_broadcast", "broadcasts that must be delivered in causal order", broadcasts, (causal_order, converged_set)
)
# `expires` keeps the search from skipping time, which would change the responses.
TIME = Workload("time", "clocks that must stay within their stated error", times, (clock_bounds,), expires=True)
TIME_TOGETHER = Workload("time_together", "clocks that must not be far apart", times, (clocks_together,), expires=True)
