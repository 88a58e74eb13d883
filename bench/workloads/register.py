"""Clients read, write and compare-and-set one register per key. Every written value is unique."""

import random
from collections.abc import Iterator
from dataclasses import replace
from itertools import count, cycle

from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import cas_register, register
from splitbrain.histories.operation import Value

from ..definition.generators import Context, Generator, Mix, PerKey, Repeat, Request, Reserve, Step, Update
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names


class CompareAndSet:
    """Generates compare-and-sets that expect the last observed value, so that they succeed unless they lose a race.

    `absent` is the expected value until one is observed.
    """

    def __init__(self, values: Iterator[int], absent: Value = None) -> None:
        self._values = values
        self._absent = absent
        self._seen: Value = None

    def next(self, context: Context) -> Step:
        return Request("cas", input=(self._absent if self._seen is None else self._seen, next(self._values)))

    def update(self, update: Update) -> None:
        op, completion = update.op, update.completion
        if completion is None or completion.outcome != "ok":
            return
        if op.f == "read":
            self._seen = completion.output
        elif op.f == "write":
            self._seen = op.input
        elif completion.output is True and isinstance(op.input, tuple):
            self._seen = op.input[1]  # A compare-and-set succeeded. Its input is (expected, new).


def calls(test: Test, random: random.Random) -> Calls:
    """Mix reads, writes and compare-and-sets 5:3:2."""
    values = count(1)
    keys = cycle(key_names(test))

    def one() -> Generator:
        return Mix(
            random,
            (5, Repeat(lambda: Request("read"))),
            (3, Repeat(lambda: Request("write", input=next(values)))),
            (2, CompareAndSet(values)),
        )

    return Calls(
        faults=PerKey(random, {key: one() for key in key_names(test)}),
        probes=(
            lambda: Request("read", next(keys)),
            lambda: Request("write", next(keys), next(values)),
            lambda: Request("cas", next(keys), (None, next(values))),
        ),
        final=tuple(Request("read", key) for key in key_names(test)),
        write_to=lambda key: Request("write", key, next(values)),
    )


def readers(test: Test, random: random.Random) -> Calls:
    """Run `calls` on the first half of the clients. The others only read, so they never block on a write."""
    mixed = calls(test, random)
    reads = PerKey(random, {key: Repeat(lambda: Request("read")) for key in key_names(test)})
    return replace(mixed, faults=Reserve(((test.clients + 1) // 2, mixed.faults), rest=reads))


def reads_and_writes(test: Test, random: random.Random) -> Calls:
    """Mix reads and writes equally. Every key-value store supports these."""
    values = count(1)
    keys = cycle(key_names(test))

    def one() -> Generator:
        return Mix(
            random, (1, Repeat(lambda: Request("read"))), (1, Repeat(lambda: Request("write", input=next(values))))
        )

    return Calls(
        faults=PerKey(random, {key: one() for key in key_names(test)}),
        probes=(lambda: Request("read", next(keys)), lambda: Request("write", next(keys), next(values))),
        final=tuple(Request("read", key) for key in key_names(test)),
        write_to=lambda key: Request("write", key, next(values)),
    )


WORKLOAD = Workload(
    name="register",
    summary="read, write and compare-and-set of registers",
    calls=calls,
    checkers=(linearizable(cas_register()),),
)

READERS = Workload(
    name="readers",
    summary="like register (read, write, compare-and-set), but half of the clients only read",
    calls=readers,
    checkers=(linearizable(cas_register()),),
)

READ_WRITE = Workload(
    name="read_write",
    summary="registers that are only read and written",
    calls=reads_and_writes,
    checkers=(linearizable(register()),),
)
