"""Executions for the consistency and isolation levels, and for the partial checks."""

import random
from collections.abc import Iterator
from functools import partial

from . import models
from .models import FIRST_VALUE, STEPS_PER_KEY
from .recording import CLIENTS, Case, Execution, Step, is_late

ISOLATION_LEVELS = (
    "read-uncommitted",
    "read-committed",
    "strong-session-read-committed",
    "strong-read-committed",
    "monotonic-atomic-view",
    "read-atomic",
    "strong-session-read-atomic",
    "causal",
    "snapshot-isolation",
    "strong-session-snapshot-isolation",
    "strong-snapshot-isolation",
    "adya-repeatable-read",
    "serializable",
    "strong-session-serializable",
    "strict-serializable",
)
CONSISTENCY_LEVELS = (
    "read-your-writes",
    "monotonic-reads",
    "monotonic-writes",
    "writes-follow-reads",
    "session-guarantees",
    "causal",
    "sequential",
    "linearizable",
)
NEVER_WRITTEN = -7


def list_transactions(count: int, is_invalid: bool) -> Iterator[Step]:
    """Read and append to three of ten lists, which new ones replace. No level allows the invalid execution."""
    rng = random.Random(1)
    lists: dict[int, list[int]] = {}
    for number in range(count):
        requested, results = [], []
        for position in range(3):
            key = number // 8 + rng.randrange(10)
            elements = lists.setdefault(key, [])
            if is_invalid and is_late(number, count):
                requested.append(["r", key, None])
                results.append(["r", key, [*elements, NEVER_WRITTEN]])
            elif rng.random() < 0.5:
                requested.append(["r", key, None])
                results.append(["r", key, [*elements]])
            else:
                elements.append(FIRST_VALUE + 3 * number + position)
                requested.append(["append", key, elements[-1]])
                results.append(requested[-1])
        yield Step("txn", requested, results)


def registers(count: int, is_invalid: bool) -> Iterator[Step]:
    """Read and write ten keys, which new ones replace. No level allows the invalid execution."""
    rng = random.Random(1)
    values: dict[int, int] = {}
    for number in range(count):
        key = number // STEPS_PER_KEY + rng.randrange(10)
        if is_invalid and is_late(number, count):
            yield Step("read", output=NEVER_WRITTEN, key=key)
        elif rng.random() < 0.5:
            yield Step("read", output=values.get(key), key=key)
        else:
            values[key] = FIRST_VALUE + number
            yield Step("write", values[key], key=key)


def register_transactions(count: int, is_invalid: bool) -> Iterator[Step]:
    """Read and write three of ten registers, which new ones replace. The invalid execution has a cycle of reads."""
    rng = random.Random(1)
    values: dict[int, int] = {}
    for number in range(count):
        results = []
        for position in range(3):
            key = number // 8 + rng.randrange(10)
            if rng.random() < 0.5:
                results.append(["r", key, values.get(key)])
            else:
                values[key] = FIRST_VALUE + 3 * number + position
                results.append(["w", key, values[key]])
        yield _transaction(*results)
        if is_invalid and is_late(number, count):
            yield _transaction(["w", -1, 1], ["r", -2, 1])
            yield _transaction(["w", -2, 1], ["r", -1, 1])


def after_lost_update(execution: Execution, write: str, count: int, is_invalid: bool) -> Iterator[Step]:
    """Begin with a lost update. It violates the strong levels, so each weaker one needs its own analysis."""
    yield from (_transaction(["r", -3, None], [write, -3, value]) for value in (1, 2))
    yield from execution(count, is_invalid)


def after_stale_read(count: int, is_invalid: bool) -> Iterator[Step]:
    """Like `registers`, but one client misses another's write, so that no linearization proves a weaker level."""
    yield from [Step("write", 1, key=-1), *[Step("read", key=-2)] * CLIENTS, Step("read", key=-1)]
    yield from registers(count, is_invalid)


def _transaction(*results: list[object]) -> Step:
    return Step("txn", [[f, key, None if f == "r" else value] for f, key, value in results], results)


def redelivered(count: int, is_invalid: bool) -> Iterator[Step]:
    """Enqueue elements and dequeue them. The invalid execution delivers each one twice."""
    elements = range(FIRST_VALUE, FIRST_VALUE + count // (2 + is_invalid))
    yield from (Step("enqueue", element) for element in elements)
    yield from (Step("dequeue", output=element) for element in elements for _ in range(1 + is_invalid))


def emptied_sets(count: int, is_invalid: bool) -> Iterator[Step]:
    """Add elements, and read them once. In the invalid execution, every later read is empty."""
    elements = range(FIRST_VALUE, FIRST_VALUE + count // (1 + is_invalid))
    yield from (Step("add", element) for element in elements)
    yield from [Step("read", output=[*elements])] * CLIENTS
    yield from [Step("read", output=[])] * (count - len(elements))


def watched_puts(count: int, is_invalid: bool) -> Iterator[Step]:
    """Put values, and watch the changes since the last watch. In an invalid execution, a watch skips a change."""
    changes: list[list[object]] = []
    revision = 0
    for number in range(count):
        if number % CLIENTS < CLIENTS - 1:
            revision += 1
            changes.append([revision, f"k{number // STEPS_PER_KEY}", f"v{number}"])
            yield Step("put", changes[-1][2], revision, changes[-1][1])
            continue
        if is_invalid and is_late(number - CLIENTS + 1, count):
            del changes[1]
        yield Step("watch", changes[0][0], changes)
        changes = []


def ids(count: int, is_invalid: bool) -> Iterator[Step]:
    for number in range(count):
        yield Step("generate", output=FIRST_VALUE + (0 if is_invalid and is_late(number, count) else number))


CASES = (
    Case("model", "set-full", models.growing_set),
    Case("model", "total-queue", partial(models.backlog, order="any", drains=True)),
    Case("model", "set-full", emptied_sets, "all lost"),
    Case("model", "total-queue", redelivered, "all duplicated"),
    Case("model", "watch", watched_puts),
    Case("model", "unique-ids", ids),
    Case("model", "counter-bounds", models.counter),
    Case("model", "lock", partial(models.locks, has_tokens=True)),
    *(Case("level", level, list_transactions, "transactions") for level in ISOLATION_LEVELS),
    *(Case("level", level, registers) for level in CONSISTENCY_LEVELS),
    *(Case("level", level, after_stale_read, "stale read") for level in CONSISTENCY_LEVELS[:-1]),
    Case("level", "strict-serializable", register_transactions, "registers"),
    Case("level", "causal", partial(after_lost_update, list_transactions, "append"), "lists, lost update"),
    Case("level", "causal", partial(after_lost_update, register_transactions, "w"), "registers, lost update"),
)
