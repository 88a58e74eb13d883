"""Monitors report every violation of the invariant that they state."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from splitbrain import Broken, UsageError
from splitbrain.bench.definition import catalogue
from splitbrain.systems.exactly_once.invariants import InOrder
from splitbrain.systems.exactly_once.server import Server as DeduplicatingServer
from splitbrain.systems.key_value import Reply
from splitbrain.systems.versioned.invariants import OneByOne
from splitbrain.systems.versioned.messages import Put
from splitbrain.systems.versioned.server import Server as VersionedServer
from splitbrain.systems.versioned.server import Version


@pytest.mark.parametrize(
    ("versions", "is_broken"),
    [({"x": 1, "y": 3}, False), ({"y": 3}, False), ({"x": 2, "y": 3}, True), ({"y": 1}, True), ({"x": 1}, True)],
    ids=["created", "unchanged", "first version skipped", "other key reset", "other key lost"],
)
def test_every_key_counts_its_versions_from_one(versions, is_broken):
    server = VersionedServer()
    server.data = {key: Version("a", version, None) for key, version in versions.items()}
    put = Put(number=0, key="x", value="a", version=0)
    state = OneByOne().observe({"y": Version("a", 3, None)}, put, server, "s1")
    assert isinstance(state, Broken) == is_broken


@pytest.mark.parametrize(("forgotten_at", "is_broken"), [("timer", True), ("start", False)])
def test_only_a_restart_resets_the_order_of_a_clients_requests(forgotten_at, is_broken):
    server = DeduplicatingServer()
    state = InOrder().observe({"c0": 5}, forgotten_at, server, "s1")
    server.store.replies["c0"] = Reply(4, None)
    assert isinstance(InOrder().observe(state, "timer", server, "s1"), Broken) == is_broken


def test_a_monitor_that_lists_names_instead_of_classes_is_rejected():
    monitor = SimpleNamespace(name="never", initial=None, events={"start", "Put"}, observe=lambda *_: Broken("always"))
    with pytest.raises(UsageError, match="would never run"):
        replace(catalogue.system("versioned"), monitors=(monitor,))
