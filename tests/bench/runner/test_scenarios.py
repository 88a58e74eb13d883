"""Scenarios place faults on purpose, and clients ask so that no write hides what the faults have done."""

import sys
from pathlib import Path
from random import Random

import pytest
from msgspec.structs import replace
from seed_search import first
from setups import pinned_tests_of
from stored_plans import stored

from splitbrain import Fault, Request, Test, Tolerance, Trigger, UsageError, run
from splitbrain.bench.definition.generators import Context, Each, Update, Wait
from splitbrain.bench.pipeline.preparation import plan_of, stored_plan
from splitbrain.bench.pipeline.run import Recording
from splitbrain.bench.runner.recovery.liveness import Probes
from splitbrain.bench.runner.requests.scenario import Rounds
from splitbrain.bench.setup.setup import setup_of
from splitbrain.histories.event import Completion, Invocation
from splitbrain.nemesis.planning.outages import Target
from splitbrain.nemesis.planning.scenarios import scenarios
from splitbrain.nemesis.schedule_validation import validate_schedule
from splitbrain.nemesis.selection import allowed
from splitbrain.support.units import SECOND
from splitbrain.systems.system import FaultModel

SLOW = "slow_raft:system"
SERVERS = ("s1", "s2", "s3")
BENCHMARKS = Path(__file__).parents[3] / "benchmarks" / "detection"


def seeds_with_scenarios(system, count):
    return [seed for seed in range(10 * count) if plan_of(setup_of(Test(system, seed=seed))).outline.scenarios][:count]


def next_step(generator, now, outcome=None, free=(0, 1, 2)):
    """The generator's next step. A request is invoked, and completed at once if there is an outcome."""
    step = generator.next(Context(now, free, (0, 1, 2)))
    if isinstance(step, Request):
        thread = free[0] if step.thread is None else step.thread
        op = Invocation(operation=0, process=thread, f=step.f, key=step.key, input=step.input, time=now)
        generator.update(Update(thread, op))
        if outcome is not None:
            generator.update(Update(thread, op, Completion(operation=0, process=thread, outcome=outcome, time=now)))
    return step


@pytest.mark.parametrize("failover", [0, 2 * SECOND])
@pytest.mark.parametrize(
    "tolerance",
    [Tolerance(), Tolerance(pause=1), Tolerance(kill=1), Tolerance(kill=3, crash=1, torn=True, drift=0.1, jump=SECOND)],
)
def test_scenarios_are_valid_and_use_only_tolerated_faults(tolerance, failover):
    model = FaultModel({"server": tolerance}, liveness=None, note="", failover=failover, leaders=True)
    model = model.among(dict.fromkeys(SERVERS, "server"))
    for seed in range(8):
        plan, _ = scenarios(allowed(model), Target(model, SERVERS, True, 2 * SECOND), 5, 0, Random(seed))
        validate_schedule(plan, SERVERS, "plan")
        assert {each.family for each in plan} <= {*allowed(model)}
        assert sum(each.outage and not each.in_outage for each in plan) == 5


@pytest.mark.parametrize(
    "options",
    [
        {"system": "raft"},
        {"system": SLOW, "faults": "partition,kill"},
        {"system": SLOW, "time": "20s"},
        {"system": SLOW, "mode": "real"},
        pytest.param({"system": "etcd", "mode": "simulated"}, marks=pytest.mark.slow),
    ],
)
def test_other_tests_get_no_scenarios(options):
    assert not any(plan_of(setup_of(Test(seed=seed, **options))).outline.scenarios for seed in range(5))


@pytest.mark.slow
@pytest.mark.long
def test_a_run_without_plan_json_replays_although_it_keeps_only_the_faults_that_began(tmp_path):
    system = str(BENCHMARKS / "correct_services" / "viewstamped.py")
    tests = (Test(system, seed=seed) for seed in seeds_with_scenarios(system, 40))
    found = first(
        tests, lambda each: each.record.faults_begun - len(each.timing.closing_faults) < len(each.plan.faults)
    )
    test = replace(found.test, plan=replace(found.plan, is_generated=False))  # as in the releases without that file
    kept = run(test, tmp_path / "run")
    (kept.directory / "plan.json").unlink()
    plan = stored_plan(test, kept.directory)
    assert len(plan.faults) < len(kept.plan.faults)
    assert run(test, recording=Recording(plan, "")).record.event_log == kept.record.event_log


def test_a_key_is_read_before_it_is_overwritten_and_by_others_afterwards():
    read, write = Request("read", "x"), Request("write", "x", 1)
    rounds = Rounds(Each(()), [read], [lambda: write], pace=10, max_gap=100, random=Random(0))
    rounds.write(0)
    assert next_step(rounds, 0, "ok") == write
    rounds.round(1, witnesses=2)
    assert [next_step(rounds, now, "fail") for now in (1, 2, 11, 12)] == [read, Wait(11), read, Wait(51)]
    assert next_step(rounds, 51, "ok", free=(2,)) == read
    assert not rounds.is_done
    assert next_step(rounds, 51, "ok") == Request("write", "x", 1, thread=2)
    assert rounds.is_done
    assert [next_step(rounds, 51) for _ in range(3)] == [read, read, Wait()]


def test_a_workload_without_reads_of_keys_gives_its_own_requests():
    adds = [Request("add", input=number) for number in range(3)]
    rounds = Rounds(Each(adds), [], [], pace=10, max_gap=100, random=Random(0))
    rounds.round(0, witnesses=1)
    assert [next_step(rounds, 0, "ok") for _ in range(3)] == [*adds[:2], Wait()]


def test_probes_that_back_off_are_few_and_still_try_just_before_the_bound():
    probes, now, tries = Probes({0: [lambda: Request("read")], 1: [], 2: []}, 20 * SECOND, backs_off=True), 0, []
    while not probes.missed:
        step = next_step(probes, now, "fail")
        tries += [now] * isinstance(step, Request)
        now = step.until if isinstance(step, Wait) else now
    assert len(tries) < 40
    assert tries[-1] >= 20 * SECOND - Probes.MIN_PAUSE_NS


@pytest.mark.parametrize(("shape", "sign"), [("ahead", "+"), ("behind", "-")])
def test_a_clock_fault_may_have_a_direction(shape, sign):
    jump = Fault(family="clock.jump", shape=shape, at=0, lasts="50ms", delay="10s")
    (effect,) = run(Test(SLOW, seed=1, operations=5, faults=[jump])).record.effects
    assert [part.split()[1][0] for part in effect.detail.split(", ")] == [sign] * 3


def test_an_unknown_direction_is_refused():
    with pytest.raises(UsageError, match="use ahead or behind"):
        run(Test(SLOW, faults=[Fault(family="clock.jump", shape="up", at=0, lasts="1s", delay="1s")]))


@pytest.fixture
def plant_bug(tmp_path, monkeypatch):
    """Gives the file of a service of the benchmark, with the bug of this name."""
    monkeypatch.syspath_prepend(BENCHMARKS)
    from planted_bugs import planted_bugs

    yield lambda name: str(next(bug for bug in planted_bugs() if bug.name == name).plant(tmp_path))
    del sys.modules["planted_bugs"]


@pytest.mark.slow
@pytest.mark.parametrize("bug", ["longest-log-wins", "grants-by-time-of-day"])
def test_scenarios_find_bugs_that_need_two_faults(bug):
    test = stored(f"scenarios {bug}")
    assert test.plan.outline.scenarios
    assert run(test).found_by == ("linearizable",)


@pytest.mark.slow
def test_no_further_outage_repairs_a_system_that_is_stuck():
    test = stored("scenarios silent-peers-never-asked")
    result = run(test)
    assert result.found_by == ("liveness",)
    outages = [each.unit for each in plan_of(setup_of(test)).faults if each.outage]
    began = {each.unit for each in result.record.effects if each.started is not None}
    assert outages[-1] not in began
    assert len(result.history.operations) < 1000


@pytest.mark.slow
def test_a_handwritten_plan_shows_the_planted_bug_that_scenarios_seldom_find(plant_bug):
    """s2 forgets its promise to s3, and accepts a write of s1 under a lower ballot. The retry of s3 replaces it."""
    faults = [
        Fault(family="partition", on="s1 > s3", at=0, lasts="3s"),
        Fault(family="partition", on="s3 > s1", at=0, lasts="3s"),
        Fault(family="kill", on="s2", at=Trigger(moment="after_send", node="s2", after="100ms"), lasts="50ms"),
    ]
    requests = [Request("read", "x", None, 2, "100ms"), Request("write", "x", 1, 0, "400ms")]
    options = {"seed": 1, "time": "3s", "faults": faults, "requests": [*requests, Request("read", "x", None, 2, "2s")]}
    assert run(plant_bug("promises-in-memory"), **options).found_by == ("linearizable",)
    assert run(str(BENCHMARKS / "correct_services" / "caspaxos.py"), **options).grade == "valid"


@pytest.mark.slow
@pytest.mark.long
def test_shrinking_keeps_a_restart_that_came_just_after_a_rare_handler():
    test = stored("scenarios snapshot-misses-last-record")
    fixed = next(pinned_tests_of(run(test)))
    assert run(fixed).found_by == ("linearizable",)


@pytest.mark.slow
@pytest.mark.long
def test_a_test_with_fixed_requests_gets_new_clients_where_the_run_got_them_at_a_failover():
    test = stored("scenarios restart-forgets-lease")
    result = run(test)
    fixed = next(pinned_tests_of(result))
    repeat = run(fixed)
    assert any(request.new_client for request in fixed.requests)
    assert repeat.found_by == result.found_by == ("linearizable",)
    count = len(fixed.requests)
    answers = [[(op.completed, op.output) for op in each.history.operations[:count]] for each in (result, repeat)]
    assert answers[0] == answers[1]
