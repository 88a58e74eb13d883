"""Runs the workers of a declared store inside the bench, which saves each run the start of a traced Python.

This is safe only for an adapter whose sole I/O is `site.dial` (`is_sans_io`). workers.py runs all others.

A declared store is a system defined with `store()`. A worker runs its client code, and gets two types of request: a
`Call` of an adapter function such as `ready`, or an operation. A `Site` describes a server and how to connect to it.
"""

import pickle
from collections import deque
from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from typing import Any, cast

from tblib import Traceback

from splitbrain.systems.database import Dial

from ..processes.clients.launcher import Worker
from ..processes.clients.session import Session
from ..processes.clients.worker import Call, Raised, Sending, WorkerCode, WorkerLocation, execute_request
from .inline_machine import InlineMachine
from .relay import Relay
from .simulated_clock import SimulatedClock
from .simulation import Simulation


class InlineLauncher:
    """A `Launcher` without processes."""

    def __init__(self, adapter: WorkerCode, simulation: Simulation, clock: SimulatedClock, relay: Relay) -> None:
        self._arguments = adapter, simulation, clock, relay
        self._machines: list[InlineMachine] = []

    def start(self, location: WorkerLocation) -> Worker:
        worker = InlineWorker(*self._arguments, location.address)
        self._machines.append(worker.machine)
        return Worker(worker, worker.close)

    def close(self) -> None:
        while self._machines:
            self._machines.pop().close()


class InlineWorker:
    """An in-process worker that is also its `MessagePipe`. `on_message` is called for each message from the worker."""

    def __init__(
        self, adapter: WorkerCode, simulation: Simulation, clock: SimulatedClock, relay: Relay, address: str
    ) -> None:
        self.machine = InlineMachine(simulation, relay, address, self._serve, self._notify)
        self.on_message: Callable[[], None] | None = None
        self.closed = False
        self._adapter = adapter
        self._clock = clock
        self._alarm: Callable[[], None] | None = None
        """Wakes the task that waits in `poll`, if any."""
        self._requests: deque[bytes] = deque()
        self._messages: deque[object] = deque()

    def fileno(self) -> int:
        raise OSError("an inline worker has no descriptor")

    def send(self, message: Any) -> None:
        self.send_bytes(pickle.dumps(message))

    def send_bytes(self, data: bytes) -> None:
        self._requests.append(data)
        self.machine.wake()

    def poll(self, timeout: float) -> bool:
        self._alarm = self._clock.alarm()
        self._clock.wait(timeout, lambda: self._messages)
        self._alarm = None
        return bool(self._messages)

    def recv(self) -> Any:
        return self._messages.popleft()

    def close(self) -> None:
        if not self.closed:
            self.closed = True
            self.machine.kill()

    def _notify(self) -> None:
        while self._messages and self.on_message is not None:
            self.on_message()
        if self._messages and self._alarm is not None:
            self._alarm()

    def _serve(self) -> None:
        """The counterpart of `serve` in processes/clients/worker.py."""
        reply = self._messages.append
        session = Session(*self._adapter, lambda server: reply(Sending(server)), self.machine)
        unpacked = lru_cache(2)(self._decode_request)  # The same `ready` and `role` calls recur often.
        while True:
            while not self._requests:
                self.machine.wait()
            request = unpacked(self._requests.popleft())
            try:
                if isinstance(request, Call):
                    reply(request.function(self._adapter.database, *request.sites))
                else:
                    reply(execute_request(request, session))
            except Exception as error:
                reply(Raised(error, Traceback(error.__traceback__)))

    def _decode_request(self, data: bytes) -> Any:
        request = pickle.loads(data)
        if isinstance(request, Call):
            return Call(request.function, self._with_own_dial(request.sites))
        invocation, site, *flags = request
        return invocation, site and self._with_own_dial(site), *flags

    def _with_own_dial(self, sites: Any) -> Any:
        """Return a copy of a site, or of nested site lists, that connects and waits on this worker's machine."""
        if isinstance(sites, list):
            return [*map(self._with_own_dial, sites)]
        return replace(sites, dial=cast(Dial, self.machine.dial), _clock=self.machine)
