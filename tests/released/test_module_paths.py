"""Modules that a released manual or a stored run names can still be imported by that name."""

import re
from importlib import import_module
from pathlib import Path

import pytest

API_REFERENCE = Path(__file__).resolve().parents[2] / "docs" / "reference" / "api.md"
PUBLIC_PATHS = """
bench.labs.lab bench.labs.scenario bench.runtimes.shims bench.labs.cases.exactly_once bench.labs.cases.paxos
bench.labs.cases.ping_pong bench.labs.cases.primary_backup bench.labs.cases.raft bench.labs.cases.sharded
bench.labs.cases.transactions checkers.linearizability checkers.models checkers.models.model checkers.porcupine
checkers.signatures checkers.streams.watches checkers.transactions checkers.consistency.grading
checkers.consistency.sequential checkers.consistency.sessions checkers.consistency.staleness
checkers.data_types.counters checkers.data_types.locks checkers.data_types.queues checkers.data_types.sets
checkers.data_types.unique_ids histories.store systems.external.watches.watcher systems.raft
"""
FORMER_PATHS = """
checkers.grading checkers.sequential checkers.sessions checkers.staleness bench.worlds.shims bench.suites.pytest_plugin
"""


def test_the_api_reference_lists_exactly_the_public_paths():
    section = API_REFERENCE.read_text("utf-8").partition("## Public import paths")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| `splitbrain\.([\w.]+)` \|(.*)", section, re.MULTILINE)
    listed = {f"{package}.{module}" for package, cell in rows for module in re.findall(r"`([\w.]+)`", cell)}
    assert listed == set(PUBLIC_PATHS.split())


@pytest.mark.parametrize("path", [*PUBLIC_PATHS.split(), *FORMER_PATHS.split()])
def test_released_modules_still_exist(path):
    assert import_module(f"splitbrain.{path}").__name__ == f"splitbrain.{path}"


def test_an_old_path_gives_the_objects_of_the_moved_module():
    from splitbrain.checkers import counters
    from splitbrain.checkers.grading import grade

    assert grade is import_module("splitbrain.checkers.consistency.grading").grade
    assert counters.__name__ == "splitbrain.checkers.counters"
