"""A test with the plan of a run repeats that run, and a further fault changes nothing before its time."""

import json
import shlex
import sys
from dataclasses import replace as replace_data
from pathlib import Path

import pytest
from msgspec.structs import replace
from traced import needs_tracer

from splitbrain import SECOND, Aim, Fault, Outline, Plan, RunDirectoryError, Test, Trigger, UsageError, run
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import run_jobs
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.cli.demo import DEMO
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.storage.run_directory import read_plan, read_record
from splitbrain.nemesis.planning.scenarios import MAX_DENSE_NS
from splitbrain.support.units import MILLISECOND

ROOT = Path(__file__).parents[3]
SERVICE = str(ROOT / "benchmarks" / "detection" / "correct_services" / "viewstamped.py")
PROGRAM = shlex.join([sys.executable, "-S", str(ROOT / "tests/bench/runtimes/maelstrom/maelstrom_nodes/quorum.py")])
with_seeds = pytest.mark.parametrize(
    "seeds", [range(1), pytest.param(range(1, 10), marks=pytest.mark.long)], ids=["first seed", "other seeds"]
)


def operations_before(result, time):
    ended = (each for each in result.history.operations if each.completed is not None and each.completed < time)
    return [(each.f, each.input, each.output, each.invoked, each.completed) for each in ended]


def with_pause(result):
    """The test of a run with a pause at 60 % of its fault phase, and the time of that pause."""
    record = result.record
    begun = min(result.timing.due_at.values())
    time = begun + (record.healed_at - begun) * 6 // 10
    return replace(
        result.test, plan=result.plan.with_fault(Fault(family="pause", on="one", at=time, lasts="1ms"))
    ), time


def assert_repeat_and_take_a_further_fault(tests, directory):
    """In this process, and in the pool of a campaign."""
    jobs, logs = [], []
    for test in tests:
        first = run(test)
        further, time = with_pause(first)
        second = run(further)
        assert operations_before(second, time) == operations_before(first, time), test
        assert [each.started for each in second.record.effects if each.unit in further.plan.added] == [time], test
        for again, result in ((replace(test, plan=first.plan), first), (further, second)):
            jobs.append(Job(number=len(jobs), test=again, directory=str(directory / str(len(jobs))), keep_valid=True))
            logs.append(result.record.event_log)
    with Pool(1) as pool:
        run_jobs(jobs, pool, lambda _: None, lambda: True)
    assert [read_record(Path(job.directory)).event_log for job in jobs] == logs


@pytest.mark.slow
@pytest.mark.parametrize("system", ["raft", "slow_raft:system", SERVICE], ids=["nodes", "slow nodes", "service"])
@with_seeds
def test_a_plan_reproduces_its_run_and_accepts_an_extra_fault(system, seeds, tmp_path):
    assert_repeat_and_take_a_further_fault((Test(system, seed=seed, operations=50) for seed in seeds), tmp_path)


@pytest.mark.slow
@pytest.mark.long
@needs_tracer
@with_seeds
def test_a_maelstrom_plan_reproduces_its_run_and_accepts_an_extra_fault(seeds, tmp_path):
    options = {
        "workload": "lin_kv",
        "mode": "simulated",
        "binaries": {"node": PROGRAM},
        "operations": 40,
        "time": "4s",
    }
    assert_repeat_and_take_a_further_fault((Test("maelstrom", seed=seed, **options) for seed in seeds), tmp_path)


@pytest.mark.slow
@pytest.mark.long
@needs_tracer
@with_seeds
def test_an_etcd_plan_reproduces_its_run_and_accepts_an_extra_fault(installed, seeds, tmp_path):
    installed("etcd")
    tests = (Test("etcd", mode="simulated", seed=seed, operations=60) for seed in seeds)
    assert_repeat_and_take_a_further_fault(tests, tmp_path)


def test_a_further_fault_comes_on_time_although_outages_make_the_others_wait():
    plans = ((seed, plan_of(setup_of(Test("slow_raft:system", seed=seed, operations=30)))) for seed in range(100))
    seed = next(seed for seed, plan in plans if not plan.outline.scenarios)
    first = run(Test("slow_raft:system", seed=seed, operations=30))
    further, time = with_pause(first)
    assert any(fault.outage for fault in first.plan.faults)
    assert [each.started for each in run(further).record.effects if each.unit in further.plan.added] == [time]


@pytest.mark.slow
def test_a_run_with_a_plan_is_kept_and_replays(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    further, _ = with_pause(run(Test("raft", seed=0, operations=30)))
    kept = run(further, "run")
    assert kept.record.command == "splitbrain replay run"
    assert read_plan(kept.directory) == further.plan
    assert command(["replay", "run"]) == kept.exit_code
    assert "the event logs are equal" in capsys.readouterr().out


def test_generated_python_recreates_a_test_with_a_plan():
    further, _ = with_pause(run(Test("raft", seed=0, operations=30)))
    further = replace(further, plan=further.plan.with_fault(Fault(unit=0, family="pause", at=SECOND, lasts=1)))
    written = {}
    exec(run(further).record.command.replace("run(Test", "test = (Test"), written)
    assert written["test"] == further
    exec(regression_test_source(replace_data(run(DEMO), test=further)), written)
    assert written["TEST"] == further


def test_a_plan_of_a_later_format_is_refused(tmp_path):
    run(Test("raft", operations=5), tmp_path)
    (tmp_path / "plan.json").write_text(json.dumps({"format": 2, "steps": []}))
    with pytest.raises(RunDirectoryError, match=r"format 2.*upgrade Splitbrain"):
        read_plan(tmp_path)


def test_an_extra_fault_is_validated():
    plan = plan_of(setup_of(Test("raft")))
    with pytest.raises(UsageError, match="no node 's9'"):
        run("raft", plan=plan.with_fault(Fault(family="kill", on="s9", at="1s", lasts="1s")))
    with pytest.raises(UsageError, match="remove `outage`"):
        plan.with_fault(Fault(family="kill", at="1s", lasts="1s", outage=True))
    with pytest.raises(UsageError, match="pass a list of faults as `faults`"):
        Test("raft", plan=list(plan.faults))


def test_the_length_of_an_outage_does_not_decide_what_clients_do():
    """A millisecond less once turned a few rounds of requests into the workload at full pace."""

    def operations_during(lasts, traffic):
        outage = Fault(unit=0, family="partition", shape="isolate", on="follower", at=1, lasts=lasts, outage=True)
        plan = Plan((outage,), Outline(20 * SECOND, outages=1, scenarios=1), ((0, traffic),))
        result = run("slow_raft:system", plan=plan)
        (effect,) = result.record.effects
        return sum(effect.started < each.invoked < effect.stopped for each in result.history.operations)

    few = max(operations_during(lasts, "write") for lasts in (MAX_DENSE_NS, MAX_DENSE_NS + MILLISECOND))
    many = min(operations_during(lasts, "workload") for lasts in (MAX_DENSE_NS, MAX_DENSE_NS + MILLISECOND))
    assert 2 * few < many


def test_an_emitted_crash_point_has_time_units_and_comments():
    trigger = Trigger(moment="point", after="5.1s")
    fault = Fault(unit=0, family="power", at=trigger, lasts=100 * MILLISECOND, delay=1000)
    aim = Aim(("wait",), "kill", "power", 16, blamed=("sync log",))
    test = replace(DEMO, plan=Plan(faults=(fault,), outline=Outline(time="30s"), aim=aim))
    source = regression_test_source(replace_data(run(DEMO), test=test))
    for expected in ('after="5.1s"', 'lasts="100ms"', 'delay="1000ns"', "# aim: ", "# blamed: "):
        assert expected in source
    written = {}
    exec(source, written)
    assert written["TEST"] == test
