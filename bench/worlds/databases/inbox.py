"""Receives the events of a database's servers and clients from their threads, and reports them to the runner."""

from collections.abc import Mapping
from queue import Empty, Queue

from ....histories.event import Invocation
from ....nemesis.injector import LeverInjector
from ....systems.database import READS
from ..actions import Completed, Reports
from ..machine.networks.round_trips import RoundTrips
from ..machine.recorder import Recorder
from ..machine.thread_client import Client
from ..machine.timers import Timers
from .server import Server


class Inbox:
    """Other threads call `tell`. The thread that calls `wait` passes their events to the injector and to `reports`.

    `quorum_readers` has the server of each client whose reads need a quorum.
    """

    def __init__(
        self,
        timers: Timers,
        injector: LeverInjector,
        reports: Reports,
        recorder: Recorder,
        trips: RoundTrips,
        quorum_readers: Mapping[str, str],
    ) -> None:
        self.keys: set[str] = set()
        """The keys of all operations so far."""
        self._timers = timers
        self._injector = injector
        self._reports = reports
        self._recorder = recorder
        self._trips = trips
        self._quorum_readers = quorum_readers
        # not a SimpleQueue: its `get` with a timeout may wait for ever, if the time is up just when something was taken
        self._queue: Queue[Completed | Server | BaseException] = Queue()
        self._open: dict[int, tuple[Client, Invocation]] = {}

    def invoked(self, client: Client, op: Invocation) -> None:
        """A client was given an operation."""
        self._open[op.operation] = client, op
        if op.key is not None:
            self.keys.add(str(op.key))
        self._injector.fire("invoke", op.f, client)

    def tell(self, event: Completed | Server | BaseException) -> None:
        """Pass on an answer, a server whose state has changed, or an error. Any thread may call this."""
        if isinstance(event, Server):
            self._recorder.role(event.name, event.role)
        self._queue.put(event)

    def wait(self, until: int | None) -> None:
        """Take in events, up to that time, or until there is something to be reported."""
        while not self._reports:
            if self._timers.run_next():
                continue
            try:
                event = self._queue.get(timeout=self._timers.seconds_left(until))
            except Empty:
                if until is not None and self._timers.now >= until:
                    return
            else:
                self._take_in(event)

    def _take_in(self, event: Completed | Server | BaseException) -> None:
        if isinstance(event, BaseException):
            raise event
        if isinstance(event, Server):
            if event.ready:
                self._injector.serves(event.name)
            self._injector.fire("role", event.role, event)
            return
        self._reports.append(event)
        if event.operation in self._open:
            client, op = self._open.pop(event.operation)
            if op.f in READS and event.outcome == "ok" and client.name in self._quorum_readers:
                self._trips.read(op.operation, self._quorum_readers[client.name], op.time, self._timers.now)
            self._injector.fire("complete", op.f, client)
