"""Confirms anomalies from the recorded steps alone, without the columns and graphs that found them."""

from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import pairwise
from typing import Final

from ...histories.columns import NEVER
from ...histories.operation import Value
from ..models.values import canonical
from .anomalies import PROCESS, REALTIME, RW, WR, WW, Anomaly, Reason, flattened
from .columns import FAIL, OK, READS, UNORDERED, Transactions
from .levels import VISIBILITY, keeps_sessions, keeps_time
from .problems import Problem
from .versions import rank

STATES: Final = 200_000
"""The number of states after which the search through all orders gives up, and confirms nothing."""


def is_confirmed(given: Transactions, anomaly: Anomaly, level: str) -> bool:
    """Whether the recorded steps show every part of the anomaly, and the level forbids such a cycle."""
    if anomaly.problem is not None:
        return _Steps(given).shows_problem(anomaly)
    if anomaly.tangle:
        return not _Search(given, anomaly).has_order()
    reasons, steps = anomaly.reasons, _Steps(given)
    ends = [each.after for each in reasons[-1:] + reasons[:-1]]
    seen = dict(anomaly.seen)
    return (
        len(reasons) > 1
        and ends == [each.before for each in reasons]
        and _forbids(level, reasons)
        and all(steps.happened(t, seen) for each in flattened(reasons) for t in (each.before, each.after))
        and all(map(steps.shows, reasons))
    )


def _forbids(level: str, cycle: Sequence[Reason]) -> bool:
    """Whether a level forbids the cycle, and also each cycle that reversing an inferred order of writes would close."""
    shapes = [[each.kind for each in cycle]]
    shapes += [
        [*(part.kind for part in each.via), RW if each.witness >= 0 else WW] for each in flattened(cycle) if each.via
    ]
    return all(_forbids_shape(level, kinds) for kinds in shapes)


def _forbids_shape(level: str, kinds: Sequence[str]) -> bool:
    if (PROCESS in kinds and not keeps_sessions(level)) or (REALTIME in kinds and not keeps_time(level)):
        return False
    if RW not in kinds or level.endswith("serializable"):
        return True
    if level in VISIBILITY:
        return kinds.count(RW) == 1 and WW not in kinds and (level == "causal" or len(kinds) == 2)
    return level.endswith("snapshot-isolation") and (RW, RW) not in pairwise((*kinds, kinds[0]))


class _Steps:
    def __init__(self, given: Transactions) -> None:
        self.given = given

    @cached_property
    def registers(self) -> set[object]:
        """The keys that are written whole, although their values may be lists."""
        return {canonical(self.given.key_named(k)) for k, kind in enumerate(self.given.ordered) if kind == UNORDERED}

    @cached_property
    def versions(self) -> set[object]:
        """Each key, value and version that stand together in a step."""
        return {canonical(step[1:]) for t in range(len(self.given)) for step in self.given.steps_of(t)}

    def elements(self, key: Value, value: Value) -> list[object]:
        """The result of a read as a list: the elements of a list, or the one value of a register."""
        if isinstance(value, tuple) and not (value and canonical(key) in self.registers):
            return [*map(canonical, value)]
        return [] if value is None else [canonical(value)]

    def written(self, t: int, key: Value) -> list[object]:
        """What a transaction wrote to a key, in its order."""
        return [canonical(value) for f, on, value, *_ in self.given.steps_of(t) if f not in READS and _same(on, key)]

    def found(self, t: int, key: Value) -> list[list[object]]:
        """What each of its reads of a key found: the elements of a list, or the one value of a register."""
        if self.given.outcome[t] != OK:
            return []
        reads = [rest[0] if rest else None for f, on, *rest in self.given.steps_of(t) if f in READS and _same(on, key)]
        return [self.elements(key, each) for each in reads]

    def happened(self, t: int, seen: dict[int, int]) -> bool:
        """Whether a transaction was ok, or else somebody read what it wrote."""
        if self.given.outcome[t] == OK:
            return True
        if self.given.outcome[t] == FAIL or t not in seen:
            return False
        keys = [key for f, key, *_ in self.given.steps_of(t) if f not in READS]
        return any(
            value in found for key in keys for value in self.written(t, key) for found in self.found(seen[t], key)
        )

    def shows(self, reason: Reason) -> bool:
        """Whether one transaction has to come before the other for this reason."""
        before, after, key = reason.before, reason.after, reason.key
        if reason.kind == PROCESS:
            return self.given.in_session(before, after)
        if reason.kind == REALTIME:
            return self.given.precedes(before, after)
        value, later = canonical(reason.value), canonical(reason.later)
        if reason.kind == WR:
            return value in self.written(before, key) and any(value in found for found in self.found(after, key))
        if later not in self.written(after, key):
            return False
        if reason.versions:
            old, new = reason.versions
            recorded = {canonical((key, reason.value, old)), canonical((key, reason.later, new))} <= self.versions
            used = [value] in self.found(before, key) if reason.kind == RW else value in self.written(before, key)
            return recorded and used and rank(old) < rank(new)
        if reason.kind == RW and canonical(key) not in self.registers:
            return any(later not in found for found in self.found(before, key))
        if reason.kind == RW:
            return self._has_missed(reason)
        if reason.via and reason.witness < 0:
            return value in self.written(before, key) and self._lead(reason.via, before, after)
        if reason.via:
            leads = self._lead(reason.via, before, reason.witness)
            return leads and value in self.written(before, key) and [later] in self.found(reason.witness, key)
        orders = self.found(reason.witness, key) if reason.witness >= 0 else []
        return value in self.written(before, key) and any(_in_order(found, value, later) for found in orders)

    def _has_missed(self, reason: Reason) -> bool:
        """Whether a transaction has read a register before the other one wrote it."""
        value = [] if reason.value is None else [canonical(reason.value)]
        if value not in self.found(reason.before, reason.key):
            return False
        first = next((f for f, key, *_ in self.given.steps_of(reason.after) if _same(key, reason.key)), "")
        if not value or (first in READS and value in self.found(reason.after, reason.key)):
            return True  # It was there at first, or the other one has replaced it itself.
        writer = reason.via[0].before if reason.via else -1
        return (
            writer >= 0
            and value[0] in self.written(writer, reason.key)
            and self._lead(reason.via, writer, reason.after)
        )

    def _lead(self, reasons: Sequence[Reason], begin: int, end: int) -> bool:
        """Whether the reasons lead from one transaction to another."""
        places = [begin, *(each.after for each in reasons)]
        return places[-1] == end and places[:-1] == [each.before for each in reasons] and all(map(self.shows, reasons))

    def shows_problem(self, anomaly: Anomaly) -> bool:
        """Whether a read, or the writes of one transaction, are wrong as the anomaly says."""
        key, value, reader = anomaly.key, canonical(anomaly.value), anomaly.reader
        reads = self.found(reader, key)
        if anomaly.problem == Problem.UNWRITTEN:
            given = self.given
            keys = {*given.key[given.first[reader] : given.last[reader]]}
            everybody = {given.owner(step) for step, k in enumerate(given.key) if k in keys}
            return any(value in found for found in reads) and not any(value in self.written(t, key) for t in everybody)
        if anomaly.problem == Problem.DUPLICATE:
            return any(found.count(value) > 1 for found in reads)
        if anomaly.problem == Problem.INCOMPATIBLE:
            others = self.found(anomaly.others[0], key)
            return any(a[: len(b)] != b[: len(a)] for a in reads for b in others)
        if anomaly.problem == Problem.ABORTED:
            writer = anomaly.others[0]
            seen = any(value in found for found in reads)
            return seen and self.given.outcome[writer] == FAIL and value in self.written(writer, key)
        if anomaly.problem == Problem.INTERMEDIATE:
            own = self.written(anomaly.others[0], key)
            return value in own[:-1] and any(found and found[-1] == value for found in reads)
        if anomaly.problem == Problem.MISPLACED:
            own = self.written(reader, key)
            shown = [[each for each in found if each in own] for found in self.found(anomaly.others[0], key)]
            return any(mine != own[: len(mine)] for mine in shown)
        return self._contradicts_itself(reader, key)

    def _contradicts_itself(self, t: int, key: Value) -> bool:
        """Whether a read misses what the same transaction had read or written before, or finds what it wrote later."""
        later = self.written(t, key)
        steps: Sequence[Sequence[Value]] = [each for each in self.given.steps_of(t) if _same(each[1], key)]
        known: list[object] | None = None
        own: list[object] = []
        reads = iter(self.found(t, key))
        for f, _, *rest in steps:
            if f not in READS:
                own = [*own, canonical(rest[0])] if f == "append" else [canonical(rest[0])]
                later = later[1:]
                known = known if f == "append" else []
                continue
            found = next(reads)
            if any(value in found for value in later):
                return True
            outside = found[: len(found) - len(own)] if own else found
            if found[len(outside) :] != own or (known is not None and outside != known):
                return True
            known = outside
        return False


def _in_order(found: Sequence[object], value: object, later: object) -> bool:
    return value in found and (later not in found or found.index(value) < found.index(later))


def _same(one: Value, other: Value) -> bool:
    return canonical(one) == canonical(other)


class _Search:
    """Tries every order of a few transactions, whose writes may come in any order.

    What they read from others than these is not looked at.
    """

    def __init__(self, given: Transactions, anomaly: Anomaly) -> None:
        self.given, self.some, self.level = given, anomaly.tangle, anomaly.level
        self.split = anomaly.level.endswith("snapshot-isolation")
        self.steps = steps = _Steps(given)
        keys = {canonical(key): key for t in self.some for _, key, *_ in given.steps_of(t)}
        self.writes = {
            (t, name): written for t in self.some for name, key in keys.items() if (written := steps.written(t, key))
        }
        self.reads = {t: list(self._outside_reads(t)) for t in self.some}
        self.values: dict[object, list[object]] = {}
        for (_, name), written in self.writes.items():
            self.values.setdefault(name, []).extend(written)
        own = (step for t in self.some for step in given.steps_of(t))
        self.lists = {canonical(key) for f, key, *_ in own if f == "append"}
        self.orders = {
            (name, value): place
            for reader in anomaly.others
            for name, key in keys.items()
            for found in steps.found(reader, key)
            for place, value in enumerate(found)
            if name in self.lists
        }

    def _outside_reads(self, t: int) -> Iterator[tuple[object, list[object]]]:
        """What a transaction found in keys that it had not written."""
        own = set()
        for f, key, *rest in self.given.steps_of(t):
            name = canonical(key)
            if f not in READS:
                own.add(name)
            elif name not in own and self.given.outcome[t] == OK:
                yield name, self.steps.elements(key, rest[0])

    def has_order(self) -> bool:
        """Whether any order explains what they have read."""
        return self._go((), frozenset(self.some), {}, set())

    def _go(self, done: tuple[int, ...], waiting: frozenset[int], running: dict[int, int], dead: set[object]) -> bool:
        """`done` have committed in this order; `running` have started when so many had."""
        if (not waiting and not running) or len(dead) > STATES:
            return True
        last = {name: t for t in done for by, name in self.writes if by == t}
        state = frozenset(last.items()), waiting, frozenset((t, frozenset(done[at:])) for t, at in running.items())
        if state in dead:
            return False
        dead.add(state)
        for t in waiting:
            others = (other for other in (*waiting, *running) if other != t)
            if not self._finds(t, done) or any(self._precedes(other, t) for other in others):
                continue
            if self.split and self._go(done, waiting - {t}, {**running, t: len(done)}, dead):
                return True
            if not self.split and self._go((*done, t), waiting - {t}, running, dead):
                return True
        for t, begun in running.items():
            rivals = {name for other in done[begun:] for by, name in self.writes if by == other}
            if not any((t, name) in self.writes for name in rivals):
                rest = {other: since for other, since in running.items() if other != t}
                if self._go((*done, t), waiting, rest, dead):
                    return True
        return False

    def _precedes(self, one: int, other: int) -> bool:
        if any(name in self.lists and self._appended_before(one, other, name) for by, name in self.writes if by == one):
            return True
        in_session = keeps_sessions(self.level) and self.given.in_session(one, other)
        return in_session or (keeps_time(self.level) and self.given.precedes(one, other))

    def _appended_before(self, one: int, other: int, name: object) -> bool:
        """Whether somebody has read so: what was never read comes last."""
        early, late = (
            [self.orders.get((name, value), NEVER) for value in self.writes.get((t, name), ())] for t in (one, other)
        )
        return bool(early and late) and min(early) < min(late)

    def _finds(self, t: int, done: tuple[int, ...]) -> bool:
        """Whether a transaction that starts now finds what it has read, as far as these wrote it."""
        for name, found in self.reads[t]:
            there = [value for other in done for value in self.writes.get((other, name), ())]
            if name in self.lists:
                if any((value in found) != (value in there) for value in self.values[name]):
                    return False
            elif found and found[0] not in self.values.get(name, ()):
                continue  # from somebody else
            elif there[-1:] != found:
                return False
        return True
