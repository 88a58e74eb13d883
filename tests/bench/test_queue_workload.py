"""The workload `queue` must not hide lost elements behind its own timed-out dequeues."""

import pytest

from splitbrain import Fault, run

pytestmark = pytest.mark.slow


def runs(schedule, **options):
    options = {"workload": "queue", "time": "3s", "timeout": "200ms", "rate": 20, "trials": False} | options
    return [run("durable_nodes:system", schedule=schedule, seed=seed, **options) for seed in range(5)]


def undelivered(history):
    completed = [op for op in history if op.outcome == "ok"]
    delivered = {value for op in completed for value in (op.output if op.f == "drain" else [op.output])}
    return {op.input for op in completed if op.f == "enqueue"} - delivered


def has_interrupted_dequeue(result):
    """Whether a fault began during a dequeue, which no workload can avoid."""
    timed_out = (op for op in result.history if (op.f, op.outcome) == ("dequeue", "info"))
    return any(op.invoked <= effect.started < op.completed for op in timed_out for effect in result.record.effects)


PAUSE = Fault(family="pause", on="s1", at="500ms", lasts="700ms")
"""Requests time out, and take effect when the server resumes."""


def test_a_correct_queue_accounts_for_every_element():
    for result in runs([PAUSE]):
        assert result.grade == "valid"
        assert not result.record.caveats or has_interrupted_dequeue(result)
        assert any(op.f == "dequeue" and op.invoked < result.record.healed_at for op in result.history)


def test_a_single_lost_element_is_found_although_requests_time_out():
    results = runs([PAUSE, Fault(unit=1, family="kill", on="s1", at="1500ms", lasts="1s")], bug="forgets")
    # The server loses its oldest element, which is no violation if that enqueue has timed out.
    losses = [result for result in results if undelivered(result.history) and not has_interrupted_dequeue(result)]
    assert losses
    assert all(result.found_by == ("total-queue",) for result in losses)


def test_a_dequeue_that_is_executed_twice_is_found():
    results = runs([Fault(family="messages.loss", rate=0.2, at=0, lasts="2s")], bug="repeats", timeout="1s")
    assert all(result.found_by == ("total-queue",) for result in results)


def test_clients_that_are_served_keep_dequeuing_during_a_fault():
    for result in runs([Fault(family="kill", on="s2", at=0, lasts="5s")], servers=2):
        assert any(op.f == "dequeue" and op.output and op.invoked < result.record.healed_at for op in result.history)
