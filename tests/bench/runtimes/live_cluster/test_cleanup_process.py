"""An undo leaves the ledger only when it has succeeded. test_cluster_restoration.py has real clusters."""

import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from splitbrain.bench.runtimes.live_cluster.cleanup_process import Guardian
from splitbrain.bench.runtimes.live_cluster.containers.snapshot import Snapshot
from splitbrain.bench.runtimes.live_cluster.undo_log import UndoableCommand, UndoLog
from splitbrain.systems.cluster import Address, Placement, RunningCluster
from splitbrain.systems.running.engine import SHELL


@pytest.fixture
def ledger(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, in_tmp_path: None) -> Iterator[UndoLog]:
    """The ledger of a cluster whose engine does not answer."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    cluster = RunningCluster(
        source="c.toml",
        directory=str(tmp_path),
        client="etcd",
        nodes={"a": Address("127.0.0.1", 1)},
        placements={"a": Placement(engine="false", identity="x", id="a", name="a")},
        recovery_time=1,
    )
    made = UndoLog("run")
    with made.created(cluster, "run", Snapshot()):
        yield made


def step(command: str, undo: str, *, silences: bool = False) -> UndoableCommand:
    return UndoableCommand(
        name="f", node="a", command=(*SHELL, command), undo=(*SHELL, undo), directory=".", silences=silences
    )


@pytest.mark.parametrize("silences", [False, True])
def test_the_undo_of_a_command_that_failed_stays_until_it_succeeds(ledger: UndoLog, silences: bool) -> None:
    guardian, steps = Guardian(ledger, {}), [step("exit 255", "test -e connected", silences=silences)]
    assert guardian.begin(steps).problems
    for is_connected in (False, True):
        if is_connected:
            Path("connected").touch()
        guardian.undo(steps)
        guardian.settle(steps * silences)  # the node answers
        assert ledger.steps() == ([] if is_connected else steps)


def test_nothing_is_undone_while_the_command_of_another_guardian_runs(ledger: UndoLog) -> None:
    os.mkfifo("gate")
    slow = step("cat gate", "touch undone")
    with ThreadPoolExecutor() as pool:
        pool.submit(Guardian(ledger, {}).begin, [slow])
        with Path("gate").open("w"):
            (problem,) = Guardian(ledger, {}).restore().problems
    assert "still running" in problem
    assert (ledger.steps(), Path("undone").exists(), ledger.is_held("commands")) == ([slow], False, False)
