"""Reads from a failing run where its failure lies: in which operations, at which time, and under which faults."""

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
    """The operations, times and faults of the failure of a `run`. Times are nanoseconds of the world's clock.

    `evidence` are the operations that show the violation and give it its name, or whose value a failed check names.
    The failure came about between `begin` and `end`, as far as that is known. `spans` has the start and the end of
    each fault that began, by its unit. `aimed` are the units that began at a point of a server's work before `end`.
    `caught` is when each fault of requests hit its request.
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
    """Groups of the test's requests, by their places in it. The failure most likely needs the first groups."""
    operations = operations_of_requests(clues.run, clues.run.test)
    evidence = {each.index for each in (*clues.evidence, *_sources(clues.evidence, clues.run.history.operations))}
    keys, clients = {each.key for each in clues.evidence}, {each.process for each in clues.evidence}
    edges = [time for span in clues.spans.values() for time in span]

    def places(is_suspect: Callable[[Operation], bool]) -> set[int]:
        return {place for place, each in operations.items() if is_suspect(each)}

    probes = {place for place, each in enumerate(clues.run.test.requests) if each.at is None}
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
    """Whether a test that repeats the run has a request for each operation of its evidence."""
    if clues.kind == "liveness":
        return any(each.at is None for each in test.requests)
    requested = {each.index for each in operations_of_requests(clues.run, test).values()}
    return all(each.index in requested for each in clues.evidence)


def is_named_at_once(clues: FailureHints) -> bool:
    """Whether the anomaly gets its name without any answer that comes after the wrong one."""
    proof = _proof(failure_of(clues.run))
    if proof is None or proof.anomaly == LOST:
        return False
    return clues.end == _end_of(proof.operations)


def with_later_value(failed: RunResult, trial: RunResult | None) -> Iterator[Test]:
    """The trial with one more write and read, if its stale read is called a lost write only because it was cut short.

    In the whole run, clients went on and overwrote the key before the final reads (bench/checking/lost_writes.py).
    """
    if trial is None or not (trial.test.requests or trial.plan.walk):
        return
    wanted, proof = _proof(failure_of(failed)), _proof(failure_of(trial))
    if wanted is None or proof is None or wanted.anomaly not in MAYBE_STALE or proof.anomaly != LOST:
        return
    test = trial.test
    if trial.plan.walk:  # A walk makes its own requests, so they must be fixed before any can be added.
        clues = clues_of(trial)
        test = replace(max(chosen(trial), key=lambda each: has_evidence(clues, each)), stop_on_violation=False)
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
    """The run's operation for each request of a test that repeats the run, by the request's place in the test.

    A request without a time is tried until it succeeds. Its operation is the last try.
    """
    asked: defaultdict[object, deque[Operation]] = defaultdict(deque)
    for each in result.history.operations:
        asked[each.process % result.test.clients, each.f, each.key, each.input].append(each)
    found: dict[int, Operation] = {}
    for place, request in sorted(enumerate(test.requests), key=lambda each: (each[1].at is None, each[1].at or 0)):
        if left := asked[request.thread, request.f, request.key, request.input]:
            found[place] = left.pop() if request.at is None else left.popleft()
    return found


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
        shown = (*proof.operations, *_witnesses(proof, operations))
        return shown, _end_of(shown)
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
    """The answers beside the evidence that give the anomaly its name. Without them a trial has another cause.

    A write may be lost because the next read lacks it too. A stale read is the same failure without its witness.
    """
    if proof.anomaly == LOST:
        end = _end_of(proof.operations)
        yield from islice((each for each in _other_reads(proof, operations) if each.invoked > end), 1)


def _other_reads(proof: Evidence, operations: Sequence[Operation]) -> Iterator[Operation]:
    """The answered reads of the evidence's key, without the wrong one."""
    reads = (each for each in operations if each.key == proof.key and each.f in READS)
    return (each for each in reads if each.outcome == "ok" and each.index != proof.culprit)


def _sources(evidence: Sequence[Operation], operations: Sequence[Operation]) -> list[Operation]:
    """The earlier writes on whose values the evidence builds, as a compare-and-set does."""
    wanted = {(each.key, value) for each in evidence for value in atoms((each.input, each.output))}
    found = []
    for each in reversed(operations[: max((each.index for each in evidence), default=0)]):
        values = {(each.key, value) for value in atoms(each.input)}
        if each.outcome == "ok" and each.output is not False and values & wanted:
            wanted |= values
            found.append(each)
    return found


def _overlap(one: Operation, other: Operation) -> bool:
    return one.invoked <= _end_of([other]) and other.invoked <= _end_of([one])


def _end_of(operations: Sequence[Operation]) -> int:
    return max(each.completed or each.invoked for each in operations)
