"""Decides at which crash points a server is killed or loses power, so that new and promising ones are tried first.

The injector calls `choose` whenever a server is about to change or sync a file. A *site* is the name of such a crash
point (file_points.py). Its level is its number of earlier tries plus its `rank`: 0 if it is likely to expose a bug, and
1 if not or if the server is starting. A run tries only the sites below its own `level`. With `level` 1:

    site              tries  rank  decision
    > remove log.#    0      0     inject a fault
    > remove log.#    1      0     skip until `level` is 2
    write log.#       0      1     skip until `level` is 2

bench/runner/crash_points/controller.py raises `level` when few sites qualify, and sets `is_stalled` and `is_held`.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from statistics import median_low

from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import FaultModel

from ..cluster.primitives import ServerState
from ..family import Family
from ..fault import Fault, Trigger
from ..plan import Aim
from ..sampling import log_uniform
from ..search_tuning import (
    DOWNTIME_NS,
    FAULT_START_WINDOW_NS,
    FINAL_MOVE,
    MAX_CRASH_POINT_FAULTS,
    MAX_UPGRADE_FAULTS,
    RETRY_PROBABILITY,
    SYNC_STALL_RANGE_NS,
    instant_delay,
)
from ..selection import limit
from .point_kinds import coverage_key, family_at, rank, repeated_step
from .point_selector import PointSelector


class CrashPointSelector(PointSelector):
    """Creates a run's crash-point `faults`, with the settings in `aim`. Times are nanoseconds."""

    def __init__(self, aim: Aim, model: FaultModel, units: Iterator[int], seed: int) -> None:
        super().__init__()
        self.servers: Mapping[str, ServerState] = {}
        self.faults: list[Fault] = []
        # Start at the median level of the sites from earlier runs.
        self.level = median_low([tries + rank(site) for site, tries in aim.tried] or [1])
        self.is_stalled = False
        """Set while clients are not being served. Faults on other servers would then only hide the cause."""
        self.is_held = False
        """Blocks faults until the controller has first cut all servers' power. An earlier restart would make all files
        durable, and so hide missing syncs.
        """
        self.interrupted_step = ""
        """The rare call that the last fault interrupted, such as `remove log.#`, until its server retries it."""
        self.awaits_shutdowns = False
        """Set in the final move, which stops only servers that are shutting down."""
        self._tried_in_shutdowns: set[str] = set()
        self._seen_in_upgrade: set[str] = set()
        self._upgrade_fault_count = 0
        self.kinds = aim.kinds
        self._settings = aim
        self._model = model
        self._groups: Mapping[str, str] = {}
        self._units = units  # Yields unused fault ids.
        self._seed = seed
        self._random = stream(seed, "nemesis", "points")
        self._tried = Counter(dict(aim.tried))
        self._busy_until = 0  # By then, the last fault has stopped its server.

    @property
    def is_done(self) -> bool:
        most = self._settings.most
        reserves_faults = FINAL_MOVE in self._settings.moves and not self.awaits_shutdowns
        return len(self.faults) >= (
            min(most, MAX_CRASH_POINT_FAULTS + self._upgrade_fault_count) if reserves_faults else most
        )

    @property
    def last_server(self) -> str:
        """The server of the last fault; "" if there was none."""
        at = self.faults[-1].at if self.faults else None
        return at.node if isinstance(at, Trigger) else ""

    @property
    def replicas(self) -> list[str]:
        """The servers of the largest group, or all servers if each is alone in its group."""
        [(largest, size)] = Counter(self._groups.values()).most_common(1)
        return [name for name in self.servers if size == 1 or self._groups[name] == largest]

    def register_servers(self, servers: Mapping[str, ServerState], groups: Mapping[str, str]) -> None:
        self.servers = servers
        self._groups = groups
        self._model = self._model.among(groups)

    def watch_upgrade(self, server: str) -> None:
        """Target only the first start of this server's new version. "" ends that."""
        self.upgrading = server
        self._seen_in_upgrade.clear()

    def _fault_at(self, server: str, site: str, now: int) -> Fault | None:
        if (server, repeated_step(site)) == (self.last_server, self.interrupted_step):
            self.interrupted_step = ""
        family = self._family_at(server, site)
        if family is None or self.is_held or not self._may_stop(server, now) or not self._should_try(server, site):
            return None

        self._tried[self._key(site)] += 1
        if self.upgrading:
            self._upgrade_fault_count += 1
        if self.awaits_shutdowns:
            self._tried_in_shutdowns.add(site)
        self.interrupted_step = repeated_step(site)
        fault = self._new_fault(family, server, site)
        self.faults.append(fault)
        self._busy_until = now + max(FAULT_START_WINDOW_NS, fault.disk_stall)
        return fault

    def _key(self, site: str) -> str:
        return coverage_key(site, in_upgrade=bool(self.upgrading))

    def _family_at(self, server: str, site: str) -> Family | None:
        """Return the fault type for this site, or None if it has none or the server does not tolerate it."""
        family = family_at(site, self._settings)
        return family if family and self._limit(family, server) else None

    def _limit(self, family: Family, server: str) -> int:
        return limit(family, self._model.tolerance(self._groups[server]))

    def _may_stop(self, server: str, now: int) -> bool:
        """Allow only one stopped server at a time. It may be stopped once more while it recovers."""
        if self.is_done or now < self._busy_until or (self.is_stalled and server != self.last_server):
            return False
        if self.awaits_shutdowns and self.servers[server].up:
            return False
        others = (state for name, state in self.servers.items() if name != server)
        if self.upgrading:  # A migration runs only once, so it is stopped again and again, each time a step later.
            is_new_version = server == self.upgrading and self.servers[server].up
            if not is_new_version or self._upgrade_fault_count == MAX_UPGRADE_FAULTS:
                return False
        elif self.servers[server].start_attempts > 1:  # It counts the starts since the server last served.
            return False
        return all(state.up and not state.start_attempts for state in others)

    def _should_try(self, server: str, site: str) -> bool:
        only = self._settings.only  # If not empty, the run tries no other sites.
        # The faults alternate: `only[0]` on a serving server (0 start attempts), then `only[1]` in its restart (1).
        if len(only) > 1:
            start_attempts = self.servers[server].start_attempts
            return start_attempts == len(self.faults) % len(only) and site == only[start_attempts]
        if only:
            return site in only
        tries = self._tried[self._key(site)]
        if self.upgrading:
            is_open = site not in self._seen_in_upgrade and site not in self._settings.spared
            self._seen_in_upgrade.add(site)
            return is_open and self._random.random() < 1 / (1 + tries)
        site_level = tries + max(rank(site), self.servers[server].start_attempts)
        # Earlier tries say little about a shutdown, because other code may have a site of the same name.
        is_covered = site in self._tried_in_shutdowns if self.awaits_shutdowns else site_level >= self.level
        if site in self._settings.spared or is_covered:  # A spared site has a known failure.
            return False
        return not tries or self._random.random() < RETRY_PROBABILITY

    def _new_fault(self, family: Family, server: str, site: str) -> Fault:
        at = self._trigger_for_last_visit(server, site)
        if family != "power":
            return Fault(unit=next(self._units), family=family, on="trigger", at=at, lasts=DOWNTIME_NS)
        # If all servers lose the same write, none can repair the others.
        sizes = Counter(self._groups.values())
        hits_all = all(self._limit(family, name) >= sizes[group] for name, group in self._groups.items())
        on = "all" if hits_all and not self.servers[server].start_attempts else "trigger"
        # Odd tries lose all unsynced data (`rate=1`). Even tries keep some sectors, and so tear writes.
        loses_all = self._tried[self._key(site)] % 2
        stall = self._sync_stall(site)
        return Fault(
            unit=next(self._units),
            family=family,
            on=on,
            at=at,
            lasts=stall + DOWNTIME_NS,
            delay=stall or instant_delay(family),
            rate=loses_all,
        )

    def _sync_stall(self, site: str) -> int:
        """Return how long the sync hangs before the power fails: 0 in tries 2, 5, 8 and so on.

        The length depends only on the seed and the site, so a rerun with fewer faults gets the same one.
        """
        if self._tried[self._key(site)] % 3 == 2:
            return 0
        random = stream(self._seed, "nemesis", "sync stall", site)
        return round(log_uniform(random, *SYNC_STALL_RANGE_NS) / MILLISECOND) * MILLISECOND
