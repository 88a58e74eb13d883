"""When a run of a stuck store ends, and with which verdict. A function stands for the servers, in virtual time."""

import sys
from types import ModuleType

import pytest
from setups import prepared_run

from splitbrain import SECOND, CourseLab, History, MemoryJournal, Process, Test, UsageError, store
from splitbrain.bench.runner.recovery.recovery import Recovery
from splitbrain.bench.runner.runner import Runner
from splitbrain.bench.runtimes.actions import Completed, Heal, Healed, HostLost, Invoke

BOUND = 30 * SECOND
LATENCY = SECOND // 1000
CLIENT = Process(command="clerk", read="get {key}", write="put {key} {value}", append="append {key} {value}")


@pytest.fixture
def drive(monkeypatch):
    """Returns the summary and the operations. `serves(op, values, since_heal)` gets None until the faults end."""
    module = ModuleType("stuck")
    monkeypatch.setitem(sys.modules, "stuck", module)

    def run(serves, *, rejects=False, at_heal=(), timeout="10s", **declared):
        module.system = store("true", port=7000, client=CLIENT, **declared)
        test = Test("stuck:system", seed=1, clients=3, operations=6, faults="none", timeout=timeout)
        journal = MemoryJournal()
        runner = Runner(prepared_run(test), journal)
        now, healed_at, values = 0, None, {}

        def respond(op):
            if not serves(op, values, healed_at and now - healed_at):
                return [Completed(op.operation, "fail", error="no leader")] if rejects else []
            if op.f == "get":
                return [Completed(op.operation, "ok", values.get(op.key, ""))]
            values[op.key] = op.input if op.f == "put" else values.get(op.key, "") + op.input
            return [Completed(op.operation, "ok")]

        while not runner.done:
            events = []
            for action in runner.next(now):
                if isinstance(action, Invoke):
                    events += respond(action.op)
                elif isinstance(action, Heal):
                    events += (Healed(), *at_heal)
                    healed_at = now + LATENCY
            now = now + LATENCY if events else runner.wake
            for event in events:
                runner.handle(event, now)
        return runner.summary, History.from_events(journal.events).operations

    return run


def never_recovers(op, values, since_heal):
    return since_heal is None


@pytest.mark.parametrize("rejects", [False, True])
def test_the_recovery_check_ends_after_one_bound(drive, rejects):
    summary, _ = drive(never_recovers, rejects=rejects)
    assert summary.ended_at - summary.healed_at == BOUND
    assert (summary.liveness.promised, summary.liveness.met) == (True, False)
    assert "(same for c1, c2)" in summary.liveness.summary


def test_the_bound_counts_from_the_last_success_of_any_client(drive):
    def serves(op, values, since_heal):
        return since_heal is None or ((op.node, op.f) == ("c1", "get") and SECOND < since_heal < BOUND)

    summary, operations = drive(serves)
    last_success = max(op.completed for op in operations if op.outcome == "ok")
    assert last_success > summary.healed_at
    assert summary.ended_at == last_success + BOUND


@pytest.mark.parametrize(("seconds", "is_met"), [(0, True), (16, True), (29.9, True), (30.1, False), (45, False)])
def test_ending_early_changes_no_verdict(drive, seconds, is_met, monkeypatch):
    def serves(op, values, since_heal):
        return since_heal is None or since_heal >= seconds * SECOND

    summary, operations = drive(serves, rejects=True)
    monkeypatch.setattr(Recovery, "_is_stuck", False)
    full_summary, full_operations = drive(serves, rejects=True)
    assert summary.liveness.met == full_summary.liveness.met == is_met
    assert summary.liveness.reason == full_summary.liveness.reason
    assert (operations == full_operations) == is_met


def test_each_type_of_request_still_has_its_own_bound(drive):
    ready_after = {"get": 29, "append": 58, "put": 87}
    summary, _ = drive(lambda op, _, since: since is None or since >= ready_after[op.f] * SECOND, rejects=True)
    assert summary.liveness.met


@pytest.mark.parametrize("setting", [{"liveness": None}, {"at_heal": [HostLost("n1", "unreachable")]}])
def test_the_final_reads_remain_if_liveness_is_not_checked(drive, setting):
    summary, _ = drive(never_recovers, **setting)
    assert not summary.liveness.promised
    assert summary.first_final is not None


UNSERVED = {
    "no append succeeded": lambda op, values, _: False,
    "client c2: no append succeeded": lambda op, values, _: op.node != "c2",
    "no put succeeded": lambda op, values, _: op.f != "put",
    "no get succeeded": lambda op, values, _: op.f != "get",
    "no get of a missing key succeeded": lambda op, values, _: op.f != "get" or op.key in values,
}


@pytest.mark.parametrize("message", UNSERVED)
def test_a_failed_warm_up_is_a_violation_only_in_a_lab(drive, message):
    summary, operations = drive(UNSERVED[message], lab=CourseLab())
    assert (summary.liveness.promised, summary.liveness.met, summary.healed_at) == (True, False, None)
    assert f"{message} within 30 s" in summary.liveness.summary
    assert "`" not in summary.liveness.sentence
    assert summary.liveness.since == min(op.invoked for op in operations if op.outcome != "ok")
    assert operations[-1].invoked < summary.liveness.since + BOUND <= summary.ended_at
    with pytest.raises(UsageError, match="before any fault"):
        drive(UNSERVED[message])


@pytest.mark.parametrize("f", ["get", "put", "append"])
def test_a_slow_lab_passes_its_warm_up(drive, f):
    summary, _ = drive(lambda op, *_: op.f != f or op.time > 29 * SECOND, rejects=True, lab=CourseLab())
    assert summary.liveness.met


def test_a_working_lab_gets_the_requests_of_any_store(drive):
    assert drive(lambda *_: True, lab=CourseLab())[1] == drive(lambda *_: True)[1]


def test_a_short_timeout_is_not_blamed_on_the_lab(drive):
    with pytest.raises(UsageError, match="without --timeout"):
        drive(lambda *_: False, timeout="50ms", lab=CourseLab())
