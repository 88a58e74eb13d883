"""The aimed search on a small real server: it finds each flaw, names its place, and leaves the correct server alone."""

import dataclasses
import json
import re
from pathlib import Path

import pytest
from msgspec.structs import replace
from traced import needs_tracer

from splitbrain import Fault, Test, Trigger, load, run
from splitbrain.bench.campaign.execution.in_process import InProcessExecutor
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.loop import run_jobs
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.diagnosis import snapshot
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.crash_points.planning import first_aim, with_crash_point_plan, with_only_skips
from splitbrain.bench.search.risky_settings import with_aim
from splitbrain.bench.setup.setup import setup_of
from splitbrain.checkers.data_types.convergence import converged_register
from splitbrain.reports.trace.storage import read_trace
from splitbrain.support.units import SECOND

pytestmark = [needs_tracer, pytest.mark.slow]

STORE = "compacting_store:system"
LASTING = "compacting_store:lasting"
ONLY_LOCALIZE = ("--shrink", "--shrink-time", "1ms")


def store(flaw, **options):
    return Test(STORE, **{"mode": "simulated", "options": {"flaw": flaw}, "clients": 2, "keys": 2, **options})


def search(flaw, runs, most, system=STORE, **job):
    """The rows of the aimed jobs up to the first failure."""
    plan = CampaignPlan(tests=(Job(test=replace(store(flaw), system=system), **job),), seeds=most)
    jobs, rows = SearchJobs(plan.tests, runs, only=["aimed"]), []

    def tell(row):
        jobs.on_result(row)
        rows.append(row)

    run_jobs(
        plan.remaining_jobs(()),
        InProcessExecutor(),
        tell,
        lambda: not any(row.found_by for row in rows),
        jobs.planned,
        jobs.is_ready,
    )
    return rows


@pytest.mark.parametrize(
    ("flaw", "places"),
    [
        pytest.param("unsynced-snapshot", ["sync"], marks=pytest.mark.long),
        pytest.param("hasty-recovery", ["new", "snapshot"], marks=pytest.mark.long),
    ],
)
def test_a_flaw_is_found_and_located(flaw, places, tmp_path):
    *_, last = search(flaw, tmp_path, 6, LASTING)
    assert last.grade == "invalid"
    assert any(word in last.crash_points for word in places), last.sites.blamed
    assert run(replace(store(flaw, seed=last.seed), system=LASTING, plan=last.plan)).grade == "invalid"


@pytest.mark.long
def test_a_failure_after_any_power_loss_has_no_crash_point(tmp_path):
    *_, last = search("never-syncs", tmp_path, 4)
    assert (last.grade, last.crash_points, last.sites.masked_by) == ("invalid", "", "power")


def test_no_restart_makes_the_files_durable_before_a_first_blackout():
    test = with_crash_point_plan(store("none"), first_aim(setup_of(store("none"))), CoverageTable(runs=1))
    first, second, *_ = run(with_aim(test, most=1)).record.effects
    assert (first.family, first.place) == ("power", None)
    assert second.place is not None


@pytest.mark.sample
def test_the_correct_server_passes_at_all_its_sites(tmp_path):
    rows = search("none", tmp_path, 2)
    assert [row.grade for row in rows] == ["valid"] * 2
    seen, tried = ({site for row in rows for site in getattr(row.sites, name)} for name in ("seen", "tried"))
    assert {"write1 new > rename new to snapshot", "rename new to snapshot > sync"} <= tried
    assert len(tried) >= 0.7 * len(seen)


@pytest.mark.long
@pytest.mark.parametrize("flaw", ["expires", "licence", "expires-at-start"])
@pytest.mark.parametrize(("system", "grade"), [(STORE, "unknown"), ("compacting_store:expiring", "valid")])
def test_a_deadline_in_skipped_time_is_not_a_failure(flaw, system, grade):
    test = replace(store(flaw, time="12s"), system=system)
    setup = setup_of(test)
    test = with_only_skips(with_crash_point_plan(test, first_aim(setup), CoverageTable()), setup)
    row = run_job(Job(test=test, localizes=True))
    assert (row.grade, row.sites.tried) == (grade, ())
    assert bool(row.ignored) == (grade == "valid")


@pytest.mark.long
@pytest.mark.parametrize(
    ("flaw", "grade", "avoided"), [("repair-times-out", "unknown", ("idle",)), ("repair-segfaults", "crashed", ())]
)
def test_a_deliberate_exit_at_a_time_skip_is_inconclusive_even_if_it_needs_a_crash_point(flaw, grade, avoided):
    test = store(flaw, time="6s")
    test = with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable())
    test = with_aim(test, moves=("burst", "idle"), only=("write1 new > rename new to snapshot",))
    row = run_job(Job(test=test, localizes=True))
    assert (row.grade, row.sites.avoided) == (grade, avoided)


@pytest.mark.long
def test_the_command_names_the_crash_point_and_shrinks_to_that_kill(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    options = ["--mode", "simulated", "-o", "flaw=removes-log-first", "--clients", "2", "--keys", "2", "--seed", "1"]
    assert command(["run", STORE, *options, "--until-failure", "--seeds", "5", *ONLY_LOCALIZE]) == 1
    place = "n1 was killed after it removed `log`, and before it renamed `new` to `snapshot`"
    printed = capsys.readouterr().out
    assert place in printed
    trace = read_trace(Path("runs/latest"))
    field = trace.conclusions.fields[0]
    assert (field.label, field.value) == ("Crash point", place)
    removal, rename = [each.files[0] for each in trace.key_events if each.files and each.id < field.event][-2:]
    assert (removal.call, removal.interrupted, rename.call, rename.interrupted) == ("remove", False, "rename", True)
    (tried,) = json.loads(Path("runs/sites.json").read_text())["tried"].values()
    assert "write1 new > remove log" in tried
    assert "remove log > rename new to snapshot" not in tried, "the next search must begin there"
    command(["explain"])
    assert re.search(r"(?s)remove log\n.*interrupted rename new → snapshot\n.*kill n1\n", capsys.readouterr().out)

    assert command(["shrink", "--emit-test", "test_found.py"]) == 1
    assert place in capsys.readouterr().out
    written = {"__file__": str(tmp_path / "test_found.py")}
    exec(Path("test_found.py").read_text(), written)
    (kill,) = written["TEST"].schedule
    assert kill.at.type == "remove log > rename new to snapshot"
    assert run(written["TEST"]).grade == "invalid"
    shrunk, original = (run(replace(written[name], options=(("flaw", "none"),))) for name in ("TEST", "ORIGINAL"))
    assert original.grade == "valid"
    assert (shrunk.grade, "if a fix has removed this step" in shrunk.record.sentence) == ("inert", True)


@pytest.mark.long
def test_a_recorded_moment_can_be_a_trigger_and_leaves_the_run_before_it_unchanged():
    first = run(store("none", faults="none", operations=80))
    assert {each.moment for each in first.moments} >= {"point", "sync_start", "sync_done"}
    for moment in (each for each in first.moments if each.type.endswith("> remove log") or each.moment == "sync_done"):
        plan = first.plan.with_fault(Fault(family="kill", on="trigger", at=moment, lasts="10ms"))
        second = run(replace(first.test, plan=plan))
        (kill,) = second.record.effects
        assert kill.count == 1, moment
        before = [each for each in second.history.operations if (each.completed or kill.started) < kill.started]
        assert before == [each for each in first.history.operations if each.completed < kill.started]
    never = replace(first.moments[0], n=first.moments[0].n + 1)
    plan = first.plan.with_fault(Fault(family="kill", on="trigger", at=never, lasts="10ms"))
    assert run(replace(first.test, plan=plan)).record.event_log == first.record.event_log


def test_a_kill_comes_on_time_after_a_trigger_of_the_disk():
    """The main loop once slept through it, until the next answer of a client."""
    at = {"moment": "point", "type": "write log", "n": 2}
    first, late = (
        run(store("none", faults=[Fault(family="kill", at=Trigger(**at, wait=wait), lasts="10ms")], rate=2, time="9s"))
        for wait in (0, "20ms")
    )
    assert late.record.effects[0].started - first.record.effects[0].started == 20_000_000


def test_a_crash_point_run_keeps_to_the_given_time():
    test = store("none", time="2s")
    result = run(with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable()))
    assert max(effect.started for effect in result.record.effects) < 3e9


def test_a_stopped_replay_of_a_crash_point_run_has_the_recorded_responses(tmp_path, monkeypatch):
    """An aimed run asks to be woken at time 0, which once meant "never"."""
    monkeypatch.setattr(snapshot, "_write_cores", lambda *_: ())
    test = store("none", time="3s")
    whole = run(with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable()))
    stopped = snapshot.take_snapshot(prepare(whole.test, whole.plan), 2 * SECOND, tmp_path, lambda _: None, pcap=False)
    early = [each for each in whole.history.operations if each.outcome == "ok" and each.completed < 1.9 * SECOND]
    assert len(early) > 10
    assert all(each in stopped.history.operations for each in early)


def test_an_interrupted_crash_point_run_is_kept(tmp_path):
    def interrupt(progress):
        if progress.phase == "faults" and progress.operations > 10:
            raise KeyboardInterrupt

    test = store("none")
    job = Job(
        test=with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable()),
        directory=str(tmp_path / "run"),
        localizes=True,
    )
    row = run_job(job, interrupt)
    assert (row.grade, row.command.split()[:2]) == ("interrupted", ["splitbrain", "replay"])
    assert len(load(Path(row.directory) / "history.jsonl")) > 10


@pytest.mark.long
def test_interrupted_localization_is_reported_and_retried(tmp_path, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("splitbrain.bench.search.crash_points.run.localize_crash_point", interrupt)
    *_, last = search("removes-log-first", tmp_path, 3, directory=str(tmp_path / "run"))
    assert (last.grade, last.crash_points, last.sites.unplaced) == ("invalid", "", "")
    assert "was interrupted" in last.warnings[0]
    assert command(["explain", last.directory]) == 1


@pytest.mark.sample
@pytest.mark.usefixtures("verbose")
def test_a_campaign_stores_and_names_the_crash_point(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    options = ["--mode", "simulated", "-o", "flaw=removes-log-first", "--clients", "2", "--keys", "2"]
    assert command(["campaign", STORE, *options, "--seeds", "1", *ONLY_LOCALIZE, "--name", "night"]) == 1
    printed = capsys.readouterr().out
    assert "location: n1 was killed after it removed `log`" in printed
    assert "log: interrupted create" in printed
    assert "<dd>n1 was killed after it removed <code>log</code>" in Path("runs/night/index.html").read_text()
    (kept,) = Path("runs/night").glob("*/plan.json")
    assert f"splitbrain replay {kept.parent}" in printed


def job_with_large_values(test):
    """An aimed job of the test for which the search has chosen large values."""
    enlarged = with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable(runs=2), enlarges_values=True)
    return Job(test=enlarged, localizes=True)


def test_a_server_that_truncates_large_values_is_inconclusive_and_gets_small_ones():
    row = run_job(job_with_large_values(store("none", time="2s")))
    assert (row.grade, row.sites.avoided) == ("unknown", ("large values",))
    assert re.search("before any fault, .*JSONDecodeError.* values=small", row.sentence)
    assert "values=large" in row.command
    table = CoverageTable(runs=2)
    table.add(row.sites)
    test = store("none")
    assert not with_crash_point_plan(
        test, first_aim(setup_of(test)), table, enlarges_values=True
    ).plan.aim.enlarges_values


@pytest.mark.long
def test_a_server_that_refuses_each_large_value_gets_small_ones():
    """No write of the warm-up succeeds, as with OVSDB, whose column holds only numbers."""
    row = run_job(job_with_large_values(store("refuses-strings", time="2s")))
    assert (row.grade, row.sites.avoided) == ("valid", ("large values",))


def test_large_values_reach_a_server_whose_adapter_knows_nothing_of_them(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).resolve().parents[2] / "helpers" / "single_server")
    test = Test("registers:system", mode="simulated", keys=1, faults="none", operations=20, options={"values": "large"})
    result = run(test, tmp_path / "run", keep_data=True)
    assert result.grade == "valid"
    assert {type(each.output) for each in result.history.operations if each.f == "read"} <= {int, type(None)}
    (file,) = (tmp_path / "run").rglob("registers.json")
    assert file.stat().st_size > 100_000


def test_a_stopped_replay_of_a_rerun_needs_no_streaming_checker(tmp_path, monkeypatch):
    monkeypatch.setattr(snapshot, "_write_cores", lambda *_: ())
    test = store("none", time="3s", stop_on_violation=True)
    rerun = prepare(with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable()))
    rerun = dataclasses.replace(rerun, workload=dataclasses.replace(rerun.workload, checkers=(converged_register,)))
    stopped = snapshot.take_snapshot(rerun, SECOND, tmp_path, lambda _: None, pcap=False)
    assert any(operation.outcome == "ok" for operation in stopped.history)
