"""Selects the key events that involve several servers: replication, elections, shard handoffs and faults."""

from collections.abc import Collection
from itertools import islice

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster.state import PRIMARY_ROLES

from ..events.schema import CONTEXT, ESSENTIAL, IMPORTANT, RELEVANT, Event, Json
from ..events.values import encode, words_in
from ..formatting.fault_spans import active
from ..formatting.operation_values import written
from .key_reasons import events_of_fault
from .selection import RECENT_COUNT, Selection, last_of_each, message_type
from .shown_faults import SHOWN_FAULT, shown_faults


def select_carriers(selection: Selection, operation: Operation) -> None:
    """For each server, select the first delivered and the first lost peer message with the written value."""
    if written(operation) is None:
        return
    value_words = words_in([encode(written(operation)), *selection.focus.keys[:1]])
    between_servers = (
        event
        for event in selection.events
        if event.time >= operation.invoked and {event.sender, event.node} <= {*selection.index.servers}
    )
    carriers = [event for event in between_servers if value_words <= words_in([event.message, event.text])]

    for event in last_of_each(carriers[::-1], lambda event: (event.node, event.kind)):
        rank = CONTEXT if event.kind == "deliver" else RELEVANT
        if selection.is_responder(event.node):
            rank = IMPORTANT
        selection.add([event], rank, "first message with the written value")
        if event.kind == "deliver" and event.code and not event.changes and selection.is_responder(event.node):
            earlier = selection.index.at(event.node, 0, event.id)
            accepted = [other for other in earlier if other.changes and message_type(other) == message_type(event)]
            selection.add(accepted[-1:], rank, "last accepted message before the written value was ignored")

    if operation in selection.focus.expected_writes:
        undelivered = [event for event in reversed(carriers) if event.kind in ("drop", "hold")]
        first_per_server = last_of_each(undelivered, lambda event: event.node)
        selection.add(first_per_server, ESSENTIAL, "undelivered message with the expected value")


def select_leader_changes(selection: Selection, involved: Collection[str]) -> None:
    nodes = selection.index.trace.nodes
    groups = {node.group for node in nodes if node.name in involved and node.kind == "server"}
    for group in groups:
        members = {node.name for node in nodes if node.group == group}
        role_changes = [
            event for event in selection.events if event.node in members and event.previous_role is not None
        ]
        elected = [event for event in role_changes if event.role in PRIMARY_ROLES]
        deposed = [event for event in role_changes if event.previous_role in PRIMARY_ROLES and event.kind != "kill"]
        selection.add([*elected[-RECENT_COUNT:], *deposed[-RECENT_COUNT:]], CONTEXT, "leader change")
        failovers = elected[1:]  # The first election replaces no leader.
        selection.add(failovers[-2:], RELEVANT, "leader change")
        for event in failovers[-1:]:
            selection.add([event], ESSENTIAL if selection.is_responder(event.node) else IMPORTANT, "leader change")
        for event in failovers[-2:]:
            selection.add(islice(selection.index.causes(event), 1), RELEVANT, "caused a leader change")


def select_rival_elections(selection: Selection) -> None:
    """If two leaders of one group sent the conflicting responses, select the later of their elections."""
    elections: dict[str, Event] = {}
    for response in selection.responders:
        changes = [
            event for event in selection.index.at(response.node, 0, response.id) if event.previous_role is not None
        ]
        elections |= {event.node: event for event in changes[-1:] if event.role in PRIMARY_ROLES}
    if len(elections) > 1 and len({selection.groups[node] for node in elections}) == 1:
        selection.add([max(elections.values(), key=lambda event: event.id)], ESSENTIAL, "leader change")


def select_handoffs(selection: Selection, shard_path: tuple[str, ...]) -> None:
    """Select the last messages that moved the key's shard between groups, and the events that sent them."""
    groups = selection.groups
    shard = shard_path[-1].strip(".[]")
    received = (event for event in selection.events if event.kind == "deliver" and event.changes)
    from_servers = (event for event in received if event.sender in groups and event.node in groups)
    moves = [event for event in from_servers if groups[event.sender] != groups[event.node] and _has_shard(event, shard)]
    if not moves:
        return
    # Requests and acknowledgements name the shard too, but the type that carries its data has more fields.
    handoff_type = message_type(max(moves, key=lambda event: len(_fields(event))))
    handoffs = [event for event in moves if message_type(event) == handoff_type]
    since = min((operation.invoked for operation in selection.focus.operations), default=0)
    has_two_owners = len({groups.get(event.node) for event in selection.responders}) > 1
    rank = ESSENTIAL if has_two_owners or handoffs[-1].time >= since else RELEVANT
    distinct = last_of_each(handoffs, lambda event: str(_fields(event)))
    for age, handoff in enumerate(reversed(distinct[-2:])):
        selection.add([handoff], rank + age, "handoff of the key's shard")
        selection.add(islice(selection.index.causes(handoff), 1), rank + age + 1, "sent the key's shard")


def select_faults(selection: Selection, involved: Collection[str]) -> None:
    moments = [selection.index.by_id[id].time for id, key in selection.reasons.items() if key.rank <= IMPORTANT]
    of_faults = [event for event in selection.events if event.fault is not None or event.kind in ("fault", "heal")]
    faults = active(selection.focus.faults, 0, selection.events[-1].time)
    for fault, rank in shown_faults(faults, selection.focus.effects, moments, involved).items():
        selection.add(events_of_fault(of_faults, fault.unit), rank, SHOWN_FAULT)


def _fields(event: Event) -> dict[str, Json]:
    return event.message.fields if event.message else {}


def _has_shard(event: Event, shard: str) -> bool:
    """Return whether a message field such as `shard` or `shard_id` names this shard."""
    return any("shard" in name.lower() and str(value) == shard for name, value in _fields(event).items())
