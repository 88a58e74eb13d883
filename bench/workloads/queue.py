"""Clients enqueue unique elements and dequeue them. At the end they drain the queue."""

import random
from itertools import count

from splitbrain.checkers.data_types.queues import total_queue
from splitbrain.support.units import SECOND

from ..definition.generators import Mix, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload

SETTLE_NS = 10 * SECOND
"""The time allowed for redelivery of elements that unresponsive clients took."""


def calls(test: Test, random: random.Random) -> Calls:
    """Mix enqueues and dequeues equally. An element may be delivered twice if its first delivery is unacknowledged."""
    elements = count(1)

    def enqueue() -> Request:
        return Request("enqueue", input=next(elements))

    def dequeue() -> Request:
        return Request("dequeue")

    return Calls(
        faults=Mix(random, (1, Repeat(enqueue)), (1, Repeat(dequeue))),
        probes=(enqueue, dequeue),
        # A `drain` dequeues all remaining elements.
        final=tuple(Request("drain", thread=thread) for thread in range(test.clients)),
        settle=SETTLE_NS,
    )


WORKLOAD = Workload(
    name="queue",
    expires=True,  # Elements may expire, so the search must not skip time.
    summary="enqueue and dequeue, and a drain at the end",
    calls=calls,
    checkers=(total_queue(at_most_once=False),),
)
