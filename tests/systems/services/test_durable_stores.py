"""What a service has synced survives a power cut, however it does so, and what it has not synced is lost sometimes."""

import subprocess
import sys
from pathlib import Path

import called_service
import durable_stores
import pytest
from asked_service import simulated

from splitbrain.nemesis.family import Family

ROUNDS = 10


@pytest.mark.slow
@pytest.mark.parametrize("family", ["kill", "disk.reorder", "disk.torn"])
def test_only_stores_that_do_not_sync_lose_something(family: Family) -> None:
    """They are tried at the same time: whatever one of them syncs must not help another."""
    lost = set()
    with simulated(durable_stores.system) as asked:
        for number in range(1, ROUNDS):
            for name in durable_stores.STORES:
                asked.ask("save", "s1", (name, number))
            asked.kill("s1", family)
            lost |= {name for name in durable_stores.STORES if asked.ask("load", "s1", name) != number}
    assert lost == {name for name, store in durable_stores.STORES.items() if store.lost}


def test_sqlite_keeps_its_shared_memory_beside_the_database(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """SQLite derives that file's name from a pointer that it keeps, and opens the file without asking its VFS."""
    monkeypatch.chdir(tmp_path)
    script = "pragma journal_mode = wal; create table t (x)"
    opened = f"(sqlite3.connect(directory + '/db').executescript({script!r}), 'db-shm' in os.listdir(directory))[1]"
    with simulated(called_service.system) as asked:
        assert asked.ask("evaluate", "s1", opened)
        asked.kill("s1")
    assert not [*tmp_path.iterdir()]


@pytest.mark.slow
def test_a_run_leaves_no_database_of_a_service_open(tmp_path: Path) -> None:
    """A series would otherwise run out of file descriptors. The process is a new one, without those of other tests."""
    service = Path(__file__).parents[3] / "benchmarks" / "detection" / "correct_services" / "chain.py"
    program = f"""
import pathlib, splitbrain
print(splitbrain.run({str(service)!r}, seed=1, operations=10, faults="none").grade)
print(*(link.resolve().name for link in pathlib.Path("/proc/self/fd").iterdir()))
"""
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.startswith("valid\n")
    assert "chain.db" not in done.stdout


@pytest.mark.slow
def test_python_exits_cleanly_while_a_service_has_sqlite_open(tmp_path: Path) -> None:
    service = Path(__file__).parents[3] / "benchmarks" / "detection" / "correct_services" / "chain.py"
    program = f"import splitbrain; splitbrain.run({str(service)!r}, seed=1, operations=10, faults='none')"
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
