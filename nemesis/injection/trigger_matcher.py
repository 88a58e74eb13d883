"""Decides whether an event passes a trigger's filters: event type, earliest time, preceding unit and node selector.

A *unit* is one fault of the schedule. `Trigger(moment="role", type="leader", follows=3, node="others:3")` matches once
fault 3 has started, when a server that it did not hit becomes the leader.
"""

from collections.abc import Mapping

from ..cluster.primitives import FaultPrimitives
from ..cluster.state import PRIMARY_ROLES
from ..fault import Effect, Trigger
from ..selectors import reference_in


class TriggerMatcher:
    """`effects` and `targets` are live views of the injector's tables, by unit id."""

    def __init__(
        self, primitives: FaultPrimitives, effects: Mapping[int, Effect], targets: Mapping[int, tuple[str, ...]]
    ) -> None:
        self._time = primitives.time
        self._server_states = primitives.servers.states
        self._effects = effects
        self._targets = targets

    def matches(self, trigger: Trigger, type_: str, node: str) -> bool:
        """Return whether an event passes the trigger's filters. The caller has already compared `moment`."""
        if trigger.type not in ("", type_) or self._time.now < trigger.after:  # "" matches every type.
            return False
        if trigger.follows is not None and trigger.follows not in self._effects:
            return False
        return not trigger.node or self._selects(trigger.node, node)

    def _selects(self, selector: str, name: str) -> bool:
        if selector in ("primaries", "followers") and selector not in self._server_states:  # A server's name wins.
            server = self._server_states.get(name)
            if server is None or not server.up:
                return False
            is_leader = server.believes() in PRIMARY_ROLES  # The role that the server itself reports.
            return is_leader if selector == "primaries" else not is_leader
        reference = reference_in(selector)
        if reference.kind == "role":
            return self._role_of(name) == reference.name
        if reference.unit is not None:  # For example, `unit:3`, `others:3` or `rest:3`.
            targets = self._targets.get(reference.unit, ())
            if reference.kind == "rest":  # All targets but one, which is a follower if possible.
                leaders_last = sorted(targets, key=lambda target: self._role_of(target) in PRIMARY_ROLES)
                return name in leaders_last[1:]
            return name in targets if reference.kind == "unit" else name not in targets
        return name in [item.strip() for item in selector.split(",")]

    def _role_of(self, name: str) -> str:
        server = self._server_states.get(name)
        return server.believes() if server is not None and server.up else ""
