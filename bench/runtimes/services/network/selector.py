"""The selector for event loops. Sockets update its set of ready files themselves, so it never polls them."""

import selectors
from selectors import SelectorKey
from typing import Any

from ..machine.machine import Machine
from .endpoints import Endpoint, Ready
from .polling import watchable


class Selector(selectors._BaseSelectorImpl):
    """Waits in the simulator. It may wake early, and must not be called inside a task: event loops allow for both."""

    __slots__ = ("_any_ready", "_ready", "_scheduler")

    def __init__(self, machine: Machine) -> None:
        super().__init__()
        self._machine = machine
        self._scheduler = machine.scheduler
        self._watched: dict[int, Endpoint] = {}
        self._ready: Ready = {}
        self._any_ready = self._ready.__len__  # The wait condition. `wake` recognizes it by identity.

    def register(self, fileobj: Any, events: int, data: Any = None) -> SelectorKey:
        key = super().register(fileobj, events, data)
        try:
            endpoint = self._watched[key.fd] = watchable(self._machine, key.fd)
        except OSError:
            super().unregister(fileobj)
            raise
        endpoint.watches.append((self._ready, key.fd, events, key))
        endpoint.set_ready(endpoint.ready)  # Adds it to `_ready` if it is ready already.
        return key

    def unregister(self, fileobj: Any) -> SelectorKey:
        key = super().unregister(fileobj)
        self._watched.pop(key.fd).unwatch(key.fd, self._ready)
        return key

    def modify(self, fileobj: Any, events: int, data: Any = None) -> SelectorKey:
        if self._machine.dead:  # The kill has already closed the file, and its transport is only now being aborted.
            return self.get_key(fileobj)
        return self.register(self.unregister(fileobj).fileobj, events, data)

    def select(self, timeout: float | None = None) -> list[tuple[SelectorKey, int]]:
        """Return the ready files, waiting up to `timeout` seconds if there are none."""
        scheduler, ready = self._scheduler, self._ready
        if timeout != 0 and not ready:
            scheduler.idle(None if timeout is None else scheduler.deadline(timeout), self._any_ready)
        scheduler.turn()  # Counts a loop iteration, and may suspend the thread briefly, as a busy machine would.
        return [*ready.values()] if ready else []

    def wake(self) -> None:
        """End the wait of the main thread's event loop, although no file is ready."""
        main = self._scheduler.main
        if main.condition is self._any_ready:
            main.due = 0  # Its deadline has now passed.

    def close(self) -> None:
        for number in [*self._watched]:
            self.unregister(number)
        super().close()
