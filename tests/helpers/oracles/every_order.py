"""What levels of isolation mean, by trying every order: the oracle for `checkers/transactions`, up to six transactions.

A transaction of unknown outcome took effect or not, as it suits, and what it has read is not known.

* Serializable: transactions run one after the other, and each finds what it has read.
* Snapshot isolation: each starts and commits at moments of their own. It finds what had committed when it started, and
  its own writes. Of two that wrote the same key, one had committed when the other started.
* Read committed: there is an order in which everybody reads from transactions before, and only what these left in the
  end. A transaction need not find its own writes.
* Monotonic atomic view: as read atomic, for the reads that follow the one which saw the other transaction.
* Read atomic: what a transaction reads of a key is not older than the write of anybody whom it has read from. Causal:
  nor than that of anybody whom those have seen, or who came before in its process. It finds its own writes.

A list that holds 1 and 2 was read from both who appended them. (Elle asks no more of read committed than that, where
Adya lets a transaction miss its own writes too.)
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import combinations, permutations
from random import Random

from msgspec import Struct

from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.histories.operation import Outcome, Value

NEVER = 10**9
Place = tuple[str, int]


class Txn(Struct, frozen=True):
    """A transaction: steps are `("r", key, found)`, `("append", key, element)` or `("w", key, value)`."""

    process: int
    outcome: Outcome
    steps: tuple[tuple[str, str, Value], ...]
    call: int
    end: int

    @property
    def writes(self) -> set[str]:
        return {key for f, key, _ in self.steps if f != "r"}


Keeps = Callable[[Txn, Txn], bool]
"""Whether the first transaction has to come before the second."""


class Running(Struct):
    """A transaction that has begun: what was committed then, and what it has done since."""

    call: int
    left: int
    snapshot: dict[str, tuple[Value, ...]]
    steps: list[tuple[str, str, Value]] = []
    own: dict[str, tuple[Value, ...]] = {}


ORDERS: Mapping[str, Keeps] = {
    "": lambda a, b: False,
    "strong-session-": lambda a, b: a.process == b.process and a.call < b.call,
    "strong-": lambda a, b: a.end < b.call,
}


def levels_of(txns: Sequence[Txn], versions: Keeps = ORDERS[""]) -> dict[str, bool]:
    """Whether each level holds. `versions` is the order of writers that the database reported."""

    def both(keeps: Keeps) -> Keeps:
        return lambda a, b: keeps(a, b) or versions(a, b)

    found = {}
    for prefix, keeps in zip(ORDERS, map(both, ORDERS.values()), strict=True):
        found[f"{prefix}read-committed"] = any(all(_reads_before(order)) for order in _orders(txns, keeps))
        found[f"{prefix}snapshot-isolation"] = any(_has_snapshots(each, keeps) for each in _possible_commit_sets(txns))
        found["strict-serializable" if prefix == "strong-" else f"{prefix}serializable"] = any(
            _runs({}, frozenset(each), keeps) for each in _possible_commit_sets(txns)
        )
    found["monotonic-atomic-view"] = any(map(_nothing_vanishes, _orders(txns, versions)))
    inner = all(map(agrees_with_itself, txns))
    found["read-atomic"] = inner and any(_misses_nothing(order, None) for order in _orders(txns, versions))
    session = ORDERS["strong-session-"]
    found["strong-session-read-atomic"] = inner and any(
        _misses_nothing(order, session, closed=False) for order in _orders(txns, both(session))
    )
    found["causal"] = inner and any(_misses_nothing(order, session) for order in _orders(txns, both(session)))
    return found


def is_serializable(txns: Sequence[Txn], prefix: str = "") -> bool:
    """Whether the transactions can run one after the other. Values need not be unique."""
    return any(_runs({}, frozenset(each), ORDERS[prefix]) for each in _possible_commit_sets(txns))


def _possible_commit_sets(txns: Sequence[Txn]) -> Iterator[list[Txn]]:
    """The transactions that took effect, in every way that is possible."""
    certain = [each for each in txns if each.outcome == "ok"]
    open_ = [each for each in txns if each.outcome == "info" and each.writes]
    for number in range(len(open_) + 1):
        for some in combinations(open_, number):
            yield [*certain, *some]


def _orders(txns: Sequence[Txn], keeps: Keeps) -> Iterator[tuple[Txn, ...]]:
    for world in _possible_commit_sets(txns):
        for order in permutations(world):
            if not any(keeps(later, earlier) for earlier, later in combinations(order, 2)):
                yield order


def _after(state: Mapping[str, Value], txn: Txn) -> dict[str, Value] | None:
    """What the keys hold after a transaction; None if it has not read what it would find in this state."""
    held = dict(state)
    for f, key, value in txn.steps:
        if f == "append":
            held[key] = (*(held.get(key) or ()), value)  # type: ignore[misc]
        elif f == "w":
            held[key] = value
        elif txn.outcome == "ok" and (held.get(key) or None) != (value or None):
            return None
    return held


def _runs(state: Mapping[str, Value], left: frozenset[Txn], keeps: Keeps) -> bool:
    """Whether the transactions that are left can run one after the other."""
    for txn in left:
        others = left - {txn}
        if not any(keeps(other, txn) for other in others):
            after = _after(state, txn)
            if after is not None and _runs(after, others, keeps):
                return True
    return not left


def _has_snapshots(txns: Sequence[Txn], keeps: Keeps) -> bool:
    def go(state: dict[str, Value], waiting: frozenset[Txn], running: dict[Txn, set[str]]) -> bool:
        """`running` has, for each transaction that has started, what others have written since."""
        if not waiting and not running:
            return True
        for txn in waiting:
            blocked = any(keeps(other, txn) for other in (*waiting, *running) if other is not txn)
            if not blocked and _after(state, txn) is not None and go(state, waiting - {txn}, {**running, txn: set()}):
                return True
        for txn, changed in running.items():
            if not txn.writes & changed:
                rest = {other: seen | txn.writes for other, seen in running.items() if other is not txn}
                after = _after(state, Txn(txn.process, "info", txn.steps, txn.call, txn.end))
                if after is not None and go(after, waiting, rest):
                    return True
        return False

    return go({}, frozenset(txns), {})


def _versions(order: Sequence[Txn]) -> tuple[dict[str, list[Value]], dict[tuple[str, Value], tuple[Txn, bool]]]:
    """What was written to each key, one after the other; and of each value its writer, and whether it was its last."""
    all_: dict[str, list[Value]] = defaultdict(list)
    writers: dict[tuple[str, Value], tuple[Txn, bool]] = {}
    for txn in order:
        last = {key: value for f, key, value in txn.steps if f != "r"}
        for f, key, value in txn.steps:
            if f != "r":
                all_[key].append(value)
                writers[key, value] = txn, last[key] == value
    return all_, writers


def _reads_before(order: Sequence[Txn]) -> Iterator[bool]:
    """Whether each read found what transactions before had left, or the reader itself."""
    versions, writers = _versions(order)
    for place, txn in enumerate(order):
        done: set[tuple[str, Value]] = set()
        for f, key, value in txn.steps:
            if f != "r":
                done.add((key, value))
            elif txn.outcome == "ok" and value:
                found = value if isinstance(value, tuple) else (value,)
                yield not isinstance(value, tuple) or [*found] == versions[key][: len(found)]
                yield all((key, each) in writers for each in found)
                for each in found if all((key, each) in writers for each in found) else ():
                    writer, last = writers[key, each]
                    if writer is txn:
                        yield (key, each) in done
                    else:
                        yield order.index(writer) < place
                        yield last or each != found[-1]


def _nothing_vanishes(order: Sequence[Txn]) -> bool:
    """Whether no read finds something older than a write of a transaction that an earlier read has seen."""
    if not all(_reads_before(order)):
        return False
    _, writers = _versions(order)
    for txn in (each for each in order if each.outcome == "ok"):
        seen: set[Txn] = set()
        for _, key, value in (step for step in txn.steps if step[0] == "r"):
            found = value if isinstance(value, tuple) else () if value is None else (value,)
            limit = order.index(writers[key, found[-1]][0]) if found else -1
            if any(key in other.writes and order.index(other) > limit for other in seen):
                return False
            seen |= {writers[key, each][0] for each in found} - {txn}
    return True


def agrees_with_itself(txn: Txn) -> bool:
    """Whether a transaction finds its own writes, and what it has found before."""
    known: dict[str, Value] = {}
    own: dict[str, tuple[Value, ...]] = defaultdict(tuple)
    for f, key, value in txn.steps if txn.outcome == "ok" else ():
        if f == "append":
            own[key] += (value,)
        elif f == "w":
            known[key] = value
        elif not own[key]:
            if known.setdefault(key, value or None) != (value or None):
                return False
        else:
            found = value if isinstance(value, tuple) else ()
            outside = found[: max(0, len(found) - len(own[key]))]
            if found[len(outside) :] != own[key] or known.setdefault(key, outside or None) != (outside or None):
                return False
    return True


def _misses_nothing(order: Sequence[Txn], session: Keeps | None, *, closed: bool = True) -> bool:
    """Whether nobody misses a write of those whom he sees: also of whom these have seen, if there are sessions."""
    if not all(_reads_before(order)):
        return False
    _, writers = _versions(order)
    sees: dict[Txn, set[Txn]] = {}
    for place, txn in enumerate(order):
        reads = [(key, value) for f, key, value in txn.steps if f == "r" and txn.outcome == "ok"]
        seen = {
            writers[key, each][0]
            for key, value in reads
            for each in (value if isinstance(value, tuple) else (value,))
            if each is not None
        } - {txn}
        if session is not None:
            seen |= {other for other in order[:place] if session(other, txn)}
            seen = seen.union(*(sees[other] for other in seen)) if closed else seen
        sees[txn] = seen
        for key, value in reads:
            newest = value[-1] if isinstance(value, tuple) and value else value or None
            writer = None if newest is None else writers[key, newest][0]
            limit = -1 if writer is None else order.index(writer)
            if writer is not txn and any(key in other.writes and order.index(other) > limit for other in seen):
                return False
    return True


def tiny(random: Random, *, lists: bool = True, most: int = 5) -> list[Txn]:
    """A few transactions over a store that keeps its promises more or less."""
    keys = "xyz"[: random.randint(1, 3)]
    numbers = {key: iter(range(1, 100)) for key in keys}
    manner = random.choice(("snapshot", "committed", "dirty", "any", "old"))
    careful = random.random() < 0.7
    committed: dict[str, tuple[Value, ...]] = dict.fromkeys(keys, ())
    dirty = dict(committed)
    past = [dict(committed)]
    running: dict[int, Running] = {}
    free, fresh, clock, txns = [0, 1, 2], 3, 0, []
    waiting = random.randint(2, most)
    while waiting or running:
        clock += 1
        if waiting and free and (not running or random.random() < 0.4):
            waiting -= 1
            process = free.pop(random.randrange(len(free)))
            snapshot = random.choice(past) if manner == "old" else past[-1]
            running[process] = Running(clock, random.randint(1, 3), snapshot)
            continue
        process = random.choice(sorted(running))
        begun = running[process]
        snapshot, steps, own = begun.snapshot, begun.steps, begun.own
        if begun.left:
            begun.left -= 1
            key = random.choice(keys)
            if random.random() < 0.5:
                element = next(numbers[key])
                own[key] = (*own.get(key, ()), element)
                dirty[key] = (*dirty[key], element)
                steps.append(("append", key, element))
            else:
                how = random.choice(("snapshot", "committed", "dirty")) if manner == "any" else manner
                there = {"committed": committed, "dirty": dirty}.get(how, snapshot)[key]
                there = there if how == "dirty" else (*there, *own.get(key, ()))
                steps.append(("r", key, there[: -1 if random.random() < 0.03 else None]))
            continue
        del running[process]
        clashes = careful and any(committed[key] != snapshot[key] for key in own)
        outcome: Outcome = "fail" if clashes else random.choices(("ok", "fail", "info"), (8, 1, 1))[0]
        if outcome == "ok" or (outcome == "info" and random.random() < 0.5):
            committed = {key: (*value, *own.get(key, ())) for key, value in committed.items()}
            past.append(committed)
        else:
            dirty = {key: tuple(each for each in value if each not in own.get(key, ())) for key, value in dirty.items()}
        txns.append(Txn(process, outcome, tuple(steps), begun.call, NEVER if outcome == "info" else clock))
        free.append(fresh if outcome == "info" else process)
        fresh += outcome == "info"
    if random.random() < 0.5 and len(txns) < most + 1:
        reads = tuple(("r", key, committed[key]) for key in keys)
        txns.append(Txn(free[0], "ok", reads, clock + 1, clock + 2))
    return sorted(txns if lists else map(_on_registers, txns), key=lambda txn: txn.call)


def _on_registers(txn: Txn) -> Txn:
    """The same on registers, which hold what a list has last."""
    steps = []
    for f, key, value in txn.steps:
        found = value[-1] if isinstance(value, tuple) and value else None
        steps.append(("r", key, found) if f == "r" else ("w", key, value))
    return Txn(txn.process, txn.outcome, tuple(steps), txn.call, txn.end)


def history_of(txns: Sequence[Txn]) -> History:
    """The transactions as they are recorded."""
    events: list[tuple[int, Event]] = []
    for number, txn in enumerate(txns):
        asked = tuple((f, key, None if f == "r" else value) for f, key, value, *_ in txn.steps)
        call = Invocation(operation=number, process=txn.process, f="txn", input=asked, time=txn.call)
        events.append((txn.call, call))
        end = max(txn.call, min(txn.end, 10**6))
        answer = txn.steps if txn.outcome == "ok" else None
        ended = Completion(operation=number, process=txn.process, outcome=txn.outcome, output=answer, time=end)
        events.append((end, ended))
    return History.from_events(event for _, event in sorted(events, key=lambda each: each[0]))
