"""Service while servers are away, patient clients, kills between two writes, and old messages."""

from dataclasses import replace

import pytest
from seed_search import failing
from setups import pinned_tests_of

import splitbrain as sb
from splitbrain.bench.definition import catalogue
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.reports.model.violation import violation_of
from splitbrain.systems.primary_backup.view_service import ViewService

SECOND = 10**9


class Ask(sb.Message):
    number: int
    key: str
    value: int | None


class Answer(sb.Message):
    number: int
    value: int | None


class Compacting(sb.Node):
    """Logs each write, and sometimes replaces its log by a snapshot, in an order that survives a kill."""

    def start(self, ctx):
        self.count, data = ctx.storage.get("snapshot", (0, ()))
        self.data = dict(data)
        for place in ctx.storage.keys("log/"):
            number, key, value = ctx.storage.get(place)
            if number > self.count:
                self.count, self.data[key] = number, value

    def on_Ask(self, ctx, src, msg: Ask):
        if msg.value is not None:
            self.count += 1
            self.data[msg.key] = msg.value
            ctx.storage.put(f"log/{self.count:05}", (self.count, msg.key, msg.value))
            ctx.storage.put("count", self.count)
            if self.count % 15 == 0:
                self.compact(ctx)
            ctx.storage.sync()
        ctx.send(src, Answer(msg.number, self.data.get(msg.key)))

    def compact(self, ctx):
        self.keep_snapshot(ctx)
        self.drop_log(ctx)

    def keep_snapshot(self, ctx):
        ctx.storage.put("snapshot", (self.count, tuple(self.data.items())))

    def drop_log(self, ctx):
        for place in ctx.storage.keys("log/"):
            ctx.storage.delete(place)


class DropsLogFirst(Compacting):
    def compact(self, ctx):
        self.drop_log(ctx)
        self.keep_snapshot(ctx)


class AsksOnce(sb.ClientNode):
    op = None

    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Ask(op.operation, op.key, op.input))

    def on_Answer(self, ctx, src, msg: Answer):
        if self.op is not None and self.op.operation == msg.number:
            ctx.complete(self.op, "ok", msg.value if self.op.f == "read" else None)


def store(server, **promises):
    return sb.System(
        name="store",
        summary="registers on one server",
        deploy=lambda servers, bug: sb.Deployment({"s1": server}, {"s1": "server"}, AsksOnce),
        fault_model=sb.FaultModel({"server": sb.Tolerance(kill=1)}, SECOND, "", reliable=True, **promises),
        workloads=("read_write",),
        servers=1,
    )


correct, loses_log, claims_retries = store(Compacting), store(DropsLogFirst), store(Compacting, retries=True)
_backup = catalogue.system("primary_backup")
_no_away = {group: replace(its, away=0) for group, its in _backup.fault_model.groups.items()}
no_failover_promised = replace(_backup, fault_model=replace(_backup.fault_model, groups=_no_away))


def run(system, seed=1, **options):
    return sb.run(sb.Test(system=system, seed=seed, **options))


def reproducing_tests(result):
    """The tests with fixed requests and faults, from which shrinking begins, that fail as the run did."""
    return [test for test in pinned_tests_of(result) if sb.run(test).found_by == result.found_by]


@pytest.fixture
def deaf_view_service(monkeypatch):
    monkeypatch.setattr(ViewService, "take_report", lambda self, msg: None)


@pytest.mark.slow
@pytest.mark.usefixtures("deaf_view_service")
def test_a_store_that_never_fails_over_fails_only_if_it_promised_to(tmp_path):
    result = sb.run(sb.Test(system="primary_backup", seed=1, operations=20), tmp_path)
    assert result.found_by == ("liveness",)
    *_, away = closing = [each for each in result.record.effects if (each.started or 0) > result.record.healed_at]
    assert result.record.absences(result.record.effects) == closing
    assert result.record.liveness.reason.endswith(f" after {away.family}")
    violation = violation_of(result)
    assert violation.sentence.startswith("the system did not stay available during an outage that it must tolerate")
    assert (away.targets[0], (away.unit,)) in [(each.node, each.faults) for each in result.record.story.sentences]
    assert not run(no_failover_promised, operations=20).found_by


def test_the_rerun_of_a_missed_failover_passes_once_the_system_is_repaired(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(ViewService, "take_report", lambda self, msg: None)
        repeat, *_ = reproducing_tests(run("primary_backup", faults="away", operations=10))
    record = sb.run(repeat).record
    assert record.liveness.met
    assert {each.count for each in record.effects} == {1}


@pytest.mark.parametrize(("servers", "most"), [(3, 1), (5, 2)])
def test_minorities_go_away_in_turn_and_the_leader_last(servers, most):
    result = run("raft", faults="away", servers=servers, operations=10)
    *_, last = effects = result.record.effects
    assert [len(each.targets) for each in effects] == [most, most, 1]
    assert len({name for each in effects for name in each.targets}) == servers
    served = [each for each in result.history.operations if last.started <= each.invoked < last.stopped]
    assert served[0].completed - served[0].invoked > SECOND // 20, "there was no election"
    assert result.record.grade == "valid"


def test_a_server_that_has_crashed_counts_as_away():
    crash = Fault(unit=0, family="crash", at=SECOND // 10, lasts=1, on="one")
    away = Fault(unit=1, family="kill", at=Trigger(moment="served"), until=Trigger(moment="served"), lasts=10 * SECOND)
    record = run("raft", servers=3, schedule=[crash, away], operations=20).record
    assert record.liveness.met
    assert [each.count for each in record.effects] == [1, 0]


def test_faults_after_the_heal_do_not_save_an_inert_run():
    idle = Fault(unit=0, family="kill", at=Trigger(moment="deliver", type="InstallSnapshot"), lasts=1)
    away = Fault(unit=1, family="kill", at=Trigger(moment="served"), until=Trigger(moment="served"), lasts=10 * SECOND)
    assert run("raft", schedule=[idle, away], operations=20).record.grade == "inert"


PATIENT = [
    Fault(unit=0, family="kill", at=SECOND // 10, lasts=2 * SECOND, on="all"),
    Fault(unit=1, family="patient-clients", at=0, lasts=60 * SECOND),
]


def test_patient_clients_of_a_system_that_retries_get_every_response():
    result = run("exactly_once", schedule=PATIENT, operations=40)
    assert result.record.grade == "valid"
    assert {each.outcome for each in result.history.operations} <= {"ok", "fail"}
    assert result.record.effects[1].count == result.test.clients


def test_a_request_that_is_never_repeated_breaks_the_promise_of_retries():
    result = run(claims_retries, schedule=PATIENT, operations=40)
    assert result.found_by == ("liveness",)
    assert result.record.liveness.reason == "pending write"
    assert reproducing_tests(result)


def test_a_promise_that_was_not_made_is_not_tested():
    drawn = [fault for seed in range(20) for fault in plan_of(setup_of(sb.Test(system=correct, seed=seed))).faults]
    assert not [each for each in drawn if each.until_served or each.family in ("patient-clients", "old-messages")]
    for name in ("away", "patient-clients", "old-messages"):
        with pytest.raises(sb.UsageError, match=name):
            run(correct, faults=name)


@pytest.mark.slow
def test_kills_find_the_wrong_order_of_writes_in_a_rare_compaction():
    wrong = failing(loses_log, faults="between-writes")
    assert any("delete log/#, put snapshot" in each.writes for each in wrong.record.effects)
    triggers = [fault.at for fault in reproducing_tests(wrong)[0].schedule]
    assert all(each.type for each in triggers if each.moment == "writes")
    grades = {run(correct, seed, faults="between-writes").grade for seed in range(6)}
    assert grades - {"vacuous", "inert"} == {"valid"}


def test_the_default_faults_include_an_availability_check():
    for seed in range(10):
        record = run("raft", seed, servers=3, operations=10).record
        has_crashed = any(each.family == "crash" and each.count for each in record.effects)
        assert has_crashed or "stayed available without" in record.liveness.sentence


@pytest.mark.slow
def test_old_messages_expose_a_proposer_that_counts_old_promises():
    options = {"faults": "old-messages,leaders", "servers": 3}
    result = failing("paxos", bug="counts-old-promises", **options)
    assert any(each.family == "old-messages" and each.count for each in result.record.effects)
    assert not run("paxos", result.test.seed, **options).found_by


@pytest.mark.parametrize("name", ["old-messages", "between-writes"])
def test_real_processes_refuse_the_faults_of_the_simulator(name):
    with pytest.raises(sb.UsageError, match="needs the simulator"):
        run("raft", mode="real", faults=name)


@pytest.mark.slow
@pytest.mark.long
def test_kills_fall_between_the_file_operations_of_a_service():
    result = failing("compacting_service:wrong", faults="between-writes")
    assert any("remove log, create log.new" in each.writes for each in result.record.effects)
    grades = {run("compacting_service:correct", seed, faults="between-writes").record.grade for seed in range(6)}
    assert grades - {"vacuous", "inert"} == {"valid"}
