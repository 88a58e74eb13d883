"""A sync that hangs before a power failure exposes early acknowledgements, and does not fail correct servers."""

import re
from pathlib import Path

import pytest
from msgspec.structs import replace
from report_data import runs_in
from seed_search import first
from traced import needs_tracer

from splitbrain import Fault, Request, Test, run
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.regression.variations import shrunk_variations
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.crash_points.planning import first_aim, with_crash_point_plan
from splitbrain.bench.search.risky_settings import with_aim
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.search_tuning import SYNC_STALL_RANGE_NS
from splitbrain.reports.trace.storage import read_trace

pytestmark = [needs_tracer, pytest.mark.slow]


def store(design, system="system", **fields):
    options = {"design": design}
    return Test(f"group_commit_store:{system}", mode="simulated", options=options, clients=2, keys=1, **fields)


def crash_point_test(design, tries=1, **fields):
    """Return a test that cuts the power at syncs of the log."""
    test = store(design, **fields)
    test = with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable())
    return with_aim(test, moves=("wait",), only=("sync log",), most=tries)


@pytest.mark.parametrize("design", ["acknowledges-written", "acknowledges-timeout", "reads-unsynced"])
def test_a_response_during_the_sync_is_found(design):
    tests = (crash_point_test(design, seed=seed) for seed in range(20))
    assert any(run(test, trials=False).grade == "invalid" for test in tests)


@pytest.mark.parametrize("design", ["waits", "times-out", "watchdog"])
def test_a_correct_server_passes(design):
    result = run(crash_point_test(design, tries=4, system="with_watchdog", seed=1))
    assert result.grade == "valid", result.record.sentence
    assert any(effect.losses for effect in result.record.effects)


@pytest.mark.parametrize(
    ("system", "grade", "code"), [("system", "unknown", "disk-stall-exit"), ("without_watchdog", "crashed", "")]
)
def test_an_undeclared_exit_in_a_stall_of_the_search_does_not_pass(system, grade, code):
    record = run(crash_point_test("watchdog", system=system, seed=1), trials=False).record
    assert (record.grade, record.reason_code, record.ignored) == (grade, code, ())
    assert "the disk is too slow" in record.sentence


@pytest.mark.parametrize(
    ("design", "system", "grade", "ignore_reason"),
    [
        ("watchdog", "with_watchdog", "valid", "disk stall"),
        ("watchdog", "system", "crashed", ""),
        ("segfaults", "with_watchdog", "crashed", ""),
    ],
)
def test_only_a_declared_watchdog_may_exit_in_a_scheduled_stall(design, system, grade, ignore_reason):
    power = Fault(family="power", at="100ms", delay="400ms", lasts="500ms", rate=1)
    requests = [
        Request("write", "x", 1, thread=0, at=0),
        Request("write", "x", 2, thread=0, at="200ms"),
        Request("read", "x", thread=1, at="1500ms"),
    ]
    result = run(store(design, system, faults=[power], requests=requests, time="2s", seed=1), trials=False)
    assert result.grade == grade
    assert [crash.excuse for crash in result.record.crashes] == [ignore_reason]


@pytest.mark.long
def test_the_report_the_replay_and_the_emitted_test_keep_the_stall(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    tests = (crash_point_test("acknowledges-timeout", seed=seed) for seed in range(20))
    run(first(tests, lambda result: result.grade == "invalid").test, tmp_path / "run")
    (page,) = runs_in(Path("run/report.html").read_text())
    (downtime,), (fault,) = page.roles, page.faults
    assert downtime.start - fault.start >= SYNC_STALL_RANGE_NS[0]
    assert command(["replay", "run"]) == 1
    capsys.readouterr()

    assert command(["shrink", "run", "--emit-test", "test_found.py"]) == 1
    rows = r"interrupted sync log \(hangs.*\n.*write .*: ok.*\n.*power failure n1"
    assert re.search(rows, capsys.readouterr().out)
    calls = [call for event in read_trace(Path("run")).events for call in event.files]
    assert [call.call for call in calls if call.interrupted] == ["sync"]

    emitted = {"__file__": str(tmp_path / "test_found.py")}
    exec(Path("test_found.py").read_text(), emitted)
    (power,) = emitted["TEST"].schedule
    assert power.disk_stall >= SYNC_STALL_RANGE_NS[0]
    assert run(emitted["TEST"]).grade == "invalid"

    fixed = replace(emitted["TEST"], options=(("design", "waits"),))
    variant = run(next(shrunk_variations(fixed, 0)), trials=False)
    assert not variant.found_by
    assert variant.record.tested.succeeded, "otherwise `verify` skips the emitted test"
