"""A trace shows what a service's files held, and which line removed a value from them."""

import pytest
from traces import comment_at, selected, trace_of, traced_run

from splitbrain import ContractError, Fault, Request, Test, run
from splitbrain.bench.runtimes.node_simulator.file_history import FileHistory
from splitbrain.reports.events.schema import IMPORTANT
from splitbrain.reports.events.state import state_after
from splitbrain.systems.file_log import FileLog
from splitbrain.systems.file_tree import GONE, ROOT, Entry
from splitbrain.systems.storage import Disk, NodeStorage


def killed_after_writes(system, count, directory):
    """The trace of the writes of 41, 42, … to x, a kill, and two reads."""
    writes = [Request("write", "x", 40 + number, at=f"{number}00ms") for number in range(1, count + 1)]
    requests = [*writes, Request("read", "x", at="1s"), Request("read", "x", at="1.1s")]
    kill = Fault(family="kill", at=f"{count + 2}00ms", lasts="100ms")
    tests = (Test(system, seed=seed, clients=1, requests=requests, schedule=[kill]) for seed in range(20))
    return trace_of(
        traced_run(next(test for test in tests if run(test).found_by), directory)
    )  # A kill may lose nothing.


def disk_lines(trace):
    """The comment of each line that changed the disk in the best key events, with "lost" if a kill undid it."""
    return {
        "lost " * (event.kind == "kill") + comment_at(trace, each.at)
        for event in selected(trace, IMPORTANT)
        for each in (*event.files, *event.changes)
        if each.at is not None
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "line"), [("truncating", "the truncation"), ("replacing", "the rename"), ("removing", "the removal")]
)
def test_trace_shows_the_call_that_erased_a_value(name, line, tmp_path):
    trace = killed_after_writes(f"erasing_services:{name}", 1, tmp_path)
    erasing = selected(trace, IMPORTANT, changed="disk.log")[-1]
    assert line in [comment_at(trace, file.at) for file in erasing.files]
    assert ['["x", 41]'] in [change.before for change in erasing.changes]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "lines"),
    [
        ("stale", {"the rename", "the truncation"}),
        ("pickled", {"the rename", "the truncation"}),
        ("unsynced", {"the rename", "lost the snapshot's write"}),
        ("unnamed", {"the truncation", "lost the rename"}),
        ("stale_nodes", {"the stale snapshot", "the deletion"}),
        ("late_nodes", {"the deletion", "lost the late snapshot"}),
    ],
)
def test_trace_shows_the_lines_of_a_snapshot_bug(name, lines, tmp_path):
    assert lines <= disk_lines(killed_after_writes(f"snapshot_stores:{name}", 3, tmp_path))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["unsynced", "threaded"])
def test_trace_shows_a_lost_unsynced_write(name, tmp_path):
    trace = killed_after_writes(f"explained_services:{name}", 1, tmp_path)
    assert {"the write", "lost the write"} <= disk_lines(trace)
    assert not [event for event in trace.events if "write log" in event.details.get("sync covers", "")]


@pytest.mark.slow
def test_trace_shows_a_lost_unsynced_rename(tmp_path):
    trace = killed_after_writes("explained_services:renamed", 1, tmp_path)
    assert "lost the rename" in disk_lines(trace)
    assert selected(trace, kind="deliver", changed="disk.log")[0].details["sync covers"] == "write log.new"


@pytest.mark.slow
def test_a_restart_loses_a_value_that_its_file_still_has(tmp_path):
    trace = killed_after_writes("erasing_services:misreading", 1, tmp_path)
    (restart,) = selected(trace, IMPORTANT, kind="start", changed="registers.x")
    assert state_after(trace, restart.id)["s1"]["disk"][".log"] == ['["x", 41]']


def test_the_history_of_files_agrees_with_what_a_restart_finds():
    disk = Disk()
    log = FileLog(NodeStorage(disk, "", sync=lambda: None))
    old, new = log.new_file(), log.new_file()
    log.name(Entry(ROOT, "log", old))
    log.write(old, 0, b"abcd", 4)
    log.write(old, 2, b"", 2)
    log.name(Entry(ROOT, "new", new))
    log.write(new, 1, b"x", 2)
    log.name(Entry(ROOT, "new", GONE), Entry(ROOT, "log", new))
    history = FileHistory()
    history.read(disk.visible)
    found = FileLog(NodeStorage(disk, "", sync=lambda: None))
    assert history.files == {path: found.contents[number] for path, number in found.tree.walk()} == {"log": b"\0x"}
    calls = [(each.action, each.name, each.offset) for each in history.operations.values() if each.action != "create"]
    assert calls == [("write", "log", 0), ("truncate", "log", 2), ("write", "new", 1), ("rename", "log", 0)]


def test_a_slow_ready_hook_is_reported_as_a_timeout():
    with pytest.raises(ContractError, match="`ready` did not return within 1 s"):
        run("erasing_services:slow", seed=1, faults="none")
