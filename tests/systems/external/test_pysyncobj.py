"""The server on PySyncObj: what its snapshots hold."""

import socket
from collections.abc import Callable
from pathlib import Path

import pytest

pytest.importorskip("pysyncobj")
from splitbrain.systems.external.pysyncobj.program import Store, member

pytestmark = pytest.mark.filterwarnings("ignore::ResourceWarning")  # PySyncObj leaves files to the collector

QUICK = {"raftMinTimeout": 0.04, "raftMaxTimeout": 0.08, "appendEntriesPeriod": 0.01, "autoTick": False}
FEW = 10
"""Entries after which the log is compacted."""


class Cluster:
    """A cluster of one member, whose log is compacted after a few entries."""

    def __init__(self, journal: str) -> None:
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        self.store = Store()
        self.member = member(self.store, f"127.0.0.1:{port}", [], journal, logCompactionMinEntries=FEW, **QUICK)
        self.until(self.member._isLeader)

    def until(self, done: Callable[[], bool]) -> None:
        for _ in range(10_000):
            if done():
                return
            self.member.doTick(0.001)
        raise AssertionError("it never happens")


@pytest.mark.slow
@pytest.mark.forks
def test_a_server_that_has_compacted_its_log_still_has_everything_when_it_starts_again(tmp_path: Path) -> None:
    journal = str(tmp_path / "journal")
    first = Cluster(journal)
    for element in range(5 * FEW):
        first.store.add(None, element)
        first.store.write("x", element)
    first.until(lambda: len(first.store.elements) == 5 * FEW and (tmp_path / "journal.snapshot").exists())
    first.until(lambda: first.member.getStatus()["log_len"] <= FEW)
    first.member.destroy()
    again = Cluster(journal)
    again.until(lambda: len(again.store.elements) == 5 * FEW)
    assert again.store.look(None) == list(range(5 * FEW))
    assert again.store.look("x") == 5 * FEW - 1
    again.member.destroy()
