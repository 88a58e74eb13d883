"""Knobs are validated, and reach every type of system."""

from dataclasses import replace
from itertools import product

import pytest

from splitbrain import Http, Knob, UsageError, run, store
from splitbrain.bench.definition import catalogue
from splitbrain.systems.knobs import knob_values
from splitbrain.systems.raft.system import system as raft
from splitbrain.systems.system import default_options, deployment_of

KNOB = Knob(default=8, low=1, high=16, off=-1)
STORES = ["paxos", "raft", "raft_membership", "sharded", "sharded_raft"]
CLIENT = Http(read="GET /{key}", write="PUT /{key} {value}")


@pytest.mark.parametrize(
    "change", [{"low": -2}, {"low": 0.5}, {"low": True}, {"high": 0}, {"high": 2**63}, {"default": 2**63}, {"off": 2}]
)
def test_invalid_knobs_are_refused(change: dict) -> None:
    with pytest.raises(UsageError, match="Knob: "):
        replace(KNOB, **change)


@pytest.mark.parametrize("text", ["", "many", "1.5", "010", "0", "65"])
def test_invalid_values_are_refused(text: str) -> None:
    with pytest.raises(UsageError, match="from 1 to 64"):
        run("raft", options={"batch_size": text})


def test_a_default_may_lie_outside_the_range() -> None:
    knobs = {"size": Knob(default=1000, low=5, high=100)}
    assert knob_values(knobs, []) == knob_values(knobs, [("size", "1000")]) == {"size": 1000}
    with pytest.raises(UsageError, match="from 5 to 100, or 1000, not '101'"):
        knob_values(knobs, [("size", "101")])


def test_a_knob_can_be_turned_off() -> None:
    assert knob_values({"a": KNOB, "b": KNOB}, [("a", "-1")]) == {"a": -1, "b": 8}


@pytest.mark.parametrize(
    "change",
    [
        {"knobs": {"size": (1, 2)}},
        {"knobs": {"a-b": KNOB}},
        {"knobs": {"values": KNOB}},
        {"knobs": {"servers": KNOB}},
        {"knobs": {"size": KNOB}, "options": {"size": ("1",)}},
        {"knobs": {"size": KNOB}, "deploy": lambda servers, bug: None},
    ],
)
def test_unusable_declarations_are_refused(change: dict) -> None:
    with pytest.raises(UsageError, match="knob"):
        replace(raft, **change)


def test_a_copy_keeps_the_knobs_that_its_deploy_accepts() -> None:
    wrapped = replace(raft, deploy=lambda servers, bug: raft.deploy(servers, bug))
    assert not wrapped.knobs
    assert deployment_of(wrapped, 3, None).servers["s1"]().replica.compact_after == 6
    assert replace(raft, servers=3).knobs == raft.knobs


@pytest.mark.parametrize("name", STORES)
def test_knobs_reach_every_replica_with_every_bug(name: str) -> None:
    system = catalogue.system(name)
    for bug, knob in product((None, *system.bugs), system.knobs):
        servers = deployment_of(system, 1, bug, [(knob, "3")]).servers
        assert {getattr(make().replica, knob) for make in servers.values()} == {3}


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("name", STORES)
def test_correct_stores_pass_at_the_ends_of_their_ranges(name: str) -> None:
    knobs = catalogue.system(name).knobs
    for seed, *values in product(range(10), *((knob.low, knob.high) for knob in knobs.values())):
        assert not run(name, seed=seed, options=dict(zip(knobs, values, strict=True))).found_by


@pytest.mark.parametrize("command", ["kvd {size}", lambda site: ["kvd", site.options["size"]]])
def test_a_store_uses_a_knob_in_a_template_or_function(command: object) -> None:
    assert default_options(store(command, client=CLIENT, port=1, knobs={"size": KNOB})) == {"size": "8"}


@pytest.mark.parametrize(("name", "error"), [("size", "nothing uses"), ("port", "another field")])
def test_a_store_refuses_a_knob_without_effect(name: str, error: str) -> None:
    with pytest.raises(UsageError, match=error):
        store("kvd {port}", client=CLIENT, port=1, knobs={name: KNOB})


def test_knobs_are_listed(cli) -> None:
    assert "compact_after = 1 to 64 (default 6)" in cli("list options raft").stdout
