"""Watches the servers of a running cluster and the clients' operations for symptoms of faults.

The injector needs symptoms to confirm that a fault's command had an effect. Polls reveal silence, role changes and
replication lag. Operations reveal timeouts, refusals and slowness.

Lag is inferred from a server's replication *position*, a value that changes with each write that reaches it. Suppose
that db2's position last changed at 5.0 s, and a write that began later is acknowledged at 5.2 s. If a poll after 6.7 s
(`RESPONSE_TIMEOUT_NS` later) still finds the same position, the symptom is "db2 fell behind", with its onset at 5.0 s.
"""

import ssl
import threading
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from itertools import takewhile
from statistics import median
from typing import Final

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome
from splitbrain.reports.formatting.text import pluralize, sanitize_text
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.database import Site
from splitbrain.systems.external.cluster_client import LEADER, ClusterClient, Status

POLL_INTERVAL_SECONDS: Final = 0.1
"""Seconds between status polls of a server."""
RESPONSE_TIMEOUT_NS: Final = 1500 * MILLISECOND
"""A server that takes longer to respond is silent. One that takes longer to receive a write has fallen behind."""
RECOVERED_AFTER_NS: Final = SECOND
"""The cluster has recovered when it has shown no symptom for this long."""
WINDOW_OPERATIONS: Final = 20
"""Failures and latency are measured over this many consecutive operations at a server."""
MIN_SLOWDOWN_FACTOR, MIN_SLOWDOWN_NS = 5, 100 * MILLISECOND
"""A server is slow if its median latency has grown both by this factor and by this time since the first window."""
MIN_SLOW_PERIOD_NS: Final = 2 * SECOND
"""Slowness is a symptom when it has lasted this long, because a busy machine stalls for moments without any fault."""
WRITES: Final = ("write", "add", "transfer")
SILENT: Final = "did not respond"
SLOW: Final = "responded slowly"
TIMED_OUT: Final = "left operations with an unknown outcome"


@dataclass(frozen=True)
class Symptom:
    """A sign of a fault, seen at `seen`. `onset` is the time of the request that showed it (nanoseconds)."""

    server: str
    text: str
    onset: int
    seen: int

    def __str__(self) -> str:
        return f"{self.server} {self.text}"


@dataclass
class _Server:
    status: Status | None
    """None while it is silent."""
    responded_at: int = 0
    """The start time of the last successful poll."""
    advanced_at: int = 0
    """When its replication position was last seen to change."""
    up_to_date_at: int = 0
    """The time of the poll before that change. Until then, the server certainly received writes."""
    behind_since: int | None = None
    """The time of the first acknowledgment of a write that began after `advanced_at`."""
    failures: int = 0  # The number of failed operations since the last success.
    latencies: deque[int] = field(default_factory=lambda: deque(maxlen=WINDOW_OPERATIONS))
    usual_latency: float | None = None
    slow_since: int | None = None


class Observers:
    """Tracks the state of each server. A lasting symptom is recorded again at every poll."""

    def __init__(self, statuses: dict[str, Status], now: Callable[[], int], role: Callable[[str, str], None]) -> None:
        self._servers = {name: _Server(status) for name, status in statuses.items()}
        self._proxies: defaultdict[str, _Server] = defaultdict(lambda: _Server(None))
        self._sites: dict[str, Site] = {}
        self._now = now
        self._on_role = role  # Called with (server, role) after each poll.
        self._symptoms: list[Symptom] = []
        self._errors: list[tuple[int, str]] = []  # The time and text of each operation's error.
        self._closed = threading.Event()
        self._lock = threading.Lock()
        for name, status in statuses.items():
            role(name, status.role)

    def start(self, client: ClusterClient, sites: Sequence[Site]) -> None:
        """Start one thread per server that polls its status."""
        self.update_sites(sites)
        for site in sites:
            threading.Thread(target=self._watch, args=(client, site.name), daemon=True).start()

    def update_sites(self, sites: Sequence[Site]) -> None:
        """Ask the servers at these addresses from now on."""
        self._sites = {site.name: replace(site, timeout=RESPONSE_TIMEOUT_NS / SECOND) for site in sites}

    def close(self) -> None:
        self._closed.set()

    def roles(self) -> dict[str, str]:
        """Return the roles of the servers that respond."""
        return {name: status.role for name, server in self._servers.items() if (status := server.status)}

    def responds(self, name: str, since: int) -> bool:
        """Return whether the server's latest poll succeeded, and began no earlier than `since`."""
        return self._servers[name].status is not None and self._servers[name].responded_at >= since

    def symptoms(self, since: int) -> list[Symptom]:
        """Return the symptoms since that time, oldest first, omitting any that were already present just before."""
        recent = self._since(since - RECOVERED_AFTER_NS)
        already_present = {str(symptom) for symptom in recent if symptom.seen < since}
        return [symptom for symptom in recent if symptom.seen >= since and str(symptom) not in already_present]

    def error_summary(self, since: int) -> str:
        """Describe the operations' errors since that time, even if they are no symptom. Return "" if there are none."""
        with self._lock:
            errors = Counter(text for time, text in self._errors if time >= since)
            earlier = len(self._errors) - errors.total()
        if not errors:
            return ""
        [(text, count)] = errors.most_common(1)
        example = f'{count:,} × "{sanitize_text(text, 80)}"'
        return f"{pluralize(errors.total(), 'operation')} ended with an error ({example}), against {earlier:,} before"

    def was_silent(self, since: int) -> bool:
        """Return whether any poll has failed since that time."""
        return any(symptom.text == SILENT for symptom in self._since(since))

    def onset(self, symptoms: Sequence[Symptom]) -> int:
        """Estimate when the symptoms began. A responding server may have been cut off since it was last up to date."""
        times = [symptom.onset for symptom in symptoms]
        responding = [symptom.server for symptom in symptoms if symptom.text != SILENT]
        times += [self._servers[name].up_to_date_at for name in responding if name in self._servers]
        return min(times)

    def ongoing_problems(self, since: int) -> list[str]:
        """Describe ongoing problems: recent symptoms that began after `since`, silent servers, multiple leaders."""
        now = self._now()
        leaders = [name for name, role in self.roles().items() if role == LEADER]
        problems = [str(symptom) for symptom in self.symptoms(since) if now - symptom.seen < RECOVERED_AFTER_NS]
        problems += [f"{name} {SILENT}" for name, server in self._servers.items() if server.status is None]
        if len(leaders) > 1:
            problems.append(f"{' and '.join(leaders)} were leaders at the same time")
        return list(dict.fromkeys(problems))

    def record_completion(self, name: str, op: Invocation, outcome: Outcome, error: str | None = None) -> None:
        """Record the completion of an operation that was sent to this server or proxy."""
        with self._lock:
            now = self._now()
            if error:
                self._errors.append((now, error))
            if outcome == "info":  # The result is unknown, as after a timeout.
                self._add_symptom(name, TIMED_OUT, op.time)
                return

            server = self._servers.get(name) or self._proxies[name]
            if outcome == "fail":
                server.failures += 1
                if server.failures >= WINDOW_OPERATIONS:
                    self._add_symptom(name, "refused operations", op.time)
                return

            server.failures = 0
            if op.f in WRITES:  # Each server's replication position must now advance. `record_poll` checks that.
                for replica in self._servers.values():
                    if replica.behind_since is None and op.time > replica.advanced_at:
                        replica.behind_since = now

            if not _is_slow(server, now - op.time):
                server.slow_since = None
                return
            server.slow_since = server.slow_since or now
            if now - server.slow_since >= MIN_SLOW_PERIOD_NS:
                self._add_symptom(name, SLOW, server.slow_since)

    def record_poll(self, name: str, status: Status | None, polled_at: int) -> None:
        """Record the result of a poll that began at `polled_at`. `status` is None if the poll failed."""
        with self._lock:
            server = self._servers[name]
            previous_status, server.status = server.status, status
            self._on_role(name, status.role if status else "")
            if status is None:
                self._add_symptom(name, SILENT, polled_at)
                return
            previous_poll_at, server.responded_at = server.responded_at, polled_at
            if status.trouble:  # The server's own complaint, such as "had no leader".
                self._add_symptom(name, status.trouble, polled_at)
            elif previous_status and previous_status.role and status.role not in ("", previous_status.role):
                self._add_symptom(name, f"became {status.role}", polled_at)

            # Detect lag. A position that cannot be compared counts as progress.
            if previous_status is None or status.position is None or status.position != previous_status.position:
                server.up_to_date_at = previous_poll_at
                server.advanced_at = self._now()
                server.behind_since = None
            elif server.behind_since is not None and polled_at - server.behind_since > RESPONSE_TIMEOUT_NS:
                self._add_symptom(name, "fell behind", server.advanced_at)

    def _since(self, time: int) -> list[Symptom]:
        """Return the symptoms seen at or after this time, oldest first."""
        return list(takewhile(lambda symptom: symptom.seen >= time, reversed(self._symptoms)))[::-1]

    def _add_symptom(self, name: str, text: str, onset: int) -> None:
        self._symptoms.append(Symptom(name, text, onset, self._now()))

    def _watch(self, client: ClusterClient, name: str) -> None:
        while not self._closed.is_set():
            polled_at = self._now()
            site = self._sites[name]
            try:
                with closing(client.watch(site)) as statuses:
                    for status in statuses:
                        if self._sites[name].endpoint != site.endpoint:
                            break  # another server may have got the old address
                        self.record_poll(name, status, polled_at)
                        if self._closed.wait(POLL_INTERVAL_SECONDS):
                            return
                        polled_at = self._now()
            except Exception:  # A server that dies in mid-response can cause any error.
                self.record_poll(name, None, polled_at)
                self._closed.wait(2 * POLL_INTERVAL_SECONDS)


def reason_of(error: BaseException) -> str:
    """An error of a client in a few words."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted ({error.verify_message}): set ca=FILE, or see the tls setting"
    if isinstance(error, ssl.SSLError):
        return f"TLS failed ({error.reason}): see the tls, cert and key settings"
    return " ".join(str(getattr(error, "strerror", None) or error).split())[:300] or type(error).__name__


def _is_slow(server: _Server, latency: int) -> bool:
    """Add a latency to the server's window, and compare the median with that of its first full window."""
    server.latencies.append(latency)
    if len(server.latencies) < WINDOW_OPERATIONS:
        return False
    typical = median(server.latencies)
    if server.usual_latency is None:
        server.usual_latency = typical
    return typical > max(MIN_SLOWDOWN_FACTOR * server.usual_latency, server.usual_latency + MIN_SLOWDOWN_NS)
