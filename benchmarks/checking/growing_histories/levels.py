"""Executions for the consistency and isolation levels, and for the partial checks."""

import random
from collections.abc import Iterator
from functools import partial

from . import models
from .models import FIRST_VALUE, STEPS_PER_KEY
from .recording import CLIENTS, Case, Step, is_late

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
    Case("model", "watch", watched_puts),
    Case("model", "unique-ids", ids),
    Case("model", "counter-bounds", models.counter),
    Case("model", "lock", partial(models.locks, has_tokens=True)),
    *(Case("level", level, list_transactions, "transactions") for level in ISOLATION_LEVELS),
    *(Case("level", level, registers) for level in CONSISTENCY_LEVELS),
)
