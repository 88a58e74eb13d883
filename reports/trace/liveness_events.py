"""Selects the trace events that help to explain a liveness failure.

For example, a leader accepts a write and resends it forever to a follower that ignores it. The selected events are the
write, its delivery, one of the resent messages, and the last state change of both servers.

The *stall* is the time from the stuck operation's invocation to the failure. It consists mostly of retries, so only one
event per *behavior* is kept: its kind, its message type or timer name, and the lines that it executed.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from ..events.row_context import RowContext
from ..events.schema import ESSENTIAL, IMPORTANT, RELEVANT, Event
from ..events.state import field_changes
from .index import Index, has_content

MAX_PER_RULE: Final = 4
MIN_REPETITIONS: Final = 3  # From this count on, an event or a change is considered recurring.
MAX_HOPS: Final = 4  # How many causal links to follow from the stuck request.


class Choice(NamedTuple):
    """Events to mark as key events. The ranks, best first, are ESSENTIAL, IMPORTANT and RELEVANT."""

    events: Sequence[Event]
    rank: int
    reason: str


def repetition_key(event: Event) -> Hashable:
    """Return a key that is equal for events on the same link, with the same message type and executed lines."""
    return event.sender, event.node, _behavior(event)


def stall_events(index: Index, start: Event, failure: Event) -> Iterator[Choice]:
    """Yield the key events of a stall. `start` is the invocation of the stuck operation, if there is one."""
    stall = [event for event in index.trace.events if start.id <= event.id < failure.id] + [failure]
    requests: list[Event] = []
    responses: list[Event] = []
    if start.kind == "invoke" and start.operation is not None:
        yield Choice([start], ESSENTIAL, "first operation that was not served")
        requests = [event for event in index.requests(start.operation) if event.id <= failure.id]
        at_client = [event for event in index.during(start.operation) if event.id <= failure.id]
        responses = list(filter(has_content, at_client))
        timers = [event for event in at_client if event.kind == "timer" and event.code]
        yield Choice(timers[-1:], RELEVANT, "last timer of the waiting client")
    if not any(request.kind == "deliver" for request in requests):  # Its retries may be outside the recorded windows.
        at_servers = (event for event in stall if event.node in index.servers and has_content(event))
        requests += (event for event in at_servers if event.sender not in index.servers)
    requests.sort(key=lambda event: event.id)
    last_requests = _last_of_each_type(requests)
    yield Choice(last_requests, ESSENTIAL, "last request of a waiting client")
    yield Choice(_last_of_each_type(responses), ESSENTIAL, "last response to the waiting client")
    other_requests = _distinct(requests)[-MAX_PER_RULE:]
    yield Choice(other_requests, IMPORTANT, "request of a waiting client")

    # How far the operation got: the first request that changed a server's state, and its consequences.
    accepted = [request for request in requests if request.changes][:1]
    # Reversed, so that `_distinct` keeps the first event with each behavior.
    progress = _distinct(reversed(list(_consequences(index, accepted, failure))))[:MAX_PER_RULE]
    yield Choice([*accepted, *progress], IMPORTANT, "progress of the stuck request")

    deliveries = [event for event in (*last_requests, *other_requests, *progress) if event.kind == "deliver"]
    contacted = {event.node for event in deliveries}.intersection(index.servers) or set(index.servers)
    yield from _server_events(index, start, stall, contacted)


def _server_events(index: Index, start: Event, stall: Sequence[Event], contacted: set[str]) -> Iterator[Choice]:
    """Select what the contacted servers and their peers did. The last event of `stall` is the failure."""
    failure = stall[-1]
    repeated = _repeated(stall, contacted, index.servers)
    messages = [event for event in repeated if event.kind != "timer"][:MAX_PER_RULE]
    timers = [event for event in repeated if event.kind == "timer"]
    yield Choice([*messages, *timers[:2]], IMPORTANT, "repeats during the stall")
    yield Choice(repeated[: 2 * MAX_PER_RULE], RELEVANT, "repeats during the stall")

    for drop in _unrepaired_drops(index, contacted, failure):
        yield Choice(
            [drop, *islice(index.causes(drop), 1)], IMPORTANT, "last dropped message of its type, or its cause"
        )

    # The last state changes of the contacted servers, and of the peers in those repeating messages.
    peers = {node for event in messages for node in (event.sender, event.node)}
    context = RowContext.of(index.trace)
    involved = [*sorted(contacted), *sorted(peers - contacted)]
    for position, server in enumerate(involved):
        changes = _state_changes(index.at(server, 0, failure.id), start, context)
        rank = ESSENTIAL if position <= MAX_PER_RULE else IMPORTANT
        yield Choice(_last_change(changes), rank, "last state change of an involved server")
        yield Choice(_distinct(changes)[-2:], RELEVANT, "state change of an involved server")


def _unrepaired_drops(index: Index, contacted: set[str], failure: Event) -> list[Event]:
    """Return the last dropped messages between servers, unless a later one of their type had an effect on that link."""
    drops: dict[Hashable, Event] = {}
    for event in index.trace.events:
        endpoints = {event.sender, event.node}
        if event.id < failure.id and event.message and endpoints & contacted and endpoints.issubset(index.servers):
            channel = event.sender, event.node, event.message.type
            if event.kind == "drop":
                drops[channel] = event
            elif event.changes or event.sends or not event.code:  # Without recorded code, assume an effect.
                drops.pop(channel, None)
    return sorted(drops.values(), key=lambda event: event.id)[-2:]


def _last_change(changes: Sequence[Event]) -> Sequence[Event]:
    """Return the last event, if any, that is not a subnode's cleanup. A replicated log cleans up after each command."""

    def is_cleanup(event: Event) -> bool:
        is_in_subnode = all(change.is_in_subnode for change in event.changes)
        return (
            is_in_subnode and event.previous_role is None and any(change.action == "delete" for change in event.changes)
        )

    return [event for event in changes if not is_cleanup(event)][-1:]


def _consequences(index: Index, events: Sequence[Event], failure: Event) -> Iterator[Event]:
    """Yield the messages and timers that follow from the events, breadth first."""
    causes = {event.id for event in events}
    for _ in range(MAX_HOPS):
        effects = [event for event in index.trace.events if event.cause in causes and event.id < failure.id]
        at_servers = [event for event in effects if event.node in index.servers]
        yield from (event for event in at_servers if has_content(event) or event.changes)
        causes = {event.id for event in at_servers}


def _repeated(stall: Sequence[Event], contacted: set[str], servers: Sequence[str]) -> list[Event]:
    """Return the last of each recurring message or timer at the contacted servers.

    Messages that have no effect come first, because heartbeats usually get a response or update a timestamp.
    """
    events = []
    for event in stall:
        is_peer_message = event.sender in servers and event.node in servers and has_content(event)
        is_timer = event.kind == "timer" and bool(event.code)
        if (is_peer_message or is_timer) and not contacted.isdisjoint((event.sender, event.node)):
            events.append(event)
    counts = Counter(map(repetition_key, events))
    halfway = (stall[0].time + stall[-1].time) // 2  # Skip repetitions that died out in the first half.
    late = (event for event in events if event.time >= halfway)
    repeated = _distinct(event for event in late if counts[repetition_key(event)] >= MIN_REPETITIONS)

    def order(event: Event) -> tuple[int, ...]:
        return event.kind == "drop", bool(event.changes or event.sends), -counts[repetition_key(event)]

    return sorted(repeated, key=order)


def _state_changes(events: Sequence[Event], start: Event, context: RowContext) -> list[Event]:
    """Return a server's events that changed more than timestamps and fields that keep changing during the stall."""
    counts = Counter(change.path for event in events if event.id > start.id for change in event.changes)

    def is_progress(event: Event) -> bool:
        lasting = [change for change in event.changes if counts[change.path] < MIN_REPETITIONS]
        return any(
            not context.is_timestamp(field.after, event) for change in lasting for field in field_changes(change)
        )

    return [
        event
        for event in events
        if not event.is_first_start and (event.previous_role is not None or is_progress(event))
    ]


def _last_of_each_type(events: Sequence[Event]) -> list[Event]:
    last = {(event.kind, event.message.type): event for event in events if event.message}
    return sorted(last.values(), key=lambda event: event.id)[-MAX_PER_RULE:]


def _distinct(events: Iterable[Event]) -> list[Event]:
    """Return the last event with each behavior, in order."""
    return sorted({_behavior(event): event for event in events}.values(), key=lambda event: event.id)


def _behavior(event: Event) -> Hashable:
    return event.kind, event.message.type if event.message else event.text, event.code
