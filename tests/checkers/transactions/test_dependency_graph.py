"""The public graph has the edges of the definitions. Its cycles agree with the checker and with every order."""

from random import Random

import networkx as nx
import pytest
from oracles.every_order import Txn, history_of, is_serializable, tiny
from samples.handmade import build

from splitbrain import History, HistoryError, UsageError, dependency_graph
from splitbrain.checkers.transactions import transactions_of
from splitbrain.checkers.transactions.analysis import IsolationAnalysis
from splitbrain.checkers.transactions.precedence import successors


def serial(*steps: list[tuple], outcomes: dict[int, str] | None = None) -> History:
    return history_of(
        [Txn(t, (outcomes or {}).get(t, "ok"), tuple(own), 2 * t, 2 * t + 1) for t, own in enumerate(steps)]
    )


def edges(history: History) -> set[tuple]:
    return {(a, b, data["kind"], *data["keys"]) for a, b, data in dependency_graph(history).edges(data=True)}


def test_list_appends_give_the_expected_edges() -> None:
    history = serial(
        [("append", "x", 1), ("append", "y", 1)],
        [("r", "x", (1,)), ("r", "y", (1,)), ("append", "x", 2)],
        [("r", "x", (1,))],
        [("r", "x", (1, 2))],
    )
    assert edges(history) == {
        (0, 1, "wr", "x", "y"),
        (0, 1, "ww", "x"),
        (0, 2, "wr", "x"),
        (2, 1, "rw", "x"),
        (1, 3, "wr", "x"),
    }
    graph = dependency_graph(history)
    assert set(graph[0][1]) == {"wr", "ww"}
    assert graph.nodes[2] == {"process": 2, "outcome": "ok", "steps": (("r", "x", (1,)),)}


def test_every_reader_of_a_whole_list_precedes_every_append_that_nobody_read() -> None:
    read = [("r", "x", ())]
    history = serial(read, read, [("append", "x", 1)], [("append", "x", 2)])
    assert edges(history) == {(a, b, "rw", "x") for a in (0, 1) for b in (2, 3)}


def test_a_lost_update_of_a_register() -> None:
    history = serial([("w", "x", 1)], [("r", "x", 1), ("w", "x", 2)], [("r", "x", 1), ("w", "x", 3)])
    from_the_first = {(0, t, kind, "x") for t in (1, 2) for kind in ("wr", "ww")}
    assert edges(history) == {*from_the_first, (1, 2, "rw", "x"), (2, 1, "rw", "x")}


def test_only_transactions_that_took_effect_are_nodes() -> None:
    appends = [[("append", "x", element)] for element in (1, 2, 3)]
    history = serial(*appends, [("r", "x", (2,))], outcomes={0: "fail", 1: "info", 2: "info"})
    assert dict(dependency_graph(history).nodes(data="outcome")) == {1: "info", 3: "ok"}


def test_nodes_are_history_indexes_even_among_other_operations() -> None:
    write, read = (("w", "x", 1),), (("r", "x", 1),)
    rows = [(0, "init", 5, None, "ok", 0, 1), (0, "txn", write, write, "ok", 2, 3)]
    assert edges(build([*rows, (0, "txn", (("r", "x", None),), read, "ok", 4, 5)])) == {(1, 2, "wr", "x")}


@pytest.mark.slow
@pytest.mark.parametrize("lists", [True, False])
def test_a_cycle_is_a_proof_and_the_checker_has_the_same_paths(lists: bool) -> None:
    random, cyclic = Random(1), 0
    for _ in range(200):
        txns = tiny(random, lists=lists, most=6)
        history = history_of(txns)
        graph = dependency_graph(history)
        if not nx.is_directed_acyclic_graph(graph):
            cyclic += 1
            assert not is_serializable(txns)
        checked = nx.DiGraph(
            dict(enumerate(successors(IsolationAnalysis(transactions_of(history)).graph("serializable"))))
        )
        for t in graph:
            assert nx.descendants(graph, t) == nx.descendants(checked, t) & set(graph)
    assert cyclic >= 10


def test_other_arguments_are_refused() -> None:
    with pytest.raises(UsageError, match=r"splitbrain.load\(path\)"):
        dependency_graph("history.jsonl")
    with pytest.raises(HistoryError, match="a transaction must be a list of steps"):
        dependency_graph(build([(0, "write", 1, None, "ok", 0, 1)]))
