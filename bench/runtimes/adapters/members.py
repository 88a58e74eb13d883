"""The fault `members`: a server is removed from its cluster, and later added again without its data.

The injector treats this fault like a kill and a restart. For n3:

1. The "kill" calls `remove`. A peer is asked to remove n3 from the cluster, and n3's processes are then killed.
2. The "restart" only sets `server.up`. A peer is then asked to add n3, which starts with freshly prepared files.
   n3 starts before it is added if that takes long, because some clusters add only a server that responds.

Both can take long, so each change is a generator (`_change`) that yields whenever it must wait. `advance` resumes it.
"""

import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from dataclasses import replace
from itertools import cycle, takewhile
from typing import Final

from splitbrain.nemesis.cluster.leader_inference import is_leader
from splitbrain.nemesis.cluster.primitives import Time
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.database import Adapter, Refused, Site, Unknown

from ..crashes.crash import describe_exit_code
from ..nodes.clock import RunClock
from ..processes.clients.launcher import Caller
from . import adapter_calls
from .adapter_errors import calling
from .server import Server

REQUEST_TIMEOUT_SECONDS: Final = 5.0
"""The timeout of one membership request, in seconds."""
RETRY_DELAY_SECONDS: Final = 0.25
"""Seconds between two attempts."""
STEP_INTERVAL_NS: Final = 20 * MILLISECOND
START_DELAY_NS: Final = SECOND
"""How long a server waits to be added before it starts anyway, and before it starts again after an exit."""


class MembershipChanges:
    """Runs membership changes concurrently with clients and other faults. A blocking wait must call `advance`.

    `caller` calls the adapter from a server's network. `start` starts a server's processes.
    """

    def __init__(
        self,
        servers: Mapping[str, Server],
        caller: Callable[[str], Caller],
        start: Callable[[str], None],
        clock: RunClock,
        timers: Time,
    ) -> None:
        self.notes: list[str] = []
        self._servers = servers
        self._caller = caller
        self._start = start
        self._clock = clock
        self._timers = timers
        self._changes: dict[str, Iterator[None]] = {}
        self._closed = threading.Event()

    def remove(self, name: str) -> None:
        """Begin to remove a server. It counts as down from now on, and is added again once it counts as up."""
        server = self._servers[name]
        if server.is_removed:  # Its previous change is still in progress, and now waits for the end of this fault.
            server.up = False
        else:
            server.withdraw()
            self._changes[name] = self._change(server)
        self._keep_advancing()

    def advance(self) -> None:
        """Advance each pending change. Raises ContractError if the adapter's code fails."""
        for name, change in list(self._changes.items()):
            try:
                next(change)
            except StopIteration:
                del self._changes[name]

    def close(self) -> None:
        self._closed.set()

    def _keep_advancing(self) -> None:
        """Use timers, because the runner wakes at other times in a walk than in its recording."""
        self.advance()
        if self._changes:
            self._timers.call(STEP_INTERVAL_NS, self._keep_advancing)

    def _change(self, server: Server) -> Iterator[None]:
        """Remove, wipe and re-add one server. Yield whenever a step has to wait."""
        yield from self._request(adapter_calls.remove_member, server)
        server.end_processes()
        while not server.up:  # The fault has not ended yet.
            yield

        adding = self._request(adapter_calls.add_member, server)
        start_at = self._clock.now + START_DELAY_NS
        yield from takewhile(lambda _: self._clock.now < start_at, adding)
        server.wipe()
        server.site = replace(server.site, joins=True)
        with calling("prepare", server.name):
            server.prepare()
        while not server.up or server.blocked:  # Another fault has killed or paused it meanwhile.
            yield

        server.joining = True
        self._start(server.name)
        restarting = self._restart_until_ready(server)
        for _ in adding:
            yield next(restarting)  # A removed server is not polled, and so cannot become ready.
        server.is_removed = False
        yield from restarting
        server.joining = False

    def _restart_until_ready(self, server: Server) -> Iterator[None]:
        """Restart a joining server if it exits, as many do before they are added, or if a fault isolates them."""
        started_early = server.is_removed
        while not server.ready:
            if server.up and (code := server.exit_code) is not None:
                status = describe_exit_code(code)
                note = f"{server.name} exited {status} while joining the cluster, and was restarted; see its log"
                if not started_early and note not in self.notes:
                    self.notes.append(note)
                retry_at = self._clock.now + START_DELAY_NS
                while self._clock.now < retry_at or server.blocked:
                    yield
                if server.up and server.exit_code is not None:
                    self._start(server.name)
                started_early = server.is_removed
            yield

    def _request(self, adapter_method: Callable[[Adapter, Site, Site], None], server: Server) -> Iterator[None]:
        """Ask the other servers in turn, until one has made the change."""
        errors: list[Exception] = []
        peers = [other for other in self._servers.values() if other is not server]
        peers = [other for other in peers if other.site.group == server.site.group] or peers  # Prefer its own group.
        peers.sort(key=lambda peer: not is_leader(peer))  # It may be cut off, and still accept the change.

        def ask() -> None:
            for peer in cycle(peers or [server]):
                try:
                    if peer.ready and not peer.blocked:
                        with closing(self._caller(peer.name)) as caller:
                            caller(adapter_method, replace(peer.site, timeout=REQUEST_TIMEOUT_SECONDS), server.site)
                        return
                except (OSError, Refused, Unknown) as error:
                    server.not_ready_reason = f"the request to {peer.name} failed: {error}"
                except Exception as error:
                    errors.append(error)
                    return
                self._clock.sleep(RETRY_DELAY_SECONDS)
                if self._closed.is_set() or server.lost:
                    return

        server.not_ready_reason = "no other server is ready for the request"
        is_asking = self._clock.spawn(ask)
        while is_asking():
            yield
        for error in errors:  # Raise the background task's error here, labeled with the adapter method's name.
            with calling(adapter_method.__name__, server.name):
                raise error
