"""The invariants that are watched during a simulated run.

A monitor is a fold over the servers' events: `observe(state, event, node, name)` returns the next state, or `Broken`.
"""

from collections.abc import Callable, Sequence
from copy import deepcopy

from splitbrain.errors import ContractError
from splitbrain.systems.system import Broken, Monitor

from ..actions import InvariantBroken, RuntimeEvent
from ..nodes.host import Host


class Monitors:
    """Runs the monitors, and adds each violated invariant to `reports` once.

    `failed` wraps an exception that a monitor raises.
    """

    def __init__(
        self,
        monitors: Sequence[Monitor],
        reports: list[RuntimeEvent],
        failed: Callable[[Host, Callable[..., object], Exception], ContractError],
    ) -> None:
        self._reports = reports
        self._failed = failed
        self.watches: dict[type, tuple[_Watch, ...]] = {}
        """The subscribers of each type of event. Most types have none."""
        self._all = [*map(_Watch, monitors)]
        for watch in self._all:
            for event_type in watch.events:
                self.watches[event_type] = (*self.watches.get(event_type, ()), watch)

    @property
    def evaluated(self) -> tuple[str, ...]:
        """The names of the monitors that have observed an event."""
        return tuple(watch.name for watch in self._all if watch.has_observed)

    def notify(self, watches: Sequence[_Watch], host: Host, event: object) -> None:
        """Pass a running server to the `watches` of this event's type."""
        node = host.parts[""].instance  # the node itself, not a nested one
        name = host.name
        for watch in watches:
            state, observe = watch.state, watch.observe
            watch.has_observed = True
            try:
                new = observe(state, event, node, name)
            except Exception as error:
                raise self._failed(host, observe, error) from error
            if new is not state:
                self._update(watch, new, name)

    def _update(self, watch: _Watch, state: object, name: str) -> None:
        """Store a monitor's new state. If it is `Broken`, report the violation and unsubscribe the monitor."""
        watch.state = state
        if isinstance(state, Broken):
            for event_type in watch.events:
                self.watches[event_type] = tuple(one for one in self.watches[event_type] if one is not watch)
            self._reports.append(InvariantBroken(watch.name, state.sentence, name, str(state.reason or "")))


class _Watch:
    """A monitor, and its state so far."""

    def __init__(self, monitor: Monitor) -> None:
        self.name = monitor.name
        self.events = monitor.events
        self.state = copy_initial_state(monitor.initial)
        self.observe = monitor.observe
        self.has_observed = False


def copy_initial_state(initial: object) -> object:
    """Copy a monitor's initial state for one run, because the monitor may mutate it.

    Stateless sentinels, which may be compared by identity, and objects that cannot be copied are returned as they are.
    """
    try:
        if type(initial).__eq__ is object.__eq__ and initial.__getstate__() is None:
            return initial
        return deepcopy(initial)
    except Exception:
        return initial
