"""A run says what it has tested, and does not pass if that is nothing."""

from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from splitbrain import ClientNode, Deployment, Fault, FaultModel, Message, Node, System, Test, Tolerance, Trigger, run
from splitbrain.bench.checking.runs.caveats import _no_failover
from splitbrain.bench.checking.runs.leaders import Leaders
from splitbrain.bench.checking.runs.writes import acknowledged_writes
from splitbrain.bench.definition.generators import Repeat, Request
from splitbrain.bench.definition.workload import Calls, Workload
from splitbrain.bench.storage.run_directory import read_results
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.object_stores import object_store
from splitbrain.checkers.models.registers import register
from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect, Unit
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.reports.model.server_record import RoleSpan
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.raft import system as raft


class Ask(Message, frozen=True):
    f: str


class Idle(Node):
    def on_Ask(self, ctx, src, msg: Ask):
        ctx.send(src, msg)


class Reader(ClientNode):
    """Reads find nothing, and a write is never answered."""

    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Ask(op.f))

    def on_Ask(self, ctx, src, msg: Ask):
        if msg.f == "read":
            ctx.complete(self.op, "ok", None)


read_only = System(
    name="read_only",
    summary="",
    deploy=lambda servers, bug: Deployment({"s1": Idle}, {"s1": "server"}, Reader),
    fault_model=FaultModel({"server": Tolerance()}, liveness=None, note=""),
    workloads=("read_write",),
    servers=1,
)


class Chooser(Reader):
    """Acknowledges writes and finds nothing in reads, but refuses the key `busy`."""

    def on_Ask(self, ctx, src, msg: Ask):
        ctx.complete(self.op, "fail" if self.op.key == "busy" else "ok", None)


choosy = replace(read_only, deploy=lambda servers, bug: Deployment({"s1": Idle}, {"s1": "server"}, Chooser))


def ending_with_reads_of(*keys: str) -> Workload:
    final = tuple(Request("read", key) for key in keys)
    writes = Repeat(lambda: Request("write", "x", 1))
    return Workload("ends", "", lambda test, random: Calls(writes, (), final), (linearizable(register()),))


answered, refused = ending_with_reads_of("y", "z"), ending_with_reads_of("y", "busy")


@pytest.mark.parametrize(("workload", "has_caveat"), [("answered", False), ("refused", True)])
def test_a_pass_says_if_final_requests_did_not_succeed(workload: str, has_caveat: bool) -> None:
    test = Test(system=f"{__name__}:choosy", workload=f"{__name__}:{workload}", seed=1, faults="none", operations=20)
    record = run(test).record
    assert record.grade == "valid"
    assert ("1 of 2 final requests did not succeed, so a lost write" in record.sentence) == has_caveat


class Unlucky(Reader):
    """Acknowledges writes and forgets them. All clients but c2 refuse to read."""

    def on_Ask(self, ctx, src, msg: Ask):
        ctx.complete(self.op, "ok" if self.op.f == "write" or self.op.node == "c2" else "fail", None)


unlucky = replace(read_only, deploy=lambda servers, bug: Deployment({"s1": Idle}, {"s1": "server"}, Unlucky))
reads_x = ending_with_reads_of("x")


@pytest.mark.slow
def test_a_refused_final_read_does_not_hide_a_lost_write() -> None:
    options = {"workload": f"{__name__}:reads_x", "faults": "none", "operations": 20}
    assert {run(f"{__name__}:unlucky", seed=seed, **options).grade for seed in range(5)} == {"invalid"}


def kill(on: str, at: int, lasts: int, unit: int = 0) -> Fault:
    return Fault(unit=unit, family="kill", on=on, at=at, lasts=lasts)


def test_the_counts_match_the_history_and_are_stored(tmp_path: Path) -> None:
    plan = [kill("leader", SECOND, SECOND), kill("followers", 2500 * MILLISECOND, 100 * MILLISECOND, unit=1)]
    result = run(Test(system="raft", seed=1, servers=3, workload="read_write", schedule=plan), tmp_path / "run")
    record, tested = result.record, result.record.tested
    spans = [range(effect.started + 1, effect.stopped + 1) for effect in record.effects]
    writes = [each.completed for each in result.history if each.f == "write" and each.outcome == "ok"]
    during = sum(done in span for done in writes for span in spans)
    assert 0 < during == tested.writes_during_faults < tested.writes < len(writes)
    assert (tested.failovers, tested.leader_faults, tested.restarts, tested.episodes) == (1, 1, 2, {"kill": 2})
    assert f" succeeded; {during} writes during faults, 1 failover, 2 restarts; faults: 2 kill" in record.sentence
    assert read_results(result.directory).record.tested == tested


def test_the_headline_says_that_there_was_no_failover() -> None:
    pause = Fault(unit=0, family="pause", on="leader", at=SECOND, lasts=60 * MILLISECOND)
    record = run(Test(system="raft", seed=1, schedule=[pause], rate=300, operations=500)).record
    assert record.grade == "valid"
    assert "0 failovers; faults: 1 pause" in record.sentence
    assert (
        "no failover was tested, although the leader was unavailable for up to "
        "60 ms: lengthen the faults in the schedule"
    ) in record.sentence
    assert (
        "no failover"
        not in run(Test(system="raft", seed=1, schedule=[kill("followers", SECOND, SECOND)])).record.sentence
    )


never_fails_over = replace(raft, fault_model=replace(raft.fault_model, failover=0))


def test_no_failover_is_expected_of_a_system_that_promises_none() -> None:
    pause = Fault(unit=0, family="pause", on="leader", at=SECOND, lasts=60 * MILLISECOND)
    record = run(Test(system=f"{__name__}:never_fails_over", seed=1, schedule=[pause], rate=300, operations=500)).record
    assert (record.tested.leader_faults, record.tested.failovers) == (1, 0)
    assert not (record.tested + RunCounts()).failover_missed, "a campaign adds up the counts"
    assert (record.grade, record.tested.episodes) == ("valid", {"pause": 1})
    assert "no failover" not in record.sentence


@pytest.mark.parametrize("expects_failover", [True, False])
def test_a_probe_misses_a_failover_only_if_the_system_has_one(expects_failover: bool) -> None:
    metrics = Mock(tested=RunCounts(failovers=0, expects_failover=expects_failover))
    metrics.test.probe = "restart-leader"
    metrics.leaders.at.return_value = ["n1"]
    assert bool(_no_failover(metrics)) == expects_failover


def test_a_store_in_which_no_write_succeeds_is_inconclusive() -> None:
    record = run(Test(system=f"{__name__}:read_only", seed=1, faults="none", operations=10)).record
    assert record.grade == "vacuous"
    assert record.reason_code == "no-write"
    assert record.sentence.endswith(' × "no response within 1 s"')


def test_the_reason_code_matches_the_deciding_reason() -> None:
    """No write was acknowledged here either, but the history's own reason comes first."""
    record = run(Test(system=f"{__name__}:read_only", seed=1, faults="none", operations=200, time="100s")).record
    assert record.objection is not None
    assert (record.grade, record.reason_code) == ("vacuous", "operation-never-succeeded")


def test_a_run_that_is_too_short_for_a_write_is_inconclusive() -> None:
    record = run(Test(system="raft", seed=1, time=MILLISECOND, faults="none")).record
    assert record.grade == "vacuous"
    assert record.reason_code == "no-write-before-recovery"
    assert "--time" in record.sentence


def test_a_fault_that_meets_no_operation_is_inert() -> None:
    record = run(Test(system="raft", seed=1, schedule=[kill("one", 1, 20_000)])).record
    assert record.grade == "inert"
    assert record.reason_code == "no-operation-under-faults"


def test_a_workload_without_writes_counts_responses() -> None:
    record = run(Test(system="ping_pong", seed=1, schedule=[kill("one", SECOND, SECOND)])).record
    assert (record.grade, record.tested.writes, record.tested.failovers) == ("valid", None, None)
    assert (record.tested.restarts, record.tested.episodes) == (1, {"kill": 1})
    assert record.tested.phrase in record.sentence


def operations(*calls: tuple) -> tuple:
    events = []
    for number, (f, given, outcome, output) in enumerate(calls):
        events.append(Invocation(operation=number, process=number, f=f, input=given, time=number))
        events.append(Completion(operation=number, process=number, outcome=outcome, output=output, time=number))
    return History.from_events(events).operations


OWN = replace(register(), functions={"look", "store"}, is_read=lambda operation: operation.f == "look")
NEEDS_RESPONSES = replace(OWN, is_read=lambda operation: operation.output[0])
EMPTY_SCAN, INSERT = ("scan", (0, 9), ()), ("w-if-empty", 1, 1)


def transaction(*steps: tuple) -> tuple:
    return "txn", steps, "ok", steps


@pytest.mark.parametrize(
    ("calls", "model", "writes"),
    [
        ([("read", None, "ok", None), ("cas", (1, 2), "ok", False), ("write", 1, "info", None)], register(), []),
        ([("cas", (1, 2), "ok", True), ("cas", (1, 2), "ok", False)], None, [0]),
        ([("read", None, "ok", None)], None, None),
        ([("look", None, "ok", 1), ("store", 1, "ok", None)], OWN, [1]),
        ([("look", None, "ok", 1), ("store", 1, "fail", None)], OWN, []),
        ([("look", None, "ok", 1), ("store", 1, "ok", None)], None, None),
        ([("txn", (("r", 1, None),), "ok", None), ("txn", (("append", 1, 2),), "ok", None)], None, [1]),
        ([("txn", (("r", 1, None),), "ok", None), ("txn", (("w", 1, 2),), "fail", None)], None, []),
        ([("get", None, "ok", (1, "a")), ("put", 1, "ok", "a"), ("create", 2, "ok", False)], object_store(), [1]),
        ([("look", None, "ok", (True,)), ("store", 1, "ok", (False,))], NEEDS_RESPONSES, [1]),
        ([transaction(EMPTY_SCAN, INSERT), transaction(("scan", (0, 9), ((2, 1),)), INSERT)], None, [0]),
        ([transaction(("delete", 1, False)), transaction(("delete", 1, False), ("w", 1, 2))], None, [1]),
    ],
)
def test_writes_are_known_by_the_model_or_by_their_names(calls: list, model: object, writes: list | None) -> None:
    found = acknowledged_writes(operations(*calls), [linearizable(model)] if model else [])
    assert (found and [each.index for each in found]) == writes


GROUPS = {"a": "one", "b": "one", "c": "one", "x": "two", "y": "two", "alone": "three"}


@pytest.mark.parametrize(
    ("spans", "failovers"),
    [
        ([("a", "follower", 0, 9), ("alone", "leader", 0, 9)], None),
        ([("a", "leader", 0, 3), ("a", "follower", 4, 5), ("a", "leader", 5, 9), ("x", "primary", 2, 9)], 0),
        ([("a", "leader", 0, 3), ("b", "leader", 4, 9), ("a", "leader", 6, 7), ("a", "follower", 7, 9)], 1),
        ([("a", "leader", 0, 3), ("b", "leader", 4, 5), ("a", "leader", 6, 9)], 2),
        ([("a", "leader", 0, 9), ("b", "follower", 0, 4), ("b", "leader", 4, 9)], 1),
        ([("a", "primary", 0, 9), ("b", "primary", 0, 9), ("c", "primary", 1, 9)], None),
        ([("a", "leader", 0, 3), ("b", "leader", 4, 6), ("c", "leader", 7, 9)], 2),
        ([("a", "leader", 0, 2), ("b", "leader", 3, 6), ("a", "leader", 5, 9)], 2),
        ([("a", "leader", 0, 2), ("b", "leader", 3, 9), ("a", "leader", 5, 6)], 1),
    ],
    ids=[
        "no leader",
        "elected again",
        "stale after a pause",
        "there and back",
        "split brain",
        "all take writes",
        "in turn",
        "back while the other is cut off, without followers",
        "stale, without followers",
    ],
)
def test_failovers_are_counted_in_each_group(spans: list, failovers: int | None) -> None:
    assert Leaders([RoleSpan(*span) for span in spans], GROUPS).failovers == failovers


@pytest.mark.parametrize(
    ("later", "failovers", "primaries"),
    [
        ([], 0, {"a", "b"}),
        ([("a", "primary", 6, 9), ("b", "primary", 7, 9)], 0, {"a", "b"}),
        ([("c", "primary", 6, 9), ("a", "primary", 7, 8), ("a", "replica", 8, 9)], 1, {"b", "c"}),
    ],
    ids=["no change", "restarts", "promotion"],
)
def test_concurrent_primaries_are_not_failovers(later: list, failovers: int, primaries: set[str]) -> None:
    spans = [("a", "primary", 0, 5), ("b", "primary", 1, 5), ("c", "replica", 0, 6), *later]
    leaders = Leaders([RoleSpan(*span) for span in spans], GROUPS, first_fault=5)
    assert (leaders.failovers, set(leaders.at(9))) == (failovers, primaries)


@pytest.mark.parametrize(("cut", "away"), [("ab ac", True), ("ab ba", False), ("bc cb", False)])
def test_a_partition_removes_a_leader_without_a_majority(cut: str, away: bool) -> None:
    unit = Unit(fault=Fault(unit=0, family="partition", at=1, lasts=1), grudge=tuple(map(tuple, cut.split())))
    effect = Effect(unit=0, family="partition", started=1, count=1)
    assert Leaders([RoleSpan("a", "leader", 0, 9)], GROUPS).made_unavailable(unit, effect) == away


def test_counts_add_up_and_unknown_stays_unknown() -> None:
    total = RunCounts(writes=2, episodes={"kill": 1}) + RunCounts(restarts=1, episodes={"kill": 2, "pause": 1})
    assert total == RunCounts(writes=2, restarts=1, episodes={"kill": 3, "pause": 1})


def test_partitions_during_which_nothing_succeeded_do_not_pass() -> None:
    """The store has a bug that only a read during a partition shows."""
    cuts = [Fault(family="partition", shape="isolate-fully", on="all", at=at, lasts="200ms") for at in ("1s", "2s")]
    record = run("raft", bug="reads-locally", seed=2, faults=cuts, timeout="100ms").record
    assert (record.grade, record.tested.succeeded_during_faults) == ("vacuous", 0)
    assert (record.reason_code, record.tested.episodes) == ("no-partition-tested", {"partition": 2})


def test_a_fault_after_the_heal_counts_as_tested() -> None:
    """Every operation is answered late, but in time. Then clients are served while a server is away."""
    served = Trigger(moment="served")
    faults = [
        Fault(family="pause", on="all", at=0, lasts="600ms"),
        Fault(family="pause", on="one", at=served, until=served, lasts="60s"),
    ]
    options = {"seed": 1, "time": "600ms", "timeout": "2s"}
    result = run("raft", faults=faults, **options)
    assert (result.grade, result.record.tested.succeeded_during_faults) == ("valid", 0)
    assert run("raft", faults=faults[:1], **options).grade == "vacuous"


class Access(Message, frozen=True):
    f: str
    key: str
    value: int | None


class Tiring(Node):
    """A register for each key. After ten requests it refuses some for good."""

    def __init__(self, refuses):
        self.refuses, self.requests, self.values = refuses, 0, {}

    def on_Access(self, ctx, src, msg: Access):
        self.requests += 1
        is_refused = self.requests > 10 and self.refuses in (msg.f, msg.key)
        if msg.f == "write" and not is_refused:
            self.values[msg.key] = msg.value
        ctx.send(src, Access("fail" if is_refused else "ok", msg.key, self.values.get(msg.key)))


class Accessor(ClientNode):
    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Access(op.f, op.key, op.input))

    def on_Access(self, ctx, src, msg: Access):
        ctx.complete(self.op, msg.f, msg.value if (self.op.f, msg.f) == ("read", "ok") else None)


TIRING = System(
    name="tiring",
    summary="serves only some operations in the end",
    deploy=lambda servers, bug: Deployment({"s1": lambda: Tiring(bug)}, {"s1": "server"}, Accessor),
    fault_model=FaultModel({"server": Tolerance()}, None, "promises no recovery"),
    workloads=("read_write",),
    servers=1,
    bugs={name: name for name in ("write", "read", "y")},
)


@pytest.mark.parametrize(("bug", "dead"), [("write", "write:"), ("read", "read:"), ("y", ' on key "y":')])
def test_a_system_that_stops_serving_one_kind_or_one_key_does_not_pass(bug: str, dead: str) -> None:
    assert run(TIRING, faults="none", operations=300)
    result = run(TIRING, bug=bug, faults="none", operations=300)
    assert (result.grade, result.record.reason_code) == ("vacuous", "stopped-serving")
    assert dead in result.record.sentence


def test_a_fault_after_the_heal_does_not_make_up_for_faults_that_turned_all_clients_away() -> None:
    """No write was acknowledged before the pause ended, so it could not have lost one."""
    served = Trigger(moment="served")
    faults = [
        Fault(family="pause", on="all", at=0, lasts="1500ms"),
        Fault(family="pause", on="all", at=served, until=served, lasts="60s"),
    ]
    record = run("raft", seed=1, faults=faults).record
    assert record.effects[1].count
    assert record.grade == "vacuous"
    assert (record.reason_code, record.tested.episodes) == ("no-fault-tested", {"pause": 1})


def test_writes_after_a_permanent_crash_are_counted_apart():
    tested = run("paxos", faults=[Fault(family="crash", on="s5", at="100ms", lasts="1s")], operations=30).record.tested
    assert tested.writes_during_faults == 0 < tested.writes_after_crashes <= tested.writes
    assert f"0 writes during faults, {tested.writes_after_crashes} writes with a server permanently" in tested.phrase


def test_the_verdict_covers_the_data_and_the_shard_master():
    result = run("sharded", faults="none", operations=30)
    strings = sum(each.key != "configuration" for each in result.history)
    assert result.verdicts[0].judged == len(result.history) > strings
    on_master = f"{len(result.history) - strings} shard master operations linearizable"
    assert result.record.summary == f"{strings} operations on 3 keys linearizable; {on_master}"
    assert "shard master" in result.record.sentence
