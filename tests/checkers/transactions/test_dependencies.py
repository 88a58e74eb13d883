"""The native dependencies and verdicts follow from the definitions, on histories too long to try every order."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise, permutations
from random import Random

import networkx as nx
import pytest
from msgspec.structs import replace
from oracles.every_order import ORDERS, Txn, agrees_with_itself, history_of, is_serializable, tiny

from splitbrain.checkers.transactions import EVERY, judge, kernel, transactions_of
from splitbrain.checkers.transactions.dependencies import Edges
from splitbrain.histories.transactions.problems import Problem

type Pairs = set[tuple[int, int]]


class Definitions:
    """Adya's dependencies, from the recorded steps. Each read of a list must be a prefix of its longest read."""

    def __init__(self, txns: Sequence[Txn]) -> None:
        self.txns = txns
        steps = [(t, *step) for t, txn in enumerate(txns) for step in txn.steps]
        self.writer = {(key, value): t for t, f, key, value in steps if f != "r"}
        self.last_write = {(t, key): value for t, f, key, value in steps if f != "r"}
        self.reads = [(t, key, shown(value)) for t, f, key, value in steps if f == "r" and txns[t].outcome == "ok"]
        self.longest = {key: max((v for _, k, v in self.reads if k == key), key=len, default=()) for key in "xyz"}
        observed = {self.writer[key, value] for _, key, values in self.reads for value in values}
        self.committed = {
            t for t, txn in enumerate(txns) if txn.outcome == "ok" or (txn.outcome == "info" and t in observed)
        }

    def has_version_order(self) -> bool:
        return all(values == self.longest[key][: len(values)] for _, key, values in self.reads)

    def writers(self, key: str, values: Sequence[object]) -> list[int]:
        return [self.writer[key, value] for value in values if self.writer[key, value] in self.committed]

    def unread_writers(self, key: str) -> list[int]:
        return self.writers(key, [value for k, value in self.writer if k == key and value not in self.longest[key]])

    def ww(self) -> Pairs:
        pairs = set()
        for key, values in self.longest.items():
            writers = self.writers(key, values)
            pairs |= {*pairwise(writers), *((last, t) for last in writers[-1:] for t in self.unread_writers(key))}
        return without_loops(pairs)

    def wr(self) -> Pairs:
        return without_loops({(w, t) for t, key, values in self.reads for w in self.writers(key, values[-1:])})

    def rw(self) -> Pairs:
        pairs = set()
        for t, key, values in self.reads:
            later = self.longest[key][len(values) :]
            pairs |= {(t, w) for w in (self.writers(key, later[:1]) if later else self.unread_writers(key))}
        return without_loops(pairs)

    def problems(self) -> Iterator[tuple[Problem, int]]:
        """Yield the aborted, intermediate and internally inconsistent reads, each with its transaction."""
        for t, key, values in self.reads:
            if any(self.writer[key, value] not in self.committed for value in values):
                yield Problem.ABORTED, t
            if any(w != t and self.last_write[w, key] != values[-1] for w in self.writers(key, values[-1:])):
                yield Problem.INTERMEDIATE, t
        yield from ((Problem.INTERNAL, t) for t, txn in enumerate(self.txns) if not agrees_with_itself(txn))

    def order(self, prefix: str) -> Pairs:
        """The pairs that a level's session order or real-time order adds."""
        return {(a, b) for a, b in permutations(self.committed, 2) if ORDERS[prefix](self.txns[a], self.txns[b])}

    def misses_nothing(self, sessions: Pairs, *, is_transitive: bool) -> bool:
        """Whether each read shows all appends of the transactions that its reader sees."""
        seen = without_loops({(w, t) for t, key, values in self.reads for w in self.writers(key, values)}) | sessions
        seen = set(nx.transitive_closure(nx.DiGraph(seen)).edges) if is_transitive else seen
        return not any(
            (writer, t) in seen and k == key and value not in values
            for t, key, values in self.reads
            for (k, value), writer in self.writer.items()
        )


def shown(value: object) -> tuple[object, ...]:
    """The written values that a read of a list or a register shows."""
    return value if isinstance(value, tuple) else () if value is None else (value,)


def without_loops(pairs: Pairs) -> Pairs:
    return {(a, b) for a, b in pairs if a != b}


def pairs_of(edges: Edges) -> Pairs:
    return set(zip(edges.source, edges.target, strict=True))


def paths(pairs: Pairs, nodes: set[int]) -> Pairs:
    graph = nx.DiGraph(pairs)
    return {(a, b) for a in nodes & set(graph) for b in nx.descendants(graph, a) & nodes}


def is_acyclic(pairs: Pairs) -> bool:
    return nx.is_directed_acyclic_graph(nx.DiGraph(pairs))


def histories(count: int, *, lists: bool) -> Iterator[Definitions]:
    random = Random(1)
    for _ in range(count):
        txns = tiny(random, lists=lists, most=random.choice((5, 12, 60)))
        if lists and random.random() < 0.5:
            txns = [with_first_read_emptied(txn) if random.random() < 0.1 else txn for txn in txns]
        defined = Definitions(txns)
        if not lists or defined.has_version_order():
            yield defined


def with_first_read_emptied(txn: Txn) -> Txn:
    """The transaction may then see another one, and miss one of its writes."""
    f, key, _ = txn.steps[0]
    return replace(txn, steps=((f, key, ()), *txn.steps[1:])) if f == "r" else txn


@pytest.mark.slow
@pytest.mark.parametrize("lists", [True, False])
def test_edges_and_problems(lists: bool, share: float) -> None:
    kinds = {Problem.ABORTED, Problem.INTERMEDIATE, Problem.INTERNAL}
    found_kinds = set()
    for defined in histories(round(1000 * share), lists=lists):
        found = kernel.dependencies(transactions_of(history_of(defined.txns)))
        assert {t for t, happened in enumerate(found.happened) if happened} == defined.committed
        assert pairs_of(found.reads) == defined.wr()
        assert pairs_of(found.writes) == (defined.ww() if lists else set())
        # Hubs replace rw edges by paths.
        expected_paths = paths(defined.rw(), defined.committed) if lists else set()
        assert paths(pairs_of(found.overwrites), defined.committed) == expected_paths
        if lists:
            unread = [sorted({*defined.unread_writers(key)}) for key in defined.longest]
            assert sorted(found.unread) == sorted(writers for writers in unread if len(writers) > 1)
        problems = {(kind, t) for kind, t in zip(found.problems[::3], found.problems[1::3], strict=True)}
        assert {(kind, t) for kind, t in problems if kind in kinds} == set(defined.problems())
        found_kinds |= {kind for kind, _ in problems}
    assert found_kinds >= kinds


@pytest.mark.slow
def test_levels_of_lists() -> None:
    verdicts = Counter()
    for defined in histories(600, lists=True):
        if any(defined.problems()):
            continue
        before, sessions = defined.ww() | defined.wr(), defined.order("strong-session-")
        expected = {
            "read-committed": is_acyclic(before),
            "read-atomic": is_acyclic(before) and defined.misses_nothing(set(), is_transitive=False),
            "causal": is_acyclic(before | sessions) and defined.misses_nothing(sessions, is_transitive=True),
            "serializable": is_acyclic(before | defined.rw()),
            "strong-session-serializable": is_acyclic(before | defined.rw() | sessions),
            "strict-serializable": is_acyclic(before | defined.rw() | defined.order("strong-")),
        }
        levels = judge(transactions_of(history_of(defined.txns)), EVERY).levels
        for level, holds in expected.items():
            assert levels[level].validity == ("valid" if holds else "invalid"), (level, defined.txns)
        verdicts.update(expected.items())
    assert min(verdicts[level, holds] for level in expected.keys() - {"read-committed"} for holds in (True, False)) > 5


@pytest.mark.slow
@pytest.mark.parametrize("lists", [True, False])
def test_every_level_is_decided(lists: bool, share: float) -> None:
    """A violation that verification.py does not confirm would be unknown."""
    random = Random(2)
    for _ in range(round(400 * share)):
        txns = tiny(random, lists=lists, most=random.choice((12, 60)))
        levels = judge(transactions_of(history_of(txns)), EVERY).levels
        assert [each for each in levels.values() if each.validity == "unknown"] == [], txns
        if len(txns) <= 13:
            assert (levels["strict-serializable"].validity == "valid") == is_serializable(txns, "strong-"), txns
