"""The time in which the servers start uses up neither a run's operations nor its faults."""

import pytest

from splitbrain import SECOND, Fault, run
from splitbrain.bench.checking.command_result import Runs, result_of
from splitbrain.bench.runner.startup.startup_wait import StartupWait
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.nemesis.fault import Unit

LENGTH = 12 * SECOND
PATIENCE, BRIEF = LENGTH // 6, LENGTH // 50


def serving(servers, first_start=0, failover=None):
    wait = StartupWait(servers, LENGTH, failover, limit=30 * SECOND)
    wait.begin(0, first_start)
    wait.succeeded()
    return wait


def inject(wait, family, nodes, unit=0):
    wait.fault_began(Unit(fault=Fault(unit=unit, family=family, at=0, lasts="1s"), nodes=nodes))


@pytest.mark.parametrize(
    ("servers", "first_start", "failover", "family", "due"),
    [
        (1, 0, 0, "kill", PATIENCE),
        (1, PATIENCE, 0, "kill", BRIEF),
        (3, PATIENCE, None, "kill", PATIENCE),  # The other two may serve.
        (3, PATIENCE, 0, "kill", BRIEF),  # It may be the only primary.
        (1, PATIENCE, 5 * SECOND, "kill", 10 * SECOND),
        (1, PATIENCE, 0, "pause", None),
    ],
)
def test_when_a_restart_begins_a_wait(servers, first_start, failover, family, due):
    wait = serving(servers, first_start, failover)
    inject(wait, family, ("s1",))
    assert wait.wake is None
    wait.fault_ended(0)
    assert wait.wake == due


@pytest.mark.parametrize(("family", "due"), [("partition", PATIENCE + SECOND), ("messages.delay", PATIENCE)])
def test_only_a_fault_that_can_block_clients_explains_their_wait(family, due):
    wait = serving(1)
    inject(wait, "kill", ("s1",))
    wait.fault_ended(0)
    inject(wait, family, ("s1",), unit=1)
    wait.advance(SECOND)
    wait.fault_ended(1)
    assert wait.wake == due


def test_faults_without_a_gap_delay_a_wait_only_so_long():
    wait = serving(1)
    inject(wait, "kill", ("s1",))
    inject(wait, "partition", ("s1",), unit=1)
    wait.fault_ended(0)
    assert wait.wake == 3 * PATIENCE


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.parametrize("length", [{"operations": 60}, {"time": "2s"}])
def test_a_correct_server_that_starts_slowly_passes(length):
    results = [run("slow_service:system", seed=seed, faults="kill", **length) for seed in range(8)]
    assert result_of(Runs(result.record) for result in results).exit_code == 0
    assert all(result.record.tested.succeeded > 20 for result in results)
    assert all(result.record.tested.restarts for result in results)


def test_a_written_schedule_keeps_its_times():
    kill = Fault(family="kill", at="4s", lasts="100ms")
    result = run("slow_service:system", seed=1, faults=[kill], time="3s")
    assert result.record.effects[0].started == 4 * SECOND


def test_a_server_that_never_starts_is_waited_for_only_once():
    record = run("slow_service:dead", seed=1, faults="kill", time="2s").record
    assert record.liveness.is_violated
    assert record.healed_at < 35 * SECOND


@pytest.mark.slow
@pytest.mark.sample
def test_a_failure_after_slow_restarts_is_shrunk_and_replayed():
    runs = (run("slow_service:lossy", seed=seed, faults="kill", operations=40) for seed in range(20))
    failed = next(result for result in runs if result.found_by == ("linearizable",))
    assert run(failed.test).record.event_log == failed.record.event_log
    shrunk = shrink(failed).result
    assert (shrunk.found_by, shrunk.record.faults_begun) == (("linearizable",), 1)
    assert len(shrunk.history) < 10
