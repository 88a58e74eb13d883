"""Modules that a released manual or a stored run names can still be imported by that name."""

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


def test_an_old_path_gives_the_objects_of_the_moved_module():
    from splitbrain.checkers import counters
    from splitbrain.checkers.grading import grade

    assert grade is import_module("splitbrain.checkers.consistency.grading").grade
    assert counters.__name__ == "splitbrain.checkers.counters"
