"""A story says what a service's files held, and which line took a value out of them."""

import re
from pathlib import Path

import erasing_services
import pytest
import snapshot_stores

from splitbrain import ContractError, Fault, Request, Test, run
from splitbrain.bench.worlds.simulated.file_history import FileHistory
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.story.ending import Repeats, ended
from splitbrain.reports.story.story import Story
from splitbrain.reports.times import TimeFormat
from splitbrain.systems.file_log import FileLog
from splitbrain.systems.file_tree import GONE, ROOT, Entry
from splitbrain.systems.storage import Disk, NodeStorage

SOURCE = Path(erasing_services.__file__).read_text().splitlines()


def line(comment):
    (number,) = (number for number, text in enumerate(SOURCE, 1) if text.endswith(f"# {comment}"))
    return f"erasing_services.py:{number}"


def story(name, where):
    requests = [Request("write", "x", 41, at="100ms"), Request("read", "x", at="1s"), Request("read", "x", at="1.1s")]
    kill = Fault(family="kill", at="300ms", lasts="100ms")
    test = Test(f"erasing_services:{name}", seed=1, clients=1, requests=requests, schedule=[kill])
    return "\n".join(run(test, where / "run", trials=False).record.story.lines())


@pytest.mark.parametrize(
    ("name", "step"),
    [
        ("truncating", f"s1 truncates `log` ({line('the truncation')}), which had x = 41"),
        ("replacing", f"s1 renames `new` to `log` ({line('the rename')}), which until then had x = 41"),
        ("removing", f"s1 removes `log` ({line('the removal')}), which had x = 41"),
    ],
)
def test_the_step_that_erased_a_value_is_told(name, step, tmp_path):
    text = story(name, tmp_path)
    assert step in text
    assert "has it" not in text
    assert "file_log" not in text


def snapshot_story(name, where):
    """The story of three writes, a compaction and a kill. Each line of code is named by its comment."""
    writes = [Request("write", "x", 40 + number, at=f"{number}00ms") for number in (1, 2, 3)]
    requests = [*writes, Request("read", "x", at="1s"), Request("read", "x", at="1.1s")]
    kill = Fault(family="kill", at="500ms", lasts="100ms")
    tests = (
        Test(f"snapshot_stores:{name}", seed=seed, clients=1, requests=requests, schedule=[kill]) for seed in range(20)
    )
    failing = next(test for test in tests if run(test).grade == "invalid")  # A kill may keep unsynced writes.
    text = "\n".join(run(failing, where / "run", trials=False).record.story.lines())
    source = Path(snapshot_stores.__file__).read_text().splitlines()
    return re.sub(r"snapshot_stores.py:(\d+)", lambda found: source[int(found[1]) - 1].partition("# ")[2], text)


@pytest.mark.parametrize(
    ("name", "steps"),
    [
        ("stale", ["to `snapshot` (the rename), which has x = 42", "`log` (the truncation), which had x = 43"]),
        ("pickled", ["to `snapshot` (the rename), which has 21 bytes", "`log` (the truncation), which had 75 bytes"]),
        ("unsynced", ["to `snapshot` (the rename), which is not synced", "(the snapshot's write) but not synced it"]),
        ("unnamed", ["`log` (the truncation), which had x = 4", "(the rename) but not synced the directory"]),
        ("stale_nodes", ["`snapshot` (the stale snapshot), which", "removes `log` (the deletion), which had x = 43"]),
        ("late_nodes", ["removes `log` (the deletion), which had x = 4", "(the late snapshot) but not synced it"]),
    ],
)
def test_a_mistake_in_a_snapshot_is_told_with_its_lines(name, steps, tmp_path):
    text = snapshot_story(name, tmp_path)
    assert [step for step in steps if step not in text] == []
    assert "has it" not in text
    assert "records" not in text


def test_a_file_that_still_has_the_value_is_named_and_no_variable_of_a_peer(tmp_path):
    text = story("misreading", tmp_path)
    assert "s1 is killed, and restarts without x = 41, although its file `log` has it" in text
    assert not [each for each in text.splitlines() if "restarts" in each and "peers" in each]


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
    erasing = [(each.action, each.name, each.erased) for each in history.operations.values() if each.erased]
    assert erasing == [("truncate", "log", b"cd"), ("rename", "log", b"ab")]


def test_the_last_needed_faults_are_the_last_in_time():
    kills = [Effect(unit=n, family="kill", detail=f"s{n}", started=(9 - n) * 10**9, stopped=10**10) for n in range(4)]
    note = ended(Story(sentences=()), [], Repeats(TimeFormat(0), minimal=kills)).note
    assert "s3" not in note
    assert note.index("s2") < note.index("s1") < note.index("s0")


def test_a_ready_that_is_cut_off_has_raised_nothing():
    with pytest.raises(ContractError, match="`ready` did not return within 1 s"):
        run("erasing_services:slow", seed=1, faults="none")
