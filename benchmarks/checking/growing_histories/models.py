"""Executions for the models of the linearizability checker.

A collection fills up and is then read or emptied. A model with a fixed state gets more and more keys or values.
"""

import random
from collections import deque
from collections.abc import Iterator
from functools import partial

from .recording import CLIENTS, Case, Step, is_late

STEPS_PER_KEY = 100
FIRST_VALUE = 2
"""Results of 0 and 1 could be status codes."""


def register(count: int, is_invalid: bool, *, update: str = "write") -> Iterator[Step]:
    """Alternate between an update of one key to a new value, and a read."""
    value = FIRST_VALUE
    yield Step("write", value)
    for number in range(1, count):
        if is_invalid and is_late(number, count):
            yield Step("read", output=value - 20)
        elif number % 2:
            yield Step("read", output=value)
        else:
            updates = {
                "write": Step("write", value + 1),
                "cas": Step("cas", [value, value + 1], True),
                "fetch-add": Step("fetch-add", 1, value),
            }
            yield updates[update]
            value += 1


def appended_strings(count: int, is_invalid: bool) -> Iterator[Step]:
    """Append to one string, and then read it."""
    parts = [f"{number};" for number in range(count - CLIENTS)]
    yield from (Step("append", part, key="x") for part in parts)
    text = "".join(part for number, part in enumerate(parts) if not (is_invalid and is_late(number, count)))
    yield from [Step("get", output=text, key="x")] * CLIENTS


def appended_lists(count: int, is_invalid: bool) -> Iterator[Step]:
    """Alternate between an append to a list and a read of it. New lists replace the old ones."""
    for number in range(count):
        key, position = divmod(number, STEPS_PER_KEY)
        elements = [*range(number - position, number, 2)]
        if is_invalid and is_late(number - STEPS_PER_KEY + 1, count):
            elements.pop(0)
        yield Step("get", output=elements, key=key) if number % 2 else Step("append", number, key=key)


def growing_set(count: int, is_invalid: bool, *, removes: bool = False) -> Iterator[Step]:
    """Add new elements, perhaps remove every tenth one again, and then read the set."""
    elements = set()
    for number in range(count - CLIENTS):
        if removes and number % 10 == 9:
            elements.remove(FIRST_VALUE + number - 5)
            yield Step("remove", FIRST_VALUE + number - 5, True)
        else:
            elements.add(FIRST_VALUE + number)
            yield Step("add", FIRST_VALUE + number, True if removes else None)
    lost = {FIRST_VALUE + count // 2} if is_invalid else set()
    yield from [Step("read", output=sorted(elements - lost))] * CLIENTS


def set_lookups(count: int, is_invalid: bool) -> Iterator[Step]:
    """Add new elements, and look up earlier ones."""
    for number in range(count):
        if is_invalid and is_late(number, count):
            yield Step("contains", FIRST_VALUE, False)
        elif number % 2:
            yield Step("contains", FIRST_VALUE + number // 4, True)
        else:
            yield Step("add", FIRST_VALUE + number // 2, True)


def counter(count: int, is_invalid: bool) -> Iterator[Step]:
    total = 0
    for number in range(count):
        if is_invalid and is_late(number, count):
            yield Step("read", output=total - 50)
        elif number % 2:
            yield Step("read", output=total)
        else:
            total += 1
            yield Step("add", 1)


def backlog(count: int, is_invalid: bool, *, order: str, drains: bool = False) -> Iterator[Step]:
    """Fill a container and then empty it. In an invalid execution, an element is returned twice."""
    insert, remove = ("enqueue", "dequeue") if order in ("fifo", "any") else ("push", "pop")
    inserted = [*range(FIRST_VALUE, FIRST_VALUE + count // 2)]
    random.Random(1).shuffle(inserted)
    yield from (Step(insert, element) for element in inserted)
    removed = inserted[::-1] if order == "lifo" else inserted if order == "fifo" else sorted(inserted)
    if is_invalid:
        removed[len(removed) * 8 // 10] = removed[0]
    if drains:
        yield Step("drain", output=removed)
    else:
        yield from (Step(remove, output=element) for element in removed)


def peeked_backlog(count: int, is_invalid: bool) -> Iterator[Step]:
    """Enqueue two elements for each dequeue, and peek. In an invalid execution, a peek returns the newest element."""
    elements: deque[int] = deque()
    for number in range(count):
        if is_invalid and is_late(number, count):
            yield Step("peek", output=elements[-1])
        elif number % 4 < 2:
            elements.append(FIRST_VALUE + number)
            yield Step("enqueue", elements[-1])
        else:
            yield Step("peek", output=elements[0]) if number % 4 == 2 else Step("dequeue", output=elements.popleft())


def locks(count: int, is_invalid: bool, *, holders: int = 1, has_tokens: bool = False) -> Iterator[Step]:
    """In each round, all clients acquire locks or release them. Locks pass from client to client, and are replaced."""
    for number in range(count):
        turn, client = divmod(number, CLIENTS)
        first_lock = number // STEPS_PER_KEY * CLIENTS
        lock = first_lock + (client + turn // 2) % CLIENTS // holders
        if is_invalid and is_late(number - CLIENTS, count):  # Instead of releasing its lock, it takes a held one.
            yield Step("acquire", output=FIRST_VALUE + number if has_tokens else None, key=f"lock{first_lock + 4}")
        elif turn % 2:
            yield Step("release", key=f"lock{lock}")
        else:
            yield Step("acquire", output=FIRST_VALUE + number if has_tokens else None, key=f"lock{lock}")


def versions(count: int, is_invalid: bool, *, model: str) -> Iterator[Step]:
    """Alternate between a write that creates a new version of one key, and a read."""

    def write(version: int) -> Step:
        return {
            "versioned": Step("put", [f"v{version}", version - 1], True),
            "versioned-register": Step("write", f"v{version}", version),
            "objects": Step("put", f"v{version}", f"tag{version}"),
        }[model]

    def read(version: int) -> Step:
        return {
            "versioned": Step("get", output=[f"v{version}", version]),
            "versioned-register": Step("read", output=[version, f"v{version}"]),
            "objects": Step("get", output=[f"v{version}", f"tag{version}"]),
        }[model]

    for number in range(count):
        version = number // 2 + 1
        if number % 2 == 0:
            yield write(version)
        else:
            yield read(version - 20 if is_invalid and is_late(number - 1, count) else version)


def linked_keys(count: int, is_invalid: bool, *, model: str) -> Iterator[Step]:
    """Write and read pairs of neighboring keys. New keys appear all the time, and the pairs connect all of them."""
    values: dict[int, int] = {}
    for number in range(count):
        keys = [number // STEPS_PER_KEY, number // STEPS_PER_KEY + 1]
        if number % 2 == 0:
            values |= dict.fromkeys(keys, FIRST_VALUE + number)
        elif is_invalid and is_late(number - 1, count):
            values[keys[0]] -= 20
        pairs = [[key, values[key]] for key in keys]
        if model == "transactions":
            yield Step("multi_get", keys, [values[key] for key in keys]) if number % 2 else Step("multi_put", pairs)
        elif number % 2:
            yield Step("txn", [["r", key, None] for key in keys], [["r", *pair] for pair in pairs])
        else:
            yield Step("txn", [["w", *pair] for pair in pairs], [["w", *pair] for pair in pairs])


def bank(count: int, is_invalid: bool) -> Iterator[Step]:
    """Transfer between eight accounts, and read them. A read lists every account, so their number cannot grow."""
    rng = random.Random(1)
    balances = [100] * 8
    for number in range(count):
        source, target = rng.sample(range(len(balances)), 2)
        amount = rng.randint(1, 5)
        if is_invalid and is_late(number, count):
            yield Step("read", output=[balances[0] + 1, *balances[1:]])
        elif number % 2 == 0 or balances[source] < amount:
            yield Step("read", output=[*balances])
        else:
            balances[source] -= amount
            balances[target] += amount
            yield Step("transfer", [source, target, amount])


CASES = (
    Case("model", "register", register),
    Case("model", "cas-register", partial(register, update="cas")),
    Case("model", "cas-register0", partial(register, update="cas")),
    Case("model", "rmw-register", partial(register, update="fetch-add")),
    Case("model", "kv", appended_strings, "one string"),
    Case("model", "kv", appended_lists, "lists"),
    Case("model", "set", growing_set),
    Case("model", "set", partial(growing_set, removes=True), "remove"),
    Case("model", "set", set_lookups, "contains"),
    Case("model", "counter", counter),
    Case("model", "queue", partial(backlog, order="fifo")),
    Case("model", "queue", partial(backlog, order="fifo", drains=True), "drain"),
    Case("model", "queue", peeked_backlog, "peek"),
    Case("model", "unordered-queue", partial(backlog, order="any")),
    Case("model", "stack", partial(backlog, order="lifo")),
    Case("model", "priority-queue", partial(backlog, order="least")),
    Case("model", "mutex", locks),
    Case("model", "reentrant-mutex", locks),
    Case("model", "fenced-mutex", partial(locks, has_tokens=True)),
    Case("model", "semaphore:2", partial(locks, holders=2)),
    Case("model", "versioned", partial(versions, model="versioned")),
    Case("model", "versioned-register", partial(versions, model="versioned-register")),
    Case("model", "objects", partial(versions, model="objects")),
    Case("model", "multi-register", partial(linked_keys, model="multi-register")),
    Case("model", "transactions", partial(linked_keys, model="transactions")),
    Case("model", "bank", bank),
)
