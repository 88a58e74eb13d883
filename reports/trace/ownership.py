"""Finds which replica group served a key over time, from the recorded state of the groups' leaders."""

from collections.abc import Iterator, Sequence

from msgspec import UNSET

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES

from ..events.schema import Ownership, Trace
from ..events.state import states, value_at


def ownership(trace: Trace, key: str, shard_path: Sequence[str]) -> Iterator[Ownership]:
    """Yield the intervals in which a leader had the key's shard at `shard_path`. Only the windows are covered."""
    groups = {node.name: node.group for node in trace.nodes}
    for window in trace.windows:  # The ranges of events for which state was recorded.
        roles = {
            event.node: event.role
            for event in trace.events
            if event.id < window.first and event.previous_role is not None
        }
        since: dict[str, int] = {}  # The current owners, and when each became one.
        now = 0
        for event, state in states(trace, window):
            now = event.time
            if event.previous_role is not None:
                roles[event.node] = event.role
            leaders = (node for node, role in roles.items() if role in PRIMARY_ROLES)
            owners = {groups[node] for node in leaders if value_at(state[node], shard_path) is not UNSET}
            yield from (Ownership(key, group, start, now) for group, start in since.items() if group not in owners)
            since = {group: since.get(group, now) for group in sorted(owners)}
        yield from (Ownership(key, group, start, now) for group, start in since.items())
