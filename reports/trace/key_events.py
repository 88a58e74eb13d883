"""Selects the key events of a trace: the few rows, out of thousands, that help to explain a failure.

For example, x is set to 1, then to 2, and is read as 1. The rules select these operations, their response handlers,
each server's last changes of x, the dropped messages that carried the 2, and the leader changes and faults nearby. They
know nothing about the protocol, and never add a claim. `_Selection.trace` applies them in order.

Each selected event gets a *rank*: ESSENTIAL (0), IMPORTANT, RELEVANT or CONTEXT (3). Short outputs omit the higher
numbers, so `rank + 1` demotes an event. Ranks, and limits such as `[-2:]`, trade detail against the table's length.

`focus` describes the failure. Above, its `culprit` is the read, the writes are `conflicting`, and "the key" is x. A
*stall* is a liveness failure. Event ids increase with time, and `index.at(node, first, last)` takes a range of ids. A
*receipt* is the event that delivers, drops or holds a message. `has_content` excludes empty TCP segments.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from itertools import islice, takewhile
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster.state import PRIMARY_ROLES

from ..events.schema import (
    CONTEXT,
    ESSENTIAL,
    IMPORTANT,
    RELEVANT,
    UNCAUGHT,
    Change,
    Conclusions,
    Event,
    Json,
    KeyEventReason,
    Trace,
)
from ..events.values import encode, has_key, is_key, words_in
from ..formatting.operation_values import written
from ..model.record import Crash
from .focus import Focus
from .index import Index, has_content
from .key_reasons import events_of_fault, with_key_reasons
from .liveness_events import stall_events, suspected_servers

RECENT_COUNT: Final = 3
"""The number of recent events to select per category, such as the writers of the key on one server."""

MAX_FAULTS: Final = 6


def with_key_events(index: Index, focus: Focus, shard_paths: Collection[tuple[str, ...]] = ()) -> Trace:
    """Mark the trace's failure, key events and `look_at`. `shard_paths` are the state paths of the keys' shards."""
    return _Selection(index, focus, shard_paths).trace()


class _Selection:
    """Each `_select_…` method is one rule. An event keeps the best rank that any rule gives it."""

    def __init__(self, index: Index, focus: Focus, shard_paths: Collection[tuple[str, ...]]) -> None:
        self._index = index
        self._focus = focus
        self._shard_paths = shard_paths
        self._groups = {node.name: node.group for node in index.trace.nodes if node.kind == "server"}
        self._reasons: dict[int, KeyEventReason] = {}
        self._failure = self._failure_event()
        counterexample = filter(None, (focus.culprit, *focus.conflicting, *focus.others))
        ends = (index.completions.get(operation.index) for operation in counterexample)
        last = max(event.id for event in (self._failure, *ends) if event is not None)
        self._last_id = last if focus.stalled_since is None else self._failure.id  # No later event is selected.
        self._events = [event for event in index.trace.events if event.id <= self._last_id]
        self._handler: Event | None = None
        """The event whose code produced the failure."""
        self._violator: Event | None = None
        """The handler before the first broken invariant. It is usually closer to the bug than a later response."""
        self._responders: list[Event] = []
        """The servers' events that responded to the culprit and to the operation that it contradicts."""

    def trace(self) -> Trace:
        focus = self._focus
        self._add([self._failure], ESSENTIAL, "the failure")

        # The operations, violations and exceptions behind the failure.
        stall_start = self._stall_start()
        suspects = set(self._index.servers)
        if stall_start is not None:
            suspects = suspected_servers(self._index, stall_start, self._failure, focus.keys)
            self._select_stall(stall_start, suspects)
        elif focus.culprit is not None:
            self._handler = self._select_operation(focus.culprit, ESSENTIAL)
        # The contradicted operation comes first, and is essential.
        for rank, operation in enumerate(focus.conflicting):
            self._select_operation(operation, min(rank, IMPORTANT))
        for operation in focus.expected_writes:
            self._select_operation(operation, IMPORTANT)
            self._add([self._outcome(operation)], ESSENTIAL, "write of the expected value")
        for operation in focus.others:
            self._select_operation(operation, IMPORTANT)
        self._select_violations()
        self._select_exceptions()

        # How the involved servers reached their state.
        involved = {self._index.by_id[id].node for id, key in self._reasons.items() if key.rank <= IMPORTANT}
        if involved.isdisjoint(self._index.servers):
            involved.update(self._index.servers)
        for server in self._index.servers:
            rank = IMPORTANT if server in involved else RELEVANT
            self._select_writers(server, rank if stall_start is None else CONTEXT)
            if server in (involved if stall_start is None else suspects):
                self._select_last_changes(server)
                self._select_disk_losses(server)

        # Replication, elections and faults.
        for operation in (*focus.conflicting, *focus.expected_writes):
            self._select_carriers(operation)
        self._select_leader_changes(involved & suspects)
        self._select_rival_elections()
        for path in self._shard_paths:
            self._select_handoffs(path)
        if stall_start is not None:
            self._promote_other_functions()
        self._select_faults(involved)

        trace = with_key_reasons(self._index.trace, self._reasons)
        return replace(
            trace,
            failure=self._failure.id,
            stall_start=None if stall_start is None else stall_start.id,
            keys=focus.keys,
            conclusions=Conclusions(look_at=self._look_at()),
        )

    def _add(self, events: Iterable[Event | None], rank: int, reason: str) -> None:
        rank = min(rank, CONTEXT)
        for event in events:
            if (
                event
                and event.id <= self._last_id
                and (event.id not in self._reasons or rank < self._reasons[event.id].rank)
            ):
                self._reasons[event.id] = KeyEventReason(reason, rank)

    def _failure_event(self) -> Event:
        index, focus, source = self._index, self._focus, self._focus.source
        event: Event | None = None
        if source is not None:
            identity = "crash" if isinstance(source, Crash) else "violation", source.node, source.time
            event = next(
                (event for event in index.trace.events if (event.kind, event.node, event.time) == identity), None
            )
        elif focus.stalled_since is not None:
            event = next((event for event in reversed(index.trace.events) if event.kind == "violation"), None)
        elif focus.culprit is not None:
            event = index.completions.get(focus.culprit.index) or index.invocations.get(focus.culprit.index)
        return event or index.trace.events[-1]

    def _select_operation(self, operation: Operation, rank: int) -> Event | None:
        """Select an operation, its requests and the path of its response. Return the server event that responded."""
        index = self._index
        invocation = index.invocations.get(operation.index)
        completion = index.completions.get(operation.index)
        received = [event for event in index.during(operation.index) if event.sender and has_content(event)]
        replies = [event for event in received if event.kind == "deliver"]
        outcome = self._outcome(operation)
        self._add([outcome], rank, "operation in the counterexample")
        self._add([invocation, completion], CONTEXT, "operation in the counterexample")

        requests = index.requests(operation.index)
        dropped = [event for event in (*requests, *received) if event.kind == "drop"]
        self._add(_last_of_each(dropped, _link)[-RECENT_COUNT:], rank + 2, "dropped request or response")
        delivered = [event for event in requests if event.kind == "deliver"]
        self._add(_last_of_each(delivered, _link), CONTEXT, "request of an operation in the counterexample")
        changed_state = [event for event in delivered if event.changes]
        for request in (*changed_state[:1], *changed_state[-2:]):
            is_executed = any(map(self._changes_key, request.changes)) or not self._focus.keys
            self._add([request], rank + (1 if is_executed else 2), "request of an operation in the counterexample")
        if outcome is invocation or not replies:
            return None

        return self._select_response_path(replies, rank)

    def _select_response_path(self, replies: Sequence[Event], rank: int) -> Event | None:
        """Select an operation's replies, and the events that led to the last. Return the event that responded."""
        index = self._index
        # A quorum client computes its result from the last reply of each server to the same broadcast.
        same_type = [reply for reply in replies if _type(reply) == _type(replies[-1])]
        final_replies = _last_of_each(
            [reply for reply in same_type if self._request_of(reply) is self._request_of(replies[-1])], _link
        )
        has_several_replies = len(final_replies) > 1
        self._add(final_replies, rank + 1 if has_several_replies else CONTEXT, "response in the counterexample")

        # Follow the last reply back through the servers, until the chain of causes reaches a client.
        causes = islice(index.causes(replies[-1]), 2 * RECENT_COUNT)
        path = filter(has_content, takewhile(lambda event: event.node in index.servers, causes))
        responder = index.by_id.get(replies[-1].cause)
        earlier_replies = [reply for reply in replies[:-1] if reply.changes]
        self._add(_last_of_each(earlier_replies, _behaviour), rank + 2, "changed the client's state")
        self._add(path, rank + 2, "led to a response in the counterexample")
        self._add([responder], rank + 2 if has_several_replies else rank, "sent a response in the counterexample")

        if responder is not None and rank == ESSENTIAL:
            self._responders.append(responder)
        if responder is not None and responder.kind == "send":  # A Maelstrom program, whose handlers are unknown.
            self._select_traffic(responder, rank + 1)
            return index.by_id.get(responder.cause)
        return responder

    def _outcome(self, operation: Operation) -> Event | None:
        """Return the completion of an operation, or its invocation if it got no response before the failure."""
        completion = self._index.completions.get(operation.index)
        has_response = completion is not None and operation.outcome != "info" and completion.id <= self._last_id
        return completion if has_response else self._index.invocations.get(operation.index)

    def _select_traffic(self, response: Event, rank: int) -> None:
        """Select the node's last message from each peer, and its last dropped one to each, when no handler is known."""
        index = self._index
        traffic = index.at(response.node, response.cause or response.id, response.id)
        received = [event for event in traffic if event.kind == "deliver" and event.sender in index.servers]
        replies = [event for event in received if event.message and "in_reply_to" in event.message.fields]
        self._add(_last_of_each(replies or received, _link), rank, "received between a request and its response")
        lost = [receipt for event in traffic for receipt in index.receipts(event) if receipt.kind == "drop"]
        self._add(_last_of_each(lost, _link), rank, "sent between a request and its response, and dropped")

    def _request_of(self, reply: Event) -> Event:
        """Return the client event that sent the reply's request, or the reply itself if none is within two hops."""
        return next((cause for cause in islice(self._index.causes(reply), 2) if cause.node == reply.node), reply)

    def _stall_start(self) -> Event | None:
        """Return the invocation of the stuck operation, or else the first event of the stall."""
        culprit, since = self._focus.culprit, self._focus.stalled_since
        if since is None:
            return None
        if culprit is not None and culprit.index in self._index.invocations:
            return self._index.invocations[culprit.index]
        return next((event for event in self._events if event.time >= since), self._failure)

    def _select_stall(self, start: Event, suspects: set[str]) -> None:
        for events, rank, reason in stall_events(self._index, start, self._failure, suspects):
            self._add(events, rank, reason)
        requests = [] if start.operation is None else self._index.requests(start.operation)
        for server in dict.fromkeys(request.node for request in requests):
            self._select_ignored_messages(server)
        self._handler = next((event for event in reversed(requests) if event.code and event.id <= self._last_id), None)

    def _promote_other_functions(self) -> None:
        """Promote the last relevant state changes that ran a function which no better-ranked event shows."""
        ranked = [(self._index.by_id[id], key) for id, key in sorted(self._reasons.items(), reverse=True)]
        shown_functions = {call.function for event, key in ranked if key.rank <= IMPORTANT for call in event.code}
        promoted = []
        for event, key in ranked:
            functions = {call.function for call in event.code}
            if key.rank == RELEVANT and event.changes and not functions <= shown_functions:
                promoted.append((event, key.reason))
                shown_functions |= functions
        for event, reason in promoted[:RECENT_COUNT]:
            self._add([event], IMPORTANT, reason)

    def _select_violations(self) -> None:
        """Select the failure and the first broken invariant, the handlers before them, and the handlers' causes."""
        index = self._index
        violations = [event for event in self._events if event.kind in ("violation", "crash")]
        self._add(violations[:RECENT_COUNT], RELEVANT, "violation")
        main_violations = [event for event in violations if event is violations[0] or event is self._failure]
        for violation in main_violations:
            handler = index.handler_before(violation)
            rank = IMPORTANT if violation is self._failure else RELEVANT
            self._add([violation, handler], ESSENTIAL, "violation, or the handler before it")
            if handler is None:
                continue
            self._violator = self._violator or handler
            if violation is self._failure:
                self._handler = handler
                self._select_ignored_messages(handler.node)
            causes = (cause for cause in index.causes(handler) if cause.message is None or has_content(cause))
            recent = list(islice(causes, RECENT_COUNT))
            self._add(recent, rank, "led to the violation")
            # An invariant on two servers often breaks at the acknowledgment of the faulty step.
            self._add((cause for cause in recent[:1] if cause.node in index.servers), ESSENTIAL, "led to the violation")

            # Each server's last earlier change of a variable that the handler changed.
            fields = {change.variable for change in handler.changes}
            for server in index.servers:
                earlier = (event for event in index.at(server, 0, handler.id - 1) if not event.is_first_start)
                writers = [event for event in earlier if any(change.variable in fields for change in event.changes)]
                writer_rank = rank if server == handler.node else rank + 1
                self._add(writers[-1:], writer_rank, "changed the same field before the violation")

    def _select_ignored_messages(self, node: str) -> None:
        """Find the types of peer messages that the node never acted on. Select the last message of up to two types."""
        received = [event for event in self._index.at(node, 0, self._last_id) if event.kind == "deliver" and event.code]
        effective_types = {_type(event) for event in received if not _is_missed(event)}
        ignored = [event for event in received if _type(event) not in effective_types and has_content(event)]
        ignored = [event for event in ignored if event.sender in self._index.servers]
        self._add(_last_of_each(ignored, _type)[-2:], IMPORTANT, "message of a type that never had an effect")

    def _select_exceptions(self) -> None:
        """Select the servers' last exceptions. Skip those that a server caught during its first start."""
        raised = [event for event in self._events if event.errors and event.node in self._index.servers]
        raised = [event for event in raised if UNCAUGHT in event.details or not event.is_first_start]
        distinct = _last_of_each(raised, lambda event: event.errors[-1])
        self._add(distinct[-RECENT_COUNT:], RELEVANT, "exception")
        for operation in self._focus.operations[:2]:
            meanwhile = [event for event in raised if operation.invoked <= event.time <= (operation.completed or 0)]
            self._add(meanwhile[-1:], IMPORTANT, "exception during an operation in the counterexample")
        self._add([event for event in distinct if UNCAUGHT in event.details][-2:], IMPORTANT, "uncaught exception")

    def _select_writers(self, server: str, rank: int) -> None:
        """Select the server's last changes of the key or its shard, with their causes and dropped messages."""
        handler = self._handler if self._is_responder(server) else None
        last_id = self._last_id if handler is None else handler.id
        latest_first = [event for event in reversed(self._index.at(server, 0, last_id)) if not event.is_first_start]
        writers = (event for event in latest_first if any(map(self._changes_key, event.changes)))
        latest_rank = rank if handler is None else rank - 1
        for age, writer in enumerate(islice(writers, RECENT_COUNT)):
            self._add([writer], latest_rank + min(age, 1), "changed the key or its container")
            self._select_context(writer, rank + age)
        removals = (event for event in latest_first if any(map(self._removes_key, event.changes)))
        self._add(islice(removals, 1), rank + 1, "removed data that names the key")

    def _is_responder(self, node: str) -> bool:
        """Return whether the node ran the handler that produced the failure."""
        return self._handler is not None and self._handler.node == node

    def _changes_key(self, change: Change) -> bool:
        keys = self._focus.keys
        if change.path in self._shard_paths or any(is_key(segment, keys) for segment in change.path[1:]):
            return True
        # A storage key often has a prefix, as in `value/x`. A number in it is usually a log index.
        if change.is_on_disk and has_key(change.path[1:], [key for key in keys if not key.isdigit()]):
            return True
        return _has_entry(change.before, keys) or _has_entry(change.after, keys)

    def _removes_key(self, change: Change) -> bool:
        return has_key(change.before, self._focus.keys) and not has_key(change.after, self._focus.keys)

    def _select_last_changes(self, server: str) -> None:
        """Select the last change of each field. A subnode, such as a replicated log, counts as one field."""
        last: dict[object, Event] = {}
        for event in self._index.at(server, 0, self._last_id):
            if event.is_first_start:
                continue
            for change in event.changes:
                if not change.is_on_disk:
                    subnode, slash, _ = change.path[1].rpartition("/")  # A subnode's variable looks like `log/votes`.
                    last[subnode if slash else change.variable] = event
        is_stall = self._focus.stalled_since is not None
        for event in _last_of_each(sorted(last.values(), key=lambda event: event.id), _behaviour)[-2 * RECENT_COUNT :]:
            # These changes matter most if neither a key nor a stall guides the selection.
            is_informative = not is_stall and not self._focus.keys and (event.kind != "timer" or len(event.changes) > 1)
            self._add([event], RELEVANT if is_informative else CONTEXT, "last change of a field")
            if is_stall:
                self._select_context(event, RELEVANT)

    def _select_context(self, event: Event, rank: int) -> None:
        """Select an event's causes, and its messages that were dropped or had no effect."""
        causes = (cause for cause in islice(self._index.causes(event), 2) if cause.node in self._index.servers)
        self._add(
            (cause for cause in causes if cause.message is None or has_content(cause)), rank + 2, "caused a change"
        )
        missed = [receipt for receipt in self._index.receipts(event) if has_content(receipt) and _is_missed(receipt)]
        missed = [receipt for receipt in missed if receipt.node in self._index.servers or receipt.kind == "drop"]
        on_key = [receipt for receipt in missed if has_key(receipt.message, self._focus.keys)]
        reason = "message of a selected change, dropped or without effect"
        self._add(_last_of_each(on_key, _behaviour), rank, reason)
        self._add(_last_of_each(on_key or missed, _behaviour), max(rank, RELEVANT), reason)

    def _select_disk_losses(self, server: str) -> None:
        """Select the last kill that lost writes, the last write that it lost, and the last deletions from the disk."""
        events = self._index.at(server, 0, self._last_id)
        kills = [event for event in events if event.kind == "kill"]
        if lossy_kills := [kill for kill in kills if kill.changes or kill.files]:  # A kill's changes are its losses.
            kill = lossy_kills[-1]
            lost_paths = {change.path for change in kill.changes}
            writes = [
                event
                for event in events
                if event.id < kill.id and any(disk_change.path in lost_paths for disk_change in event.changes)
            ]
            unsynced = [event for event in writes if not event.synced and has_key(event.changes, self._focus.keys)]
            self._add([kill, *(unsynced or writes)[-1:]], IMPORTANT, "write that a kill lost")

        # The last kill, and data that the server itself deleted: up to its restart, or at any time with a file call.
        if kills:
            restarts = [event for event in events if event.kind == "start" and event.id > kills[-1].id]
            self._add([kills[-1], *restarts], CONTEXT, "last kill of an involved server")
            restart_id = restarts[-1].id if restarts else self._last_id
            deletions = [event for event in events if event.kind != "kill" and _deletes_from_disk(event)]
            deletions = [event for event in deletions if event.id <= restart_id or event.files]
            for event in deletions[-2:]:
                may_have_key = event.files or any(map(self._removes_key, event.changes))
                self._add([event], IMPORTANT if may_have_key else CONTEXT, "deleted or replaced data on disk")

    def _select_carriers(self, operation: Operation) -> None:
        """For each server, select the first delivered and the first lost peer message with the written value."""
        if written(operation) is None:
            return
        value_words = words_in([encode(written(operation)), *self._focus.keys[:1]])
        between_servers = (
            event
            for event in self._events
            if event.time >= operation.invoked and {event.sender, event.node} <= {*self._index.servers}
        )
        carriers = [event for event in between_servers if value_words <= words_in([event.message, event.text])]

        for event in _last_of_each(carriers[::-1], lambda event: (event.node, event.kind)):
            rank = CONTEXT if event.kind == "deliver" else RELEVANT
            if self._is_responder(event.node):
                rank = IMPORTANT
            self._add([event], rank, "first message with the written value")
            if event.kind == "deliver" and event.code and not event.changes and self._is_responder(event.node):
                earlier = self._index.at(event.node, 0, event.id)
                accepted = [other for other in earlier if other.changes and _type(other) == _type(event)]
                self._add(accepted[-1:], rank, "last accepted message before the written value was ignored")

        if operation in self._focus.expected_writes:
            undelivered = [event for event in reversed(carriers) if event.kind in ("drop", "hold")]
            first_per_server = _last_of_each(undelivered, lambda event: event.node)
            self._add(first_per_server, ESSENTIAL, "undelivered message with the expected value")

    def _select_leader_changes(self, involved: Collection[str]) -> None:
        nodes = self._index.trace.nodes
        groups = {node.group for node in nodes if node.name in involved and node.kind == "server"}
        for group in groups:
            members = {node.name for node in nodes if node.group == group}
            role_changes = [
                event for event in self._events if event.node in members and event.previous_role is not None
            ]
            elected = [event for event in role_changes if event.role in PRIMARY_ROLES]
            deposed = [event for event in role_changes if event.previous_role in PRIMARY_ROLES and event.kind != "kill"]
            self._add([*elected[-RECENT_COUNT:], *deposed[-RECENT_COUNT:]], CONTEXT, "leader change")
            failovers = elected[1:]  # The first election replaces no leader.
            self._add(failovers[-2:], RELEVANT, "leader change")
            for event in failovers[-1:]:
                self._add([event], ESSENTIAL if self._is_responder(event.node) else IMPORTANT, "leader change")
            for event in failovers[-2:]:
                self._add(islice(self._index.causes(event), 1), RELEVANT, "caused a leader change")

    def _select_rival_elections(self) -> None:
        """If two leaders of one group sent the conflicting responses, select the later of their elections."""
        elections: dict[str, Event] = {}
        for response in self._responders:
            changes = [
                event for event in self._index.at(response.node, 0, response.id) if event.previous_role is not None
            ]
            elections |= {event.node: event for event in changes[-1:] if event.role in PRIMARY_ROLES}
        if len(elections) > 1 and len({self._groups[node] for node in elections}) == 1:
            self._add([max(elections.values(), key=lambda event: event.id)], ESSENTIAL, "leader change")

    def _select_handoffs(self, shard_path: tuple[str, ...]) -> None:
        """Select the last messages that moved the key's shard between groups, and the events that sent them."""
        groups = self._groups
        shard = shard_path[-1].strip(".[]")
        received = (event for event in self._events if event.kind == "deliver" and event.changes)
        from_servers = (event for event in received if event.sender in groups and event.node in groups)
        moves = [
            event for event in from_servers if groups[event.sender] != groups[event.node] and _has_shard(event, shard)
        ]
        if not moves:
            return
        # Requests and acknowledgements name the shard too, but the type that carries its data has more fields.
        handoff_type = _type(max(moves, key=lambda event: len(_fields(event))))
        handoffs = [event for event in moves if _type(event) == handoff_type]
        since = min((operation.invoked for operation in self._focus.operations), default=0)
        has_two_owners = len({groups.get(event.node) for event in self._responders}) > 1
        rank = ESSENTIAL if has_two_owners or handoffs[-1].time >= since else RELEVANT
        distinct = _last_of_each(handoffs, lambda event: str(_fields(event)))
        for age, handoff in enumerate(reversed(distinct[-2:])):
            self._add([handoff], rank + age, "handoff of the key's shard")
            self._add(islice(self._index.causes(handoff), 1), rank + age + 1, "sent the key's shard")

    def _select_faults(self, involved: Collection[str]) -> None:
        """Select the faults that may have caused the top-ranked events, then the last faults on the involved nodes."""
        top_events = [self._index.by_id[id] for id, key in self._reasons.items() if key.rank <= IMPORTANT]
        of_faults = [event for event in self._events if event.fault is not None or event.kind in ("fault", "heal")]
        starts = [event for event in of_faults if event.kind == "fault"]
        faults = [(start, events_of_fault(of_faults, start.fault)) for start in starts]

        linked = [
            events for start, events in faults if any(self._is_linked(event, start, events) for event in top_events)
        ]
        for events in linked:
            self._add(events, IMPORTANT, "fault")

        # The last faults on the involved nodes. One that ended before all top events is only context.
        on_involved_nodes = [
            events for start, events in faults if not start.targets or not {*start.targets}.isdisjoint(involved)
        ]
        first_top_id = min(event.id for event in top_events)
        for age, events in enumerate(reversed(on_involved_nodes[-MAX_FAULTS:])):
            rank = IMPORTANT if age + len(linked) < 2 else RELEVANT  # Fill up to two important faults.
            self._add(events, rank if self._end_of(events) >= first_top_id else CONTEXT, "fault")

        for _, events in faults[-RECENT_COUNT:]:
            self._add(events, CONTEXT, "fault")

    def _is_linked(self, event: Event, start: Event, fault_events: Sequence[Event]) -> bool:
        """Return whether the event is part of the fault, or is a message that the fault may have dropped or held."""
        if event.kind in ("drop", "hold") and start.fault in self._focus.blocking_faults:
            return event.node in start.targets and start.id < event.id < self._end_of(fault_events)
        return event.fault == start.fault

    def _end_of(self, fault_events: Sequence[Event]) -> int:
        """Return the id of the event that ends the fault, or the last id if it is still active."""
        return fault_events[-1].id if fault_events[-1].kind in ("heal", "start", "resume") else self._last_id

    def _look_at(self) -> tuple[int, ...]:
        """Return up to three events whose code to read first.

        The handlers before the failure and the first broken invariant come first, then exceptions and state changes.
        """
        selected = [self._index.by_id[id] for id in self._reasons]
        candidates = [event for event in selected if event.code and event.node in self._index.servers]
        candidates = [event for event in candidates if event.errors or event.changes]
        # An exception is worth two ranks.
        candidates.sort(key=lambda event: (self._reasons[event.id].rank - 2 * bool(event.errors), -event.id))
        violator = self._violator if self._violator and self._violator.code else None
        ids = dict.fromkeys(event.id for event in (self._handler, violator, *candidates) if event is not None)
        return tuple(ids)[:3]


def _last_of_each(events: Sequence[Event], category: Callable[[Event], Hashable]) -> list[Event]:
    """Return the last event of each category, in trace order. Pass reversed events to get the first of each."""
    return sorted({category(event): event for event in events}.values(), key=lambda event: event.id)


def _link(event: Event) -> tuple[str, str]:
    return event.sender, event.node


def _type(event: Event) -> str:
    return event.message.type if event.message else event.text


def _fields(event: Event) -> dict[str, Json]:
    return event.message.fields if event.message else {}


def _has_shard(event: Event, shard: str) -> bool:
    """Return whether a message field such as `shard` or `shard_id` names this shard."""
    return any("shard" in name.lower() and str(value) == shard for name, value in _fields(event).items())


def _behaviour(event: Event) -> Hashable:
    """Return a key that is equal for events that handle the same message type with the same lines of code."""
    return event.kind, _type(event), event.code


def _has_entry(value: object, keys: Sequence[str]) -> bool:
    """Return whether nested mappings have an entry for one of the keys."""
    if not isinstance(value, dict) or "$" in value:  # `$` marks an encoded object, whose entries are attributes.
        return False
    return any(is_key(segment, keys) or _has_entry(item, keys) for segment, item in value.items())


def _is_missed(receipt: Event) -> bool:
    """Return whether the message was not delivered, or its handler ran without changing or sending anything."""
    return receipt.kind != "deliver" or (bool(receipt.code) and not receipt.changes and not receipt.sends)


def _deletes_from_disk(event: Event) -> bool:
    has_deletion = any(change.is_on_disk and change.action == "delete" for change in event.changes)
    return has_deletion or any(file.call in ("truncate", "rename", "remove") for file in event.files)
