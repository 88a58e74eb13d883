"""Restores the name of a missed write that an attempt has reproduced under another name.

After `write 1, write 2`, the `read → 1` is a "stale read or lost write". Only an update that builds on the old value,
such as a successful `cas(1, 3)`, proves a "lost write". Shrinking often removes that update, or makes one the first
operation to miss the write. Accepting the other name would be unsafe, because a system may have stale reads by design.
Instead, one request is changed or added, and that test must fail under the original name.
"""

from collections.abc import Iterator
from dataclasses import replace as changed
from functools import partial
from itertools import islice

from msgspec.structs import replace

from splitbrain.checkers.models.stale_or_lost import LOST, MAYBE_STALE, UNDECIDED, VANISHED
from splitbrain.histories.operation import Operation
from splitbrain.reports.formatting.named_values import atoms
from splitbrain.reports.formatting.operation_values import written
from splitbrain.reports.model.failure import anomaly_of, failure_of
from splitbrain.systems.database import READS

from ..definition.generators import Request
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..setup.setup import Setup
from .failure_hints import has_evidence, hints_of, operations_of_requests
from .pinned_test import pinned_tests


def with_deciding_requests(original: RunResult, attempt: RunResult, setup: Setup) -> Iterator[Test]:
    """Yield variations of the attempt's test that may have the original run's anomaly."""
    wanted, found = anomaly_of(original), anomaly_of(attempt)
    if wanted == LOST and found == UNDECIDED:
        propose = _as_lost_write
    elif wanted in MAYBE_STALE and found == LOST:
        propose = _as_stale_read
    elif wanted in MAYBE_STALE and found == VANISHED:
        propose = _with_later_read
    else:
        return
    failure = failure_of(attempt)
    culprit = failure.evidence.culprit_operation if failure and failure.evidence else None
    if culprit is not None and (attempt.test.requests or attempt.plan.walk or attempt.plan.steps):
        yield from propose(original, attempt, _pinned(attempt, setup), culprit)


def _as_lost_write(original: RunResult, attempt: RunResult, test: Test, culprit: Operation) -> Iterator[Test]:
    """Update the old value instead of reading it, or else after the recovery."""
    if culprit.f not in READS:
        return
    for model in islice(_unused(original, test, ("cas", "append")), 1):
        value = (culprit.output, written(model)) if model.f == "cas" else model.input
        update = Request(model.f, culprit.key, value, culprit.process % test.clients)
        yield from _instead_of(culprit, update, attempt, test)
        yield replace(test, requests=(*test.requests, update))


def _as_stale_read(original: RunResult, attempt: RunResult, test: Test, culprit: Operation) -> Iterator[Test]:
    """Read the old value instead of updating it, or else overwrite it before a last read.

    A write also counts as lost if the final reads miss it (bench/checking/runs/lost_writes.py).
    """
    key = culprit.key
    thread = next((request.thread for request in test.requests if request.at is None and request.key == key), 0)
    read = next((Request(op.f, key, op.input, thread) for op in original.history.operations if op.f in READS), None)
    if read is None:
        return
    if culprit.f not in READS:
        yield from _instead_of(culprit, read, attempt, test)
        return
    for write in islice(_unused(original, test, ("write", "put")), 1):
        yield replace(test, requests=(*test.requests, Request(write.f, key, write.input, thread), read))


def _with_later_read(original: RunResult, attempt: RunResult, test: Test, culprit: Operation) -> Iterator[Test]:
    """Repeat the culprit after the recovery. An unacknowledged write has not vanished if that read sees it again."""
    if culprit.f in READS:
        read = Request(culprit.f, culprit.key, culprit.input, culprit.process % test.clients)
        yield replace(test, requests=(*test.requests, read))


def _instead_of(culprit: Operation, new: Request, attempt: RunResult, test: Test) -> Iterator[Test]:
    """Yield the test with the culprit's request replaced, and without the later requests on its key."""
    operations = operations_of_requests(attempt, test)
    requests = []
    for index, request in enumerate(test.requests):
        operation = operations.get(index)
        if operation == culprit:
            requests.append(changed(request, f=new.f, input=new.input))
        elif operation is None or operation.key != culprit.key or not culprit.precedes(operation):
            requests.append(request)
    if culprit in operations.values():
        yield replace(test, requests=tuple(requests))


def _unused(original: RunResult, test: Test, kinds: tuple[str, ...]) -> Iterator[Operation]:
    """Return the original run's operations of these kinds whose values the test does not use."""
    used = {value for request in test.requests for value in atoms(request.input)}
    return (op for op in original.history.operations if op.f in kinds and used.isdisjoint(atoms(written(op))))


def _pinned(attempt: RunResult, setup: Setup) -> Test:
    """Walks generate their requests, so they must be listed before any can change."""
    if not (attempt.plan.walk or attempt.plan.steps):
        return attempt.test
    hints = hints_of(attempt, setup)
    pinned = max(pinned_tests(attempt, setup.workload), key=partial(has_evidence, hints))
    return replace(pinned, stop_on_violation=False)
