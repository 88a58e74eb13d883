"""Summarizes the state of the nodes in a liveness failure, as in `n1  leader; synced=false; timers: tick`.

A node has too many variables to print. So only those are shown that its code mentioned during the *stall*, the time in
which a client waited. Variables in conditions come first, because they may be what the node is waiting for.

State is encoded as in `events/values.py`: `.name` is an attribute, `$` an object's class, `$set` the elements of a set,
and `$raw` the text of any other value.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES

from ..events.conditions import conditions_of
from ..events.row_context import RowContext
from ..events.schema import IMPORTANT, Event, Json, Node, Trace
from ..events.state import state_after
from ..events.values import compact, path_text, words_in
from ..model.trace_summary import StalledNode

MAX_NODES: Final = 6
MAX_VARIABLES: Final = 8
MAX_VALUE_CHARS: Final = 40
STOPPED: Final = {"kill": "down", "pause": "paused"}


def stalled_nodes(trace: Trace, context: RowContext) -> Iterator[StalledNode]:
    """Yield each involved node's role, timers and tasks, and the variables that its handlers test during the stall."""
    if trace.stall_start is None or trace.failure is None or not context.has_state:
        return
    events = [event for event in trace.events if event.id < trace.failure]
    last_key_event = {event.node: event for event in events if event.key and event.key.rank <= IMPORTANT}
    final_states = {final.node: final for final in trace.final_states}
    state = state_after(trace, trace.failure)
    for node in _representatives(trace, events):
        own_events = [event for event in events if event.node == node.name]
        status = status_after(own_events)
        if status in STOPPED.values():
            yield StalledNode(node.name, (status,))
            continue
        # The runner replaces a client whose operation times out, so take its state from before that.
        states = state_after(trace, last_key_event[node.name].id) if node.kind == "client" else state
        memory = states.get(node.name, {}).get("memory", {})
        during_stall = [event for event in own_events if event.id >= trace.stall_start]
        facts = [status, *_variables(memory, during_stall, trace)]
        if final := final_states.get(node.name):
            facts.append(f"timers: {', '.join(final.timers) or 'none'}")
            facts += (f"task {task}" for task in final.tasks[:MAX_VARIABLES])
        if any(facts):
            yield StalledNode(node.name, tuple(filter(None, facts)))


def status_after(events: Sequence[Event]) -> str:
    """Return `down`, `paused` or the role of a node after its events."""
    lifecycle = [event.kind for event in events if event.kind in ("start", "kill", "pause", "resume")]
    if lifecycle and lifecycle[-1] in STOPPED:
        return STOPPED[lifecycle[-1]]
    return next((event.role for event in reversed(events) if event.previous_role is not None), "")


def _representatives(trace: Trace, events: Sequence[Event]) -> list[Node]:
    """Choose up to `MAX_NODES` of the servers and the involved clients.

    Prefer one node of each group and status, then clients and leaders, then the nodes of important key events.
    """
    involved = {event.node for event in events if event.key and event.key.rank <= IMPORTANT}
    candidates = [node for node in trace.nodes if node.kind == "server" or node.name in involved]
    represented: set[tuple[str, str, str]] = set()
    sort_keys: dict[Node, tuple[bool, ...]] = {}
    for node in sorted(candidates, key=lambda node: node.name not in involved):
        status = status_after([event for event in events if event.node == node.name])
        is_central = node.kind == "client" or status in PRIMARY_ROLES
        sort_keys[node] = (node.kind, node.group, status) in represented, not is_central, node.name not in involved
        represented.add((node.kind, node.group, status))
    chosen = sorted(candidates, key=sort_keys.__getitem__)[:MAX_NODES]
    return [node for node in candidates if node in chosen]


def _variables(memory: Json, events: Sequence[Event], trace: Trace) -> list[str]:
    """Return the variables that the executed lines name, as `name=value`. Those in conditions come first."""
    names_in_conditions: set[str] = set()
    names_in_code: set[str] = set()
    for call in {call for event in events for call in event.code}:
        function = trace.functions[call.function]
        numbered = enumerate(function.source, function.first_line)
        names_in_code |= words_in([line for number, line in numbered if number in call.lines])
        names_in_conditions |= words_in([condition.source for condition in conditions_of(call, function)])

    node_names = [node.name for node in trace.nodes]
    ranked = []
    for path, value in _attributes(("memory",), memory):
        name = path[-1].removeprefix(".").rpartition("/")[2]  # An embedded node's variable looks like `log/votes`.
        is_peer_list = isinstance(value, list) and bool(value) and all(item in node_names for item in value)
        # Skip values that say nothing: lists of node names, omitted values (`…`) and the node's own name.
        if name in names_in_code and not is_peer_list and value not in ("…", events[0].node):
            is_in_subnode = "/" in path[1]
            sort_key = is_in_subnode, name not in names_in_conditions, isinstance(value, list | dict)
            ranked.append((sort_key, f"{path_text(path)}={compact(value, MAX_VALUE_CHARS) or _size(value)}"))
    ranked.sort(key=lambda pair: pair[0])
    return [text for _, text in ranked[:MAX_VARIABLES]]


def _size(value: Json) -> str:
    """Describe a value that is too long to show: a mapping by its keys, and anything else by its length."""
    items: Json = value.get("$set", value.get("$raw", value)) if isinstance(value, dict) else value
    if isinstance(items, dict) and len(keys := ", ".join(key.strip(".") for key in items)) <= MAX_VALUE_CHARS:
        return f"<entries {keys}>"
    return f"<length {len(items)}>"


def _attributes(path: tuple[str, ...], value: Json) -> Iterator[tuple[tuple[str, ...], Json]]:
    """Yield each variable. An object that is too long to show whole is split into its attributes."""
    is_object = isinstance(value, dict) and all(segment == "$" or segment.startswith(".") for segment in value)
    if is_object and (len(path) == 1 or not compact(value, MAX_VALUE_CHARS)):
        for segment, part in value.items():
            if segment != "$":
                yield from _attributes((*path, segment), part)
    elif len(path) > 1:
        yield path, value
