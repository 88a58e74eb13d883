"""The events of a simulated run as a graph."""

import subprocess
import sys
from dataclasses import replace

import msgspec
import networkx as nx
import pytest
from stored_plans import stored

import splitbrain
from splitbrain import ContractError, UsageError


@pytest.fixture(scope="module")
def result() -> splitbrain.RunResult:
    faults = [
        splitbrain.Fault(family="kill", on="leader", at="400ms", lasts="200ms"),
        splitbrain.Fault(family="partition", shape="isolate", on="one", at="700ms", lasts="200ms"),
    ]
    return splitbrain.run("raft", seed=2, operations=30, faults=faults, time="3s")


def test_each_node_is_a_chain_and_each_delivery_has_its_sender(result: splitbrain.RunResult) -> None:
    graph = result.happens_before()
    events, latest = graph.nodes, {}
    assert {"kill", "deliver", "timer"} <= {kind for _, kind in events(data="kind")}
    assert all(a < b and events[a]["time"] <= events[b]["time"] for a, b in graph.edges)
    for event, data in events(data=True):
        senders = {before for before, _, kind in graph.in_edges(event, data="kind") if kind == "message"}
        assert len(senders) == (data["kind"] == "deliver")
        assert set(graph.predecessors(event)) == {*senders, latest.get(data["node"])} - {None}
        latest[data["node"]] = event


def test_a_write_of_raft_passes_through_a_majority(result: splitbrain.RunResult) -> None:
    graph = result.happens_before()
    events = {(data["operation"], data["kind"]): event for event, data in graph.nodes(data=True)}
    writes = [place for place, each in enumerate(result.history) if each.f == "write" and each.outcome == "ok"]
    assert writes
    for place in writes:
        between = nx.descendants(graph, events[place, "invoke"]) & nx.ancestors(graph, events[place, "complete"])
        servers = {graph.nodes[event]["node"] for event in between if graph.nodes[event]["node"].startswith("s")}
        assert len(servers) > result.test.servers / 2


def test_a_run_that_stopped_at_its_violation_is_repeated_that_far() -> None:
    result = splitbrain.run(stored("stale read", stop_on_violation=True))
    assert not result
    assert sum(kind == "invoke" for _, kind in result.happens_before().nodes(data="kind")) == len(result.history)


def test_runs_that_cannot_be_repeated_are_refused(result: splitbrain.RunResult) -> None:
    with pytest.raises(UsageError, match="needs a simulated run"):
        replace(result, test=splitbrain.Test(system="raft", seed=2, mode="real")).happens_before()
    with pytest.raises(UsageError, match="interrupted"):
        replace(result, record=msgspec.structs.replace(result.record, grade="interrupted")).happens_before()
    with pytest.raises(ContractError, match="differed"):
        replace(result, test=msgspec.structs.replace(result.test, seed=3)).happens_before()


@pytest.mark.slow
def test_a_valid_run_loads_neither_networkx_nor_pandas(tmp_path) -> None:
    code = (
        "import sys, splitbrain as s\n"
        "assert s.run(s.Test(system='mvcc', seed=1, operations=50, faults='none'), 'run') and s.check('run')\n"
        "sys.exit(bool({'networkx', 'pandas'} & set(sys.modules)))"
    )
    subprocess.run([sys.executable, "-c", code], cwd=tmp_path, check=True)
