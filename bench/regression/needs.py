"""Tests whether the runs of a stored test still exercise what its failure needs. Otherwise their pass means nothing.

A correct fix may leave a request of a shrunk test unserved, and so does a "fix" that has stopped serving. Further runs
tell them apart:

    the request      a correct system may                      so it must succeed
    got no response  block a write during a partition          with more time, or after the faults
    was refused      refuse a lock that is held, or a 9th key  for others of its type, in the whole workload
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace as changed
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.models.values import on_key
from splitbrain.histories.operation import Operation
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.reports.model.run_counts import ADMIN_PREFIX, CLEAN_SHUTDOWN, RunCounts

from ..checking.runs.writes import was_served
from ..definition.choices import REFUSABLE_SIZES, chosen_sizes, with_workload
from ..definition.generators import Request
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..search.risky_settings import Run
from ..search.sizes import with_default_sizes
from ..shrinking.failure_hints import operations_of_requests

RUNS_PER_UNCHECKED: Final = 5
"""One in this many runs of the whole workload may end unchecked, as in a campaign."""


def unmet_need(results: Sequence[RunResult], needs: Iterable[str] = ()) -> str:
    """Return why these runs, none of which has failed, do not show that the failure is gone, or ""."""
    shrunk = [result for result in results if is_reduced(result.test)]
    whole = [result for result in results if not is_reduced(result.test)]
    # Shrinking has shown that the failure needs each remaining fault.
    schedule = shrunk[0].test.schedule if shrunk else ()
    scheduled = [ADMIN_PREFIX + fault.type for fault in schedule if fault.family == "admin" and fault.type]
    counts = [result.record.tested or RunCounts() for result in results]
    tested = sum(counts, RunCounts())
    if problem := unmet_stored_need({*needs, *scheduled}, counts[0], tested):
        return problem

    if not tested.succeeded:
        return "no request succeeds"
    for index in _unserved_requests(shrunk):
        request = shrunk[0].test.requests[index]
        if not _was_refused(index, shrunk):
            return f"its {request.f}{on_key(request.key)} is never served, even after the faults"
        if not any(_serves_after_faults(request.f, result) for result in whole):
            return f"every {request.f} is refused after the faults"

    unchecked = [result for result in whole if _is_unchecked(result)]
    if len(unchecked) > len(whole) // RUNS_PER_UNCHECKED:
        return f"{len(unchecked)} of its runs are inconclusive: {unchecked[0].record.sentence}"
    # The faults of a shrunk test may be too short to overlap an operation of the whole workload.
    with_shrunk_faults = (result for result in whole if schedule and result.test.schedule == schedule)
    is_checked = any(permits_pass(result.record, "series") for result in with_shrunk_faults)
    if whole and not (is_checked or any(result.grade == "valid" for result in results)):
        return f"all its runs are inconclusive: {whole[0].record.sentence}"
    return ""


def unmet_stored_need(needs: Collection[str], recorded: RunCounts, total: RunCounts) -> str:
    """Describe one of a failure's `RunCounts.needs` that its recorded run and the variations do not meet, or return "".

    Only the recorded run must shut down cleanly, because the other faults of a variation may rightly prevent that.
    """
    if CLEAN_SHUTDOWN in needs and recorded.unclean_shutdowns:
        return "a server's shutdown now hangs or ends with an error"
    missing = set(needs).difference(total.episodes, [CLEAN_SHUTDOWN])
    return f"admin {min(missing).removeprefix(ADMIN_PREFIX)} never succeeds" if missing else ""


def further_chances(results: Sequence[RunResult], run: Run) -> Iterator[RunResult]:
    """Yield up to four more runs of a shrunk test, while a request remains unserved or its checker undecided."""
    shrunk = [result for result in results if is_reduced(result.test)]
    for chance in (_with_more_time, _after_faults, _with_retries):
        unanswered = [index for index in _unserved_requests(shrunk) if not _was_refused(index, shrunk)]
        if unanswered:
            result = run(chance(shrunk[0].test, unanswered))
            yield result
            if is_reduced(result.test):  # Control runs replace a test whose size the system refuses.
                shrunk.append(result)
    has_refusal = any(_was_refused(index, shrunk) for index in _unserved_requests(shrunk))
    if has_refusal or (shrunk and all(map(_is_unchecked, shrunk))):
        test = shrunk[0].test
        yield run(with_default_sizes(with_workload(test), _refusable_sizes(test)))


def _is_unchecked(result: RunResult) -> bool:
    """Whether a checker could not decide, or the system stopped working, for example after a restart."""
    return result.grade == "unknown" or not permits_pass(result.record, "shrunk test")


def _unserved_requests(shrunk: Sequence[RunResult]) -> list[int]:
    """Return the indexes of a shrunk test's requests that succeeded in none of its runs. The first is the recorded."""
    if not shrunk or shrunk[0].test.plan or shrunk[0].test.trace:  # These fix the timing of the requests.
        return []
    served = {index for result in shrunk for index, op in _operations(result).items() if op.outcome == "ok"}
    return [index for index in range(len(shrunk[0].test.requests)) if index not in served]


def _was_refused(index: int, shrunk: Sequence[RunResult]) -> bool:
    """Whether the request got an error response that a correct system may give."""
    may_exceed_size = bool(_refusable_sizes(shrunk[0].test))
    for result in shrunk:
        operation = _operations(result).get(index)
        if operation is None:
            continue
        is_error = operation.outcome == "fail" or operation.index in result.rejected
        if was_served(operation) or (is_error and may_exceed_size):
            return True
    return False


def _serves_after_faults(f: str, result: RunResult) -> bool:
    starts = [effect.started for effect in result.record.effects if effect.started is not None]
    if result.test.schedule and not starts:
        return False
    last_start = max(starts, default=0)
    return any(op.f == f and op.outcome == "ok" and op.invoked >= last_start for op in result.history.operations)


def _refusable_sizes(test: Test) -> list[str]:
    return [size for size in chosen_sizes(test) if size in REFUSABLE_SIZES]


def _operations(result: RunResult) -> dict[int, Operation]:
    """Map the index of each request to its operation. A request for any client gets the last equal operation."""
    operations = operations_of_requests(result, result.test)
    by_any_client = {(op.f, op.key, op.input): op for op in result.history.operations}
    for index, request in enumerate(result.test.requests):
        if request.thread is None and (operation := by_any_client.get((request.f, request.key, request.input))):
            operations[index] = operation
    return operations


def _with_more_time(test: Test, _: Sequence[int]) -> Test:
    """A fix may be so much slower that the test ends before its next request."""
    return replace(test, time=test.time + test.timeout)


def _after_faults(test: Test, unserved: Sequence[int]) -> Test:
    def postponed(request: Request) -> Request:
        return changed(request, at=None, timeout=None)

    requests = (postponed(each) if index in unserved else each for index, each in enumerate(test.requests))
    return replace(test, requests=tuple(requests))


def _with_retries(test: Test, unserved: Sequence[int]) -> Test:
    """Send these requests twice after the faults. Each then counts as served if its last attempt is.

    Without a `liveness` bound, the runner does not retry a request that timed out. But a correct system may lose one
    just after the faults, for example at a leader that is about to be deposed.
    """
    test = _after_faults(test, unserved)
    return replace(test, requests=(*test.requests, *(test.requests[index] for index in unserved)))
