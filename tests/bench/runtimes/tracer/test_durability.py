"""Kills and power failures of traced programs find the stores that break their promise, and no others."""

import shlex
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace
from setups import plan_with_faults
from traced import PROGRAMS, needs_tracer

from splitbrain import Fault, RunResult, Test, Trigger, run
from splitbrain.bench.pipeline.run import Recording
from splitbrain.bench.runtimes.tracer.changes import SyncScope
from splitbrain.bench.runtimes.tracer.disk import TracedDisk
from splitbrain.bench.runtimes.tracer.file_calls import FileCalls
from splitbrain.bench.runtimes.tracer.machine import Machine
from splitbrain.bench.runtimes.tracer.simulation import Simulation
from splitbrain.bench.storage.run_directory import read_plan
from splitbrain.reports.trace.storage import read_trace
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = [needs_tracer, pytest.mark.slow]

STORE = PROGRAMS / "durable_store.py"
SERVER = Path(__file__).resolve().parents[3] / "helpers" / "single_server"
MOMENTS = [("after_send", "write_ok"), ("sync_start", ""), ("sync_done", ""), ("writes", "other")]


@pytest.fixture(autouse=True)
def variants(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(SERVER)
    monkeypatch.chdir(tmp_path)


def faults(family: Any, moments: list[tuple[Any, str]], apart: int) -> list[Fault]:
    triggers = [
        Trigger(moment=moment, type=type_, n=1 + number % 3, after=(number + 1) * apart)
        for number, (moment, type_) in enumerate(moments)
    ]
    delay = MILLISECOND if family == "power" else 0
    return [Fault(family=family, on="all", at=trigger, delay=delay, lasts=10 * MILLISECOND) for trigger in triggers]


def store(way: str, family: str = "kill", **options: Any) -> RunResult:
    program = shlex.join([sys.executable, "-IS", str(STORE), way])
    schedule = faults(family, MOMENTS * 3, 200 * MILLISECOND)
    given = {"workload": "lin_kv", "servers": 1, "keys": 2, "time": "3s", "rate": 100, "timeout": "50ms", **options}
    binaries = {"node": program}
    return run(
        "maelstrom_restarts", mode="simulated", seed=1, binaries=binaries, schedule=schedule, trials=False, **given
    )


@pytest.mark.long_except("correct")
@pytest.mark.parametrize("way", ["correct", "sqlite-journal", "sqlite-wal"])
def test_a_maelstrom_program_that_syncs_survives_kills(way: str) -> None:
    result = store(way)
    assert result.grade == "valid", result.record.sentence
    assert sum(effect.count for effect in result.record.effects) >= 9
    assert any("unsynced changes of n0/" in effect.detail for effect in result.record.effects)


@pytest.mark.long
@pytest.mark.parametrize("way", ["correct", "sqlite-journal", "sqlite-wal"])
def test_a_syncing_maelstrom_program_survives_reordered_and_torn_writes(way: str) -> None:
    result = store(way, "disk.torn", beyond_tolerance=True)
    assert result.grade == "valid", result.record.sentence


@pytest.mark.parametrize(
    "way", ["answers-first", "no-sync", "no-sync-of-content", "no-sync-of-name", "in-place", "sqlite-wal-normal"]
)
def test_a_maelstrom_program_that_promises_too_much_is_found(way: str) -> None:
    result = store(way)
    assert result.grade == "invalid", result.record.sentence


@pytest.mark.long
def test_a_seed_loses_the_same_changes_in_each_run() -> None:
    first, again = (store("sqlite-wal-normal", "disk.reorder", beyond_tolerance=True).record for _ in range(2))
    assert (first.event_log, first.effects) == (again.event_log, again.effects)


@pytest.mark.long
def test_a_maelstrom_program_can_lose_its_whole_disk() -> None:
    assert store("correct", "disk.loss", beyond_tolerance=True).grade == "invalid"


def database(variant: str, schedule: list[Fault], **options: Any) -> RunResult:
    given = {"mode": "simulated", "seed": 1, "time": "3s", "rate": 50, "keys": 1, "trials": False}
    return run(f"variants:{variant}", schedule=schedule, beyond_tolerance=True, **given | options)


@pytest.mark.parametrize(("family", "grade"), [("kill", "valid"), ("power", "invalid")])
def test_a_database_loses_unsynced_writes_only_with_the_power(family: str, grade: str) -> None:
    result = database("forgiving", faults(family, [("complete", "write")] * 3, SECOND * 2 // 3))
    assert result.grade == grade, result.record.sentence


@pytest.mark.long
@pytest.mark.parametrize(("family", "arrives"), [("kill", True), ("power", False)])
def test_responses_that_wait_behind_a_partition_are_lost_with_the_power(family: Any, arrives: bool) -> None:
    mute = Fault(family="partition", shape="mute", on="n1", at="1s", lasts="1s")
    stop = Fault(family=family, on="n1", at="1500ms", lasts="100ms", delay=MILLISECOND if family == "power" else 0)
    operations = database("plain", [mute, stop], timeout="5s").history.operations
    waiting = [each for each in operations if each.invoked < 3 * SECOND // 2 and each.completed >= 2 * SECOND]
    assert {each.outcome == "ok" for each in waiting} == {arrives}


@pytest.mark.long
def test_the_trace_of_a_database_names_the_files_that_lost_changes(tmp_path: Path) -> None:
    schedule = faults("power", [("complete", "write")] * 3, SECOND * 2 // 3)
    trace = read_trace(database("forgiving", schedule, directory=tmp_path / "run").directory)
    assert any(label.startswith("lost in n1/") for each in trace.key_events for label in each.details)


def test_file_calls_record_their_bytes_and_sync_completions(tmp_path: Path) -> None:
    program = "import os; f = os.open('log', 66); os.pwritev(f, [b'ab', b'c'], 5); os.fsync(f)"
    program += "; os.ftruncate(f, 2); os.fsync(f)"
    (tmp_path / "n1").mkdir()
    with closing(Simulation(tmp_path, seed=1)) as simulation:
        machine = Machine(simulation, "n1")
        machine.file_calls = log = FileCalls(simulation, "n1")
        TracedDisk(simulation, machine.number, "n1", SyncScope.JOURNAL).mount()
        machine.start([[sys.executable, "-IS", "-c", program]], "n1", tmp_path / "log")
        machine.wake()
        while len(log.calls) < 5:
            assert simulation.step(SECOND)
        machine.kill()
    _, write, sync, truncation, last_sync = log.calls
    assert (write.path, write.start, write.data, truncation.start) == ("log", 5, b"abc", 2)
    assert write.time <= sync.time < sync.time + sync.takes <= truncation.time
    assert (sync.is_cut_short, last_sync.is_cut_short) == (False, True)


@pytest.mark.long
def test_events_record_power_failures_and_omit_faults_without_targets(tmp_path: Path) -> None:
    power = Fault(family="power", on="n1", at="1s", delay="300ms", lasts="1s")
    while_down = Fault(family="pause", on="n1", at="1500ms", lasts="100ms")
    trace = read_trace(database("forgiving", [power, while_down], keys=5, directory=tmp_path / "run").directory)
    events = [each for each in trace.events if each.fault is not None]
    assert [((each.time - events[0].time) // MILLISECOND, each.text.partition(" (")[0]) for each in events] == [
        (0, "disk stall n1"),
        (300, "power failure n1"),
        (1000, "restart n1"),
    ]


@pytest.mark.long
@pytest.mark.parametrize(
    ("variant", "family", "files"), [("mapping", "power", ["index"]), ("mapping", "kill", []), ("plain", "power", [])]
)
def test_a_warning_names_the_files_that_a_power_failure_cannot_test(variant: str, family: str, files: list) -> None:
    warnings = database(variant, faults(family, [("complete", "write")], SECOND)).record.warnings
    assert [each.rpartition(": ")[2] for each in warnings if "mapped files" in each] == files


@pytest.mark.parametrize(("mode", "says"), [("simulated", "unsynced changes of n1/"), ("real", "only killed")])
def test_torn_writes_happen_or_their_absence_is_reported(mode: str, says: str) -> None:
    torn = Fault(family="disk.torn", on="n1", at="500ms", lasts="100ms")
    swarm = Test("variants:plain", mode=mode, seed=1, time="1s", rate=50, beyond_tolerance=True)
    [effect] = run(swarm, recording=Recording(plan_with_faults(swarm, replace(torn, unit=0)), "")).record.effects
    assert says in effect.detail + effect.downgraded


@pytest.mark.long
def test_a_rerun_keeps_the_files_of_servers_that_the_first_run_did_not_keep(tmp_path: Path) -> None:
    test = Test("variants:plain", mode="simulated", seed=1, time="1s", faults="none")
    for keep_data in (False, True, True):
        directory = run(test, tmp_path / "run", keep_data=keep_data).directory
        assert (directory / "history.jsonl").is_file()
        assert (directory / "data" / "n1" / "registers.json").is_file() == keep_data


@pytest.mark.long
def test_the_trace_of_a_maelstrom_program_names_the_files_that_lost_changes(tmp_path: Path) -> None:
    trace = read_trace(store("no-sync-of-name", directory=tmp_path / "run").directory)
    assert any("unsynced changes of n0/" in each.text for each in trace.key_events)


@pytest.mark.long
def test_a_kill_falls_between_the_response_of_a_database_and_its_write() -> None:
    result = database("hasty", faults("kill", [("writes", "after_send")] * 3, SECOND * 2 // 3))
    assert result.grade == "invalid", result.record.sentence


@pytest.mark.long
@pytest.mark.parametrize(
    ("variant", "wait", "grade"),
    [("impatient", "20ms", "invalid"), ("impatient", 0, "valid"), ("plain", "20ms", "valid")],
)
def test_other_threads_continue_while_a_write_is_blocked_before_a_kill(variant: str, wait: Any, grade: str) -> None:
    triggers = [Trigger(moment="writes", type="other", after=second * SECOND, wait=wait) for second in range(1, 7)]
    result = database(variant, [Fault(family="kill", on="all", at=at, lasts="10ms") for at in triggers], time="8s")
    assert result.grade == grade, result.record.sentence
    assert sum(effect.count for effect in result.record.effects) >= 5


def test_writes_continue_after_they_were_blocked() -> None:
    at = Trigger(moment="writes", type="other", wait="300ms")
    operations = database("plain", [Fault(family="pause", on="n1", at=at, lasts="1ms")]).history.operations
    assert {each.outcome for each in operations} == {"ok"}
    assert 0.6 * SECOND <= max(each.completed - each.invoked for each in operations) < 0.7 * SECOND


@pytest.mark.long
def test_a_replay_blocks_the_writes_of_a_kill_that_was_called_off(tmp_path: Path) -> None:
    test = Test("variants:plain", mode="simulated", seed=1, time="2s", faults="kill")
    kill = Fault(unit=0, family="kill", on="n1", at="100ms", lasts="10ms")
    at = Trigger(moment="writes", type="other", after="500ms", wait="2s")
    too_late = Fault(unit=1, family="kill", on="n1", at=at, lasts="10ms", by="1500ms")
    first = run(test, tmp_path / "run", recording=Recording(plan_with_faults(test, kill, too_late), ""))
    again = run(test, recording=Recording(read_plan(first.directory), ""))
    assert first.record.faults_begun == 1
    assert again.record.event_log == first.record.event_log


@pytest.mark.long
def test_writes_find_no_space_while_the_disk_is_full() -> None:
    full = Fault(family="files.full", on="n1", at=SECOND, lasts=SECOND, rate=1.0)
    result = database("plain", [full])
    [effect] = result.record.effects
    failed = [op for op in result.history.operations if op.outcome != "ok"]
    assert effect.count >= len(failed) > 0
    assert all(op.f != "read" and SECOND <= op.completed < 2.1 * SECOND for op in failed)


@pytest.mark.long
def test_failing_syncs_do_not_end_a_full_disk() -> None:
    full = Fault(family="files.full", on="n1", at=SECOND, lasts=SECOND, rate=1.0)
    errors = Fault(family="files.errors", on="n1", at="1100ms", lasts="1ms", rate=1.0)
    result = database("plain", [full, errors])
    writes = [op for op in result.history.operations if op.f == "write" and 1.3 * SECOND < op.invoked < 1.9 * SECOND]
    assert {op.outcome != "ok" for op in writes} == {True}
    assert result.record.effects[1].downgraded
