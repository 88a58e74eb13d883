"""The workloads of Maelstrom that no bundled system has."""

import random
from dataclasses import replace
from functools import partial
from itertools import count, cycle

from ...checkers.convergence import converged_counter
from ...checkers.logs_in_parts import log_in_parts
from ...checkers.transactions import EVERY, isolation
from ...histories.operation import Value
from ...systems.maelstrom import settle
from ..generators import Generator, Mix, PerKey, Repeat, Request
from ..test import Test
from . import gossip, ping
from .consumers import CaughtUp, Consumers
from .register import WORKLOAD as REGISTER
from .register import CompareAndSet
from .workload import Calls, Workload, key_names

ABSENT = 0
"""What compare-and-sets expect of a register that was not seen with a value. It is written once at most."""
STEPS = 4
"""How many steps a transaction has at most."""
WRITES = 16
"""To one key. After so many for each, transactions go on with other keys, so that lists stay short."""


def registers(test: Test, random: random.Random) -> Calls:
    """Five reads to three writes to two compare-and-sets, none of which expects that there is nothing.

    The first value is 0, which careless programs take for nothing.
    """
    values, keys = count(), cycle(key_names(test))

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
    )


def increments(test: Test, random: random.Random) -> Calls:
    """Additions of up to five."""
    return gossip.spread(test, random, lambda: Request("add", input=random.randint(0, 5)), (1, 1))


def changes(test: Test, random: random.Random) -> Calls:
    """Additions of up to five, some of them negative."""
    return gossip.spread(test, random, lambda: Request("add", input=random.randint(-5, 5)), (1, 1))


def echoes(test: Test, random: random.Random) -> Calls:
    """Texts, each another one."""
    numbers = count(1)

    def echo() -> Request:
        return Request("ping", input=f"Please echo {next(numbers)}")

    return Calls(faults=Repeat(echo), probes=(echo,))


class Transactions:
    """Reads of several keys and writes to them, as many of the one as of the other, each value once to its key.

    `write` is what a step that writes is called. Transactions have the first of the keys that they use in common as
    their key: no others use these, so that they can be judged by themselves.
    """

    def __init__(self, write: str, keys: int, random: random.Random) -> None:
        self._write = write
        self._keys = keys
        self._random = random
        self._written = 0

    def __call__(self) -> Request:
        first = self._written // (WRITES * self._keys) * self._keys
        return Request("txn", first, tuple(self._step(first) for _ in range(self._random.randint(1, STEPS))))

    def _step(self, first: int) -> Value:
        key = first + self._random.randrange(self._keys)
        if self._random.random() < 0.5:
            return ("r", key, None)
        self._written += 1
        return (self._write, key, self._written)


def transactions(write: str, test: Test, random: random.Random) -> Calls:
    """Transactions, and nothing else."""
    transaction = Transactions(write, test.keys, random)
    return Calls(faults=Repeat(transaction), probes=(transaction,))


def consumers(test: Test, random: random.Random) -> Calls:
    """Messages, and consumers who read them; in the end all of them read all logs."""
    read = Consumers(key_names(test), random)
    return Calls(faults=read, probes=(), final=CaughtUp(read), settle=settle(test.options))


ECHO = replace(ping.WORKLOAD, name="echo", summary="Maelstrom's echo: texts that must come back", calls=echoes)
LIN_KV = replace(REGISTER, name="lin_kv", summary="Maelstrom's lin-kv: registers", calls=registers)
G_SET = replace(gossip.BROADCAST, name="g_set", summary="Maelstrom's g-set: a set that grows at every server")
G_COUNTER = Workload("g_counter", "Maelstrom's g-counter: a counter that grows", increments, (converged_counter,))
PN_COUNTER = Workload("pn_counter", "Maelstrom's pn-counter: a counter up and down", changes, (converged_counter,))
KAFKA = Workload("maelstrom_kafka", "Maelstrom's kafka: logs with offsets", consumers, (log_in_parts,))
LISTS = Workload(
    "txn_list_append",
    "Maelstrom's txn-list-append: transactions on lists",
    partial(transactions, "append"),
    (isolation(),),
    weaker={level: (isolation(level),) for level in EVERY},
)
REGISTERS = replace(
    LISTS,
    name="txn_rw_register",
    summary="Maelstrom's txn-rw-register: transactions on registers",
    calls=partial(transactions, "w"),
)
