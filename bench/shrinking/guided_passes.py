"""The steps that read from the failing run where a large cut may succeed, and so need few trials.

They propose tests as the steps of `passes.py` do, but they are given the clues of the smallest run so far.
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
from ..runner.preparation import resolve
from ..runtimes.registry import runtime_kind_for
from .drop_interval import scenes_of, with_pause, with_short_waits, without
from .failure_hints import FailureHints, is_named_at_once, operations_of_requests, suspects
from .keep_interval import LEAD, early_excerpt, late_excerpt, requests_before_fault, with_plain_faults
from .passes import Candidates, T, earlier_end, fewer_by_chance, simpler_values, whole
from .specific_messages import with_one_message_class, with_specific_messages

GUESSES: Final = 3
"""So many groups of suspect requests are tried before it is known whether all requests repeat the failure."""
MOST: Final = 0.75
"""A guess that keeps a larger share of the requests or faults is not worth a trial."""
NEEDED: Final = 2
"""So many of a test's faults, and so many of its requests beside the evidence, are expected to be needed."""
LIKELY: Final = 0.9
"""The chance that a request of the evidence is needed."""
LITTLE: Final = 16
"""So many faults or requests can be tried one by one."""
REROLLS: Final = 40
"""The number of rounds in which the most suspect requests get different timing."""
PADDING: Final = 4
"""The most requests in a small padding."""
NEARBY: Final = 2
"""One of so many requests before a fault is moved close to it."""
IN_FLIGHT: Final = 2
"""That request precedes the fault by at most so many typical durations of an operation."""
SLACK: Final = 4
"""The pause after an operation of the counterexample, in multiples of its duration."""
PATIENCE: Final = 8
"""After so many consecutive proposals have lost the failure, it probably depends on timing."""


def guesses(clues: FailureHints) -> Iterator[Test]:
    """Tests with only the time of the failure, its faults and its most suspect requests.

    They cost little more than a start, unless the failure took many faults to come about.
    """
    schedule = _with_forerunners(with_plain_faults(clues, clues.run.test), _active(clues))
    if not clues.evidence or len(schedule) > LITTLE:
        return
    for test in islice(_with_suspects(clues), GUESSES):
        units = {each.unit for each in schedule} & {each.unit for each in test.schedule}
        guess = replace(test, schedule=whole(tuple(each for each in schedule if each.unit in units)))
        near = changed(clues, spans={unit: span for unit, span in clues.spans.items() if unit in units})
        yield next(chain(late_excerpt(near, guess), early_excerpt(near, guess)), guess)


def until_first_symptom(clues: FailureHints, test: Test) -> Test:
    """The test, ending as soon as its failure can be named. `test` repeats the run."""
    if clues.kind == "liveness" and not any(fault.after_heal for fault in test.schedule):
        probes = [each for each in test.requests if each.at is None]  # Each would wait for the whole time.
        return replace(test, requests=(*(each for each in test.requests if each.at is not None), *probes[:1]))
    if not runtime_kind_for(test).costly or test.goal != "all":
        return test
    if clues.kind == "crash" and test.rules.stops_at_symptoms:
        return replace(test, stop_on_violation=True)
    failure = failure_of(clues.run)
    finder = failure and failure.finder
    follows = any(isinstance(each, StreamedChecker) and each.name == finder for each in resolve(test)[1].checkers)
    return replace(test, stop_on_violation=True) if follows and is_named_at_once(clues) else test


def run_to_its_end(clues: FailureHints) -> Candidates:
    """The test does not stop at its violation. Only a complete run shows what each fault has done."""
    if clues.run.test.stop_on_violation:
        yield replace(clues.run.test, stop_on_violation=False)


def searched_end(clues: FailureHints) -> Candidates:
    """If nothing says when the failure came about, the end of the test is searched for."""
    if not clues.evidence and clues.end - clues.run.record.started_at >= clues.run.test.time:
        yield from earlier_end(clues.run.test, precision=2 * LEAD)


def shorter_run(clues: FailureHints) -> Candidates:
    """Only the time of the failure is left, or only a fault with a few requests before it."""
    test = _on_time(clues)
    for proposal in chain(late_excerpt(clues, test), requests_before_fault(clues, test), early_excerpt(clues, test)):
        if (yield proposal):
            return


def without_long_waits(clues: FailureHints) -> Candidates:
    """Long faults and long calms lose their middle."""
    return with_short_waits(clues, _on_time(clues))


def fewer_scenes(clues: FailureHints) -> Candidates:
    """Faults are left out together with their time and its requests. The last scene shows the failure, and stays."""
    test = _on_time(clues)
    scenes, began = scenes_of(clues, test)[:-1], clues.run.record.started_at
    shown = {scene for scene in scenes if any(scene[0] <= each.invoked - began < scene[1] for each in clues.evidence)}
    chances = _chances({scene: 1 for scene in scenes if scene not in shown})
    yield from fewer_by_chance(chances, lambda left: without(clues, test, chances.keys() - left))


def plain_faults(clues: FailureHints) -> Candidates:
    """Faults begin and end at the times at which they did. Then none waits for another, and each can be left out."""
    if (plain := with_plain_faults(clues, clues.run.test)) != clues.run.test:
        yield plain


def each_plain_fault(clues: FailureHints) -> Candidates:
    """The same for one fault after the other."""
    test = clues.run.test
    for place, plain in enumerate(with_plain_faults(clues, test).schedule if len(test.schedule) <= LITTLE else ()):
        proposal = replace(test, schedule=(*test.schedule[:place], plain, *test.schedule[place + 1 :]))
        if proposal != test and (yield proposal):
            test = proposal


def last_fault_by_site(clues: FailureHints) -> Candidates:
    """The earlier aimed faults go, and the last one comes when a server first reaches its site, whenever that is."""
    test = clues.run.test
    for fault in test.schedule:
        if fault.unit in clues.aimed[-1:] and isinstance(fault.at, Trigger) and fault.at.type:
            by_site = replace(fault, at=replace(fault.at, after=0, n=1))
            moves = tuple(each for each in test.schedule if each.unit not in clues.aimed)
            for schedule in dict.fromkeys(((by_site,), (*moves, by_site))):
                if schedule == test.schedule or (yield replace(test, schedule=whole(schedule))):
                    return


def faults_near_failure(clues: FailureHints) -> Candidates:
    """Only the aimed faults at the failure's place stay, or else the faults that were active while it came about."""
    test = clues.run.test
    for units in (clues.aimed[-1:], clues.aimed[-2:], _active(clues)):
        schedule = _with_forerunners(test, units)
        if 0 < len(schedule) <= MOST * len(test.schedule) and (yield replace(test, schedule=schedule)):
            return


def requests_near_evidence(clues: FailureHints) -> Candidates:
    """The requests of the evidence stay. More and more of the others join them, until the test fails."""
    if len(clues.run.test.requests) <= LITTLE:
        return
    for proposal in _with_suspects(clues):
        if (yield proposal):
            return


def with_time_to_settle(clues: FailureHints) -> Candidates:
    """Wait one timeout between the last fault and the rest of the counterexample.

    Then it no longer matters how long an election takes, or whether the fault has blocked a client.
    """
    test = _on_time(clues)
    last_fault = max((start for start, _ in _spans(clues, by_chance=False) if start < clues.end), default=clues.end)
    following = (each for each in clues.evidence if 0 < each.invoked - last_fault < test.timeout)
    first = min((_requested_at(clues, each) for each in following), default=test.time)
    if first < test.time:
        yield with_pause(test, first, test.timeout)


def with_slack(clues: FailureHints) -> Candidates:
    """Separate operations of the counterexample that follow each other closely.

    A read that starts just as a write completes is stale only until the write gets slightly slower. Then they overlap.
    """
    test = original = _on_time(clues)
    latest_first = sorted(clues.evidence, key=lambda each: each.invoked, reverse=True)
    for later, earlier in pairwise(latest_first):
        requested = _requested_at(clues, later)
        if earlier.completed is not None and requested < original.time:
            slack = min(LEAD, SLACK * (earlier.completed - earlier.invoked))
            if 0 <= later.invoked - earlier.completed < slack // 2:
                test = with_pause(test, requested, slack)
    if test != original:
        yield test


def rerolled_cores(clues: FailureHints) -> Iterator[Test]:
    """Tests with little more than the most suspect requests, each with different timing.

    Each message takes the next random delay of its link, so even an unrelated request can decide a race, and removing
    requests one by one keeps losing the failure. Small tests are cheap, so many timings can be tried instead. Padding
    with a few random requests shifts only the delays. Another seed also changes the leader and the draws of each fault.
    """
    test, random = _on_time(clues), stream(clues.run.test.seed, "shrinking", "padding")
    most = int(MOST * len(test.requests))
    evidence, *groups = islice(suspects(clues), GUESSES)
    if drawing := _drawing_with_evidence(clues):
        groups.insert(0, drawing)
    cores = [core for core in accumulate((evidence, *groups), or_) if 0 < len(core) <= most]
    for seed, core in enumerate(islice(cycle(cores), REROLLS)):
        in_flight = (_with_requests_in_flight(clues, test, cores[0], random) for _ in range(NEARBY))
        yield from (each for each in in_flight if len(each.requests) <= most)
        others = [place for place in range(len(test.requests)) if place not in core]
        for size in (random.randint(1, PADDING), len(others) // 4):
            padding = random.sample(others, min(size, most - len(core)))
            yield _with_only(clues, test, core.union(padding))
        yield replace(_with_only(clues, test, core), seed=seed)


def cores_with_specific_messages(clues: FailureHints) -> Iterator[Test]:
    """Tests with only the most suspect requests, in which random message faults hit the same messages as in the run."""
    test, operations = _on_time(clues), operations_of_requests(clues.run, clues.run.test)
    evidence, keys = next(suspects(clues)), {each.key for each in clues.evidence}
    concurrent = {
        place
        for place, each in operations.items()
        if each.key in keys and each.invoked <= clues.end and (each.completed or clues.end) >= clues.begin
    }
    for core in (evidence, evidence | concurrent):
        if 0 < len(core) < len(test.requests):
            kept = [each for place, each in operations.items() if place in core]
            yield from with_specific_messages(clues, _with_only(clues, test, core), kept)


def cores_with_one_message_class(clues: FailureHints) -> Iterator[Test]:
    """Tests with only the most suspect requests, in which random message faults concentrate on one class."""
    for core in islice(_with_suspects(clues), 1):
        yield from with_one_message_class(clues, core)


def racing_core(clues: FailureHints) -> Iterator[Test]:
    """A test with only the counterexample's requests, if some overlap. Message delays may decide their race."""
    in_order = sorted(clues.evidence, key=lambda each: each.invoked)
    if all(earlier.precedes(later) for earlier, later in pairwise(in_order)):
        return
    with_same_faults = islice(_with_suspects(clues), 1)
    yield from islice(chain(cores_with_specific_messages(clues), with_same_faults), 1)


def fewer_requests_of_check(clues: FailureHints) -> Candidates:
    """The requests of an application go before its faults, because they take their own faults with them."""
    if clues.kind == "check":
        yield from fewer_requests(clues)


def fewer_requests(clues: FailureHints) -> Candidates:
    """Requests are left out, the least suspect ones first. Others may show the failure in place of its evidence."""
    test, (evidence, *groups) = _on_time(clues), suspects(clues)
    others = (place for place in range(len(test.requests)) if place not in evidence)
    chances = _chances({place: 2 ** sum(place in group for group in groups) for place in others})
    chances |= dict.fromkeys(sorted(evidence), LIKELY)
    yield from fewer_by_chance(chances, lambda left: _with_only(clues, test, left) if left else None)


def fewer_requests_until_stuck(clues: FailureHints) -> Candidates:
    """Like `fewer_requests`, but gives up on a large test instead of trying its requests one by one."""
    proposals, misses = fewer_requests(clues), 0
    with suppress(StopIteration):
        proposal = next(proposals)
        while misses < PATIENCE or len(proposal.requests) <= LITTLE:
            fails = yield proposal
            misses = 0 if fails else misses + 1
            proposal = proposals.send(fails)


def fewer_faults(clues: FailureHints) -> Candidates:
    """Faults are left out, first those without an effect."""
    test, effective = clues.run.test, {each.unit for each in clues.run.record.effects if each.count}
    chances = _chances({each.unit: 10 if each.unit in effective else 1 for each in test.schedule})

    def with_only(units: set[int]) -> Test:
        return replace(test, schedule=whole(tuple(each for each in test.schedule if each.unit in units)))

    yield from fewer_by_chance(chances, with_only)


def without_each_fault(clues: FailureHints) -> Candidates:
    """One fault is left out, with those that follow it."""
    test = clues.run.test
    for gone in reversed(test.schedule):
        proposal = replace(test, schedule=whole(tuple(each for each in test.schedule if each.unit != gone.unit)))
        if gone in test.schedule and (yield proposal):
            test = proposal


def easier_to_read(clues: FailureHints) -> Candidates:
    """There are fewer clients and smaller numbers. Both changes seldom matter, so they share a trial."""
    test = clues.run.test
    fewer = next(clients_of_same_servers(clues), test)
    for proposal in (*simpler_values(fewer), fewer, *simpler_values(test)):
        if proposal != test and (yield proposal):
            return


def clients_of_same_servers(clues: FailureHints) -> Candidates:
    """There are as few clients as possible, while each keeps its server. Clients get the servers in turn."""
    test, servers = clues.run.test, clues.run.test.servers
    numbers: dict[int, int] = {}
    for thread in sorted({each.thread or 0 for each in test.requests}):
        free = range(thread % servers, thread + 1, servers)
        numbers[thread] = next(number for number in free if number not in numbers.values())
    requests = tuple(changed(each, thread=numbers[each.thread or 0]) for each in test.requests)
    proposal = replace(test, requests=requests, clients=max(numbers.values()) + 1)
    if proposal.clients < test.clients:
        yield proposal


def _with_suspects(clues: FailureHints) -> Iterator[Test]:
    test, kept = _on_time(clues), set[int]()
    for places in suspects(clues):
        kept |= places
        if 0 < len(kept) <= MOST * len(test.requests):
            yield _with_only(clues, test, kept)


def _with_requests_in_flight(clues: FailureHints, test: Test, core: set[int], random: Random) -> Test:
    """The `core` requests, and for each fault one more that is sent a random moment before the fault starts.

    A fault may have to fall between a message and its acknowledgment. That moment moves with every removed request.
    """
    durations = [(each.completed or 0) - each.invoked for each in clues.run.history.operations if each.outcome == "ok"]
    longest_lead = IN_FLIGHT * median_low(durations or [0])
    timed = sorted((each.at, place) for place, each in enumerate(test.requests) if each.at is not None)
    requests, kept = list(test.requests), set(core)
    for started, _ in _spans(clues, by_chance=False):
        start = started - clues.run.record.started_at
        if earlier := [place for at, place in timed if at < start < test.time and place not in kept]:
            place = random.choice(earlier[-NEARBY:])
            requests[place] = changed(requests[place], at=max(0, start - random.randint(0, longest_lead)))
            kept.add(place)
    return _with_only(clues, replace(test, requests=tuple(requests)), kept)


def _drawing_with_evidence(clues: FailureHints) -> set[int]:
    """The requests that use up a fault's random draws, and so decide which messages of the counterexample it hits."""
    windows = [
        (start, each.invoked)
        for start, stop in _spans(clues, by_chance=True)
        for each in clues.evidence
        if start <= each.invoked <= stop
    ]
    operations = operations_of_requests(clues.run, clues.run.test)
    return {place for place, each in operations.items() if any(start <= each.invoked < end for start, end in windows)}


def _spans(clues: FailureHints, *, by_chance: bool) -> list[tuple[int, int]]:
    """The starts and ends of the faults that hit a random share of the messages, or else of all other faults."""
    partial = {each.unit for each in clues.run.test.schedule if 0 < each.rate < 1}
    return [span for unit, span in clues.spans.items() if (unit in partial) == by_chance]


def _active(clues: FailureHints) -> list[int]:
    """The faults that were active while the failure came about. One that has waited in vain for a request was not."""
    idle = {each.unit for each in clues.run.record.effects if each.family in REQUESTS and not each.count}
    active = (unit for unit, (start, stop) in clues.spans.items() if start <= clues.end and stop >= clues.begin)
    return [unit for unit in active if unit not in idle]


def _with_forerunners(test: Test, units: Collection[int]) -> tuple[Fault, ...]:
    """These faults, those that they refer to, and those after the heal."""
    schedule = tuple(each for each in test.schedule if each.unit in units or each.after_heal)
    missing = {unit for each in schedule for unit in each.refers_to} - {*units}
    return _with_forerunners(test, {*units, *missing}) if missing else whole(schedule)


def _chances(weights: Mapping[T, int]) -> dict[T, float]:
    total = sum(weights.values())
    return {item: min(0.5, NEEDED * weight / total) for item, weight in weights.items()}


def _on_time(clues: FailureHints) -> Test:
    """The test with each request at the time at which it was made.

    A request waits while its client is busy. Without the requests before it, it would come too early.
    """
    requests = list(clues.run.test.requests)
    for place, operation in operations_of_requests(clues.run, clues.run.test).items():
        made = _requested_at(clues, operation)
        if requests[place].at is not None and made < clues.run.test.time:
            requests[place] = changed(requests[place], at=made)
    return replace(clues.run.test, requests=tuple(requests))


def _requested_at(clues: FailureHints, operation: Operation) -> int:
    """The time of the test at which the operation was requested."""
    return clues.run.timing.requested.get(operation.index, operation.invoked) - clues.run.record.started_at


def _with_only(clues: FailureHints, test: Test, places: set[int]) -> Test:
    """The test with these requests. A fault that has caught another goes too, or it would hit one of these."""
    operations = operations_of_requests(clues.run, clues.run.test) if clues.caught else {}

    def hit_another(time: int) -> bool:
        open_then = {place for place, each in operations.items() if each.invoked <= time <= (each.completed or time)}
        return bool(open_then) and open_then.isdisjoint(places)

    gone = {unit for unit, time in clues.caught.items() if hit_another(time)}
    schedule = whole(tuple(each for each in test.schedule if each.unit not in gone))
    return replace(test, requests=tuple(test.requests[place] for place in sorted(places)), schedule=schedule)
