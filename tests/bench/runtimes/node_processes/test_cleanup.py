"""Nothing is left behind, and nobody else's is touched."""

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from splitbrain.bench.runtimes.processes.workspace import PROCESS_LIST_FILE, Removed, Workspace, clean, start_time_of
from splitbrain.systems import temporary

pytestmark = pytest.mark.real_time

SLEEPER = [sys.executable, "-c", "import sys; sys.stdin.read()"]


@pytest.fixture(autouse=True)
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    return temporary.root()


@pytest.fixture
def sleeper() -> Iterator[subprocess.Popen[bytes]]:
    """A process that does nothing until it is ended."""
    with subprocess.Popen(SLEEPER, stdin=subprocess.PIPE) as process:
        yield process
        process.kill()


def orphaned_workspace(root: Path, *processes: tuple[int, int]) -> Path:
    """A workspace of a bench that is gone, with such processes."""
    workspace = root / "1-gone"
    workspace.mkdir()
    lines = "".join(f"{pid} {started}\n" for pid, started in ((os.getpid(), 1), *processes))
    (workspace / PROCESS_LIST_FILE).write_text(lines)
    return workspace


def test_workspace_of_a_live_bench_is_kept() -> None:
    workspace = Workspace()
    assert clean() == Removed(0, 0)
    assert workspace.path.is_dir()
    workspace.close()
    assert not workspace.path.exists()


def test_orphaned_processes_are_killed(root: Path, sleeper: subprocess.Popen[bytes]) -> None:
    started = start_time_of(sleeper.pid)
    assert started is not None
    workspace = orphaned_workspace(root, (sleeper.pid, started))
    assert clean() == Removed(1, 1)
    assert sleeper.wait() == -9
    assert not workspace.exists()


def test_a_process_with_a_reused_pid_is_not_killed(root: Path, sleeper: subprocess.Popen[bytes]) -> None:
    orphaned_workspace(root, (sleeper.pid, 1))
    assert clean() == Removed(1, 0)
    assert sleeper.poll() is None


def test_a_workspace_without_a_record_is_identified_by_its_name(root: Path) -> None:
    (root / f"{2**22 + 1}-gone").mkdir()
    (root / f"{os.getpid()}-here").mkdir()
    assert clean() == Removed(1, 0)
    assert [path.name for path in root.iterdir()] == [f"{os.getpid()}-here"]


def test_a_truncated_record_is_used_up_to_its_end(root: Path) -> None:
    workspace = orphaned_workspace(root)
    with (workspace / PROCESS_LIST_FILE).open("a") as record:
        record.write("123")
    assert clean() == Removed(1, 0)


def test_files_of_a_dead_simulation_are_removed(root: Path) -> None:
    code = (
        "import os; from splitbrain.systems.temporary import TemporaryDirectory as new; new(); os.kill(os.getpid(), 9)"
    )
    subprocess.run([sys.executable, "-c", code], env={**os.environ, "TMPDIR": str(root.parent)})
    mine = temporary.TemporaryDirectory()
    assert clean() == Removed(1, 0)
    assert [*root.iterdir()] == [mine.path]
    mine.close()


def test_a_bench_that_cannot_be_seen_is_known_by_its_lock(root: Path) -> None:
    """So it looks from another pid namespace: no process has the number in the name or in the record."""
    workspace = Workspace()
    (workspace.path / PROCESS_LIST_FILE).write_text(f"{2**22 + 1} 1\n")
    unseen = workspace.path.rename(root / f"{2**22 + 1}-unseen")
    (root / "notes.txt").write_text("of somebody else")
    assert clean() == Removed(0, 0)
    unseen.rename(workspace.path)
    workspace.close()


@pytest.mark.slow
def test_clean_in_another_pid_namespace_leaves_live_runs_alone(root: Path) -> None:
    elsewhere = ["unshare", "--user", "--map-current-user", "--pid", "--fork", "--mount-proc"]
    if subprocess.run([*elsewhere, "true"], capture_output=True).returncode:
        pytest.skip("no pid namespace can be made")
    workspace, simulation = Workspace(), temporary.TemporaryDirectory()
    places = {"TMPDIR": str(root.parent), "XDG_STATE_HOME": str(root.parent)}
    command = [*elsewhere, sys.executable, "-m", "splitbrain", "clean"]
    assert subprocess.check_output(command, env={**os.environ, **places}, text=True) == "nothing was left behind\n"
    workspace.close()
    simulation.close()
