"""The clients of a walk. They follow the server that serves the key in use, and react to changes of the leader.

Some clients belong to one server, their *contact*. Others choose a server themselves and retry (`routing`), so that
only the network steers them. Methods that wait are coroutines: read `yield from` as `await`.
"""

from collections import defaultdict
from collections.abc import Sequence
from random import Random
from typing import Final

from splitbrain.histories.operation import Value
from splitbrain.nemesis.injection.moments import Moments
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.groups import is_declared_store
from splitbrain.systems.system import System

from ..definition.generators import Context, Request, Update
from ..definition.workload import Calls
from ..runner.controllers.stepped import Steps
from .cluster import Cluster, Pace
from .driver import Attempt, Call, Condition, Driver
from .operations import Operations

NEW_CLIENTS: Final = 0.25
"""The share of requests to Python nodes from a new client. It does not know the leader, so it may reach an old one."""
MAX_TRIES, MAX_TRIES_PER_ELECTION = 3, 9
OTHER_KEYS: Final = 0.25
"""The share of a burst's writes that go to a random key."""
READS: Final = 0.25
"""The share of reads among mixed requests."""
RECONFIGURATIONS: Final = 0.15
"""The share of mixed requests that move data between groups, if the workload has any."""


class Traffic:
    """`contacts` has the server of each client thread, or "" if the thread chooses its own."""

    def __init__(
        self,
        driver: Driver,
        cluster: Cluster,
        moments: Moments,
        pace: Pace,
        operations: Operations,
        calls: Calls,
        system: System,
        contacts: Sequence[str],
        random: Random,
    ) -> None:
        self.keys = operations.keys or [None]
        self.key = self._acknowledged_key = self.keys[0]
        """The key in use."""
        self.homes: dict[Value, str] = {}
        """For each key, the server that acknowledged its last write."""
        self._served_at = -1  # when the latest acknowledged write was sent
        self._successes = 0
        self._has_moved = False
        self._tried_at: defaultdict[str, list[int]] = defaultdict(list)
        self._driver = driver
        self._cluster = cluster
        self._moments = moments
        self._pace = pace
        self._operations = operations
        self._calls = calls
        self._contacts = contacts
        self._random = random
        self.has_routing = not contacts[0]
        self.client_count = len(contacts)
        self._is_external = system.fault_model.traced
        self._can_be_direct = system.database is not None and is_declared_store(system.database)
        self._used_at = [0] * len(contacts)
        self._workload_threads: set[int] = set()

    @property
    def is_served(self) -> bool:
        """Whether a write that began after the last fault was acknowledged."""
        return self._served_at >= self._cluster.disturbed_at

    @property
    def home(self) -> str:
        """The server that probably serves the key in use, even if it has just been cut off."""
        return self.homes.get(self.key) or self._cluster.leader_of(self._cluster.group)

    def begin_step(self) -> None:
        """Use a key of the step's group. If writes form chains, one key shows the most damage."""
        members = self._cluster.group.members
        keys = [key for key in self.keys if self.homes.get(key, members[0]) in members] or self.keys
        is_alone = len(members) == len(self._cluster.group_of)
        self.key = keys[0] if is_alone and self._operations.has_chains else self._random.choice(keys)
        self._operations.begin_step()

    # Single requests. Each returns None if the server has no idle client.

    def write(self, server: str, *, follows: bool = False, timeout: int = 0, key: Value = None) -> Call | None:
        """With `follows`, the client follows rejections to other servers, and retries."""
        return self._send(self._operations.write(self.key if key is None else key), server, follows, timeout)

    def read(self, server: str, *, follows: bool = False, key: Value = None) -> Call | None:
        """By default, read the key of the last acknowledged write, which a server that is behind lacks."""
        call = self._send(self._operations.read(self._acknowledged_key if key is None else key), server, follows)
        if call is not None:
            call.is_meant_to_read = True
        return call

    def mixed(self, server: str, key: Value = None) -> Call | None:
        if self._calls.reconfigure is not None and self._random.random() < RECONFIGURATIONS:
            return self._send(self._calls.reconfigure(), server, follows=True)
        return self.read(server) if self._random.random() < READS else self.write(server, key=key)

    def idle_threads(self, server: str) -> list[int]:
        contact, busy = self.contact_for(server), self._driver.clients.open
        return [thread for thread, its in enumerate(self._contacts) if its == contact and thread not in busy]

    def contact_for(self, server: str) -> str:
        """Return the server itself if it has clients. Otherwise return one that has, such as a gateway."""
        if self.has_routing or server in self._contacts:
            return "" if self.has_routing else server
        return self._random.choice([*filter(self._cluster.is_running, self._contacts)] or self._contacts)

    # Series of requests. Each ends early at the awaited moment.

    def wait(self, time: int, until: Condition = bool) -> Steps:
        """Wait, and react to a change of the leader.

        A server that seems to have won gets a read and a write at once, because it may not know yet what its
        predecessor has committed. Once it acknowledges a write, the others get reads, because one may still lead.
        """
        driver, moments = self._driver, self._moments
        end = driver.now + time
        while driver.now < end and not (moments.reached or until()):
            yield from driver.sleep(
                end - driver.now, lambda: moments.reached or moments.claimants or self._has_moved or until()
            )
            if self._has_moved:
                self._read_elsewhere()
            for server in dict.fromkeys(moments.claimants):
                may_serve_key = server in self._contacts and server in self._cluster.group_of[self.home].members
                if may_serve_key and not (moments.reached or self._has_open_write(server)):
                    self._try_claimant(server)
            moments.claimants.clear()

    def serve(self, timeout: int) -> Attempt:
        """Wait until a new write is acknowledged. Requests cost CPU time, so there are few during an election."""
        driver, moments, pace = self._driver, self._moments, self._pace
        began_at = driver.now
        while not (self.is_served or moments.reached) and (waited := driver.now - began_at) < timeout:
            if moments.leader not in self._cluster.absent or self.has_routing:  # Otherwise it has only just left.
                self._probe(waited)
            moments.leader = ""
            successes = self._successes  # A write may follow the read of its key.
            gap = min(max(pace.election * 3 // 4, waited // 4), timeout - waited)
            yield from self.wait(gap, lambda: self._successes > successes)  # noqa: B023
        if self.is_served and not moments.reached:
            if pace.latencies and driver.now - began_at > 3 * pace.brief:
                pace.elections.append(driver.now - began_at)
            self._cluster.recently_absent = ()
            moments.actor, moments.peer = self.home, ""
        return self.is_served

    def burst(self, count: int) -> Steps:
        """Make this many requests, a few at once, as long as they succeed. The servers may have to compact."""
        width = self._random.choice((1, 2, 4)) if self._is_external else 1
        for left in range(count, 0, -width):
            calls = [self._request_of_burst() for _ in range(min(width, left))]
            if not (yield from self.finish(calls)) or self._moments.reached:
                return

    def read_all_keys(self) -> Steps:
        for key, home in [*self.homes.items()]:
            yield from self.finish([self._send(self._operations.read(key), home, follows=True)])

    def finish(self, calls: Sequence[Call | None]) -> Attempt:
        """Wait for the calls, and return whether any has succeeded."""
        sent = [call for call in calls if call is not None]
        timeout = self._pace.patience if self.has_routing else 2 * self._pace.brief
        yield from self.wait(timeout, lambda: all(call.is_over for call in sent))
        return any(call.has_succeeded for call in sent)

    def update(self, call: Call, update: Update) -> None:
        """Learn from each invocation and completion."""
        self._operations.update(update)
        if update.thread in self._workload_threads:
            self._calls.faults.update(update)
        if not call.has_succeeded or update.completion is None:
            return
        self._successes += 1
        if call.is_meant_to_read or self._operations.is_read(call.request):
            return
        key = call.request.key if call.request.key in self.keys else self.key
        self._pace.latencies.append(update.completion.time - call.sent)
        self._acknowledged_key = key
        server = self._moments.responders.get(f"c{update.thread}") or self.home
        is_first = self._served_at < self._cluster.disturbed_at <= call.sent
        self._has_moved |= server != self.homes.get(key, server) or (is_first and bool(self._cluster.absent))
        self.homes[key] = self._moments.leader = server
        self._served_at = max(self._served_at, call.sent)

    def _read_elsewhere(self) -> None:
        self._has_moved = False
        home = self.homes[self._acknowledged_key]
        for name in self._cluster.group_of[home].members:
            if name != home and name in self._contacts and self._cluster.is_running(name):
                self.read(name)

    def _try_claimant(self, server: str) -> None:
        """An election takes a few rounds. A server that goes on without winning gets no more requests for a while."""
        now = self._driver.now
        earlier = [time for time in self._tried_at[server] if time > max(self._served_at, now - self._pace.election)]
        recent = [time for time in earlier if time > now - self._pace.brief]
        if len(recent) < MAX_TRIES and len(earlier) < MAX_TRIES_PER_ELECTION:
            self._tried_at[server] = [*earlier, now]
            self.read(server)
            self.write(server)

    def _probe(self, waited: int) -> None:
        """Write at the likely leader. Search for another only if that cannot end at an absent one, or must be."""
        cluster, home = self._cluster, self.home
        if waited or home in cluster.absent:
            home = cluster.leader_of(cluster.group_of[home])
        if not self._has_open_write(home):
            follows = not cluster.absent or waited > 2 * self._pace.election
            self.write(home, follows=follows, timeout=self._pace.patience // 2 * (not self.has_routing))

    def _has_open_write(self, server: str) -> bool:
        """Whether a recent write is open there. Clients that choose their server may be stuck at an absent one."""
        since = max(self._cluster.disturbed_at, self._driver.now - self._pace.patience // 2)
        return any(
            self._contacts[thread] in ("", server) and call.sent >= since and not self._operations.is_read(call.request)
            for thread, call in self._driver.clients.open.items()
        )

    def _request_of_burst(self) -> Call | None:
        key = self._random.choice(self.keys) if self._random.random() < OTHER_KEYS else self.key
        if self.has_routing:
            return self.mixed("", key)
        return self.write(self.homes.get(key, self.home), follows=True, key=key)

    def _send(self, request: Request | None, server: str, follows: bool, timeout: int = 0) -> Call | None:
        """Without a `request`, the workload makes one."""
        if not (idle := self.idle_threads(server)):
            return None
        thread = self._random.choice(idle) if self.has_routing else idle[0]
        self._workload_threads.discard(thread)
        if request is None:
            threads = tuple(range(len(self._contacts)))
            step = self._calls.faults.next(Context(self._driver.now, (thread,), threads))
            if not isinstance(step, Request):
                return None
            request = step
            self._workload_threads.add(thread)
        # A connection from before its server's restart would only fail.
        is_outdated = self._used_at[thread] <= self._cluster.killed_at.get(self._contacts[thread], -1)
        self._used_at[thread] = self._driver.now
        return self._driver.send_request(
            request,
            thread,
            timeout=self._whole_timeout(timeout, len(idle)),
            new_client=is_outdated if self._is_external else self._random.random() < NEW_CLIENTS,
            direct=self._can_be_direct and not (follows or self.has_routing),
        )

    def _whole_timeout(self, timeout: int, idle_count: int) -> int | None:
        """Wait for several elections, because a late response may be the only sign of damage. Keep one client free.

        A lab's retries are under test, and a timeout would end them, so its requests keep the test's timeout.
        """
        if self.has_routing and self._is_external:
            return None
        is_last = idle_count == 1 and not self.has_routing
        timeout = timeout or (self._pace.brief if is_last else 2 * self._pace.failover)
        return timeout + -timeout % MILLISECOND  # Timeouts appear in histories and regression tests.
