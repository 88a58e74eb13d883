"""Workloads that test an isolation level with transactions of reads, writes and appends (docs/how-to/transactions.md).

Keys are integers from 0 and values are integers from 1. Each value is written only once to its key, so that a read
identifies the transaction that wrote it.
"""

from collections.abc import Callable, Iterator
from functools import partial
from itertools import count
from random import Random
from typing import Final, TypeAlias

from ...checkers.transactions import EVERY
from ...checkers.transactions.checker import Isolation
from ..definition.generators import Each, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload

STEPS: Final = 4
"""The maximum number of steps in a random transaction."""
WRITES: Final = 16
"""After this number of writes a new key replaces the old one, so that lists stay short."""
FINAL_KEYS: Final = 8
"""The number of keys in each final read."""

Steps: TypeAlias = tuple[tuple[str, int, int | None], ...]
Pattern: TypeAlias = Callable[[int, Random], Iterator[Steps]]
"""Yields transactions without end, given the number of keys to use at a time."""


def random_steps(write: str, keys: int, random: Random) -> Iterator[Steps]:
    """Reads and writes in equal parts. `write` is "append" for lists and "w" for registers."""
    active, written, fresh = list(range(keys)), [0] * keys, count(keys)

    def step() -> tuple[str, int, int | None]:
        slot = random.randrange(keys)
        if random.random() < 0.5:
            return "r", active[slot], None
        if written[slot] == WRITES:
            active[slot], written[slot] = next(fresh), 0
        written[slot] += 1
        return write, active[slot], written[slot]

    while True:
        yield tuple(step() for _ in range(random.randint(1, STEPS)))


def write_skews(keys: int, random: Random) -> Iterator[Steps]:
    """Pairs of transactions that read the same two new registers, and write one each."""
    for x in count(0, 2):
        for key in random.sample((x, x + 1), 2):
            yield ("r", x, None), ("r", x + 1, None), ("w", key, 1)


def long_forks(keys: int, random: Random) -> Iterator[Steps]:
    """One write to each register of a new group, mixed with reads of the whole group."""
    size = max(2, keys)
    for first in count(0, size):
        group = range(first, first + size)
        for key in group:
            yield (("w", key, 1),)
            for _ in range(random.randint(0, 3)):
                yield tuple(("r", each, None) for each in random.sample(group, size))


def calls(pattern: Pattern, test: Test, random: Random) -> Calls:
    """The transactions of a pattern. Final reads of all keys show lost writes and the order of the last appends."""
    transactions = pattern(test.keys, random)
    written: set[int] = set()

    def transaction() -> Request:
        steps = next(transactions)
        written.update(key for f, key, _ in steps if f != "r")
        return Request("txn", input=steps)

    def final() -> Iterator[Request]:
        keys = sorted(written)
        for first in range(0, len(keys), FINAL_KEYS):
            yield Request("txn", input=tuple(("r", key, None) for key in keys[first : first + FINAL_KEYS]))

    return Calls(faults=Repeat(transaction), probes=(transaction,), final=Each(final()))


def _workload(name: str, summary: str, pattern: Pattern) -> Workload:
    by_level = {level: (Isolation(level, echoed=True),) for level in EVERY}
    return Workload(name, summary, partial(calls, pattern), (Isolation(echoed=True),), weaker=by_level)


APPEND = _workload("append", "transactions that read lists and append to them", partial(random_steps, "append"))
RW = _workload("rw", "transactions that read and write registers", partial(random_steps, "w"))
WRITE_SKEW = _workload("write_skew", "pairs of transactions that read two registers and write one each", write_skews)
LONG_FORK = _workload("long_fork", "single writes, and transactions that must see them in one order", long_forks)
