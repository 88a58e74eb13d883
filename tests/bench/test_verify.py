"""Runs in a test suite."""

from pathlib import Path
from unittest import SkipTest

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain import Fault, Request, UsageError, verify
from splitbrain.support.units import MILLISECOND


def test_a_run_that_passes_is_returned() -> None:
    result = verify(system="raft", seed=3, operations=20)
    assert result.record.grade == "valid"
    assert result.test.servers == 5  # as on the command line


def test_a_failure_shows_the_smallest_case_and_how_to_see_it_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(AssertionError) as raised:
        verify(system="primary_backup", bug="no-backup-ack", seed=0)
    first, *_, small, _, keep, left, whole = str(raised.value).splitlines()
    assert first.startswith("INVALID  ")
    assert small.startswith("  splitbrain replay runs/verify/")
    directory = small.rpartition(" ")[2]
    assert (tmp_path / directory / "report.html").exists()
    assert keep == f"  splitbrain shrink {directory} --emit-test test_accepted_first.py"
    assert left == "1 of 118 operations are left. All of them:"
    assert whole.startswith("  splitbrain run primary_backup --bug no-backup-ack")


def test_a_failure_of_chosen_requests_shows_how_to_see_it_again_and_no_more(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    requests = [Request("write", "x", 1, thread=0, at=26 * MILLISECOND)]
    with pytest.raises(AssertionError) as raised:
        verify(system="primary_backup", bug="no-backup-ack", faults="none", requests=requests)
    *_, what, command = str(raised.value).splitlines()
    assert what == "See it again, with a report:"
    assert command.startswith("  splitbrain replay runs/verify/")


@pytest.mark.slow
def test_with_hypothesis_a_failure_is_quick_and_keeps_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)

    @given(st.integers(1, 9))
    def test(value: int) -> None:
        requests = [Request("write", "x", value, thread=0, at=26 * MILLISECOND)]
        verify(system="primary_backup", bug="no-backup-ack", faults="none", requests=requests)

    with pytest.raises(AssertionError, match=r"^INVALID"):
        test()
    assert not (tmp_path / "runs").exists()


def test_a_run_that_proves_nothing_is_skipped() -> None:
    late = Fault(unit=0, family="kill", at=19 * 10**9, lasts=10**9)
    with pytest.raises(SkipTest, match="inert: 1 fault was planned, and it had no effect"):
        verify(system="ping_pong", schedule=[late])
    chosen = verify(system="ping_pong", schedule=[late], time=10**9, requests=[Request("ping", input=1, at=0)])
    assert chosen.record.grade == "inert"  # it is there to fail or not


def test_what_cannot_be_meant_is_said_without_our_code() -> None:
    with pytest.raises(UsageError, match="no system named 'rafd': did you mean raft") as raised:
        verify(system="rafd", seed=1)
    assert [entry.name for entry in raised.traceback][1:] == ["verify"]


def test_a_run_in_which_no_operation_succeeds_fails() -> None:
    cut = Fault(unit=0, family="crash", at=0, lasts=1)
    with pytest.raises(AssertionError, match=r"^VACUOUS  none of the \d+ operations was ok"):
        verify(system="ping_pong", schedule=[cut], beyond_tolerance=True, operations=5)
