"""Slow transactions find a bug that fast ones cannot, and do not disturb a correct store."""

from dataclasses import replace
from itertools import groupby

import msgspec
import pytest
from seed_search import failing, seeds

from splitbrain import Request, Test, UsageError, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.generators import Context
from splitbrain.bench.definition.test import as_data
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.mvcc.client import SERVER, Client
from splitbrain.systems.mvcc.messages import Commit
from splitbrain.systems.mvcc.server import Server
from splitbrain.systems.mvcc.system import system as mvcc


class ExpiringServer(Server):
    """Validates a transaction against the recent commits only, and aborts it if its snapshot is older than these."""

    retention = 50 * MILLISECOND

    def __init__(self):
        super().__init__()
        self.commit_times = []
        self.expired_commits = 0

    def on_Commit(self, ctx, src, msg: Commit):
        self.expired_commits = sum(time < ctx.now - self.retention for time in self.commit_times)
        super().on_Commit(ctx, src, msg)

    def persist(self, ctx, commit):
        self.commit_times.append(ctx.now)
        super().persist(ctx, commit)

    def conflicts(self, commit):
        recent = msgspec.structs.replace(commit, snapshot=max(commit.snapshot, self.expired_commits))
        return self.is_too_old(commit) or super().conflicts(recent)

    def is_too_old(self, commit):
        return bool(commit.guarded) and commit.snapshot < self.expired_commits


class AcceptsOldSnapshots(ExpiringServer):
    def is_too_old(self, commit):
        return False


class IgnoresPauses(Client):
    def pause_if_due(self, ctx, op):
        return False


def mvcc_with(server, client=Client):
    deployment = replace(mvcc.deploy(1, None), servers={SERVER: server}, client=client)
    return replace(mvcc, deploy=lambda servers, bug: deployment)


CORRECT = mvcc_with(ExpiringServer)
BUGGY = mvcc_with(AcceptsOldSnapshots)
BUGGY_WITHOUT_PAUSES = mvcc_with(AcceptsOldSnapshots, IgnoresPauses)


def requests_of(test, count=300):
    generator = catalogue.workload(test.workload).calls_of(test).faults
    return [generator.next(Context(0, (0,), (0,))) for _ in range(count)]


@pytest.mark.slow
@pytest.mark.parametrize("workload", ["append", "rw"])
def test_a_slow_transaction_finds_an_expired_conflict(workload):
    result = failing(BUGGY, workload=workload, faults="none")
    assert "strict-serializable" in result.found_by
    for system in (CORRECT, BUGGY_WITHOUT_PAUSES):
        assert run(Test(system, workload=workload, faults="none", seed=result.test.seed)).grade == "valid"


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"rate": 1}, {"rate": 1000}, {"timeout": "50ms"}, {"clients": 2}], ids=str)
def test_pauses_cause_no_timeouts(options):
    for result in map(run, seeds(CORRECT, 3, faults="none", operations=100, **options)):
        assert result.grade == "valid"
        assert result.timing.pauses
        assert all(op.outcome != "info" for op in result.history.operations)


@pytest.mark.slow
def test_a_shrunk_test_keeps_the_pause_that_it_needs():
    smallest = shrink(failing(BUGGY, faults="none")).result
    assert sum(request.pause > 0 for request in smallest.test.requests) == 1
    stored = msgspec.json.decode(msgspec.json.encode(as_data(smallest.test)), type=Test)
    assert run(stored).record.event_log == smallest.record.event_log


@pytest.mark.slow
def test_shrinking_removes_a_needless_pause():
    request = Request("txn", input=(("append", 1, 1), ("r", 1, None)), at=0, pause="80ms")
    result = run(Test("mvcc", bug="ignores-own-writes", faults="none", requests=[request]))
    assert [request.pause for request in shrink(result).result.test.requests] == [0]


@pytest.mark.parametrize("first_step", [("r", 0, None), ("w", 0, 1), ("scan", (0, 8), None)])
def test_a_pause_occurs_once_and_extends_the_timeout(first_step):
    request = Request("txn", input=(first_step, ("r", 1, None), ("w", 2, 1)), at=0, pause="3s")
    result = run(Test("mvcc", workload="ranges", faults="none", requests=[request], timeout="1s"))
    (op,) = result.history.operations
    assert op.outcome == "ok"
    assert 3 * SECOND <= op.completed - op.invoked < 4 * SECOND


@pytest.mark.parametrize("pause", [3, -1, "soon", None])
def test_a_pause_must_be_a_duration(pause):
    with pytest.raises(UsageError, match="request 0: pause is"):
        Test("mvcc", requests=[Request("txn", at=0, pause=pause)])


@pytest.mark.parametrize(("workload", "write"), [("append", "append"), ("rw", "w")])
def test_both_generators_write_unique_values_with_the_same_steps(workload, write):
    requests = requests_of(Test("mvcc", workload=workload))
    steps = [step for request in requests for step in request.input]
    writes = [step for step in steps if step[0] == write]
    assert {f for f, _, _ in steps} == {"r", write}
    assert len(set(writes)) == len(writes)

    # Only the random generator makes more than two steps.
    is_slow = [request.pause > 0 for request in requests if request.pause or len(request.input) > 2]
    assert [kind for kind, _ in groupby(is_slow)][:4] == [False, True, False, True]
