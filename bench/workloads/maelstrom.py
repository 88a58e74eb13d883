"""The workloads of Maelstrom that no bundled system has."""

import random
from dataclasses import replace
from functools import partial
from itertools import count, cycle

from splitbrain.checkers.data_types.convergence import converged_counter
from splitbrain.checkers.streams.logs_in_parts import log_in_parts
from splitbrain.systems.maelstrom import settle_time_ns

from ..definition.generators import Generator, Mix, PerKey, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names
from . import gossip, ping
from .consumers import CatchUp, Consumers
from .isolation import APPEND, RW, random_calls
from .register import WORKLOAD as REGISTER
from .register import CompareAndSet

ABSENT = 0
"""The expected value of a compare-and-set before any value was observed. It is written at most once."""


def registers(test: Test, random: random.Random) -> Calls:
    """Mix reads, writes and compare-and-sets 5:3:2. No compare-and-set expects a missing key.

    The first value is 0, which careless programs confuse with a missing value.
    """
    values = count()
    keys = cycle(key_names(test))

    def register() -> Generator:
        return Mix(
            random,
            (5, Repeat(lambda: Request("read"))),
            (3, Repeat(lambda: Request("write", input=next(values)))),
            (2, CompareAndSet(values, ABSENT)),
        )

    return Calls(
        faults=PerKey(random, {key: register() for key in key_names(test)}),
        probes=(
            lambda: Request("read", next(keys)),
            lambda: Request("write", next(keys), next(values)),
            lambda: Request("cas", next(keys), (ABSENT, next(values))),
        ),
        final=tuple(Request("read", key) for key in key_names(test)),
        write_to=lambda key: Request("write", key, next(values)),
    )


def increments(test: Test, random: random.Random) -> Calls:
    """Additions of up to five."""
    return gossip.spread(test, random, lambda: Request("add", input=random.randint(0, 5)), (1, 1))


def changes(test: Test, random: random.Random) -> Calls:
    """Additions of up to five, some of them negative."""
    return gossip.spread(test, random, lambda: Request("add", input=random.randint(-5, 5)), (1, 1))


def echoes(test: Test, random: random.Random) -> Calls:
    """Send unique strings to be echoed."""
    numbers = count(1)

    def echo() -> Request:
        return Request("ping", input=f"Please echo {next(numbers)}")

    return Calls(faults=Repeat(echo), probes=(echo,))


def consumers(test: Test, random: random.Random) -> Calls:
    """Send and consume messages. Finally every client reads all logs."""
    read = Consumers(key_names(test), random)
    settle = settle_time_ns(test.options)
    return Calls(read, probes=(), final=CatchUp(read), settle=settle, write_to=read.send, _last_probes=read.probes())


ECHO = replace(
    ping.WORKLOAD, name="echo", summary="Maelstrom's echo: each response must equal its request", calls=echoes
)
LIN_KV = replace(REGISTER, name="lin_kv", summary="Maelstrom's lin-kv: registers", calls=registers)
G_SET = replace(gossip.BROADCAST, name="g_set", summary="Maelstrom's g-set: a grow-only set")
G_COUNTER = Workload("g_counter", "Maelstrom's g-counter: a grow-only counter", increments, (converged_counter,))
PN_COUNTER = Workload("pn_counter", "Maelstrom's pn-counter: increments and decrements", changes, (converged_counter,))
KAFKA = Workload("maelstrom_kafka", "Maelstrom's kafka: logs with offsets", consumers, (log_in_parts,), expires=True)
# Maelstrom sends a whole transaction in one message, so it cannot pause.
LISTS = replace(
    APPEND,
    name="txn_list_append",
    summary="Maelstrom's txn-list-append: transactions on lists",
    calls=partial(random_calls, "append", is_interactive=False),
)
REGISTERS = replace(
    RW,
    name="txn_rw_register",
    summary="Maelstrom's txn-rw-register: transactions on registers",
    calls=partial(random_calls, "w", is_interactive=False),
)
