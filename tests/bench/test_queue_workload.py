"""The workload `queue` must not hide lost elements behind its own timed-out dequeues."""

import pytest

from splitbrain import Fault, run

pytestmark = pytest.mark.slow


def runs(schedule, **options):
    options |= {"workload": "queue", "time": "3s", "timeout": "200ms", "trials": False}
    return [run("durable_nodes:system", schedule=schedule, seed=seed, **options) for seed in range(5)]


def undelivered(history):
    completed = [op for op in history if op.outcome == "ok"]
    delivered = {value for op in completed for value in (op.output if op.f == "drain" else [op.output])}
    return {op.input for op in completed if op.f == "enqueue"} - delivered


LOSS = Fault(family="messages.loss", rate=0.5, at=0, lasts="2s")


def test_a_correct_queue_accounts_for_every_element():
    for result in runs([LOSS]):
        assert (result.grade, result.record.caveats) == ("valid", ())
        assert any(op.f == "dequeue" and op.invoked < result.record.healed_at for op in result.history)


def test_a_single_lost_element_is_found_although_requests_time_out():
    results = runs([LOSS, Fault(unit=1, family="kill", on="s1", at="1500ms", lasts="1s")], bug="forgets")
    # The server loses its oldest element, which is no violation if that enqueue has timed out.
    losses = [result for result in results if undelivered(result.history)]
    assert losses
    assert all(result.found_by == ("total-queue",) for result in losses)


def test_clients_that_are_served_keep_dequeuing_during_a_fault():
    for result in runs([Fault(family="kill", on="s2", at=0, lasts="5s")], servers=2):
        assert any(op.f == "dequeue" and op.output and op.invoked < result.record.healed_at for op in result.history)
