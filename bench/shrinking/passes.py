"""Reductions that simplify a test, for example by removing faults.

A reduction is a generator that yields candidates simpler than the last failing test, the largest change first. The
caller sends back whether each candidate still fails:

    candidates = fewer_faults(test)
    candidate = next(candidates)
    candidate = candidates.send(fails(candidate))  # and so on, until StopIteration

The test lists its faults (`schedule`) and requests explicitly. A request without a time (`at`) is sent after the
faults.
"""

import re
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from dataclasses import replace as changed
from functools import partial
from itertools import accumulate, count, islice, pairwise, permutations
from operator import mul
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import SplitbrainError
from splitbrain.histories.formats.vocabulary import WRITE_OPS
from splitbrain.histories.operation import Value
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.support.units import MILLISECOND

from ..definition.catalogue import TESTS
from ..definition.generators import Request
from ..definition.test import Test
from ..runtimes.nodes.host import messages_of
from ..setup.setup import Setup

type Candidates = Generator[Test, bool]
type Reduction = Callable[[Test], Candidates]

FIRST_SEARCHED_VALUE: Final = 101
"""The smallest value to write to an external program. Its report searches messages and files for the value's bytes,
and a smaller number would be mistaken for a term, an index or a length."""
MIN_GAP_NS: Final = 50 * MILLISECOND
"""Gaps up to this length are not worth shortening."""
MAX_RENAMINGS: Final = 4
"""How many choices of other servers are tried for the requests that name removed ones."""


def removals(setup: Setup) -> Sequence[Reduction]:
    return partial(fewer_servers, setup), fewer_faults, fewer_requests, fewer_clients


def size_reductions(setup: Setup) -> Sequence[Reduction]:
    """The reductions that make a test smaller."""
    return earlier_end, *removals(setup), shorter_waits


def readability_reductions(setup: Setup) -> Sequence[Reduction]:
    """The reductions that make a test easier to read."""
    return (
        *(fewer_keys, fewer_pauses, shorter_faults, partial(fewer_old_messages, setup), simpler_faults),
        *(partial(simpler_values, setup), shorter_texts, rounder_times),
    )


def earlier_end(test: Test, precision: int = MILLISECOND) -> Candidates:
    """Bisect for the earliest end at which the test still fails. Final requests are kept."""
    early, late = 0, test.time
    while late - early > max(precision, late // 8):
        time = (early + late) // 2
        shorter = _until(time, test)
        if shorter.requests and (yield shorter):
            late = time
        else:
            early = time


def shorter_waits(test: Test) -> Candidates:
    """Shorten one gap between scheduled events, trying the longest first."""
    begins = (fault.begins for fault in test.schedule)
    planned = {0, *begins, *(request.at for request in test.requests if request.at is not None)}
    times = sorted(time for time in planned if time < test.time)
    waits = sorted(((after - before, after) for before, after in pairwise(times)), reverse=True)
    for length, end in waits:
        for eighths in (8, 6, 4):  # Remove all of the gap, three quarters, or half.
            if length > MIN_GAP_NS and (yield _shifted_earlier(test, end, length * eighths // 8)):
                return


def fewer_requests(test: Test) -> Candidates:
    yield from remove_chunks(test.requests, partial(_with_requests, test))


def fewer_faults(test: Test) -> Candidates:
    """Remove faults, together with the faults that depend on them."""
    yield from remove_chunks(test.schedule, partial(_with_schedule, test))


def fewer_clients(test: Test) -> Candidates:
    """Merge clients by reassigning one client's requests to another."""
    test = _with_threads(test, {})  # First drop the clients that have no requests.
    yield test
    for removed in range(test.clients - 1, 0, -1):
        for other in range(removed):
            proposal = _with_threads(test, {removed: other})
            if (yield proposal):
                test = proposal
                break


def fewer_servers(setup: Setup, test: Test) -> Candidates:
    """Find the fewest servers that fail. Redirect requests that name a removed server, such as final reads."""
    setup = setup.with_test(test)
    named = [name for name in setup.deployment.servers if any(request.input == name for request in test.requests)]
    for servers in range(1, test.servers):
        smaller = replace(test, servers=servers)
        try:
            remaining = list(setup.with_test(smaller).deployment.servers) if named else []
        except SplitbrainError:
            continue  # The system cannot have this number of servers.
        removed = [name for name in named if name not in remaining]
        free = [name for name in remaining if name not in named]
        for chosen in islice(permutations(free, len(removed)), MAX_RENAMINGS):
            names: dict[Value, Value] = dict(zip(removed, chosen, strict=True))
            requests = tuple(
                changed(request, input=names.get(request.input, request.input)) for request in test.requests
            )
            if (yield replace(smaller, requests=requests)):
                return


def fewer_keys(test: Test) -> Candidates:
    """Merge keys into the first key, one at a time."""
    keys = list(dict.fromkeys(request.key for request in test.requests))
    for removed in reversed(keys[1:]):
        requests = tuple(
            changed(request, key=keys[0]) if request.key == removed else request for request in test.requests
        )
        if (yield replace(test, requests=requests)):
            test = replace(test, requests=requests)
    yield replace(test, keys=max(1, len({request.key for request in test.requests})))


def fewer_pauses(test: Test) -> Candidates:
    """Remove the pauses of slow transactions."""

    def with_pauses(indices: tuple[int, ...]) -> Test:
        requests = (
            request if index in indices else changed(request, pause=0) for index, request in enumerate(test.requests)
        )
        return replace(test, requests=tuple(requests))

    slow = tuple(index for index, request in enumerate(test.requests) if request.pause)
    yield from remove_chunks(slow, with_pauses)


def simpler_values(setup: Setup, test: Test) -> Candidates:
    """Replace positive integers with consecutive ones, preserving equality and order. An `$ID` stays large."""
    # Its inputs are the `$ID`s of test programs, which must not look like a count, port or status.
    if test.workload == TESTS:
        return
    numbers = sorted({number for request in test.requests for number in _numbers(request.input) if number > 0})
    writes_values = any(request.f in WRITE_OPS for request in test.requests)
    is_searched = writes_values and setup.kind.uses_tracer
    small = dict(zip(numbers, count(FIRST_SEARCHED_VALUE if is_searched else 1), strict=False))
    yield replace(
        test, requests=tuple(changed(request, input=_with_numbers(request.input, small)) for request in test.requests)
    )


def shorter_texts(test: Test) -> Candidates:
    """Shorten strings to their first word, or else to half their words."""
    for part in (0, 2):
        requests = tuple(changed(request, input=_shortened(request.input, part)) for request in test.requests)
        if requests != test.requests and (yield replace(test, requests=requests)):
            return


def shorter_faults(test: Test) -> Candidates:
    """Shorten each fault to 1/8, 1/2 or 3/4 of its duration."""
    for index in range(len(test.schedule)):
        for eighths in (1, 4, 6):
            fault = test.schedule[index]
            shorter = _with_fault(test, index, replace(fault, lasts=max(MILLISECOND, fault.lasts * eighths // 8)))
            if (yield shorter):
                test = shorter
                break


def simpler_faults(test: Test) -> Candidates:
    """Make each probabilistic fault hit all messages."""
    for index, fault in enumerate(test.schedule):
        if 0 < fault.rate < 1:
            proposal = _with_fault(test, index, replace(fault, rate=1.0))
            if (yield proposal):
                test = proposal


def fewer_old_messages(setup: Setup, test: Test) -> Candidates:
    """Limit the redelivery of old messages to one message class, and to one server's links."""
    for index, fault in enumerate(test.schedule):
        if fault.family != "old-messages":
            continue
        servers = setup.with_test(test).deployment.servers
        for field, choices in (("type", messages_of(servers)), ("on", tuple(servers))):
            if getattr(test.schedule[index], field) not in ("", "all"):
                continue
            for choice in choices:
                proposal = _with_fault(test, index, replace(test.schedule[index], **{field: choice}))
                if (yield proposal):
                    test = proposal
                    break


def rounder_times(test: Test) -> Candidates:
    """Round all times at once, or else the times of one fault or request at a time."""
    rounded = tuple(
        request if request.at is None else changed(request, at=_round(request.at)) for request in test.requests
    )
    schedule = tuple(map(_rounded, test.schedule))
    proposal = _with_fitting_time(replace(test, schedule=schedule), rounded)
    if (yield proposal):
        return
    for index, fault in enumerate(test.schedule):
        proposal = _with_fault(test, index, _rounded(fault))
        if (yield proposal):
            test = proposal
    for index, request in enumerate(rounded):
        proposal = _with_fitting_time(test, (*test.requests[:index], request, *test.requests[index + 1 :]))
        if (yield proposal):
            test = proposal


def default_knobs(setup: Setup, test: Test) -> Candidates:
    """Reset knobs to their defaults, so that only the values that the failure needs remain."""
    knobs = setup.system.knobs

    def with_only(kept: tuple[str, ...]) -> Test:
        return replace(test, options=tuple(pair for pair in test.options if pair[0] in kept or pair[0] not in knobs))

    yield from remove_chunks(tuple(name for name, _ in test.options if name in knobs), with_only)


def numbered_faults(test: Test) -> Candidates:
    """Renumber faults by position, so that a regression test can omit their ids."""
    numbers = {fault.unit: index for index, fault in enumerate(test.schedule)}

    def selector(text: str) -> str:
        """Renumber a reference such as `unit:3`, which selects the servers that fault 3 hit."""
        return re.sub(r"\b(unit|others|rest):(\d+)", lambda match: f"{match[1]}:{numbers[int(match[2])]}", text)

    def trigger[T](when: T) -> T:
        if not isinstance(when, Trigger):
            return when
        follows = None if when.follows is None else numbers[when.follows]
        return replace(when, node=selector(when.node), follows=follows)

    schedule = tuple(
        replace(
            fault, unit=numbers[fault.unit], on=selector(fault.on), at=trigger(fault.at), until=trigger(fault.until)
        )
        for fault in test.schedule
    )
    if schedule != test.schedule:
        yield replace(test, schedule=schedule)


def remove_chunks[T](items: tuple[T, ...], make: Callable[[tuple[T, ...]], Test | None]) -> Candidates:
    """Try removing all items, then halves, quarters and so on down to single items, working from the end."""
    size = len(items)
    while size:
        end = len(items)
        while end > 0:
            remaining = (*items[: max(0, end - size)], *items[end:])
            proposal = make(remaining)
            if proposal is not None and (yield proposal):
                items = remaining
            end -= size
        size = min(size, len(items) + 1) // 2


def remove_by_probability[T](probabilities: Mapping[T, float], make: Callable[[set[T]], Test | None]) -> Candidates:
    """Remove items, given the probability that the failure requires each. This is cheaper than `remove_chunks`.

    Each candidate omits the least likely items, as many as maximize the expected gain. If it passes, one of them is
    required, and their probabilities rise by Bayes' rule (Wang et al. 2021, "Probabilistic Delta Debugging").
    """
    probabilities = dict(probabilities)
    while undecided := [item for item in reversed(probabilities) if probabilities[item] < 1]:
        undecided.sort(key=probabilities.__getitem__)
        # `none_needed[i]` is the probability that the first i + 1 items can all go. For 0.1, 0.2 and 0.5, omitting one,
        # two or three items gains 0.9, 2 * 0.72 or 3 * 0.36 items on average, so two are omitted.
        none_needed = list(accumulate((1 - probabilities[item] for item in undecided), mul))
        count = max(range(len(undecided), 0, -1), key=lambda count: count * none_needed[count - 1])
        omitted = undecided[:count]
        proposal = make(probabilities.keys() - omitted)
        fails = proposal is not None and (yield proposal)
        for item in omitted:
            if fails:
                del probabilities[item]
            else:
                probabilities[item] = 1 if count == 1 else probabilities[item] / (1 - none_needed[count - 1])


def without_orphans(schedule: tuple[Fault, ...]) -> tuple[Fault, ...]:
    """Remove the faults that depend, directly or indirectly, on a fault that is not in the schedule."""
    units = {fault.unit for fault in schedule}
    remaining = tuple(fault for fault in schedule if units.issuperset(fault.refers_to))
    return schedule if len(remaining) == len(schedule) else without_orphans(remaining)


def _until(time: int, test: Test) -> Test:
    """The test without the faults and requests that are planned for that time or later."""
    requests = tuple(request for request in test.requests if request.at is None or request.at < time)
    schedule = tuple(fault for fault in test.schedule if fault.begins < time)
    return replace(test, time=min(time, test.time), requests=requests, schedule=without_orphans(schedule))


def _with_requests(test: Test, requests: tuple[Request, ...]) -> Test | None:
    return replace(test, requests=requests) if requests else None


def _with_schedule(test: Test, schedule: tuple[Fault, ...]) -> Test:
    return replace(test, schedule=without_orphans(schedule))


def _shifted_earlier(test: Test, since: int, by: int) -> Test:
    """Move everything scheduled at or after `since` earlier by `by` nanoseconds."""

    def moved(fault: Fault) -> Fault:
        if fault.begins < since:
            return fault
        if isinstance(fault.at, int):
            return replace(fault, at=fault.at - by)
        return replace(fault, at=replace(fault.at, after=fault.at.after - by))

    requests = (
        request if request.at is None or request.at < since else changed(request, at=request.at - by)
        for request in test.requests
    )
    return replace(test, time=test.time - by, requests=tuple(requests), schedule=tuple(map(moved, test.schedule)))


def _with_fault(test: Test, index: int, fault: Fault) -> Test:
    return replace(test, schedule=(*test.schedule[:index], fault, *test.schedule[index + 1 :]))


def _with_threads(test: Test, others: Mapping[int, int]) -> Test:
    """Reassign requests as `others` maps their threads, and renumber the threads that still have requests."""
    threads = [others.get(request.thread or 0, request.thread or 0) for request in test.requests]
    numbers = {thread: number for number, thread in enumerate(sorted(set(threads)))}
    requests = (
        changed(request, thread=numbers[thread]) for request, thread in zip(test.requests, threads, strict=True)
    )
    names = {
        f"c{request.thread or 0}": f"c{numbers[thread]}" for request, thread in zip(test.requests, threads, strict=True)
    }
    schedule = tuple(_with_renamed_targets(fault, names) for fault in test.schedule)
    return replace(test, requests=tuple(requests), schedule=schedule, clients=len(numbers))


def _with_renamed_targets(fault: Fault, names: Mapping[str, str]) -> Fault:
    return replace(fault, on=re.sub(r"[^\s,>]+", lambda match: names.get(match[0], match[0]), fault.on))


def _with_fitting_time(test: Test, requests: Sequence[Request]) -> Test:
    """Set the test's requests, and round its duration, extending it if the last request needs that."""
    last = max((request.at for request in requests if request.at is not None), default=0)
    time = _round(test.time)
    return replace(test, requests=tuple(requests), time=time if time > last else last + MILLISECOND)


def _numbers(value: Value) -> Iterator[int]:
    if isinstance(value, tuple):
        for element in value:
            yield from _numbers(element)
    elif isinstance(value, int) and not isinstance(value, bool):
        yield value


def _with_numbers(value: Value, numbers: Mapping[int, int]) -> Value:
    if isinstance(value, tuple):
        return tuple(_with_numbers(element, numbers) for element in value)
    return numbers.get(value, value) if isinstance(value, int) and not isinstance(value, bool) else value


def _shortened(value: Value, part: int) -> Value:
    """Keep the first 1/`part` of the words of each string in the value. If `part` is 0, keep only the first word."""
    if isinstance(value, tuple):
        return tuple(_shortened(element, part) for element in value)
    words = value.split() if isinstance(value, str) else []
    if len(words) <= 1:
        return value
    length = len(words) // part if part else 1
    return " ".join(words[:length])


def _rounded(fault: Fault) -> Fault:
    at = fault.at
    at = _round(at) if isinstance(at, int) else replace(at, after=_round(at.after), wait=_round(at.wait))
    return replace(fault, at=at, lasts=max(MILLISECOND, _round(fault.lasts)))


def _round(time: int) -> int:
    """Round nanoseconds to whole milliseconds with at most two significant digits."""
    step: int = MILLISECOND * 10 ** max(0, len(str(time // MILLISECOND)) - 2)
    return (time + step // 2) // step * step
