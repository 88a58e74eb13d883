"""Components, paths, cycles and orders agree with those of networkx."""

from array import array
from collections.abc import Iterator
from itertools import pairwise
from random import Random

import networkx as nx
import pytest

from splitbrain.checkers.orders.graphs import components, shortest_path, topological_order
from splitbrain.checkers.transactions import kernel
from splitbrain.checkers.transactions.dependencies import Edges
from splitbrain.checkers.transactions.precedence import Graph
from splitbrain.checkers.transactions.topological_order import TopologicalOrder

NOTHING = Edges.of([])


def graphs(*, acyclic: bool = False) -> Iterator[nx.DiGraph]:
    """Random graphs, from empty ones to those with one large component."""
    random = Random(1)
    for _ in range(150):
        size = random.randint(1, 25)
        graph = nx.gnm_random_graph(size, random.randint(0, 2 * size), seed=random, directed=True)
        if acyclic:
            rank = random.sample(range(size), size)
            graph.remove_edges_from([(a, b) for a, b in graph.edges if rank[a] > rank[b]])
        yield graph


def lists(graph: nx.DiGraph) -> list[list[int]]:
    return [list(graph[node]) for node in graph]


def girth(graph: nx.DiGraph) -> int:
    distance = dict(nx.all_pairs_shortest_path_length(graph))
    return min((distance[b][a] + 1 for a, b in graph.edges if a in distance[b]), default=0)


def is_cycle(graph: nx.DiGraph, nodes: list[int]) -> bool:
    return len(set(nodes)) == len(nodes) and nx.is_path(graph, [*nodes, *nodes[:1]])


def test_components_agree_with_networkx() -> None:
    for graph in graphs():
        expected = [sorted(each) for each in nx.strongly_connected_components(graph) if len(each) > 1]
        assert sorted(components(graph, graph.successors)) == sorted(expected)


def test_a_long_cycle_needs_no_recursion() -> None:
    assert list(components([0], lambda node: [(node + 1) % 20_000])) == [list(range(20_000))]


def test_shortest_paths_have_at_least_one_edge() -> None:
    for graph in graphs():
        distance = dict(nx.all_pairs_shortest_path_length(graph))
        for end in graph:
            lengths = [distance[first][end] + 1 for first in graph[0] if end in distance[first]]
            path = shortest_path(0, end, graph.successors)
            if not lengths:
                assert path is None
                continue
            assert (path[0], path[-1], len(path) - 1) == (0, end, min(lengths))
            assert nx.is_path(graph, path)


def test_a_search_without_steps_still_finds_a_cycle(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kernel, "MAX_PATH_STEPS", 0)
    for graph in graphs():
        cycle = list(kernel.short_cycle(Graph(len(graph), len(graph), (Edges.of(graph.edges),), NOTHING)))
        assert bool(cycle) != nx.is_directed_acyclic_graph(graph)
        assert is_cycle(graph, cycle)


def test_topological_orders_follow_the_ranks_and_stop_at_cycles() -> None:
    random = Random(2)
    for graph in graphs():
        ranks = random.sample(range(len(graph)), len(graph))
        on_cycles = [node for each in nx.strongly_connected_components(graph) if len(each) > 1 for node in each]
        rest = graph.subgraph(set(graph).difference(*(nx.descendants(graph, node) for node in on_cycles)))
        expected = nx.lexicographical_topological_sort(rest, key=ranks.__getitem__)
        assert topological_order(lists(graph), ranks) == list(expected)


def test_incremental_order_rejects_exactly_the_edges_that_close_a_cycle() -> None:
    random = Random(3)
    for graph in graphs(acyclic=True):
        order = TopologicalOrder(lists(graph), [])
        for _ in range(len(graph) - 1):
            a, b = random.sample(range(len(graph)), 2)
            path = order.add(a, b)
            assert bool(path) == nx.has_path(graph, b, a)
            if path:
                assert (path[0], path[-1], nx.is_path(graph, path)) == (b, a, True)
            else:
                graph.add_edge(a, b)
            assert all(order.position[one] < order.position[other] for one, other in graph.edges)


@pytest.mark.parametrize("split", [False, True])
def test_cycles_of_transactions(split: bool) -> None:
    random = Random(4)
    for drawn in graphs():
        size = len(drawn)
        missed = [edge for edge in drawn.edges if random.random() < 0.4]
        seen = [edge for edge in drawn.edges if edge not in missed]
        ours = Graph(size, size, (Edges.of(seen),), Edges.of(missed), split)
        graph = drawn
        if split:
            graph = nx.DiGraph((t, t + size) for t in drawn)
            graph.add_edges_from([*((a + size, b) for a, b in seen), *((a, b + size) for a, b in missed)])
        cycle = list(kernel.short_cycle(ours))
        assert (kernel.schedule(ours) is not None) == nx.is_directed_acyclic_graph(graph)
        assert len(cycle) == girth(graph)
        assert is_cycle(graph, cycle)


def test_paths_of_transactions_against_real_time() -> None:
    random = Random(5)
    for graph in graphs(acyclic=True):
        size = len(graph)
        times = random.sample(range(2 * size), 2 * size)
        call, return_ = (
            array("i", each) for each in zip(*map(sorted, zip(times[::2], times[1::2], strict=True)), strict=True)
        )
        ours = Graph(size, size, (Edges.of(graph.edges),), NOTHING, False, call, return_)
        distance = dict(nx.all_pairs_shortest_path_length(graph))
        against = {(a, b): length for a in graph for b, length in distance[a].items() if call[a] > return_[b]}
        late = kernel.schedule(ours)
        assert set(late) == {b for _, b in against}
        if against:
            path = list(kernel.overtaking(ours, late))
            assert nx.is_path(graph, path)
            assert len(path) - 1 == against[path[0], path[-1]] == min(against.values())


def test_orders_of_transactions() -> None:
    random = Random(6)
    for graph in graphs(acyclic=True):
        size = len(graph)
        ours = Graph(size, size, (Edges.of(graph.edges),), NOTHING)
        returns = array("i", random.sample(range(size), size))
        order = list(kernel.chronological(ours, returns))
        assert sorted(order) == list(graph)
        # A transaction is due when it or one of its descendants returns.
        due = [min(returns[each] for each in {t, *nx.descendants(graph, t)}) for t in order]
        assert due == sorted(due)
        graph.add_edges_from(pairwise(order))
        assert list(nx.topological_sort(graph)) == order
