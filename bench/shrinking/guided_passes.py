"""Shrinks a test in few attempts, by guessing from its failure which requests and faults matter.

For example, a run with 500 requests and 12 faults has a stale read. The first guess keeps only the counterexample's
write and read, and the faults active at that time. If that passes, further groups of suspect requests are added. Such a
small set of requests is a *core*.

Each public function is one way to propose smaller tests, and pass_order.py orders them. In those that return
`Candidates`, `(yield test)` is true if the test still fails. All take the `FailureHints` of the smallest run so far:

    hints.run.test           a *pinned* test: it lists its faults (`schedule`) and `requests`
    hints.evidence           the counterexample's operations
    hints.begin, hints.end   the time interval of the failure
    hints.spans              the start and end of each fault, by fault id (`unit`)

Subtracting `started_at` turns these times into those of the test. A request without a time (`at`) is sent after the
faults. `without_orphans` drops the faults that refer to a removed one.
"""

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace as changed
from itertools import accumulate, chain, cycle, islice, pairwise
from operator import or_
from random import Random
from statistics import median_low
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import StreamedChecker
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import REQUESTS
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.reports.model.failure import failure_of
from splitbrain.systems.random_streams import stream

from ..definition.test import Test
from .drop_interval import fault_intervals, with_pause, with_short_waits, without_intervals
from .failure_hints import FailureHints, is_classified_immediately, operations_of_requests, suspected_requests
from .keep_interval import LEAD_NS, early_excerpt, late_excerpt, requests_before_fault, with_timed_faults
from .passes import Candidates, earlier_end, remove_by_probability, simpler_values, without_orphans
from .specific_messages import with_one_message_class, with_specific_messages

MAX_GUESSES: Final = 3
"""The number of suspect request groups to try before the complete pinned test is known to fail."""
MAX_RETAINED_SHARE: Final = 0.75
"""A candidate that keeps a larger share of the requests or faults is not worth an attempt."""
EXPECTED_REQUIRED: Final = 2
"""The expected number of required faults, and of required requests outside the counterexample."""
COUNTEREXAMPLE_PRIOR: Final = 0.9
"""The prior probability that a request of the counterexample is required."""
MAX_INDIVIDUAL_ITEMS: Final = 16
"""Up to this many faults or requests can be tried individually."""
REROLLS: Final = 40
"""The number of rounds in which the most suspect requests get different timing."""
MAX_PADDING_REQUESTS: Final = 4
"""The most requests in a small padding."""
NEARBY_REQUESTS: Final = 2
"""Of this many last requests before a fault, one is moved close to it."""
MAX_LEAD_FACTOR: Final = 2
"""That request's maximum lead on the fault, in median operation durations."""
SLACK_FACTOR: Final = 4
"""The pause after an operation of the counterexample, in multiples of its duration."""
MAX_CONSECUTIVE_MISSES: Final = 8
"""If this many consecutive candidates lose the failure, it probably depends on timing."""


def guesses(hints: FailureHints) -> Iterator[Test]:
    """Yield tests with only the failure's time interval, its faults and its most suspect requests.

    They cost little more than starting the system. There are none if the failure involves many faults.
    """
    schedule = _with_dependencies(with_timed_faults(hints, hints.run.test), _active_faults(hints))
    if not hints.evidence or len(schedule) > MAX_INDIVIDUAL_ITEMS:
        return
    for test in islice(_with_suspects(hints), MAX_GUESSES):
        units = {fault.unit for fault in schedule} & {fault.unit for fault in test.schedule}
        guess = replace(test, schedule=without_orphans(tuple(fault for fault in schedule if fault.unit in units)))
        guess_hints = changed(hints, spans={unit: span for unit, span in hints.spans.items() if unit in units})
        yield next(chain(late_excerpt(guess_hints, guess), early_excerpt(guess_hints, guess)), guess)


def until_first_symptom(hints: FailureHints, test: Test) -> Test:
    """Make a pinned test stop as soon as its failure can be classified."""
    if hints.kind == "liveness" and not any(fault.after_heal for fault in test.schedule):
        # Keep only one of the final requests, because each would wait for the whole recovery time.
        probes = [request for request in test.requests if request.at is None]
        return replace(test, requests=(*(request for request in test.requests if request.at is not None), *probes[:1]))
    if not hints.setup.kind.is_expensive or test.fail_on != "all":
        return test
    failure = failure_of(hints.run)
    finder = failure and failure.finder
    # Only a checker that runs during the test can stop it.
    is_streamed = any(
        isinstance(checker, StreamedChecker) and checker.name == finder for checker in hints.setup.workload.checkers
    )
    return replace(test, stop_on_violation=True) if is_streamed and is_classified_immediately(hints) else test


def run_to_its_end(hints: FailureHints) -> Candidates:
    """Turn off `stop_on_violation`, because only a complete run records the effect of each fault."""
    if hints.run.test.stop_on_violation:
        yield replace(hints.run.test, stop_on_violation=False)


def searched_end(hints: FailureHints) -> Candidates:
    """Bisect for an earlier end if the time of the failure is unknown."""
    if not hints.evidence and hints.end - hints.run.record.started_at >= hints.run.test.time:
        yield from earlier_end(hints.run.test, precision=2 * LEAD_NS)


def shorter_run(hints: FailureHints) -> Candidates:
    """Keep only the failure's time interval, or only one fault with a few requests before it."""
    test = _with_actual_send_times(hints)
    for proposal in chain(late_excerpt(hints, test), requests_before_fault(hints, test), early_excerpt(hints, test)):
        if (yield proposal):
            return


def without_long_waits(hints: FailureHints) -> Candidates:
    """Cut out the middle of long faults and long fault-free intervals."""
    return with_short_waits(hints, _with_actual_send_times(hints))


def fewer_fault_intervals(hints: FailureHints) -> Candidates:
    """Remove faults together with their intervals and requests. Keep the last interval and the counterexample's."""
    test = _with_actual_send_times(hints)
    counterexample_times = [op.invoked - hints.run.record.started_at for op in hints.evidence]
    removable = [
        (start, end)
        for start, end in fault_intervals(hints, test)[:-1]
        if not any(start <= time < end for time in counterexample_times)
    ]
    priors = _priors(dict.fromkeys(removable, 1))
    yield from remove_by_probability(
        priors, lambda remaining: without_intervals(hints, test, priors.keys() - remaining)
    )


def timed_faults(hints: FailureHints) -> Candidates:
    """Replace triggers with recorded times, so that each fault can be removed independently."""
    if (timed := with_timed_faults(hints, hints.run.test)) != hints.run.test:
        yield timed


def each_timed_fault(hints: FailureHints) -> Candidates:
    """Like `timed_faults`, but for one fault at a time."""
    test = hints.run.test
    if len(test.schedule) > MAX_INDIVIDUAL_ITEMS:
        return
    for index, timed in enumerate(with_timed_faults(hints, test).schedule):
        proposal = replace(test, schedule=(*test.schedule[:index], timed, *test.schedule[index + 1 :]))
        if proposal != test and (yield proposal):
            test = proposal


def last_fault_by_site(hints: FailureHints) -> Candidates:
    """Remove earlier crash-point faults, and trigger the last one the first time that a server reaches its point."""
    test = hints.run.test
    for fault in test.schedule:
        if fault.unit in hints.point_faults[-1:] and isinstance(fault.at, Trigger) and fault.at.type:
            at_first_visit = replace(fault, at=replace(fault.at, after=0, n=1))
            # First try the fault alone, and then with the faults that target no point.
            other_faults = tuple(fault for fault in test.schedule if fault.unit not in hints.point_faults)
            for schedule in dict.fromkeys(((at_first_visit,), (*other_faults, at_first_visit))):
                if schedule == test.schedule or (yield replace(test, schedule=without_orphans(schedule))):
                    return


def faults_near_failure(hints: FailureHints) -> Candidates:
    """Keep only the last one or two crash-point faults, or else the faults that were active during the failure."""
    test = hints.run.test
    for units in (hints.point_faults[-1:], hints.point_faults[-2:], _active_faults(hints)):
        schedule = _with_dependencies(test, units)
        if 0 < len(schedule) <= MAX_RETAINED_SHARE * len(test.schedule) and (yield replace(test, schedule=schedule)):
            return


def requests_near_evidence(hints: FailureHints) -> Candidates:
    """Keep the counterexample's requests, and add groups of suspects until the test fails."""
    if len(hints.run.test.requests) <= MAX_INDIVIDUAL_ITEMS:
        return
    for proposal in _with_suspects(hints):
        if (yield proposal):
            return


def with_time_to_settle(hints: FailureHints) -> Candidates:
    """Wait one timeout between the last fault and the rest of the counterexample.

    Then it no longer matters how long an election takes, or whether the fault has blocked a client.
    """
    test = _with_actual_send_times(hints)
    last_fault = max((start for start, _ in _spans(hints, by_chance=False) if start < hints.end), default=hints.end)
    following = (op for op in hints.evidence if 0 < op.invoked - last_fault < test.timeout)
    first = min((_requested_at(hints, op) for op in following), default=test.time)
    if first < test.time:
        yield with_pause(test, first, test.timeout)


def with_slack(hints: FailureHints) -> Candidates:
    """Separate operations of the counterexample that follow each other closely.

    A read that starts just as a write completes is stale only until the write gets slightly slower. Then they overlap.
    """
    test = original = _with_actual_send_times(hints)
    latest_first = sorted(hints.evidence, key=lambda op: op.invoked, reverse=True)
    for later, earlier in pairwise(latest_first):
        requested = _requested_at(hints, later)
        if earlier.completed is not None and requested < original.time:
            slack = min(LEAD_NS, SLACK_FACTOR * (earlier.completed - earlier.invoked))
            if 0 <= later.invoked - earlier.completed < slack // 2:
                test = with_pause(test, requested, slack)
    if test != original:
        yield test


def rerolled_cores(hints: FailureHints) -> Iterator[Test]:
    """Tests with little more than the most suspect requests, each with different timing.

    Each message takes the next random delay of its link, so even an unrelated request can decide a race, and removing
    requests one by one keeps losing the failure. Small tests are cheap, so many timings can be tried instead. Padding
    with a few random requests shifts only the delays. Another seed also changes the leader and the draws of each fault.
    """
    test = _with_actual_send_times(hints)
    random = stream(hints.run.test.seed, "shrinking", "padding")
    max_requests = int(MAX_RETAINED_SHARE * len(test.requests))
    evidence, *groups = islice(suspected_requests(hints), MAX_GUESSES)
    if sharing_randomness := _requests_sharing_randomness(hints):
        groups.insert(0, sharing_randomness)
    # Each core is the previous one plus the next group.
    cores = [core for core in accumulate((evidence, *groups), or_) if 0 < len(core) <= max_requests]
    for seed, core in enumerate(islice(cycle(cores), REROLLS)):
        # 1. The smallest core, plus one request just before each fault.
        in_flight = (_with_requests_in_flight(hints, test, cores[0], random) for _ in range(NEARBY_REQUESTS))
        yield from (candidate for candidate in in_flight if len(candidate.requests) <= max_requests)

        # 2. This core, padded with a few of the other requests, and then with a quarter of them.
        others = [index for index in range(len(test.requests)) if index not in core]
        for size in (random.randint(1, MAX_PADDING_REQUESTS), len(others) // 4):
            padding = random.sample(others, min(size, max_requests - len(core)))
            yield _with_only_requests(hints, test, core.union(padding))

        # 3. This core alone, with another seed.
        yield replace(_with_only_requests(hints, test, core), seed=seed)


def cores_with_specific_messages(hints: FailureHints) -> Iterator[Test]:
    """Tests with only the most suspect requests, in which random message faults hit the same messages as in the run."""
    test = _with_actual_send_times(hints)
    operations = operations_of_requests(hints.run, hints.run.test)
    evidence = next(suspected_requests(hints))
    keys = {op.key for op in hints.evidence}
    concurrent = {
        index
        for index, op in operations.items()
        if op.key in keys and op.invoked <= hints.end and (op.completed or hints.end) >= hints.begin
    }
    for core in (evidence, evidence | concurrent):
        if 0 < len(core) < len(test.requests):
            core_operations = [op for index, op in operations.items() if index in core]
            yield from with_specific_messages(hints, _with_only_requests(hints, test, core), core_operations)


def cores_with_one_message_class(hints: FailureHints) -> Iterator[Test]:
    """Tests with only the most suspect requests, in which random message faults concentrate on one class."""
    for core in islice(_with_suspects(hints), 1):
        yield from with_one_message_class(hints, core)


def racing_core(hints: FailureHints) -> Iterator[Test]:
    """A test with only the counterexample's requests, if some overlap. Message delays may decide their race."""
    in_order = sorted(hints.evidence, key=lambda op: op.invoked)
    if all(earlier.precedes(later) for earlier, later in pairwise(in_order)):
        return
    with_same_faults = islice(_with_suspects(hints), 1)
    yield from islice(chain(cores_with_specific_messages(hints), with_same_faults), 1)


def fewer_requests_of_check(hints: FailureHints) -> Candidates:
    """After a failed check, remove requests before faults, because that also removes the faults that hit them."""
    if hints.kind == "check":
        yield from fewer_requests(hints)


def fewer_requests(hints: FailureHints) -> Candidates:
    """Remove requests, the least suspect first. Even the counterexample's may go, if others show the failure."""
    test = _with_actual_send_times(hints)
    evidence, *groups = suspected_requests(hints)
    others = (index for index in range(len(test.requests)) if index not in evidence)
    # Each suspect group that contains a request doubles its weight.
    priors = _priors({index: 2 ** sum(index in group for group in groups) for index in others})
    priors |= dict.fromkeys(sorted(evidence), COUNTEREXAMPLE_PRIOR)
    yield from remove_by_probability(
        priors, lambda indices: _with_only_requests(hints, test, indices) if indices else None
    )


def fewer_requests_until_stuck(hints: FailureHints) -> Candidates:
    """Like `fewer_requests`, but gives up on a large test instead of trying its requests one by one."""
    proposals = fewer_requests(hints)
    misses = 0
    with suppress(StopIteration):
        proposal = next(proposals)
        while misses < MAX_CONSECUTIVE_MISSES or len(proposal.requests) <= MAX_INDIVIDUAL_ITEMS:
            fails = yield proposal
            misses = 0 if fails else misses + 1
            proposal = proposals.send(fails)


def fewer_faults(hints: FailureHints) -> Candidates:
    """Remove faults, starting with the ones that had no effect."""
    test = hints.run.test
    effective = {effect.unit for effect in hints.run.record.effects if effect.count}
    priors = _priors({fault.unit: 10 if fault.unit in effective else 1 for fault in test.schedule})

    def with_only(units: set[int]) -> Test:
        return replace(test, schedule=without_orphans(tuple(fault for fault in test.schedule if fault.unit in units)))

    yield from remove_by_probability(priors, with_only)


def without_each_fault(hints: FailureHints) -> Candidates:
    """Remove one fault at a time, together with the faults that depend on it."""
    test = hints.run.test
    for removed in reversed(test.schedule):
        proposal = replace(
            test, schedule=without_orphans(tuple(fault for fault in test.schedule if fault.unit != removed.unit))
        )
        if removed in test.schedule and (yield proposal):
            test = proposal


def easier_to_read(hints: FailureHints) -> Candidates:
    """Use fewer clients and smaller numbers. Both changes rarely matter, so try them together first."""
    test = hints.run.test
    fewer = next(clients_of_same_servers(hints), test)
    for proposal in (*simpler_values(hints.setup, fewer), fewer, *simpler_values(hints.setup, test)):
        if proposal != test and (yield proposal):
            return


def clients_of_same_servers(hints: FailureHints) -> Candidates:
    """Renumber the clients as low as possible while each keeps its server. Servers are assigned round-robin."""
    test, servers = hints.run.test, hints.run.test.servers
    numbers: dict[int, int] = {}
    for thread in sorted({request.thread or 0 for request in test.requests}):
        free = range(thread % servers, thread + 1, servers)  # With three servers, c7 may become c1 or c4.
        numbers[thread] = next(number for number in free if number not in numbers.values())
    requests = tuple(changed(request, thread=numbers[request.thread or 0]) for request in test.requests)
    proposal = replace(test, requests=requests, clients=max(numbers.values()) + 1)
    if proposal.clients < test.clients:
        yield proposal


def _with_suspects(hints: FailureHints) -> Iterator[Test]:
    """Yield tests with the first group of suspect requests, the first two groups, and so on."""
    test = _with_actual_send_times(hints)
    included = set[int]()
    for indices in suspected_requests(hints):
        included |= indices
        if 0 < len(included) <= MAX_RETAINED_SHARE * len(test.requests):
            yield _with_only_requests(hints, test, included)


def _with_requests_in_flight(hints: FailureHints, test: Test, core: set[int], random: Random) -> Test:
    """The `core` requests, and for each fault one more that is sent a random moment before the fault starts.

    A fault may have to fall between a message and its acknowledgment. That moment moves with every removed request.
    """
    durations = [(op.completed or 0) - op.invoked for op in hints.run.history.operations if op.outcome == "ok"]
    longest_lead = MAX_LEAD_FACTOR * median_low(durations or [0])
    timed = sorted((request.at, index) for index, request in enumerate(test.requests) if request.at is not None)
    requests = list(test.requests)
    included = set(core)
    for started, _ in _spans(hints, by_chance=False):
        start = started - hints.run.record.started_at
        if earlier := [index for at, index in timed if at < start < test.time and index not in included]:
            index = random.choice(earlier[-NEARBY_REQUESTS:])
            requests[index] = changed(requests[index], at=max(0, start - random.randint(0, longest_lead)))
            included.add(index)
    return _with_only_requests(hints, replace(test, requests=tuple(requests)), included)


def _requests_sharing_randomness(hints: FailureHints) -> set[int]:
    """The requests that use up a fault's random draws, and so decide which messages of the counterexample it hits."""
    windows = [
        (start, op.invoked)
        for start, stop in _spans(hints, by_chance=True)
        for op in hints.evidence
        if start <= op.invoked <= stop
    ]
    operations = operations_of_requests(hints.run, hints.run.test)
    return {index for index, op in operations.items() if any(start <= op.invoked < end for start, end in windows)}


def _spans(hints: FailureHints, *, by_chance: bool) -> list[tuple[int, int]]:
    """The starts and ends of the faults that hit a random share of the messages, or else of all other faults."""
    probabilistic = {fault.unit for fault in hints.run.test.schedule if 0 < fault.rate < 1}
    return [span for unit, span in hints.spans.items() if (unit in probabilistic) == by_chance]


def _active_faults(hints: FailureHints) -> list[int]:
    """Return the ids of the faults active during the failure, except request faults that hit no request."""
    idle = {effect.unit for effect in hints.run.record.effects if effect.family in REQUESTS and not effect.count}
    active = (unit for unit, (start, stop) in hints.spans.items() if start <= hints.end and stop >= hints.begin)
    return [unit for unit in active if unit not in idle]


def _with_dependencies(test: Test, units: Collection[int]) -> tuple[Fault, ...]:
    """Return these faults, the faults of the recovery phase, and their transitive dependencies."""
    schedule = tuple(fault for fault in test.schedule if fault.unit in units or fault.after_heal)
    missing = {unit for fault in schedule for unit in fault.refers_to} - {*units}
    return _with_dependencies(test, {*units, *missing}) if missing else without_orphans(schedule)


def _priors[T](weights: Mapping[T, int]) -> dict[T, float]:
    """Turn relative weights into the probability that each item is required.

    The probabilities sum to at most EXPECTED_REQUIRED. Each is capped, because an item at 1 would never be removed.
    """
    total = sum(weights.values())
    return {item: min(0.5, EXPECTED_REQUIRED * weight / total) for item, weight in weights.items()}


def _with_actual_send_times(hints: FailureHints) -> Test:
    """Return the test with each request scheduled at the time at which it was actually sent.

    A request waits while its client is busy, so it would start too early once earlier requests are removed.
    """
    requests = list(hints.run.test.requests)
    for index, operation in operations_of_requests(hints.run, hints.run.test).items():
        sent_at = _requested_at(hints, operation)
        if requests[index].at is not None and sent_at < hints.run.test.time:
            requests[index] = changed(requests[index], at=sent_at)
    return replace(hints.run.test, requests=tuple(requests))


def _requested_at(hints: FailureHints, operation: Operation) -> int:
    """The time of the test at which the operation was requested."""
    return hints.run.timing.requested.get(operation.index, operation.invoked) - hints.run.record.started_at


def _with_only_requests(hints: FailureHints, test: Test, indices: set[int]) -> Test:
    """Keep only these requests. Drop a fault that hit a removed request, because it would now hit another one."""
    operations = operations_of_requests(hints.run, hints.run.test) if hints.request_hit_at else {}

    def hit_another(time: int) -> bool:
        open_then = {index for index, op in operations.items() if op.invoked <= time <= (op.completed or time)}
        return bool(open_then) and open_then.isdisjoint(indices)

    removed = {unit for unit, time in hints.request_hit_at.items() if hit_another(time)}
    schedule = without_orphans(tuple(fault for fault in test.schedule if fault.unit not in removed))
    return replace(test, requests=tuple(test.requests[index] for index in sorted(indices)), schedule=schedule)
