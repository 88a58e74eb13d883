"""Receives the events of a database's servers and clients, and reports them to the runner.

`injector.fire` announces an event, such as a new leader, so that the faults that wait for it can begin. `served` tracks
which servers the clients' requests reach.
"""

from collections.abc import Callable, Mapping

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.systems.database import READS

from ..actions import Completed, RuntimeEventQueue
from ..processes.clients.client import Client
from ..processes.clients.mailbox import Mailbox
from ..processes.networks.round_trips import RoundTrips
from ..processes.recorder import Recorder
from ..processes.timers import Timers
from .incomplete_reads import without_incomplete_read
from .inferred_roles import InferredRoles
from .served_requests import ServedRequests
from .server import Server

type Posted = Completed | Server | BaseException | Callable[[], None]


class Inbox:
    """Collects events from other threads (`post`), and passes them to the injector and to `reports` (`wait`).

    Clients put their completions in `mailbox`. `by_quorum` is true if reads need a quorum.
    """

    def __init__(
        self,
        timers: Timers,
        injector: FaultInjector,
        reports: RuntimeEventQueue,
        recorder: Recorder,
        trips: RoundTrips,
        by_quorum: bool,
        mailbox: Mailbox[Posted],
        served: ServedRequests | None = None,
        roles: InferredRoles | None = None,
        servers: Mapping[str, Server] = {},
    ) -> None:
        self.last_change = 0
        """When a server last changed its role or became ready, or an operation last failed."""
        self._served = served
        self._roles = roles
        self._servers = servers
        self.keys: set[str] = set()
        """The keys of all operations so far."""
        self.success_count = 0
        self.key_in_use = ""
        """The key of the latest operation."""
        self._timers = timers
        self._injector = injector
        self._reports = reports
        self._recorder = recorder
        self._trips = trips
        self._by_quorum = by_quorum
        self._mailbox = mailbox
        self._pending_operations: dict[int, tuple[Client, Invocation, Mapping[str, int]]] = {}

    def record_invocation(self, client: Client, op: Invocation) -> None:
        """Record that a client has started an operation."""
        start_counts = {name: server.start_count for name, server in self._servers.items()}
        self._pending_operations[op.operation] = client, op, start_counts
        if op.key is not None:
            self.key_in_use = str(op.key)
            self.keys.add(self.key_in_use)
        self._injector.fire("invoke", op.f, client)

    def post(self, event: Posted) -> None:
        """Queue a completion, a server whose state has changed, an error, or a function to call. Thread-safe."""
        if isinstance(event, Server):
            self._recorder.role(event.name, event.role)
        self._mailbox.put(event)

    def wait(self, until: int | None) -> None:
        """Process timers and events until there is something to report, or until the time `until`."""
        while not self._reports:
            if self._timers.run_next():
                continue
            if (event := self._mailbox.get(self._timers.seconds_left(until))) is not None:
                self._handle(event)
            elif until is not None and self._timers.now >= until:
                return

    def _handle(self, event: Posted) -> None:
        if isinstance(event, Completed):
            self._handle_completion(event)
        elif isinstance(event, BaseException):
            raise event
        elif isinstance(event, Server):
            self._handle_server_change(event)
        else:
            event()

    def _handle_server_change(self, server: Server) -> None:
        self.last_change = self._timers.now
        if server.ready:
            self._injector.mark_serving(server.name)
        self._injector.fire("role", server.role, server)

    def _handle_completion(self, event: Completed) -> None:
        if event.operation not in self._pending_operations:
            self._reports.append(event)
            return

        client, op, start_counts = self._pending_operations.pop(event.operation)
        event = without_incomplete_read(event, self._servers, start_counts)
        self._reports.append(event)
        is_ok = event.outcome == "ok"
        self.success_count += is_ok
        if not is_ok and event.error:
            self.last_change = self._timers.now
        if self._served is not None:
            self._served.record_completion(op, is_ok=is_ok)
        if self._roles is not None:
            for changed in self._roles.update(op, event.exchanges, self._timers.now):
                self._handle_server_change(changed)
        if self._by_quorum:
            server = self._recorder.server_of(op.operation)
            if server and op.f in READS and is_ok:
                # Flag a read that finished sooner than the link faults allow a round trip to a majority.
                self._trips.check_read(op.operation, server, op.time, self._timers.now)
        self._injector.fire("complete", op.f, client)
