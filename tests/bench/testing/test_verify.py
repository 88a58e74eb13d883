"""Runs in a test suite."""

import re
from dataclasses import replace
from pathlib import Path
from unittest import SkipTest

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain import Fault, Request, Test, UsageError, load, run, verify
from splitbrain.bench.pipeline.run import save_with_rerun
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.bench.testing.seeds import SeedRun, collecting
from splitbrain.support.units import MILLISECOND


def test_a_run_that_passes_is_returned() -> None:
    result = verify(system="raft", seed=3, operations=20, faults="none")
    assert result.record.grade == "valid"
    assert result.test.servers == 5  # as on the command line


@pytest.mark.slow
def test_a_failure_shows_the_smallest_case_and_how_to_reproduce_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(AssertionError) as raised:
        verify(system="primary_backup", bug="no-backup-ack", faults="none", seed=0)
    first, *_, small, _, keep, left, whole = str(raised.value).splitlines()
    assert first.startswith("INVALID  ")
    assert small.startswith("  splitbrain replay runs/verify/")
    directory = small.rpartition(" ")[2]
    assert (tmp_path / directory / "report.html").exists()
    assert keep == f"  splitbrain shrink {directory} --emit-test test_accepted_first.py"
    assert re.fullmatch(r"Shrunk from 1\d\d to 1 operation. The original run:", left)
    assert whole.startswith("  splitbrain run primary_backup --bug no-backup-ack")


@pytest.mark.slow
def test_a_failure_of_explicit_requests_shows_only_how_to_reproduce_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    requests = [Request("write", "x", 1, thread=0, at=26 * MILLISECOND)]
    with pytest.raises(AssertionError) as raised:
        verify(system="primary_backup", bug="no-backup-ack", faults="none", requests=requests)
    *_, what, command = str(raised.value).splitlines()
    assert what == "Reproduce, with a report:"
    assert command.startswith("  splitbrain replay runs/verify/")


@pytest.mark.slow
@pytest.mark.long
def test_with_hypothesis_a_failure_is_quick_and_only_the_last_is_kept(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)

    @given(st.integers(1, 9))
    def test(value: int) -> None:
        requests = [Request("write", "x", value, thread=0, at=26 * MILLISECOND)]
        verify(system="primary_backup", bug="no-backup-ack", faults="none", requests=requests)

    with pytest.raises(AssertionError, match=r"^INVALID"):
        test()
    assert len([*tmp_path.glob("runs/verify/*/report.html")]) == 1


@pytest.mark.slow
@pytest.mark.long
def test_a_failure_of_real_servers_is_kept_and_a_pass_is_not(tmp_path: Path) -> None:
    local = {"mode": "real", "faults": "none", "operations": 20, "time": "1s", "runs_dir": tmp_path}
    assert verify("ping_pong", **local).directory is None
    assert not [*tmp_path.glob("verify/*")]
    with pytest.raises(AssertionError, match=r"^INVALID") as raised:
        verify("ping_pong", workload="refuted:workload", **local)
    (kept,) = tmp_path.glob("verify/*")
    assert f"  {kept / 'report.html'}" in str(raised.value).splitlines()
    assert {"report.html", "history.jsonl", "nodes"} <= {path.name for path in kept.iterdir()}


@pytest.mark.slow
def test_an_unreproducible_failure_is_saved_unchanged(tmp_path: Path) -> None:
    failed = run("primary_backup", bug="no-backup-ack", operations=30)
    flaky = replace(failed, test=Test("primary_backup", operations=30))
    kept = save_with_rerun(flaky, tmp_path / "run")
    assert read_record(kept.directory).grade == "invalid"
    assert load(kept.directory / "history.jsonl") == failed.history
    assert "INVALID" in kept.report.read_text()


def test_a_failure_is_shown_even_if_it_cannot_be_saved(tmp_path: Path) -> None:
    (tmp_path / "runs").touch()
    requests = [Request("write", "x", 1, thread=0, at="26ms")]
    with pytest.raises(AssertionError, match=r"(?s)^INVALID.*The run could not be saved: "):
        verify("primary_backup", bug="no-backup-ack", faults="none", requests=requests, runs_dir=tmp_path / "runs")


def test_an_inconclusive_run_is_skipped_only_if_other_seeds_follow() -> None:
    late = Fault(unit=0, family="kill", at=19 * 10**9, lasts=10**9)
    with pytest.raises(AssertionError, match="INCONCLUSIVE  1 fault was planned, but it had no effect"):
        verify(system="ping_pong", schedule=[late])
    with pytest.raises(AssertionError, match="INCONCLUSIVE"):
        verify(system="ping_pong", schedule=[late], time=10**9, requests=[Request("ping", input=1, at=0)])
    runs: list[SeedRun] = []
    with collecting(runs), pytest.raises(SkipTest):
        verify(system="ping_pong", schedule=[late])
    assert [run.reason_code for run in runs] == ["no-fault-effect"]


def test_hypothesis_discards_an_inconclusive_example() -> None:
    grades = []

    @given(st.sampled_from(["1h", "10ms"]))
    def test(at: str) -> None:
        grades.append(
            verify("ping_pong", schedule=[Fault(family="pause", on="s1", at=at, lasts="200ms")], seed=1).grade
        )

    test()
    assert grades == ["valid"]


def test_usage_errors_have_no_internal_frames() -> None:
    with pytest.raises(UsageError, match="no system named 'rafd': did you mean raft") as raised:
        verify(system="rafd", seed=1)
    assert [entry.name for entry in raised.traceback][1:] == ["verify"]


def test_a_run_in_which_no_operation_succeeds_fails() -> None:
    cut = Fault(unit=0, family="crash", at=0, lasts=1)
    with pytest.raises(AssertionError, match=r"^INCONCLUSIVE  none of the \d+ operations was ok"):
        verify(system="ping_pong", schedule=[cut], beyond_tolerance=True, operations=5)
