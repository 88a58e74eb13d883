"""A store that rightly refuses some requests, or makes them wait, does not violate liveness."""

from functools import partial
from itertools import count, cycle

import pytest

from splitbrain import Calls, Model, Repeat, Request, Workload, linearizable

from .cluster import run_against
from .data_types import QUEUE, REGISTERS, VERSIONED
from .stores import CLIENTS, DISCONNECTED, OPERATIONS, REJECTED, Correct

pytestmark = pytest.mark.slow


class BoundedQueues(Correct):
    def execute(self, call):
        is_full = call.f == "enqueue" and call.key == "small" and call.key in self.objects
        return REJECTED if is_full else super().execute(call)


class BlockingQueues(Correct):
    """A dequeue waits for an element, until its connection times out."""

    def execute(self, call):
        is_empty = call.f == "dequeue" and call.key not in self.objects
        return DISCONNECTED if is_empty else super().execute(call)


class WriteOnce(Correct):
    def execute(self, call):
        return REJECTED if call.f == "write" and call.key in self.objects else super().execute(call)


class MissingKeysFail(Correct):
    def execute(self, call):
        return REJECTED if call.f == "read" and call.key not in self.objects else super().execute(call)


class VersionConflictsFail(Correct):
    """The responses to the puts around the end of the faults are lost, so clients do not know the last versions."""

    def execute(self, call):
        response = super().execute(call)
        if call.f == "put" and OPERATIONS - 2 * CLIENTS <= call.id < OPERATIONS + 2 * CLIENTS:
            return DISCONNECTED
        return REJECTED if response == ("ok", False) else response


def queue_calls(produced, consumed, test, random):
    values = count(1)

    def enqueue():
        return Request("enqueue", random.choice(produced), next(values))

    def dequeue():
        return Request("dequeue", random.choice(consumed))

    turns = cycle((enqueue, enqueue, dequeue))
    return Calls(faults=Repeat(lambda: next(turns)()), probes=(enqueue, dequeue))


def sparse_calls(test, random):
    values = count(1)

    def write():
        return Request("write", random.randrange(200), next(values))

    def read():
        return Request("read", random.randrange(200))

    return Calls(faults=Repeat(lambda: random.choice((read, write))()), probes=(write, read))


def write_once_step(state, operation):
    if operation.f == "read":
        return [(state, state)]
    return [(None, operation.input)] if state is None else []


WRITE_ONCE = Model(name="write-once", functions=frozenset({"read", "write"}), initial=None, step=write_once_step)

write_once = Workload("write_once", "", sparse_calls, (linearizable(WRITE_ONCE),))
sparse_registers = Workload("sparse", "", sparse_calls, (linearizable("register"),))
full_queue = Workload("full", "", partial(queue_calls, ["large", "small"], ["large"]), (linearizable("queue"),))
idle_queue = Workload("idle", "", partial(queue_calls, ["busy"], ["busy", "idle"]), (linearizable("queue"),))

CASES = [
    (BoundedQueues, QUEUE, f"{__name__}:full_queue", 2),
    (BlockingQueues, QUEUE, f"{__name__}:idle_queue", 2),
    (WriteOnce, REGISTERS, f"{__name__}:write_once", 200),
    (MissingKeysFail, REGISTERS, f"{__name__}:sparse_registers", 200),
    (VersionConflictsFail, VERSIONED, "versioned", 3),
]


@pytest.mark.parametrize(("store", "data_type", "workload", "keys"), CASES)
def test_a_legal_refusal_meets_liveness(store, data_type, workload, keys):
    for seed in range(3):
        result, _ = run_against(partial(store, data_type, seed), workload, seed, keys=keys)
        assert result.record.liveness.met, result.record.sentence
        assert all(result.verdicts), result.record.sentence
