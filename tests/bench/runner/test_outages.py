"""Outages wait for a failover, however slow the system's timers are, and say so when it did not come."""

import sys
from dataclasses import replace
from random import Random

import pytest
import standby_service
from click.testing import CliRunner
from seed_search import failing
from stored_plans import stored

from splitbrain import ContractError, Fault, FaultModel, Test, Tolerance, UsageError, run, service
from splitbrain.bench.cli import replay
from splitbrain.bench.definition.generators import Update
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.runner.controllers.outage import OutageController
from splitbrain.bench.runner.replay_command import command
from splitbrain.bench.runtimes.actions import Inject
from splitbrain.bench.runtimes.live_cluster.injector import SYMPTOM_TIMEOUT_NS
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.histories.event import Completion, Invocation
from splitbrain.nemesis.plan import Outline
from splitbrain.nemesis.planning.outages import DEFAULT_OUTAGE_LIMIT_NS, Target, outages

SECOND = 10**9
DATABASE = FaultModel({"server": Tolerance(kill=1, pause=1)}, None, "", leaders=True, foreign=True, tempo=4)


def standby_test(name, seed=1, **options):
    return Test(system=f"standby_service:{name}", seed=seed, **options)


def outage(family="partition", on="leader", lasts=DEFAULT_OUTAGE_LIMIT_NS, linger=SECOND, **fields):
    shape = "isolate" if family == "partition" else ""
    return Fault(unit=0, family=family, shape=shape, on=on, at=1, lasts=lasts, outage=True, linger=linger, **fields)


def seconds(result):
    effect = result.record.effects[0]
    return (effect.stopped - effect.started) / SECOND


@pytest.mark.slow
@pytest.mark.long
def test_the_default_faults_find_a_slow_takeover_without_roles():
    assert failing("standby_service:unseen").found_by == ("linearizable",)


@pytest.mark.slow
@pytest.mark.long
def test_a_system_that_never_takes_over_passes_its_outages():
    tests = [standby_test("correct", seed) for seed in range(20)]
    tests = [test for test in tests if any(fault.outage for fault in plan_of(setup_of(test)).faults)]
    assert {run(test).record.grade for test in tests} == {"valid"}


@pytest.mark.slow
def test_an_outage_ends_some_time_after_another_server_leads():
    result = run(standby_test("seen", schedule=outage()))
    assert 30 <= seconds(result) <= 33
    assert result.record.grade == "invalid"
    assert result.record.tested.failovers == 1


@pytest.mark.slow
def test_without_roles_an_outage_ends_some_time_after_clients_are_served_again():
    result = run(standby_test("unseen", schedule=outage("pause", on="s3")))
    assert 30 <= seconds(result) <= 40
    assert result.record.grade == "invalid"


@pytest.mark.slow
def test_an_outage_that_stalls_no_client_lasts_to_its_bound():
    assert seconds(run(standby_test("unseen", schedule=outage(on="s2", lasts=25 * SECOND)))) == 25


@pytest.mark.slow
def test_the_operations_of_the_test_are_spread_over_the_outage():
    result = run(standby_test("correct", schedule=outage(on="s3", linger=0), operations=40))
    asked = [each.invoked for each in result.history.operations if each.invoked < result.record.healed_at]
    assert len(asked) == 40
    for since in (1, 3, 9, 27):  # Gaps grow with the time so far, so each scale of time has its operations.
        assert any(since <= time / SECOND < 3 * since for time in asked), since


def test_in_real_time_clients_continue_while_the_fault_waits_for_its_first_symptom():
    """A running cluster reports a fault only after a symptom. An unanswered operation may be the only one."""
    fault, test = outage(), standby_test("seen", operations=400)
    course = OutageController(test, [fault], Outline(time=30 * SECOND), real_time=True)
    course.begin(0)
    course.on_outage_due(fault, 0)
    now, injected, times = 0, None, []
    while now < 20 * SECOND:
        if Inject(fault) in course.actions(now):
            injected = now
        if course.next_operation_at() <= now:
            op = Invocation(operation=len(times), process=0, f="add", time=now)
            course.observe(Update(0, op))
            course.observe(Update(0, op, Completion(operation=op.operation, process=0, outcome="ok", time=now)))
            times.append(now)
        now += SECOND // 100
    assert len([time for time in times if injected + 2 * SECOND < time < injected + SYMPTOM_TIMEOUT_NS]) >= 3
    assert len(times) <= test.operations / 2


@pytest.mark.slow
def test_clients_wait_longer_under_a_fault_with_a_timeout():
    result = run(
        standby_test("correct", schedule=outage("pause", on="s3", lasts=5 * SECOND, linger=0, timeout=9 * SECOND))
    )
    during = [each for each in result.history.operations if each.invoked > result.record.effects[0].started]
    assert {each.outcome for each in during} == {"ok"}
    assert max(each.completed - each.invoked for each in during) > 4 * SECOND


@pytest.mark.slow
def test_a_short_explicit_time_is_kept_with_a_warning():
    test = standby_test("seen", schedule=outage(), time=20 * SECOND)
    record = run(test).record
    assert record.healed_at <= 21 * SECOND
    assert any(warning.startswith("--time was too short") for warning in record.warnings)


def test_the_command_of_a_test_has_a_time_only_if_it_was_given():
    assert "--time 20s" in command(standby_test("seen", time=20 * SECOND))
    assert "--time" not in command(standby_test("seen"))


@pytest.mark.slow
def test_a_stated_failover_time_lifts_the_bound():
    record = run(standby_test("too_slow", schedule=outage())).record
    assert any("no new leader appeared within 80 s" in warning for warning in record.warnings)
    assert failing("standby_service:stated", faults="partition").found_by == ("linearizable",)


@pytest.mark.slow
@pytest.mark.long
def test_a_run_with_an_outage_replays(tmp_path):
    result = run(standby_test("quick", schedule=outage(), operations=40), tmp_path / "run", trials=False)
    output = CliRunner().invoke(replay.command, [str(result.directory), "--runs-dir", str(tmp_path)]).output
    assert "the event logs are equal" in output


@pytest.mark.slow
@pytest.mark.long
def test_an_outage_shrinks_to_a_plain_fault():
    result = run(stored("slow takeover"))
    small = shrink(result).result.test
    [fault] = small.schedule
    assert not fault.outage
    assert fault.lasts > 100 * SECOND
    assert len(small.requests) <= 4


@pytest.mark.slow
def test_the_leaders_pattern_needs_a_service_that_reports_its_leader():
    assert failing("standby_service:seen", faults="leaders").found_by == ("linearizable",)
    with pytest.raises(UsageError, match="which server leads: pass `leads=`"):
        run(standby_test("unseen", faults="leaders"))


def test_errors_in_the_leads_hook_are_reported():
    with pytest.raises(ContractError, match="`leads` raised KeyError"):
        run(standby_test("raising"))
    with pytest.raises(UsageError, match="must not block"):
        service("x", standby_service.never, standby_service.Session, leads=standby_service.never)


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="Linux")
def test_service_processes_report_their_leader():
    result = run(standby_test("quick", mode="real", faults="leaders", rate=20, operations=200))
    assert result.record.tested.failovers >= 1  # In real time it is chance whether clients meet both leaders.


@pytest.mark.slow
def test_faults_of_a_class_aim_at_packets_that_a_service_sends():
    effects = [each for seed in range(3) for each in run(standby_test("correct", seed, faults="kinds")).record.effects]
    assert not any(name in effect.detail for effect in effects for name in ("WindowUpdate", "Datagram", "*"))
    assert sum(bool(effect.count) for effect in effects) > len(effects) / 2


def random_outages(names, model=DATABASE, swarm=False):
    target = Target(model.among({"n1": "server"}), ("n1", "n2", "n3"), roles=True)
    return outages(names, target, swarm=swarm, first=0, duration=30 * SECOND, random=Random(1))


def test_each_named_family_takes_the_leader_of_a_database_away():
    faults = random_outages(("partition", "kill", "pause"))
    assert [(fault.family, fault.on) for fault in faults] == [
        (each, "leader") for each in ("partition", "kill", "pause")
    ]
    assert not random_outages(("clock.jump",))
    assert not random_outages(("kill",), replace(DATABASE, failover=0))
    assert random_outages(("kill",), replace(DATABASE, failover=60 * SECOND))[0].lasts == 180 * SECOND


def test_a_failover_time_in_seconds_is_refused():
    with pytest.raises(UsageError, match=r'failover is .*"30s"'):
        replace(DATABASE, failover=30)
