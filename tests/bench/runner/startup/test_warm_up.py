"""Before any fault, the warm-up refuses an adapter that does not work, and waits for a system that is only slow.

The runner is driven in virtual time, against a function that stands for the adapter and its servers.
"""

import sys
from types import ModuleType

import pytest
from setups import prepared_run

from splitbrain import Adapter, Calls, Refused, Request, Test, Unknown, UsageError, Workload, external
from splitbrain.bench.definition.generators import Each
from splitbrain.bench.runner.runner import Runner
from splitbrain.bench.runtimes.actions import Completed, Invoke
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import register
from splitbrain.histories.history import History
from splitbrain.histories.journal import MemoryJournal

SECOND = 1_000_000_000
ANSWER = SECOND // 1000


class Store:
    """Correct registers and a queue."""

    def __init__(self):
        self.values, self.queue = {}, []

    def __call__(self, op):
        if op.f == "write":
            self.values[op.key] = op.input
        elif op.f == "enqueue":
            self.queue.append(op.input)
        elif op.f == "cas":
            matches = self.values.get(op.key) == op.input[0]
            self.values[op.key] = op.input[1] if matches else self.values.get(op.key)
            return matches
        else:
            return self.queue.pop(0) if op.f == "dequeue" else self.values.get(op.key)
        return None


def failing_store(when, error=Refused("no")):  # noqa: B008
    """A store that raises for the operations that `when` chooses."""
    store = Store()

    def invoke(op):
        if when(op):
            raise error
        return store(op)

    return invoke


@pytest.fixture
def run_warm_up(monkeypatch):
    """Runs the warm-up. Returns its history; `run_warm_up.now` is the time at which it ended."""
    module = ModuleType("warming")
    monkeypatch.setitem(sys.modules, "warming", module)

    def run(invoke, workload="register", starts_within=120.0, **declared):
        database = type("Mine", (Adapter,), {"starts_within": starts_within})()
        module.system = external(
            "mine", "", database, workloads=("register", "readers", "queue"), mode="real", **declared
        )
        if isinstance(workload, Workload):
            module.workload, workload = workload, "warming:workload"
        test = Test("warming:system", workload=workload, seed=1, clients=3, network="loopback")
        journal = MemoryJournal()
        runner, run.now = Runner(prepared_run(test), journal), 0
        while True:
            events = list(journal.events)
            ops = [action.op for action in runner.next(run.now) if isinstance(action, Invoke)]
            if runner.phase != "warm-up":
                return History.from_events(events)
            run.now = run.now + ANSWER if ops else runner.wake
            for op in ops:
                try:
                    done = Completed(op.operation, "ok", invoke(op))
                except (Refused, Unknown) as error:
                    done = Completed(op.operation, "fail" if isinstance(error, Refused) else "info", error=str(error))
                runner.handle(done, run.now)

    return run


def succeeded(history):
    return [each.f for each in history.operations if each.outcome == "ok"]


def test_each_client_writes_and_one_tries_each_other_kind(run_warm_up):
    history = run_warm_up(Store())
    assert succeeded(history) == ["write", "write", "write", "read", "cas"]
    assert history.operations[-1].output is True


@pytest.mark.parametrize("workload", ["register", "readers"])
def test_an_adapter_that_takes_a_cas_for_a_read_is_refused_at_once(run_warm_up, workload):
    store = Store()
    said = f"the output of a cas must be true or false, not 3. The workload {workload} sends cas"
    with pytest.raises(UsageError, match=said):
        run_warm_up(lambda op: store(op) if op.f == "write" else store.values.get(op.key), workload)
    assert run_warm_up.now < SECOND


@pytest.mark.parametrize("error", [Refused("unknown command"), Unknown("unknown command")])
@pytest.mark.parametrize("f", ["read", "cas"])
def test_a_kind_that_fails_while_writes_succeed_is_refused(run_warm_up, f, error):
    with pytest.raises(UsageError, match=f"no {f} succeeded within 10 s, although each write did: unknown command"):
        run_warm_up(failing_store(lambda op: op.f == f, error))
    assert run_warm_up.now < 11 * SECOND


def test_a_system_that_never_serves_is_refused_with_its_error(run_warm_up):
    with pytest.raises(UsageError, match="no write succeeded within 30 s; the last write of c0 ended with: no"):
        run_warm_up(failing_store(lambda op: True))


def test_a_client_that_is_never_served_is_refused_only_if_each_is_promised_service(run_warm_up):
    with pytest.raises(UsageError, match="no write from c1, c2 succeeded within 30 s, although one from c0 did"):
        run_warm_up(failing_store(lambda op: op.node != "c0"))
    assert succeeded(run_warm_up(failing_store(lambda op: op.node != "c1"), liveness=None)) == ["write", "read", "cas"]
    assert run_warm_up.now < 3 * SECOND


@pytest.mark.parametrize(
    ("seconds", "declared"),
    [(25, {}), (25, {"liveness": None}), (25, {"liveness": "2s"}), (80, {"starts_within": "90s"})],
)
def test_a_slow_start_is_waited_for(run_warm_up, seconds, declared):
    assert "cas" in succeeded(run_warm_up(failing_store(lambda op: op.time < seconds * SECOND), **declared))


def test_an_election_after_the_first_writes_is_waited_for(run_warm_up):
    assert "cas" in succeeded(run_warm_up(failing_store(lambda op: op.operation > 2 and op.time < 20 * SECOND)))


def test_a_system_that_stops_permanently_is_left_to_the_run(run_warm_up):
    assert succeeded(run_warm_up(failing_store(lambda op: op.operation > 2))) == ["write"] * 3


def test_a_mismatch_a_missing_key_and_an_empty_queue_may_be_refusals(run_warm_up):
    store = Store()

    def strict(op):
        if (answer := store(op)) is False or (op.f == "read" and answer is None):
            raise Refused("no such value")
        return answer

    assert succeeded(run_warm_up(strict))[3:] == ["read", "cas"]
    assert succeeded(run_warm_up(failing_store(lambda op: op.f == "dequeue"), "queue")) == ["enqueue"] * 3


def test_warm_up_adds_no_requests_to_a_custom_workload(run_warm_up):
    def calls(test, random):
        requests = (Request("write", "x", value) for value in range(10_000))
        return Calls(faults=Each(requests), probes=(lambda: Request("write", "probe", -1),))

    own = Workload("own", "", calls, (linearizable(register()),))
    history = run_warm_up(failing_store(lambda op: op.input < 2), own)
    assert [(each.input, each.outcome) for each in history.operations] == [(0, "fail"), (1, "fail"), (2, "ok")]
    with pytest.raises(UsageError, match="no operation succeeded within 30 s"):
        run_warm_up(failing_store(lambda op: True), own)
