"""The invariants that are watched during a simulated run."""

from collections.abc import Callable, Sequence
from copy import deepcopy

from splitbrain.errors import ContractError
from splitbrain.systems.system import Broken, Monitor

from ..actions import InvariantBroken, RuntimeEvent
from ..nodes.host import Host


class Monitors:
    """The monitors of a run. An invariant that is broken goes to `reports`, once.

    `failed` gives the error to raise where a monitor has raised one itself.
    """

    __slots__ = ("_failed", "_reports", "_watches")

    def __init__(
        self,
        monitors: Sequence[Monitor],
        reports: list[RuntimeEvent],
        failed: Callable[[Host, Callable[..., object], Exception], ContractError],
    ) -> None:
        self._reports = reports
        self._failed = failed
        self._watches: dict[type, tuple[_Watch, ...]] = {}
        for watch in map(_Watch, monitors):
            for wanted in watch.events:
                self._watches[wanted] = (*self._watches.get(wanted, ()), watch)

    def look(self, host: Host, event: object) -> None:
        """Show a server that is up to all who want to see it after such an event."""
        watches = self._watches.get(type(event))
        if watches is None:
            return
        node, name = host.parts[""].instance, host.name
        for watch in watches:
            state = watch.state
            try:
                new = watch.observe(state, event, node, name)
            except Exception as error:
                raise self._failed(host, watch.observe, error) from error
            if new is not state:
                self.update(watch, new, name)

    def update(self, watch: "_Watch", state: object, name: str) -> None:
        """Keep what a monitor has made of its state. One whose invariant is broken sees no more."""
        watch.state = state
        if isinstance(state, Broken):
            for wanted in watch.events:
                self._watches[wanted] = tuple(one for one in self._watches[wanted] if one is not watch)
            self._reports.append(InvariantBroken(watch.name, state.sentence, name, str(state.reason or "")))


class _Watch:
    """A monitor, and its state so far."""

    __slots__ = ("events", "name", "observe", "state")

    def __init__(self, monitor: Monitor) -> None:
        self.name = monitor.name
        self.events = monitor.events
        self.observe = monitor.observe
        self.state = own(monitor.initial)


def own(initial: object) -> object:
    """A run's own copy of the state that a monitor begins with, since the monitor may change it in place.

    What has nothing in it stays itself, because it may be compared by identity, and so does what cannot be copied.
    """
    try:
        if type(initial).__eq__ is object.__eq__ and initial.__getstate__() is None:
            return initial
        return deepcopy(initial)
    except Exception:
        return initial
