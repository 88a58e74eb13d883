"""Locates the failure in a run: its operations, its time interval and its faults."""

from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice

from msgspec.structs import replace

from splitbrain.checkers.models.stale_or_lost import LOST, MAYBE_STALE
from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import REQUESTS
from splitbrain.reports.formatting.named_values import atoms, named_by
from splitbrain.reports.model.failure import Failure, FailureKind, failure_of
from splitbrain.reports.model.record import Finding
from splitbrain.systems.database import READS

from ..definition.generators import Request
from ..definition.test import Test
from ..run import RunResult
from .pinned_test import chosen


@dataclass(frozen=True)
class FailureHints:
    """The operations, times and faults of a run's failure. Times are nanoseconds on the mode's clock.

    Attributes:
        evidence: The operations that show and classify the violation, or whose value a failed check mentions.
        begin: The start of the interval in which the failure probably arose.
        end: The end of that interval.
        spans: The start and end of each fault that began, by fault id.
        aimed: The ids of the faults that began at a crash or suspension point, up to `end`.
        caught: The time at which each request fault hit its request, by fault id.
    """

    run: RunResult
    kind: FailureKind | None
    evidence: Sequence[Operation]
    begin: int
    end: int
    spans: Mapping[int, tuple[int, int]]
    aimed: Sequence[int]
    caught: Mapping[int, int]


def clues_of(result: RunResult) -> FailureHints:
    record = result.record
    begun = sorted((each for each in record.effects if each.started is not None), key=lambda each: each.started or 0)
    before_history = {each.unit for each in result.plan.faults if each.in_first_start}
    begun = [each for each in begun if each.unit not in before_history]
    spans = {each.unit: (each.started or 0, each.stopped or record.ended_at) for each in begun}
    failure = failure_of(result)
    evidence, end = _located(failure, result, spans)
    aimed = [each.unit for each in begun if each.place is not None and spans[each.unit][0] <= end]
    begin = min((*(each.invoked for each in evidence), *(spans[unit][0] for unit in aimed[-1:]), end))
    delays = {each.unit: each.delay for each in result.plan.faults if each.family in REQUESTS}
    caught = {
        each.unit: spans[each.unit][1] - delays[each.unit] for each in begun if each.count and each.unit in delays
    }
    return FailureHints(result, failure.kind if failure else None, evidence, begin, end, spans, aimed, caught)


def suspects(clues: FailureHints) -> Iterator[set[int]]:
    """Yield groups of request indices, starting with the groups that the failure most likely requires."""
    operations = operations_of_requests(clues.run, clues.run.test)
    evidence = {each.index for each in (*clues.evidence, *_sources(clues.evidence, clues.run.history.operations))}
    keys, clients = {each.key for each in clues.evidence}, {each.process for each in clues.evidence}
    edges = [time for span in clues.spans.values() for time in span]

    def places(is_suspect: Callable[[Operation], bool]) -> set[int]:
        return {index for index, each in operations.items() if is_suspect(each)}

    probes = {index for index, each in enumerate(clues.run.test.requests) if each.at is None}
    yield probes if clues.kind == "liveness" else places(lambda each: each.index in evidence)
    if clues.kind == "check":  # The operation may have raced with another.
        yield places(lambda each: any(_overlap(each, named) for named in clues.evidence))
    # A fault may have caught the messages of an operation. After a refusal, a client may turn to another server.
    caught = places(lambda each: any(each.invoked <= time <= (each.completed or time) for time in edges))
    yield caught | places(lambda each: each.process in clients and bool(each.error))
    # With fewer requests another server may be elected, and then another client's request shows the failure.
    yield places(lambda each: each.key in keys and each.invoked >= clues.begin)
    # The requests under a fault decide at which server each client waits.
    yield places(lambda each: any(start <= each.invoked <= stop for start, stop in clues.spans.values()))
    # Writes bring a server to the point at which it was stopped, for example to a snapshot.
    yield places(lambda each: each.f not in READS)


def has_evidence(clues: FailureHints, test: Test) -> bool:
    """Return whether a pinned test has a request for each operation of the counterexample."""
    if clues.kind == "liveness":
        return any(each.at is None for each in test.requests)
    requested = {each.index for each in operations_of_requests(clues.run, test).values()}
    return all(each.index in requested for each in clues.evidence)


def is_named_at_once(clues: FailureHints) -> bool:
    """Return whether the anomaly can be classified without any response after the counterexample."""
    proof = _proof(failure_of(clues.run))
    if proof is None or proof.anomaly == LOST:
        return False
    return clues.end == _end_of(proof.operations)


def with_later_value(failed: RunResult, trial: RunResult | None) -> Iterator[Test]:
    """Yield the attempt's test with one more write and read, if shrinking made a stale read look like a lost write.

    In the original run, clients overwrote the key before the final reads (bench/checking/lost_writes.py).
    """
    if trial is None or not (trial.test.requests or trial.plan.walk):
        return
    original, proof = _proof(failure_of(failed)), _proof(failure_of(trial))
    if original is None or proof is None or original.anomaly not in MAYBE_STALE or proof.anomaly != LOST:
        return
    test = trial.test
    if trial.plan.walk:  # Churn generates requests, so they must be pinned before any can be added.
        hints = clues_of(trial)
        test = replace(max(chosen(trial), key=lambda each: has_evidence(hints, each)), stop_on_violation=False)
    requests = test.requests
    used = {each.input for each in requests}
    of_key = [each for each in failed.history.operations if each.key == proof.key]
    write = next((each for each in of_key if each.f in ("write", "put") and each.input not in used), None)
    read = next((each for each in of_key if each.f in READS), None)
    if write is not None and read is not None:
        last_reader = next((each.thread for each in requests if each.at is None and each.key == proof.key), 0)
        later = (Request(each.f, each.key, each.input, last_reader) for each in (write, read))
        yield replace(test, requests=(*requests, *later))


def operations_of_requests(result: RunResult, test: Test) -> dict[int, Operation]:
    """Map the index of each request in a pinned test to the run's operation for it.

    A request without a time is retried until it succeeds, and maps to its last attempt.
    """
    by_request: defaultdict[object, deque[Operation]] = defaultdict(deque)
    for each in result.history.operations:
        by_request[each.process % result.test.clients, each.f, each.key, each.input].append(each)
    by_index: dict[int, Operation] = {}
    for index, request in sorted(enumerate(test.requests), key=lambda each: (each[1].at is None, each[1].at or 0)):
        if unmatched := by_request[request.thread, request.f, request.key, request.input]:
            by_index[index] = unmatched.pop() if request.at is None else unmatched.popleft()
    return by_index


def _located(
    failure: Failure | None, result: RunResult, spans: Mapping[int, tuple[int, int]]
) -> tuple[Sequence[Operation], int]:
    """The operations and the end of the run's failure."""
    operations = result.history.operations
    if failure is None:
        return (), result.record.ended_at
    if failure.kind == "liveness":
        return (), _stalled_at(failure, result, spans)
    if proof := _proof(failure):
        evidence = (*proof.operations, *_witnesses(proof, operations))
        return evidence, _end_of(evidence)
    if isinstance(failure.source, Finding) and failure.kind == "check":
        for named in named_by(failure.source.sentence, operations).values():
            # A check looks only after the heal. The work of an operation is most likely lost in the next fault.
            last = _end_of(named)
            return named, min((stop for start, stop in spans.values() if start >= last), default=last)
    return (), failure.time


def _stalled_at(failure: Failure, result: RunResult, spans: Mapping[int, tuple[int, int]]) -> int:
    """A time by which the harm was probably done: one timeout into the first fault after the last success."""
    operations = result.history.operations
    kinds = {each.f for each in operations if each.invoked >= failure.time and each.outcome != "ok"}
    successes = (each.invoked for each in operations if each.outcome == "ok" and each.f in kinds)
    served = max(successes, default=result.record.started_at)
    return min((start for start, _ in spans.values() if start >= served), default=served) + result.test.timeout


def _proof(failure: Failure | None) -> Evidence | None:
    return failure.evidence if failure and failure.operations else None


def _witnesses(proof: Evidence, operations: Sequence[Operation]) -> Iterator[Operation]:
    """Yield the read outside the counterexample that classifies it as a lost write, if there is one.

    A write may count as lost only because the next read misses it too. A stale read needs no such witness.
    """
    if proof.anomaly == LOST:
        end = _end_of(proof.operations)
        yield from islice((each for each in _other_reads(proof, operations) if each.invoked > end), 1)


def _other_reads(proof: Evidence, operations: Sequence[Operation]) -> Iterator[Operation]:
    """Return the successful reads of the counterexample's key, apart from the incorrect one."""
    reads = (each for each in operations if each.key == proof.key and each.f in READS)
    return (each for each in reads if each.outcome == "ok" and each.index != proof.culprit)


def _sources(evidence: Sequence[Operation], operations: Sequence[Operation]) -> list[Operation]:
    """Return the earlier writes whose values the counterexample depends on, as a compare-and-set does."""
    needed_values = {(each.key, value) for each in evidence for value in atoms((each.input, each.output))}
    sources = []
    for each in reversed(operations[: max((each.index for each in evidence), default=0)]):
        values = {(each.key, value) for value in atoms(each.input)}
        if each.outcome == "ok" and each.output is not False and values & needed_values:
            needed_values |= values
            sources.append(each)
    return sources


def _overlap(one: Operation, other: Operation) -> bool:
    return one.invoked <= _end_of([other]) and other.invoked <= _end_of([one])


def _end_of(operations: Sequence[Operation]) -> int:
    return max(each.completed or each.invoked for each in operations)
