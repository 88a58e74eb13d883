"""Selects the key events of a trace: the few rows, out of thousands, that help to explain a failure.

For example, x is set to 1, then to 2, and is read as 1. The rules select these operations, their response handlers,
each server's last changes of x, the dropped messages that carried the 2, and the leader changes and faults nearby. They
know nothing about the protocol, and never add a claim. `with_key_events` applies them in order. Each `select_…`
function here, in state_events.py and in cluster_events.py is one rule.

Each selected event gets a *rank*: ESSENTIAL (0), IMPORTANT, RELEVANT or CONTEXT (3). Short outputs omit the higher
numbers, so `rank + 1` demotes an event. Ranks, and limits such as `[-2:]`, trade detail against the table's length.

`focus` describes the failure. Above, its `culprit` is the read, the writes are `conflicting`, and "the key" is x. A
*stall* is a liveness failure. Event ids increase with time, and `index.at(node, first, last)` takes a range of ids. A
*receipt* is the event that delivers, drops or holds a message. `has_content` excludes empty TCP segments.
"""

from collections.abc import Collection, Sequence
from itertools import islice, takewhile

from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ..events.schema import CONTEXT, ESSENTIAL, IMPORTANT, RELEVANT, UNCAUGHT, Conclusions, Event, Trace
from .cluster_events import (
    select_carriers,
    select_faults,
    select_handoffs,
    select_leader_changes,
    select_rival_elections,
)
from .focus import Focus
from .index import Index, has_content
from .key_reasons import with_key_reasons
from .liveness_events import stall_events, suspected_servers
from .selection import RECENT_COUNT, Selection, behavior_of, is_missed, last_of_each, link_of, message_type
from .state_events import select_disk_losses, select_last_changes, select_writers


def with_key_events(index: Index, focus: Focus, shard_paths: Collection[tuple[str, ...]] = ()) -> Trace:
    """Mark the trace's failure, key events and `look_at`. `shard_paths` are the state paths of the keys' shards."""
    selection = Selection(index, focus, shard_paths)
    selection.add([selection.failure], ESSENTIAL, "the failure")

    # The operations, violations and exceptions behind the failure.
    stall_start = _stall_start(selection)
    suspects = set(index.servers)
    if stall_start is not None:
        suspects = suspected_servers(index, stall_start, selection.failure, focus.keys)
        _select_stall(selection, stall_start, suspects)
    elif focus.culprit is not None:
        selection.handler = _select_operation(selection, focus.culprit, ESSENTIAL)
    # The contradicted operation comes first, and is essential.
    for rank, operation in enumerate(focus.conflicting):
        _select_operation(selection, operation, min(rank, IMPORTANT))
    for operation in focus.expected_writes:
        _select_operation(selection, operation, IMPORTANT)
        selection.add([_outcome(selection, operation)], ESSENTIAL, "write of the expected value")
    for operation in focus.others:
        _select_operation(selection, operation, IMPORTANT)
    _select_violations(selection)
    _select_exceptions(selection)

    # How the involved servers reached their state.
    involved = {index.by_id[id].node for id, key in selection.reasons.items() if key.rank <= IMPORTANT}
    if involved.isdisjoint(index.servers):
        involved.update(index.servers)
    for server in index.servers:
        rank = IMPORTANT if server in involved else RELEVANT
        select_writers(selection, server, rank if stall_start is None else CONTEXT)
        if server in (involved if stall_start is None else suspects):
            select_last_changes(selection, server)
            select_disk_losses(selection, server)

    # Replication, elections and faults.
    for operation in (*focus.conflicting, *focus.expected_writes):
        select_carriers(selection, operation)
    select_leader_changes(selection, involved & suspects)
    select_rival_elections(selection)
    for path in shard_paths:
        select_handoffs(selection, path)
    if stall_start is not None:
        _promote_other_functions(selection)
    select_faults(selection, involved)

    trace = with_key_reasons(index.trace, selection.reasons)
    suspect_read = None if focus.suspect_read is None else index.completions.get(focus.suspect_read)
    return replace(
        trace,
        failure=selection.failure.id,
        suspect_read=None if suspect_read is None else suspect_read.id,
        stall_start=None if stall_start is None else stall_start.id,
        keys=focus.keys,
        conclusions=Conclusions(look_at=_look_at(selection)),
    )


def _select_operation(selection: Selection, operation: Operation, rank: int) -> Event | None:
    """Select an operation, its requests and the path of its response. Return the server event that responded."""
    index = selection.index
    invocation = index.invocations.get(operation.index)
    completion = index.completions.get(operation.index)
    received = [event for event in index.during(operation.index) if event.sender and has_content(event)]
    replies = [event for event in received if event.kind == "deliver"]
    outcome = _outcome(selection, operation)
    selection.add([outcome], rank, "operation in the counterexample")
    selection.add([invocation, completion], CONTEXT, "operation in the counterexample")

    requests = index.requests(operation.index)
    dropped = [event for event in (*requests, *received) if event.kind == "drop"]
    selection.add(last_of_each(dropped, link_of)[-RECENT_COUNT:], rank + 2, "dropped request or response")
    delivered = [event for event in requests if event.kind == "deliver"]
    selection.add(last_of_each(delivered, link_of), CONTEXT, "request of an operation in the counterexample")
    changed_state = [event for event in delivered if event.changes]
    for request in (*changed_state[:1], *changed_state[-2:]):
        is_executed = any(map(selection.changes_key, request.changes)) or not selection.focus.keys
        selection.add([request], rank + (1 if is_executed else 2), "request of an operation in the counterexample")
    if outcome is invocation or not replies:
        return None

    return _select_response_path(selection, replies, rank)


def _select_response_path(selection: Selection, replies: Sequence[Event], rank: int) -> Event | None:
    """Select an operation's replies, and the events that led to the last. Return the event that responded."""
    index = selection.index
    # A quorum client computes its result from the last reply of each server to the same broadcast.
    same_type = [reply for reply in replies if message_type(reply) == message_type(replies[-1])]
    final_replies = last_of_each(
        [reply for reply in same_type if _request_of(selection, reply) is _request_of(selection, replies[-1])], link_of
    )
    has_several_replies = len(final_replies) > 1
    selection.add(final_replies, rank + 1 if has_several_replies else CONTEXT, "response in the counterexample")

    # Follow the last reply back through the servers, until the chain of causes reaches a client.
    causes = islice(index.causes(replies[-1]), 2 * RECENT_COUNT)
    path = filter(has_content, takewhile(lambda event: event.node in index.servers, causes))
    responder = index.by_id.get(replies[-1].cause)
    earlier_replies = [reply for reply in replies[:-1] if reply.changes]
    selection.add(last_of_each(earlier_replies, behavior_of), rank + 2, "changed the client's state")
    selection.add(path, rank + 2, "led to a response in the counterexample")
    selection.add([responder], rank + 2 if has_several_replies else rank, "sent a response in the counterexample")

    if responder is not None and rank == ESSENTIAL:
        selection.responders.append(responder)
    if responder is not None and responder.kind == "send":  # A Maelstrom program, whose handlers are unknown.
        _select_traffic(selection, responder, rank + 1)
        return index.by_id.get(responder.cause)
    return responder


def _outcome(selection: Selection, operation: Operation) -> Event | None:
    """Return the completion of an operation, or its invocation if it got no response before the failure."""
    completion = selection.index.completions.get(operation.index)
    has_response = completion is not None and operation.outcome != "info" and completion.id <= selection.last_id
    return completion if has_response else selection.index.invocations.get(operation.index)


def _select_traffic(selection: Selection, response: Event, rank: int) -> None:
    """Select the node's last message from each peer, and its last dropped one to each, when no handler is known."""
    index = selection.index
    traffic = index.at(response.node, response.cause or response.id, response.id)
    received = [event for event in traffic if event.kind == "deliver" and event.sender in index.servers]
    replies = [event for event in received if event.message and "in_reply_to" in event.message.fields]
    selection.add(last_of_each(replies or received, link_of), rank, "received between a request and its response")
    lost = [receipt for event in traffic for receipt in index.receipts(event) if receipt.kind == "drop"]
    selection.add(last_of_each(lost, link_of), rank, "sent between a request and its response, and dropped")


def _request_of(selection: Selection, reply: Event) -> Event:
    """Return the client event that sent the reply's request, or the reply itself if none is within two hops."""
    return next((cause for cause in islice(selection.index.causes(reply), 2) if cause.node == reply.node), reply)


def _stall_start(selection: Selection) -> Event | None:
    """Return the invocation of the stuck operation, or else the first event of the stall."""
    culprit, since = selection.focus.culprit, selection.focus.stalled_since
    if since is None:
        return None
    if culprit is not None and culprit.index in selection.index.invocations:
        return selection.index.invocations[culprit.index]
    return next((event for event in selection.events if event.time >= since), selection.failure)


def _select_stall(selection: Selection, start: Event, suspects: set[str]) -> None:
    for events, rank, reason in stall_events(selection.index, start, selection.failure, suspects):
        selection.add(events, rank, reason)
    requests = [] if start.operation is None else selection.index.requests(start.operation)
    for server in dict.fromkeys(request.node for request in requests):
        _select_ignored_messages(selection, server)
    handlers = (event for event in reversed(requests) if event.code and event.id <= selection.last_id)
    selection.handler = next(handlers, None)


def _promote_other_functions(selection: Selection) -> None:
    """Promote the last relevant state changes that ran a function which no better-ranked event shows."""
    ranked = [(selection.index.by_id[id], key) for id, key in sorted(selection.reasons.items(), reverse=True)]
    shown_functions = {call.function for event, key in ranked if key.rank <= IMPORTANT for call in event.code}
    promoted = []
    for event, key in ranked:
        functions = {call.function for call in event.code}
        if key.rank == RELEVANT and event.changes and not functions <= shown_functions:
            promoted.append((event, key.reason))
            shown_functions |= functions
    for event, reason in promoted[:RECENT_COUNT]:
        selection.add([event], IMPORTANT, reason)


def _select_violations(selection: Selection) -> None:
    """Select the failure and the first broken invariant, the handlers before them, and the handlers' causes."""
    index = selection.index
    violations = [event for event in selection.events if event.kind in ("violation", "crash")]
    selection.add(violations[:RECENT_COUNT], RELEVANT, "violation")
    main_violations = [event for event in violations if event is violations[0] or event is selection.failure]
    for violation in main_violations:
        handler = index.handler_before(violation)
        rank = IMPORTANT if violation is selection.failure else RELEVANT
        selection.add([violation, handler], ESSENTIAL, "violation, or the handler before it")
        if handler is None:
            continue
        selection.violator = selection.violator or handler
        if violation is selection.failure:
            selection.handler = handler
            _select_ignored_messages(selection, handler.node)
        causes = (cause for cause in index.causes(handler) if cause.message is None or has_content(cause))
        recent = list(islice(causes, RECENT_COUNT))
        selection.add(recent, rank, "led to the violation")
        # An invariant on two servers often breaks at the acknowledgment of the faulty step.
        selection.add((cause for cause in recent[:1] if cause.node in index.servers), ESSENTIAL, "led to the violation")

        # Each server's last earlier change of a variable that the handler changed.
        fields = {change.variable for change in handler.changes}
        for server in index.servers:
            earlier = (event for event in index.at(server, 0, handler.id - 1) if not event.is_first_start)
            writers = [event for event in earlier if any(change.variable in fields for change in event.changes)]
            writer_rank = rank if server == handler.node else rank + 1
            selection.add(writers[-1:], writer_rank, "changed the same field before the violation")


def _select_ignored_messages(selection: Selection, node: str) -> None:
    """Find the types of peer messages that the node never acted on. Select the last message of up to two types."""
    index = selection.index
    received = [event for event in index.at(node, 0, selection.last_id) if event.kind == "deliver" and event.code]
    effective_types = {message_type(event) for event in received if not is_missed(event)}
    ignored = [event for event in received if message_type(event) not in effective_types and has_content(event)]
    ignored = [event for event in ignored if event.sender in index.servers]
    selection.add(last_of_each(ignored, message_type)[-2:], IMPORTANT, "message of a type that never had an effect")


def _select_exceptions(selection: Selection) -> None:
    """Select the servers' last exceptions. Skip those that a server caught during its first start."""
    raised = [event for event in selection.events if event.errors and event.node in selection.index.servers]
    raised = [event for event in raised if UNCAUGHT in event.details or not event.is_first_start]
    distinct = last_of_each(raised, lambda event: event.errors[-1])
    selection.add(distinct[-RECENT_COUNT:], RELEVANT, "exception")
    for operation in selection.focus.operations[:2]:
        meanwhile = [event for event in raised if operation.invoked <= event.time <= (operation.completed or 0)]
        selection.add(meanwhile[-1:], IMPORTANT, "exception during an operation in the counterexample")
    selection.add([event for event in distinct if UNCAUGHT in event.details][-2:], IMPORTANT, "uncaught exception")


def _look_at(selection: Selection) -> tuple[int, ...]:
    """Return up to three events whose code to read first.

    The handlers before the failure and the first broken invariant come first, then exceptions and state changes.
    """
    selected = [selection.index.by_id[id] for id in selection.reasons]
    candidates = [event for event in selected if event.code and event.node in selection.index.servers]
    candidates = [event for event in candidates if event.errors or event.changes]
    # An exception is worth two ranks.
    candidates.sort(key=lambda event: (selection.reasons[event.id].rank - 2 * bool(event.errors), -event.id))
    violator = selection.violator if selection.violator and selection.violator.code else None
    ids = dict.fromkeys(event.id for event in (selection.handler, violator, *candidates) if event is not None)
    return tuple(ids)[:3]
