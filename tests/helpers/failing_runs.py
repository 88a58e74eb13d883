"""A failing run of each bundled system, with its story and its report."""

from math import inf
from pathlib import Path
from unittest.mock import patch

import pytest
from campaign import run_finding_bug

from splitbrain import run
from splitbrain.bench.definition.catalogue import SYSTEMS, system
from splitbrain.bench.pipeline.run import RunResult
from splitbrain.checkers.checker import Budget

LONG = (pytest.mark.slow, pytest.mark.long)
MARKS = {"exactly_once": (), "versioned": (), "snapshot": LONG, "transactions_raft": LONG}
"""The tests of the other systems are slow."""
SEEN_BY_CLIENTS = {
    "exactly_once": "small-table",
    "lock_service": "fences-writes-only",
    "primary_backup": "backup-reads",
    "paxos": "reads-locally",
    "raft": "reads-locally",
    "sharded": "accepts-late-transfers",
    "sharded_raft": "accepts-late-transfers",
}
"""Bugs that break no invariant, where the first bug of the system does."""
EVERY_SYSTEM = [pytest.param(name, marks=MARKS.get(name, pytest.mark.slow)) for name in SYSTEMS if system(name).bugs]


def failing_run(name: str, directory: Path) -> RunResult:
    """The run that finds a bug of the system; if possible one that only clients see."""
    test = run_finding_bug(name, SEEN_BY_CLIENTS.get(name) or next(iter(system(name).bugs))).test
    # The trace must not depend on the machine's speed.
    with patch("splitbrain.bench.diagnosis.trace_rerun.MAX_CPU_SECONDS", inf):
        return run(test, directory, budget=Budget(None), trials=False)


def kill_loses_a_write(directory: Path) -> RunResult:
    """A run that is not shrunk, and whose reruns show that it requires a kill and has a point of no return."""
    with patch("splitbrain.bench.diagnosis.trace_rerun.MAX_CPU_SECONDS", inf):
        return run("exactly_once", directory, bug="answers-unlogged", seed=1, budget=Budget(None))
