"""Tests whether a system that passed a shrunk test still serves its requests. Otherwise the pass means nothing.

A correct fix may leave a request without a response: it blocks a write during a partition, or is so much slower that
the test ends before the next request. A "fix" that has stopped serving looks the same. To tell them apart, these
requests first get more time, and are then sent after the faults.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace as changed

from msgspec.structs import replace

from ..checking.writes import was_served
from ..definition.test import Test
from ..run import RunResult
from ..search.risky_settings import Run
from ..shrinking.failure_hints import operations_of_requests


def unserved_requests(results: Sequence[RunResult]) -> list[int]:
    """Return the indexes of a shrunk test's requests that were served neither in its run nor in its variants."""
    test = results[0].test
    if test.plan or test.trace:  # These fix the timing of the requests.
        return []
    served = {index for result in results for index in _served_requests(result)}
    return [index for index in range(len(test.requests)) if index not in served]


def further_chances(results: Sequence[RunResult], run: Run) -> Iterator[RunResult]:
    """Yield up to three more variants, while requests remain unserved."""
    test = results[0].test
    if not unserved_requests(results):
        return
    longer = run(replace(test, time=test.time + test.timeout))
    yield longer
    if unserved := unserved_requests([*results, longer]):
        postponed = run(_after_faults(test, unserved))
        yield postponed
        if unserved := unserved_requests([*results, longer, postponed]):
            yield run(_with_retries(postponed.test, unserved))


def _served_requests(result: RunResult) -> Iterator[int]:
    operations = operations_of_requests(result, result.test)
    by_any_client = {(op.f, op.key, op.input) for op in result.history.operations if was_served(op)}
    for index, request in enumerate(result.test.requests):
        if request.thread is None:
            is_served = (request.f, request.key, request.input) in by_any_client
        else:
            is_served = index in operations and was_served(operations[index])
        if is_served:
            yield index


def _after_faults(test: Test, unserved: Sequence[int]) -> Test:
    requests = (
        changed(request, at=None, timeout=None) if index in unserved else request
        for index, request in enumerate(test.requests)
    )
    return replace(test, requests=tuple(requests))


def _with_retries(test: Test, unserved: Sequence[int]) -> Test:
    """Send these requests twice. Each then counts as served if its last attempt is.

    Without a `liveness` bound, the runner does not retry a request that timed out. But a correct system may lose one
    just after the faults, for example at a leader that is about to be deposed.
    """
    retries = (test.requests[index] for index in unserved)
    return replace(test, requests=(*test.requests, *retries))
