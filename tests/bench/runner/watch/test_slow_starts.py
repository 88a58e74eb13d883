"""The time in which the servers start uses up neither a run's operations nor its faults."""

import pytest

from splitbrain import SECOND, Fault, run
from splitbrain.bench.checking.command_result import Runs, result_of
from splitbrain.bench.shrinking.shrinker import shrink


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
    assert record.healed_at < 70 * SECOND  # A wait is given up after about two bounds.


@pytest.mark.slow
@pytest.mark.sample
def test_a_failure_after_slow_restarts_is_shrunk_and_replayed():
    runs = (run("slow_service:lossy", seed=seed, faults="kill", operations=40) for seed in range(20))
    failed = next(result for result in runs if result.found_by == ("linearizable",))
    assert run(failed.test).record.event_log == failed.record.event_log
    shrunk = shrink(failed).result
    assert (shrunk.found_by, shrunk.record.faults_begun) == (("linearizable",), 1)
    assert len(shrunk.history) < 10
