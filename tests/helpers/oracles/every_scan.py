"""Levels of isolation with deletes and scans, by trying every order. It shares no code with `checkers/transactions`.

Transactions run on a dictionary of rows, in which a delete removes a key and a scan filters. Read committed asks only
that each row, and each absence, was once committed. Read atomic and causal lie between that and snapshot isolation.
They try every writer for each such observation, and leave the rest to `every_order`.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import combinations, permutations, product
from random import Random
from typing import Any

from oracles import every_order
from oracles.every_order import NEVER, ORDERS, Keeps, Txn

KEYS = (0, 1, 2)
PREDICATES: Mapping[str | None, Callable[[int], bool]] = {
    None: lambda value: True,
    "value % 2 = 0": lambda value: value % 2 == 0,
    "value > 2": lambda value: value > 2,
}
Rows = Mapping[int, int]
_SESSION = "strong-session-read-atomic"


def levels_of(txns: Sequence[Txn], first: Rows) -> dict[str, bool]:
    """Whether each level holds if the table has these rows at first."""
    found = {}
    for prefix, keeps in ORDERS.items():
        orders = [*_orders(txns, keeps)]
        found[f"{prefix}read-committed"] = any(_reads_committed(first, order) for order in orders)
        found[f"{prefix}snapshot-isolation"] = any(_has_snapshots(first, order, keeps) for order in orders)
        name = "strict-serializable" if prefix == "strong-" else f"{prefix}serializable"
        found[name] = any(_runs(first, order, phantoms=True) for order in orders)
    found["adya-repeatable-read"] = found["read-committed"] and any(
        _runs(first, order, phantoms=False) for order in _orders(txns, ORDERS[""])
    )
    found["monotonic-atomic-view"] = found["snapshot-isolation"] or (
        found["read-committed"]
        and any(
            every_order._nothing_vanishes(order)
            for case in _cases(txns, first, phantoms=False)
            for order in every_order._orders(case, ORDERS[""])
        )
    )
    session = ORDERS["strong-session-"]
    for level, keeps, closed in (("read-atomic", None, True), (_SESSION, session, False), ("causal", session, True)):
        prefix = "strong-session-" if keeps else ""
        found[level] = found[f"{prefix}snapshot-isolation"] or (
            found[f"{prefix}read-committed"]
            and any(
                every_order._misses_nothing(order, keeps, closed=closed)
                for case in _cases(txns, first)
                for order in every_order._orders(case, keeps or ORDERS[""])
            )
        )
    return found


def is_serializable(txns: Sequence[Txn], rows: Rows) -> bool:
    """Whether transactions that were all ok can run one after the other. It is quick enough for ten of them."""
    return not txns or any(
        _finds(rows, txn) and is_serializable([*txns[:at], *txns[at + 1 :]], {**rows, **_writes(txn)})
        for at, txn in enumerate(txns)
    )


def _writes(txn: Txn) -> dict[Any, Any]:
    return {key: None if f == "delete" else value for f, key, value in txn.steps if _is_write(txn, f, value)}


def _is_write(txn: Txn, f: str, value: Any) -> bool:
    return f == "w" or (f == "delete" and (value is not False or txn.outcome != "ok"))


def _observations(txn: Txn, step: Any, *, phantoms: bool = True) -> Iterator[tuple[int, Callable[[Any], bool]]]:
    """Each key that a step looked at, with a test of whether a value, or None, gives the result that it had."""
    f, key, found = step
    if txn.outcome != "ok" or _is_write(txn, f, found):
        return
    if f != "scan":
        yield key, lambda value: value == (None if f == "delete" else found)
        return
    low, high, matches = key[0], key[1], PREDICATES[key[2] if len(key) > 2 else None]
    for each in KEYS[low:high]:
        if each in dict(found):
            yield each, lambda value, row=dict(found)[each]: value == row
        elif phantoms:
            yield each, lambda value: value is None or not matches(value)


def _orders(txns: Sequence[Txn], keeps: Keeps) -> Iterator[tuple[Txn, ...]]:
    unsure = [each for each in txns if each.outcome == "info"]
    for some in (some for size in range(len(unsure) + 1) for some in combinations(unsure, size)):
        for order in permutations([*some, *(each for each in txns if each.outcome == "ok")]):
            if not any(keeps(later, earlier) for earlier, later in combinations(order, 2)):
                yield order


def _finds(rows: Rows, txn: Txn, *, phantoms: bool = True) -> bool:
    held: dict[Any, Any] = dict(rows)
    for f, key, value in txn.steps:
        if not all(fits(held.get(on)) for on, fits in _observations(txn, (f, key, value), phantoms=phantoms)):
            return False
        if _is_write(txn, f, value):
            held[key] = None if f == "delete" else value
    return True


def _runs(rows: Rows, order: Sequence[Txn], *, phantoms: bool) -> bool:
    for txn in order:
        if not _finds(rows, txn, phantoms=phantoms):
            return False
        rows = {**rows, **_writes(txn)}
    return True


def _has_snapshots(rows: Rows, order: Sequence[Txn], keeps: Keeps) -> bool:
    """Whether each transaction, in this order of commits, has an earlier state that it may have started from."""
    states = [rows]
    for place, txn in enumerate(order):
        needed = [
            at + 1 for at, each in enumerate(order[:place]) if keeps(each, txn) or _writes(each).keys() & _writes(txn)
        ]
        if not any(_finds(state, txn) for state in states[max(needed, default=0) :]):
            return False
        states.append({**states[-1], **_writes(txn)})
    return True


def _reads_committed(rows: Rows, order: Sequence[Txn]) -> bool:
    once: dict[Any, list[Any]] = {key: [rows.get(key)] for key in KEYS}
    for txn in order:
        own: dict[Any, list[Any]] = {key: [] for key in KEYS}
        for f, key, value in txn.steps:
            if not all(any(map(fits, once[on] + own[on])) for on, fits in _observations(txn, (f, key, value))):
                return False
            if _is_write(txn, f, value):
                own[key].append(None if f == "delete" else value)
        for key, value in _writes(txn).items():
            once[key].append(value)
    return True


def _cases(txns: Sequence[Txn], first: Rows, *, phantoms: bool = True) -> Iterator[list[Txn]]:
    """The transactions as reads and writes of unique values, for each choice of the write that each read saw."""
    written = [
        (key, None if f == "delete" else value, f"{t}.{at}")
        for t, txn in enumerate(txns)
        for at, (f, key, value) in enumerate(txn.steps)
        if _is_write(txn, f, value) and txn.outcome != "fail"
    ] + [(key, first.get(key), None) for key in KEYS]
    versions = []
    for t, txn in enumerate(txns):
        steps: list[list[Any]] = []
        for at, step in enumerate(txn.steps):
            if _is_write(txn, step[0], step[2]):
                steps.append([("w", step[1], f"{t}.{at}")])
            for key, fits in _observations(txn, step, phantoms=phantoms):
                steps.append([("r", key, name) for on, value, name in written if on == key and fits(value)])
        own = (Txn(txn.process, txn.outcome, each, txn.call, txn.end) for each in product(*steps))
        versions.append([each for each in own if not phantoms or every_order.agrees_with_itself(each)])
    return map(list, product(*versions))


def tiny(random: Random) -> tuple[list[Txn], Rows]:
    """A few transactions over a table that keeps its promises more or less, and the rows that it had at first."""
    first = {key: 1 for key in KEYS if random.random() < 0.6} if random.random() < 0.3 else {}
    manner = random.choice(("snapshot", "committed", "old", "old", "any", "any", "any"))
    is_careful, repeats = random.random() < 0.3, random.random() < 0.2
    states: list[dict[int, Any]] = [dict(first)]
    dirty = dict(states[0])
    running: dict[int, tuple[int, int, dict[int, Any], list[Any], dict[int, Any]]] = {}
    free, fresh, clock, txns, waiting = [0, 1, 2], 3, 0, [], random.randint(3, 5)
    while waiting or running:
        clock += 1
        if waiting and free and (not running or random.random() < 0.2):
            snapshot = random.choice(states) if manner == "old" else states[-1]
            running[free.pop(random.randrange(len(free)))] = clock, random.randint(1, 3), snapshot, [], {}
            waiting -= 1
            continue
        process = random.choice(sorted(running))
        call, size, snapshot, steps, own = running[process]
        if len(steps) < size:
            seen = {"committed": states[-1], "any": random.choice((*states, dirty))}.get(manner, snapshot)
            rows = seen if random.random() < 0.03 else {**seen, **own}
            steps.append(step := _step(random, rows, random.randint(1, 3) if repeats else clock + 1))
            if step[0] == "w" or (step[0] == "delete" and step[2] is not False):
                own[step[1]] = dirty[step[1]] = step[2] if step[0] == "w" else None
            continue
        del running[process]
        clashes = is_careful and any(states[-1].get(key) != snapshot.get(key) for key in own)
        outcome: Any = "fail" if clashes else random.choices(("ok", "fail", "info"), (8, 1, 1.5))[0]
        if outcome == "ok" or (outcome == "info" and random.random() < 0.5):
            states.append({**states[-1], **own})
        txns.append(Txn(process, outcome, tuple(steps), call, NEVER if outcome == "info" else clock))
        free.append(fresh if outcome == "info" else process)
        fresh += outcome == "info"
    return sorted(txns, key=lambda txn: txn.call), first


def shuffled(random: Random, size: int) -> list[Txn]:
    """Concurrent transactions that ran one after the other, some on an older state, and answered in any order."""
    states: list[dict[int, Any]] = [{}]
    found = []
    for t in range(size):
        rows, steps = dict(random.choice(states[-3:]) if random.random() < 0.3 else states[-1]), []
        states.append(dict(states[-1]))
        for at in range(3):
            f, key, value = step = _step(random, rows, 3 * t + at + 1)
            steps.append(step)
            if f == "w" or (f == "delete" and value is not False):
                rows[key] = states[-1][key] = value if f == "w" else None
        found.append(tuple(steps))
    return [Txn(t, "ok", steps, t, 100 + t) for t, steps in enumerate(random.sample(found, size))]


def _step(random: Random, rows: Mapping[int, Any], value: int) -> Any:
    key, kind = random.choice((*KEYS, 1, 1)), random.choices(("r", "w", "delete", "scan"), (1, 3, 2, 3))[0]
    if kind == "delete":
        return kind, key, random.choice((None, rows.get(key) is not None))
    if kind != "scan":
        return kind, key, value if kind == "w" else rows.get(key)
    low, high = random.choice(((None, None), (0, 2), (1, None), (key, key + 1)))
    where = random.choice((None, *PREDICATES))
    found = tuple((on, rows[on]) for on in KEYS[low:high] if rows.get(on) is not None and PREDICATES[where](rows[on]))
    return kind, (low, high, where) if where else (low, high), found
