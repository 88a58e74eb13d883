"""A run that ends before its time keeps only the faults that it came to."""

import json
from pathlib import Path

import pytest

from splitbrain import Test, run
from splitbrain.bench.cli import main
from splitbrain.bench.pipeline.run import Progress, RunResult
from splitbrain.support.units import SECOND

LONG = {"seed": 1, "operations": 1000, "time": 1000 * SECOND}


def interrupted_run(after: int, directory: Path, **options: object) -> RunResult:
    def press(progress: Progress) -> None:
        if progress.phase == "faults" and progress.operations >= after:
            raise KeyboardInterrupt

    return run(Test(system="primary_backup", **{**LONG, **options}), directory, press)


def stored_fault_ids(directory: Path) -> list[int]:
    return [json.loads(line)["fault"]["unit"] for line in (directory / "faults.jsonl").read_text().splitlines()]


@pytest.mark.parametrize("after", [0, 100])
def test_ctrl_c_keeps_the_faults_that_began(after: int, tmp_path: Path) -> None:
    result = interrupted_run(after, tmp_path)
    record = result.record
    events = map(json.loads, (tmp_path / "history.jsonl").read_text().splitlines())
    begun = [event["unit"] for event in events if event.get("what") == "start"]
    assert record.grade == "interrupted"
    assert bool(after) <= len(begun) < len(result.plan.faults), "a fault may begin before the first operation"
    assert sorted(stored_fault_ids(tmp_path)) == sorted(effect.unit for effect in record.effects) == sorted(begun)


@pytest.mark.slow
@pytest.mark.long
def test_a_run_that_stops_at_a_violation_keeps_no_later_faults(tmp_path: Path) -> None:
    test = Test(system="primary_backup", bug="no-backup-ack", stop_on_violation=True, **LONG)
    record = run(test, tmp_path, trials=False).record
    faults = [json.loads(line)["fault"] for line in (tmp_path / "faults.jsonl").read_text().splitlines()]
    assert record.grade == "invalid"
    assert len(faults) < 100
    assert main.run(["replay", str(tmp_path), "--runs-dir", str(tmp_path / "again")]) == 1
    [again] = (tmp_path / "again").glob("replay/*/results.json")
    assert json.loads(again.read_text())["record"]["event_log"] == record.event_log


@pytest.mark.slow
def test_the_replay_of_an_interrupted_run_has_all_faults(tmp_path: Path) -> None:
    short = interrupted_run(10, tmp_path / "short", operations=100)
    whole = run(short.test).record
    main.run(["replay", str(tmp_path / "short"), "--runs-dir", str(tmp_path / "again")])
    [again] = (tmp_path / "again").glob("replay/*")
    assert len(short.record.effects) < len(stored_fault_ids(again)) == len(whole.effects)
