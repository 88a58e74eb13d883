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

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES

from ..events.applied_commands import applying_line
from ..events.row_context import RowContext
from ..events.schema import ESSENTIAL, IMPORTANT, PENDING_TIMERS, RELEVANT, Event
from ..events.state import field_changes
from ..events.values import has_key
from .index import Index, has_content
from .selection import behavior_of, last_of_each
from .stalled_nodes import STOPPED, status_after

MAX_PER_RULE: Final = 4
MIN_REPETITIONS: Final = 3  # From this count on, an event or a change is considered recurring.
MAX_HOPS: Final = 4  # How many causal links to follow from the stuck request.


class Choice(NamedTuple):
    """Events to mark as key events. The ranks, best first, are ESSENTIAL, IMPORTANT and RELEVANT."""

    events: Sequence[Event]
    rank: int
    reason: str


def repetitions(index: Index, context: RowContext) -> dict[int, str]:
    """Return a count such as `×20` for each recurring event of the stall, by the id of one of its key events.

    A client's messages and timers count per operation, so that three operations do not look like two retries.
    """
    first, last = index.trace.stall_start, index.trace.failure
    if first is None or last is None:
        return {}

    def operation_of(event: Event) -> int | None:
        if event.sender in context.clients and event.cause is not None:  # The operation may end before it arrives.
            return context.open_operations.get((event.cause, event.sender))
        return context.open_operations.get((event.id, event.sender if event.sender in context.clients else event.node))

    repeatable = (event for event in index.trace.events if event.kind in ("deliver", "drop", "timer"))
    keys = {
        event.id: (operation_of(event), _repetition_key(event), frozenset(change.variable for change in event.changes))
        for event in repeatable
        if first <= event.id <= last
    }
    counts = Counter(keys.values())
    suffix = "" if index.is_complete(first, last) else "+"  # With gaps, the counts are lower bounds.
    # A count on two rows would look like twice as many events. The table prefers the best rank, then the latest event.
    ranks = {event.id: event.key.rank for event in index.trace.events if event.key and event.id in keys}
    preferred_last = sorted(ranks, key=lambda id: (-ranks[id], id))
    counted_at = {keys[id]: id for id in preferred_last}
    return {id: f"×{counts[key]}{suffix}" for key, id in counted_at.items() if counts[key] > 1}


def suspected_servers(index: Index, start: Event, failure: Event, keys: Sequence[str]) -> set[str]:
    """Return the servers of the groups that the stuck operation was sent to, and of the groups without a leader.

    The elections and heartbeats inside other groups are background traffic.
    """
    groups = {node.name: node.group for node in index.trace.nodes if node.kind == "server"}
    requests = [] if start.operation is None else index.requests(start.operation)
    with_key = [request for request in requests if has_key(request.message, keys)]
    addressed = {groups.get(request.node) for request in with_key or requests}
    with_leader = {
        groups[server] for server in groups if status_after(index.at(server, 0, failure.id)) in PRIMARY_ROLES
    }
    suspects = {server for server, group in groups.items() if group in addressed or group not in with_leader}
    return suspects or set(groups)


def stall_events(index: Index, start: Event, failure: Event, suspects: set[str]) -> Iterator[Choice]:
    """Yield the key events of a stall. `start` is the invocation of the stuck operation, if there is one."""
    stall = [event for event in index.trace.events if start.id <= event.id < failure.id] + [failure]
    requests: list[Event] = []
    at_client: list[Event] = []
    if start.kind == "invoke" and start.operation is not None:
        yield Choice([start], ESSENTIAL, "first operation that was not served")
        at_client = [event for event in index.during(start.operation) if event.id <= failure.id]
        yield from _client_events(at_client)
        requests = [event for event in index.requests(start.operation) if event.id <= failure.id]
    last_requests = _last_of_each_type(requests)
    if not any(request.kind == "deliver" for request in requests):  # Its retries may be outside the recorded windows.
        at_servers = (event for event in stall if event.node in index.servers and has_content(event))
        from_clients = [event for event in at_servers if event.sender not in index.servers]
        others = [event for event in from_clients if event.kind == "deliver" or not requests]
        last_requests += _last_of_each_type(others)
        requests = sorted([*requests, *others], key=lambda event: event.id)
    yield Choice(last_requests, ESSENTIAL, "last request of a waiting client")
    other_requests = _distinct(requests)[-MAX_PER_RULE:]
    yield Choice(other_requests, IMPORTANT, "request of a waiting client")

    # How far the operation got: the first request that changed a server's state, and its consequences.
    accepted = [request for request in requests if request.changes][:1]
    # Reversed, so that `_distinct` keeps the first event with each behavior.
    progress = _distinct(reversed(list(_consequences(index, accepted, failure))))[:MAX_PER_RULE]
    yield Choice([*accepted, *progress], IMPORTANT, "progress of the stuck request")

    deliveries = [event for event in (*last_requests, *other_requests, *progress) if event.kind == "deliver"]
    contacted = {event.node for event in deliveries}.intersection(index.servers) or set(index.servers)
    demotion = 2 if _has_stopped_retrying(at_client) else 0
    for events, rank, reason in _server_events(index, start, stall, contacted & suspects or suspects, suspects):
        yield Choice(events, rank + demotion, reason)


def _has_stopped_retrying(at_client: Sequence[Event]) -> bool:
    """Return whether the client had a timer, but then waited without one. That stalls even with healthy servers."""
    has_timers = [event.details[PENDING_TIMERS] != "none" for event in at_client if PENDING_TIMERS in event.details]
    return any(has_timers) and not has_timers[-1]


def _client_events(events: Sequence[Event]) -> Iterator[Choice]:
    """Select from the events of the waiting client."""
    timers = {event.text: event for event in events if event.kind == "timer" and event.code}
    yield Choice([*timers.values()][-2:], ESSENTIAL, "last timer of the waiting client")
    responses = list(filter(has_content, events))
    yield Choice(_last_of_each_type(responses), ESSENTIAL, "last response to the waiting client")
    effective = [event for event in responses if event.changes]
    yield Choice(_distinct(effective)[-2:], IMPORTANT, "changed the client's state")


def _server_events(
    index: Index, start: Event, stall: Sequence[Event], contacted: set[str], suspects: set[str]
) -> Iterator[Choice]:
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

    yield Choice(_distinct(_idle_server_events(index, suspects, stall)), IMPORTANT, "last event of an idle server")
    if not any(event.id < start.id for event in index.completions.values()):
        first_events = (event for server in contacted for event in index.at(server, 0, failure.id)[:1])
        starts = [event for event in first_events if event.kind == "start" and event.code]
        starts.sort(key=lambda event: event.id)
        yield Choice(_distinct(starts), IMPORTANT, "startup before the first operation got stuck")

    peers = {node for event in messages for node in (event.sender, event.node)}
    involved = [*sorted(contacted), *sorted((peers - contacted) & suspects)]
    yield from _last_state_changes(index, start, failure, involved)


def _last_state_changes(index: Index, start: Event, failure: Event, involved: Sequence[str]) -> Iterator[Choice]:
    """Select the last changes of the involved servers. Of the others, select only changes outside of nested nodes."""
    context = RowContext.of(index.trace)
    shown: set[Hashable] = set()  # Replicas often make the same change, which needs only one row.
    for server in dict.fromkeys([*involved, *index.servers]):
        changes = _state_changes(index.at(server, 0, failure.id), start, context)
        last = [event for event in changes if not all(change.is_in_subnode for change in event.changes)][-1:]
        rank = IMPORTANT
        if server in involved:
            last += _last_change(changes)
            rank = ESSENTIAL if len(shown) <= MAX_PER_RULE else IMPORTANT
            yield Choice(_distinct(changes)[-2:], RELEVANT, "state change of an involved server")
        for event in last:
            kind = applying_line(event, context.functions, ()) or behavior_of(event)
            yield Choice([event], RELEVANT if kind in shown else rank, "last state change of a server")
            shown.add(kind)


def _idle_server_events(index: Index, servers: set[str], stall: Sequence[Event]) -> Iterator[Event]:
    """Yield the last start and the last timer of each running server that is idle in the second half of the stall."""
    halfway = (stall[0].time + stall[-1].time) // 2
    for server in sorted(servers):
        events = index.at(server, 0, stall[-1].id)
        last = {event.kind: event for event in events}
        is_stopped = status_after(events) in STOPPED.values()
        late = (event for event in events if event.time >= halfway)
        is_active = any(event.kind == "timer" or event.sender in index.servers for event in late)
        if not is_stopped and not is_active:
            yield from (event for event in last.values() if event.kind in ("start", "timer") and event.code)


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
    counts = Counter(map(_repetition_key, events))
    halfway = (stall[0].time + stall[-1].time) // 2  # Skip repetitions that died out in the first half.
    late = (event for event in events if event.time >= halfway)
    repeated = _distinct(event for event in late if counts[_repetition_key(event)] >= MIN_REPETITIONS)

    def order(event: Event) -> tuple[int, ...]:
        return event.kind == "drop", bool(event.changes or event.sends), -counts[_repetition_key(event)]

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
    return last_of_each(list(events), behavior_of)


def _repetition_key(event: Event) -> Hashable:
    """Return a key that is equal for events on the same link, with the same message type and executed lines."""
    return event.sender, event.node, behavior_of(event)
