"""`Tolerance.disk_errors` and `Tolerance.clock_jumps` decide which faults are injected, and which failures count."""

from random import Random

import pytest
from traced import needs_tracer

from splitbrain import Fault, FaultModel, Test, Tolerance, UsageError, run
from splitbrain.bench.checking.runs.declarations import declaration_with
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.cluster.state import ClusterState
from splitbrain.nemesis.injection.targets import resolve
from splitbrain.reports.model import reason_codes

pytestmark = needs_tracer

SERVERS = dict.fromkeys(("n1", "n2", "n3"), "server")
JUMP = Fault(family="clock.jump", on="n1", shape="ahead", at="500ms", lasts="300ms", delay="1h")
CHOSEN = {"chosen": ["clock-jump"]}


def errors(family="files.full", **fields):
    return Fault(**{"family": family, "on": "n1", "at": "500ms", "lasts": "500ms", "rate": 1} | fields)


def simulated(name, reaction, faults, **settings):
    defaults = {"seed": 1, "time": "2s", "rate": 20, "clients": 2, "keys": 8, "options": {"reaction": reaction}}
    return run(f"logging_store:{name}", faults=faults, **defaults | settings)


def resolved(fault, tolerance, **state):
    cluster = ClusterState(**{"groups": SERVERS, "clients": ("c0",), "up": frozenset(SERVERS)} | state)
    return resolve(fault, cluster, FaultModel({"server": tolerance}, None, "", foreign=True), Random(1))


@pytest.mark.slow
@pytest.mark.parametrize("family", ["files.errors", "files.full"])
@pytest.mark.parametrize("reaction", ["exit", "read-only"])
def test_a_server_may_exit_or_refuse_writes_after_disk_errors(family, reaction):
    record = simulated("default", reaction, [errors(family)], time="3s").record
    assert record.grade == "valid", record.sentence
    assert record.effects[0].count
    assert bool(record.crashes) == (reaction == "exit")


@pytest.mark.slow
def test_a_server_that_ignores_write_errors_loses_writes():
    assert simulated("default", "ignore", [errors(lasts="2s")]).grade == "invalid"


@pytest.mark.slow
@pytest.mark.parametrize("reaction", ["segfault", "nil", "sanitizer", "unusable"])
@pytest.mark.parametrize("lasts", ["500ms", "10s"])
def test_memory_errors_and_failed_restarts_count(reaction, lasts):
    assert simulated("default", reaction, [errors("files.errors", lasts=lasts)]).grade == "crashed"


@pytest.mark.slow
def test_file_faults_can_be_named_only_if_they_are_tolerated():
    record = simulated("default", "read-only", "files", time="5s").record
    assert record.grade == "valid", record.sentence
    assert any(effect.count for effect in record.effects)
    with pytest.raises(UsageError, match="add `disk_errors=True`"):
        simulated("explicit", "exit", "files")


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "field"), [(errors(), "disk_errors"), (JUMP, "clock_jumps")])
def test_a_refusal_has_its_reason_and_the_declaration(fault, field):
    record = simulated("explicit", "wall-lease", [fault]).record
    assert not record.effects[0].count
    assert f"the fault model excludes {fault.family} on n1" in record.sentence
    assert f"`tolerance=Tolerance(kill=1, pause=1, {field}=True)`" in record.sentence


def test_one_server_at_a_time_has_disk_errors_and_counts_as_down():
    one, two = Tolerance(kill=1, pause=1, disk_errors=True), Tolerance(kill=2, disk_errors=True)
    degraded = frozenset({"n2"})
    assert len(resolved(errors(on="all"), two).nodes) == 1
    assert "n2 has not restarted" in resolved(errors(), two, degraded=degraded).downgraded
    assert not resolved(errors(), one, up=frozenset({"n1", "n2"})).nodes
    assert resolved(errors(), two, up=frozenset({"n1", "n2"})).nodes
    for name, tolerance, is_killed in (("n1", one, False), ("n2", one, True), ("n1", two, True)):
        kill = Fault(family="kill", on=name, at="1s", lasts="1s")
        assert bool(resolved(kill, tolerance, degraded=degraded).nodes) == is_killed


@pytest.mark.slow
def test_a_scheduled_jump_is_declared():
    assert simulated("default", "wall-lease", [JUMP]).grade == "invalid"


@pytest.mark.slow
def test_a_failure_after_a_jump_of_the_search_is_unconfirmed_until_it_is_declared():
    record = simulated("default", "wall-lease", [JUMP], **CHOSEN).record
    assert (record.grade, record.reason_code) == ("unknown", reason_codes.CLOCK_JUMP)
    assert record.unconfirmed_failure
    for answer in (True, False):
        assert f"Tolerance(kill=1, pause=1, power=1, disk_errors=True, clock_jumps={answer})" in record.sentence
    assert simulated("clockless", "wall-lease", [JUMP], **CHOSEN).grade == "invalid"
    assert simulated("default", "wall-lease", [JUMP], beyond_tolerance=True, **CHOSEN).grade == "invalid"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["default", "clockless"])
@pytest.mark.parametrize("shape", ["ahead", "behind"])
def test_the_monotonic_clock_does_not_jump(name, shape):
    jump = Fault(family="clock.jump", on="n1", shape=shape, at="500ms", lasts="300ms", delay="1h")
    record = simulated(name, "exit", [jump]).record
    assert (record.grade, record.effects[0].count) == ("valid", 1)


@pytest.mark.slow
def test_a_jump_does_not_explain_an_earlier_failure():
    kill = Fault(family="kill", on="n1", at="1s", lasts="10ms")
    jump = Fault(family="clock.jump", on="n1", at="4s", lasts="100ms", delay="1h")
    record = simulated("default", "ignore", [errors(), kill, jump], time="5s", **CHOSEN).record
    assert (record.grade, record.effects[2].count) == ("invalid", 1)


@pytest.mark.parametrize("name", ["default", "clockless", "bounded"])
def test_the_default_faults_have_no_disk_errors_or_large_jumps(name):
    for seed in range(20):
        faults = plan_of(setup_of(Test(system=f"logging_store:{name}", seed=seed))).faults
        assert not {each.family for each in faults} & {"files.errors", "files.full"}
        assert all(each.delay <= 10_000_000 for each in faults if each.family == "clock.jump")


def test_a_declaration_keeps_the_other_fields():
    declaration = declaration_with(setup_of(Test(system="logging_store:default")), expiry=True)
    assert (
        declaration == "tolerance=Tolerance(kill=1, pause=1, power=1, disk_errors=True, clock_jumps=None, expiry=True)"
    )
