"""Modules that a released manual or a stored run names stay where they are."""

from importlib import import_module

import pytest

PATHS = """
checkers.grading checkers.sequential checkers.sessions checkers.staleness checkers.models checkers.models.model
checkers.porcupine checkers.transactions histories.store systems.raft bench.labs.lab bench.labs.cases.exactly_once
bench.labs.cases.paxos bench.labs.cases.ping_pong bench.labs.cases.primary_backup bench.labs.cases.raft
bench.labs.cases.sharded bench.labs.cases.transactions bench.worlds.shims systems.external.watches.watcher
"""


@pytest.mark.parametrize("path", PATHS.split())
def test_a_released_module_is_there(path):
    assert import_module(f"splitbrain.{path}").__name__ == f"splitbrain.{path}"
