"""Tests whether the runs of a stored test still exercise what its failure needs. Otherwise their pass means nothing.

A correct fix may leave a request of a shrunk test unserved, and so does a "fix" that has stopped serving. Further runs
tell them apart:

    the request      a correct system may                      so it must succeed
    got no response  block a write during a partition          with more time, or after the faults
    was refused      refuse a lock that is held, or a 9th key  for others of its type, in the whole workload

A variation may move a request before the fault that stops the system. So the recorded faults must also be followed by
about as much service as in the failed run.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace as changed

from msgspec.structs import replace

from splitbrain.checkers.models.values import on_key
from splitbrain.errors import UsageError
from splitbrain.histories.operation import Operation
from splitbrain.reports.model.pass_rule import UNTESTED_FAULTS
from splitbrain.reports.model.run_counts import (
    ADMIN_PREFIX,
    CLEAN_SHUTDOWN,
    INVARIANT_PREFIX,
    SERVED_AFTER_FAULTS,
    RunCounts,
)

from ..checking.command_result import Runs, result_of
from ..checking.runs.writes import was_served
from ..definition.choices import REFUSABLE_SIZES, chosen_sizes, with_workload
from ..definition.generators import Request
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..search.risky_settings import Run
from ..search.sizes import with_default_sizes
from ..shrinking.failure_hints import operations_of_requests


def unmet_need(results: Sequence[RunResult], needs: Collection[str] = ()) -> str:
    """Return why these runs, none of which has failed, do not show that the failure is gone, or ""."""
    shrunk = [result for result in results if is_reduced(result.test)]
    whole = [result for result in results if not is_reduced(result.test)]
    # Shrinking has shown that the failure needs each remaining fault.
    schedule = shrunk[0].test.schedule if shrunk else ()
    scheduled = [ADMIN_PREFIX + fault.type for fault in schedule if fault.family == "admin" and fault.type]
    counts = _counts_of(results)
    if problem := unmet_stored_need({*needs, *scheduled}, counts[0], counts):
        return problem

    if not any(each.succeeded for each in counts):
        return "no request succeeds"
    if problem := unanswered_request(shrunk):
        return problem
    for index in _unserved_requests(shrunk):
        request = shrunk[0].test.requests[index]
        if not any(_serves_after_faults(request.f, result) for result in whole):
            return f"every {request.f} is refused after the faults"
    if problem := _unmet_service(results, needs):
        return problem

    # A fix may leave the faults without an effect. Such a run counts against the quota only if all are like it.
    counted = [result.record for result in whole if result.record.reason_code not in UNTESTED_FAULTS]
    if counted and result_of(map(Runs, counted)).exit_code:
        inconclusive = [record for record in counted if record.grade != "valid"]
        return f"{len(inconclusive)} of its runs are inconclusive: {inconclusive[0].sentence}"
    # The faults of a shrunk test may be too short to overlap an operation of the whole workload.
    is_checked = any(schedule and result.test.schedule == schedule for result in whole)
    if whole and not (is_checked or any(result.grade == "valid" for result in results)):
        return f"all its runs are inconclusive: {whole[0].record.sentence}"
    return ""


def unanswered_request(shrunk: Sequence[RunResult]) -> str:
    """Describe an explicit request that got no proper response in any of these runs, or return ""."""
    for index in _unanswered_requests(shrunk):
        request = shrunk[0].test.requests[index]
        return f"its {request.f}{on_key(request.key)} is never served, even after the faults"
    return ""


def unmet_stored_need(needs: Collection[str], recorded: RunCounts, runs: Sequence[RunCounts]) -> str:
    """Describe an item of a failure's `RunCounts.needs` that these `runs` lack, or return "".

    Only the recorded run must shut down cleanly, because the other faults of a variation may rightly prevent that.
    """
    if CLEAN_SHUTDOWN in needs and recorded.unclean_shutdowns:
        return "a server's shutdown now hangs or ends with an error"
    reached = {name for each in runs for name in (*each.episodes, *each.reached)}
    for need in sorted({*needs} - reached - {CLEAN_SHUTDOWN}):
        if need.startswith(INVARIANT_PREFIX):
            return f"{need} is never evaluated"
        if not need.startswith(SERVED_AFTER_FAULTS):
            return f"admin {need.removeprefix(ADMIN_PREFIX)} never succeeds"
    return ""


def unmet_service(served_then: int, with_recorded_faults: Sequence[RunCounts], runs: Sequence[RunCounts]) -> str:
    """Compare the service after the faults with that of the failed run. Return "" if it is at least half as much.

    One run `with_recorded_faults` is enough to show that. So are most of all `runs`, in case it was merely unlucky.
    """
    required = (served_then + 1) // 2
    served_now = max((each.served_after_faults for each in with_recorded_faults), default=0)
    if served_now >= required or 2 * sum(each.served_after_faults >= required for each in runs) > len(runs):
        return ""
    if not served_now:
        return "no request succeeds after its faults"
    return f"only {served_now:,} of its requests are served after the faults, against {served_then:,} in the failed run"


def stored_service(needs: Iterable[str], *, is_comparable: bool = True) -> int:
    """The failed run's `RunCounts.served_after_faults`, or 0 if it was not stored. Raises UsageError if malformed.

    After an ignored failure, a smaller control run may stand in for the recorded one. One success is then enough.
    """
    for need in needs:
        if need.startswith(SERVED_AFTER_FAULTS):
            number = need.removeprefix(SERVED_AFTER_FAULTS)
            if not number.isdecimal():
                raise UsageError(f"needs has {need!r}: expected a number, as in {SERVED_AFTER_FAULTS}10")
            return int(number) if is_comparable else min(1, int(number))
    return 0


def further_chances(results: Sequence[RunResult], run: Run, needs: Collection[str] = ()) -> Iterator[RunResult]:
    """Yield up to four more runs of a shrunk test, while a request remains unserved or no run is valid."""
    shrunk = [result for result in results if is_reduced(result.test)]
    for result in retries(shrunk, run):
        yield result
        if is_reduced(result.test):
            shrunk.append(result)
    has_refusal = any(_was_refused(index, shrunk) for index in _unserved_requests(shrunk))
    if shrunk and (has_refusal or _unmet_service(results, needs) or all(each.grade != "valid" for each in shrunk)):
        test = shrunk[0].test
        yield run(with_default_sizes(with_workload(test), _refusable_sizes(test)))


def retries(shrunk: Sequence[RunResult], run: Run) -> Iterator[RunResult]:
    """Yield up to three more runs of a test with explicit requests, while one of them remains unanswered."""
    shrunk = [*shrunk]
    for chance in (_with_more_time, _after_faults, _with_retries):
        if unanswered := _unanswered_requests(shrunk):
            result = run(chance(shrunk[0].test, unanswered))
            yield result
            if is_reduced(result.test):  # Control runs replace a test whose size the system refuses.
                shrunk.append(result)


def _unmet_service(results: Sequence[RunResult], needs: Collection[str]) -> str:
    """A shrunk test needs a success after its faults if a request is open then. Its whole workload may provide that."""
    recorded = results[0]
    served_then = stored_service(needs, is_comparable=not recorded.record.ignored)
    with_recorded_faults = [recorded]
    if is_reduced(recorded.test):
        whole = (each for each in results if not is_reduced(each.test))
        with_recorded_faults += (each for each in whole if each.test.schedule == recorded.test.schedule)
        served_then = max(served_then, int(_has_request_after_faults(recorded)))
    return unmet_service(served_then, _counts_of(with_recorded_faults), _counts_of(results))


def _has_request_after_faults(result: RunResult) -> bool:
    stops = [effect.stopped for effect in result.record.effects if effect.stopped is not None]
    ends = [op.completed or result.record.ended_at for op in result.history.operations]
    return bool(stops and ends) and max(ends) > max(stops)


def _counts_of(results: Iterable[RunResult]) -> list[RunCounts]:
    return [result.record.tested or RunCounts() for result in results]


def _unserved_requests(shrunk: Sequence[RunResult]) -> list[int]:
    """Return the indexes of a shrunk test's requests that succeeded in none of its runs. The first is the recorded."""
    if not shrunk or shrunk[0].test.plan or shrunk[0].test.trace:  # These fix the timing of the requests.
        return []
    served = {index for result in shrunk for index, op in _operations(result).items() if op.outcome == "ok"}
    return [index for index in range(len(shrunk[0].test.requests)) if index not in served]


def _unanswered_requests(shrunk: Sequence[RunResult]) -> list[int]:
    return [index for index in _unserved_requests(shrunk) if not _was_refused(index, shrunk)]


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
