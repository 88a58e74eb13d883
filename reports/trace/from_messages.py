"""Builds the trace of a Maelstrom program, of which only the messages and the log lines are recorded.

A message's *line* is its index in `messages`, and the `position` of its two events: the send at `sent`, and the
*receipt* (a delivery or a drop) at `time`.
"""

import json
import re
from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.histories.operation import Value

from ..events.schema import FORMAT, Event, Message, Node, Send, Trace, Window
from ..events.values import encode
from ..formatting.text import format_key
from ..model.checked_run import CheckedRun
from .history_events import completion_event, crash_event, invocation_event, nemesis_event
from .index import with_handlers

MAX_MESSAGES: Final = 5_000
"""The maximum number of messages up to the failure that the trace includes."""

# Within a line: 0 invocation, 1 send, 2 receipt, 3 completion. An event without a message has the line -1.
Order = tuple[int, int, int]
"""The time, the line of the nearest message, and the order among the events of that line."""


def trace_of_messages(messages: Sequence[Mapping[str, Any]], run: CheckedRun, keys: Mapping[str, Value]) -> Trace:
    """Build the trace, without key events. `keys` maps the numeric keys in messages to the history's keys."""
    times = sorted(message["time"] for message in messages)
    last = bisect_right(times, run.violated_at or times[-1])
    start = times[last - MAX_MESSAGES] if last > MAX_MESSAGES else 0
    end_index = last + MAX_MESSAGES // 10  # Also show a little of what followed the failure.
    end = times[end_index] if end_index < len(times) else float("inf")

    # Outside of this window, omit the messages and log lines.
    ordered = sorted([*_history_events(messages, run), *_message_events(messages)], key=lambda pair: pair[0])
    events = [
        replace(event, id=id)
        for id, (_, event) in enumerate(ordered)
        if start <= event.time <= end or (event.position is None and event.kind != "log")
    ]
    inside = [event.id for event in events if start <= event.time <= end]
    return Trace(
        format=FORMAT,
        nodes=_nodes(events),
        events=tuple(with_handlers(_with_messages(events, messages, keys))),
        total=len(ordered),
        origin=run.record.started_at,
        windows=(Window(inside[0], inside[-1]),),
    )


def trace_of_event_log(rows: Sequence[Mapping[str, Any]], run: CheckedRun) -> Trace:
    """Build the trace of all `rows` of a stored `messages.jsonl`. It has no state, source code or causes."""
    logged = (_logged_event(row, line) for line, row in enumerate(rows) if row["kind"] not in ("invoke", "complete"))
    # Within a nanosecond, a response arrives before its operation completes.
    ordered = sorted([*logged, *(event for _, event in _history_events((), run))], key=lambda event: event.time)
    events = tuple(replace(event, id=id) for id, event in enumerate(ordered))
    return Trace(format=FORMAT, nodes=_nodes(events), events=events, total=len(events), origin=run.record.started_at)


def _logged_event(row: Mapping[str, Any], line: int) -> Event:
    event = Event(id=0, time=row["time"], kind=row["kind"], node=row["dst"], position=line)
    if row["src"] is None:
        return replace(event, text=row["type"] if event.kind == "timer" else "")
    fields = row["fields"] if isinstance(row["fields"], dict) else {"value": row["fields"]}
    message = Message(row["type"], {field: encode(value) for field, value in fields.items()})
    return replace(event, sender=row["src"], message=message, sent=row.get("sent"))


def _nodes(events: Sequence[Event]) -> tuple[Node, ...]:
    clients = {event.node for event in events if event.kind == "invoke"}
    names = sorted({event.node for event in events} - {""}, key=lambda node: (node not in clients, len(node), node))
    return tuple(Node(node, "client" if node in clients else "server") for node in names)


def _history_events(messages: Sequence[Mapping[str, Any]], run: CheckedRun) -> Iterator[tuple[Order, Event]]:
    # In virtual time a client gets a response and sends its next request in the same nanosecond.
    requests = {(message["src"], message["sent"]): line for line, message in enumerate(messages)}
    responses = {(message["dst"], message["time"]): line for line, message in enumerate(messages)}
    for operation in run.history.operations:
        client = operation.node or f"c{operation.process}"
        request = requests.get((client, operation.invoked), -1)
        yield (operation.invoked, request, 0), invocation_event(operation, client)
        if operation.completed is not None:
            response = responses.get((client, operation.completed), -1)
            yield (operation.completed, response, 3), completion_event(run, operation, client)
    # The history is written before it is known which files a kill has damaged.
    details: dict[int | None, str] = {effect.unit: effect.detail for effect in run.record.effects}
    faults = (event for event in run.history.nemesis if event.what != "crash")  # Crashes come from the record.
    others = [nemesis_event(replace(event, detail=details.get(event.unit, event.detail))) for event in faults]
    others += map(crash_event, run.record.crashes)
    log_lines = run.servers.logs if run.servers else ()
    for line in log_lines:
        others.append(Event(id=0, time=line.time, kind="log", node=line.server, text=line.text, approximate_time=True))
    yield from (((event.time, -1, 0), event) for event in others)


def _message_events(messages: Sequence[Mapping[str, Any]]) -> Iterator[tuple[Order, Event]]:
    for line, message in enumerate(messages):
        sent, time, src = message["sent"], message["time"], message["src"]
        yield (sent, line, 1), Event(id=0, time=sent, kind="send", node=src, position=line)
        receipt = Event(id=0, time=time, kind=message["kind"], node=message["dst"], sender=src, position=line)
        yield (time, line, 2), receipt


def _with_messages(
    events: Sequence[Event], messages: Sequence[Mapping[str, Any]], keys: Mapping[str, Value]
) -> Iterator[Event]:
    """Add message contents and causes. A receipt's cause is its send, and a reply's cause is its request."""
    sends = {event.position: event.id for event in events if event.kind == "send"}
    receipts = {event.position: (event.id,) for event in events if event.sender}
    requests: dict[tuple[str, str, str], int] = {}
    for event in events:
        if event.position is None:
            yield event
            continue
        recorded = messages[event.position]
        fields, src, dst = recorded["fields"], recorded["src"], recorded["dst"]
        message = Message(recorded["type"], {field: encode(value) for field, value in fields.items()})
        text = _key_legend(fields, keys)
        if event.kind == "send":
            request = requests.get((dst, src, repr(fields["in_reply_to"]))) if "in_reply_to" in fields else None
            send = Send(dst, message, receipts.get(event.position, ()))
            yield replace(event, text=text, sends=(send,), cause=request)
            continue
        if event.kind == "deliver" and "msg_id" in fields:
            requests[src, dst, repr(fields["msg_id"])] = event.id
        yield replace(event, text=text, message=message, sent=recorded["sent"], cause=sends.get(event.position))


def _key_legend(fields: Mapping[str, Any], keys: Mapping[str, Value]) -> str:
    """Return the history's names for the numbered keys in a message.

    >>> _key_legend({"entries": [{"key": 0, "value": 7}]}, {"0": "x"})
    '(key 0 is x)'
    """
    numbers = dict.fromkeys(re.findall(r'"key": "?(\d+)', json.dumps(fields)))
    names = [
        f"key {number} is {format_key(keys[number])}"
        for number in numbers
        if format_key(keys.get(number, number)) != number
    ]
    return f"({', '.join(names)})" if names else ""
