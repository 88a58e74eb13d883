"""A failure is gone only if the system serves about as much after the recorded faults as it did when it failed."""

import pytest

from splitbrain import (
    ClientNode,
    Deployment,
    Fault,
    FaultModel,
    Message,
    Node,
    Request,
    System,
    Test,
    Tolerance,
    UsageError,
    verify,
)
from splitbrain.bench.regression.needs import stored_service, unmet_service
from splitbrain.bench.runtimes.provenance import release_stamp
from splitbrain.reports.model.run_counts import RunCounts


class Take(Message, frozen=True):
    operation: int


class Ticket(Message, frozen=True):
    operation: int
    number: int


class Server(Node):
    def start(self, ctx):
        self.is_restarted = ctx.storage.get("has_run", False)
        ctx.storage.put("has_run", True)
        ctx.storage.sync()

    def on_Take(self, ctx, src, msg: Take):
        ctx.storage.put("last", ctx.storage.get("last", 0) + 1)
        ctx.storage.sync()
        ctx.send(src, Ticket(msg.operation, ctx.storage.get("last")))


class DeadAfterRestart(Server):
    def on_Take(self, ctx, src, msg: Take):
        if not self.is_restarted:
            super().on_Take(ctx, src, msg)


class Client(ClientNode):
    op = None

    def on_invoke(self, ctx, op):
        self.op = op
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx):
        ctx.send("s1", Take(self.op.operation))
        ctx.set_timer("retry", 50_000_000)

    def on_Ticket(self, ctx, src, msg: Ticket):
        if self.op and msg.operation == self.op.operation:
            ctx.cancel_timer("retry")
            ctx.complete(self.op, "ok", msg.number)
            self.op = None


def declare(server):
    model = FaultModel({"server": Tolerance(kill=1)}, liveness=None, note="")
    deployment = Deployment({"s1": server}, {"s1": "server"}, Client)
    return System("tickets", "", lambda servers, bug: deployment, model, ("unique_ids",), servers=1)


fixed, dead = declare(Server), declare(DeadAfterRestart)


def regression_test(system):
    """The second request comes so shortly before the kill that some variations serve it in time."""
    return Test(
        system,
        seed=1,
        clients=1,
        time="31ms",
        schedule=[Fault(family="kill", at="27ms", lasts="8ms")],
        requests=[Request("generate", thread=0, at=0), Request("generate", thread=0, at="26500us")],
    )


@pytest.mark.slow
def test_a_server_that_is_dead_after_its_restart_is_no_fix(tmp_path):
    assert verify(regression_test(fixed), kept_for="unique-ids", recorded_by=release_stamp(), runs_dir=tmp_path)
    with pytest.raises(AssertionError, match="INCONCLUSIVE  this test no longer tests for its failure"):
        verify(regression_test(dead), kept_for="unique-ids", recorded_by=release_stamp(), runs_dir=tmp_path)


@pytest.mark.slow
def test_a_stored_number_of_served_requests_is_required(tmp_path):
    test = Test(fixed, seed=1, operations=20, faults=[Fault(family="kill", at="10ms", lasts="8ms")])
    verify(
        test, kept_for="unique-ids", recorded_by=release_stamp(), needs=["served-after-faults=30"], runs_dir=tmp_path
    )
    with pytest.raises(AssertionError, match="are served after the faults, against 300 in the failed run"):
        verify(
            test,
            kept_for="unique-ids",
            recorded_by=release_stamp(),
            needs=["served-after-faults=300"],
            runs_dir=tmp_path,
        )


@pytest.mark.parametrize(
    ("then", "recorded", "variations", "is_met"),
    [(0, 0, [], True), (1, 0, [], False), (9, 5, [0, 0], True), (9, 4, [5, 0], False), (9, 4, [5, 5], True)],
)
def test_half_as_much_is_enough_in_the_recorded_run_or_in_most_runs(then, recorded, variations, is_met):
    runs = [RunCounts(served_after_faults=count) for count in (recorded, *variations)]
    assert (unmet_service(then, runs[:1], runs) == "") == is_met


def test_the_number_is_stored_among_the_needs():
    assert stored_service(RunCounts(served_after_faults=12).needs) == 12
    with pytest.raises(UsageError, match="expected a number"):
        stored_service(["served-after-faults=many"])
