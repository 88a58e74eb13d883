"""The search for runs whose trials cost seconds. Bundled systems stand in for real servers, because they are quick."""

import os
import sys
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest
import setups
from setups import hints_for, pinned_tests_of
from stored_plans import stored

from splitbrain import Fault, History, RunResult, Test, check, run
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.runtimes.processes.throttling import process_tree
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking import attempts, pass_order, shrinker, workers
from splitbrain.bench.shrinking.failure_hints import is_classified_immediately
from splitbrain.bench.shrinking.guided_passes import (
    clients_of_same_servers,
    faults_near_failure,
    fewer_requests,
    requests_near_evidence,
)
from splitbrain.bench.shrinking.keep_interval import early_excerpt, late_excerpt
from splitbrain.bench.shrinking.shrinker import renumbered, shrink
from splitbrain.bench.time_budget import TimeBudget
from splitbrain.reports.model.failure import cause
from splitbrain.support.units import SECOND

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only the tracer has costly runs")


class UsedAfter(TimeBudget):
    """A share of it is used as soon as there is a result."""

    def __init__(self, results: list[RunResult], share: float) -> None:
        super().__init__()
        self.share_after = lambda cost=0: share * bool(results)


@pytest.fixture(autouse=True)
def expensive_runtime(monkeypatch: pytest.MonkeyPatch) -> None:
    def expensive_setup(test):
        setup = setup_of(test)
        return replace(setup, kind=replace(setup.kind, is_expensive=True))

    for module in (shrinker, setups):
        monkeypatch.setattr(module, "setup_of", expensive_setup)


@pytest.fixture(scope="module")
def stale_read_run() -> RunResult:
    return run(stored("stale read"))


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.forks
def test_any_number_of_processes_finds_the_same_small_test(
    stale_read_run: RunResult, monkeypatch: pytest.MonkeyPatch
) -> None:
    alone = shrink(stale_read_run)
    assert alone.result is not None
    assert (cause(alone.result), alone.minimal) == (cause(stale_read_run), True)
    assert len(alone.result.history) <= 10
    here: list[Test] = []
    monkeypatch.setattr(workers, "run", lambda test, **options: here.append(test) or run(test, **options))
    together = shrink(stale_read_run, processes=3)
    assert together.result is not None
    assert (together.result.test, together.runs) == (alone.result.test, alone.runs)
    assert not here


@pytest.mark.slow
@pytest.mark.forks
def test_ctrl_c_keeps_the_smallest_run_so_far_and_leaves_no_process(stale_read_run: RunResult) -> None:
    told: list[RunResult] = []

    def tell(result: RunResult) -> None:
        told.append(result)
        raise KeyboardInterrupt

    before = process_tree(os.getpid())
    shrunk = shrink(stale_read_run, on_result=tell, processes=2)
    assert (shrunk.result, shrunk.interrupted, shrunk.minimal) == (told[0], True, False)
    assert {*process_tree(os.getpid())} <= {*before}


def test_ctrl_c_keeps_the_run_while_its_faults_are_renumbered(
    stale_read_run: RunResult, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted(*arguments: object) -> bool:
        raise KeyboardInterrupt

    monkeypatch.setattr(attempts.ShrinkAttempts, "try_in_order", interrupted)
    assert renumbered(stale_read_run, Investigation()) == replace(stale_read_run, interrupted=True)


@pytest.mark.slow
@pytest.mark.forks
def test_shrink_attempts_run_in_parallel(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Opening a named pipe waits for the other side, so neither trial can end alone."""
    os.mkfifo(pipe := tmp_path / "pipe")

    def meet(test: Test, **options: object) -> int:
        with pipe.open("rw"[test.seed]):
            return test.seed

    monkeypatch.setattr(workers, "run", meet)
    first, second = (Test("raft", seed=seed) for seed in (0, 1))
    pool = workers.Workers(2)
    assert [pool.result(first, [second]), pool.result(second, [])] == [0, 1]


@pytest.mark.slow
@pytest.mark.forks
def test_an_error_in_a_shrink_attempt_is_raised_in_the_search(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(workers, "run", lambda test, **options: 1 / 0)
    pool = workers.Workers(2)
    with pytest.raises(ZeroDivisionError):
        pool.result(Test("raft", seed=0), [])
    pool.close()


def test_an_excerpt_ends_with_the_counterexample(stale_read_run: RunResult) -> None:
    clues, whole = hints_for(stale_read_run), next(pinned_tests_of(stale_read_run))
    evidence = stale_read_run.verdicts[0].evidence[0].operations
    *_, from_start = cuts = [*late_excerpt(clues, whole), *early_excerpt(clues, whole)]
    assert len(from_start.requests) < len(whole.requests)
    for cut in cuts:
        asked = {(each.f, each.key, each.input) for each in cut.requests}
        assert {(each.f, each.key, each.input) for each in evidence} <= asked
        assert all(0 <= fault.begins < cut.time for fault in cut.schedule)


@pytest.mark.slow
def test_a_failure_that_needs_luck_gets_many_seeds_for_its_excerpt(
    stale_read_run: RunResult, monkeypatch: pytest.MonkeyPatch
) -> None:
    def is_lucky(_: Investigation, result: RunResult) -> bool:
        return result.test.seed == 3 * pass_order.FEW_SEEDS

    whole, told = next(pinned_tests_of(stale_read_run)), list[RunResult]()
    excerpt = msgspec.structs.replace(whole, requests=whole.requests[:10])
    monkeypatch.setattr(pass_order, "late_excerpt", lambda clues, test: [excerpt])
    monkeypatch.setattr(Investigation, "is_reproduction", is_lucky)
    shrink(stale_read_run, Investigation(UsedAfter(told, 1.1)), on_result=told.append)
    assert [each.test.requests for each in told] == [excerpt.requests]


def test_fewer_clients_ask_the_same_servers(stale_read_run: RunResult) -> None:
    request = next(pinned_tests_of(stale_read_run)).requests[0]
    requests = [replace(request, thread=thread) for thread in (4, 9, 13, 4)]
    test = Test("raft", seed=0, servers=3, clients=15, requests=requests)
    (fewer,) = clients_of_same_servers(hints_for(replace(stale_read_run, test=test)))
    assert ([each.thread for each in fewer.requests], fewer.clients) == ([1, 0, 4, 1], 5)


def test_candidates_start_from_the_counterexample_and_grow(stale_read_run: RunResult) -> None:
    repeat = run(next(pinned_tests_of(stale_read_run)))
    guesses = [set(each.requests) for each in requests_near_evidence(hints_for(repeat))]
    evidence = {(each.f, each.key, each.input) for each in repeat.verdicts[0].evidence[0].operations}
    assert evidence <= {(each.f, each.key, each.input) for each in guesses[0]}
    assert len(guesses[0]) < len(repeat.test.requests) / 4
    assert guesses[0] < guesses[-1]


def test_a_request_that_waited_for_its_client_keeps_the_time_at_which_it_was_made(stale_read_run: RunResult) -> None:
    """All requests are planned for the start, so each waits for the one before. Alone, it would come at once."""
    whole = next(pinned_tests_of(stale_read_run))
    waited = run(msgspec.structs.replace(whole, requests=[replace(each, at=0) for each in whole.requests]))
    first = next(fewer_requests(hints_for(waited)))
    made = [each.invoked - waited.record.started_at for each in waited.history.operations]
    assert len({*made}) > len(made) / 2
    assert sum(each.at in made and each.at > 0 for each in first.requests) > len(made) / 4


def test_a_fault_after_the_failure_is_left_out_at_once(stale_read_run: RunResult) -> None:
    whole = next(pinned_tests_of(stale_read_run))
    late = Fault(unit=999, family="pause", on="s1", at=whole.time + SECOND, lasts=SECOND)
    repeat = run(msgspec.structs.replace(whole, schedule=(*whole.schedule, late), time=whole.time + 3 * SECOND))
    assert 999 in {each.unit for each in repeat.record.effects if each.started}
    assert late not in next(faults_near_failure(hints_for(repeat))).schedule


@pytest.mark.slow
def test_shrink_attempts_end_at_the_violation_but_the_smallest_run_is_complete(stale_read_run: RunResult) -> None:
    told: list[RunResult] = []
    smallest = shrink(stale_read_run, Investigation(UsedAfter(told, 0.9)), on_result=told.append).result
    assert "stopped at the first violation" in told[0].record.sentence
    assert smallest is not None
    assert (smallest.test.stop_on_violation, cause(smallest)) == (False, cause(stale_read_run))
    assert smallest.record.healed_at is not None


@pytest.mark.parametrize(("later", "anomaly"), [((2, 2), "stale read"), ((1, 1), "stale read or lost write")])
def test_the_clues_of_a_stale_read_need_no_later_read(
    stale_read_run: RunResult, later: tuple[int, ...], anomaly: str
) -> None:
    """Two writes are followed by a read of the first value, and by the `later` reads."""
    steps = [("write", 1), ("write", 2), *(("read", value) for value in (1, *later))]
    events = [
        {"process": 0, "type": kind, "f": f, "key": "x", "value": value, "time": 2 * place + step}
        for place, (f, value) in enumerate(steps)
        for step, kind in enumerate(("invoke", "ok"))
    ]
    history = History.from_records(events)
    verdict = check(history, model="register")
    clues = hints_for(replace(stale_read_run, history=history, verdicts=(verdict,)))
    assert verdict.evidence[0].anomaly == anomaly
    assert {each.index for each in clues.evidence} == {0, 1, 2}
    assert clues.end == history.operations[2].completed
    assert is_classified_immediately(clues)
