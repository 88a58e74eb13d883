"""Slows a storm of messages between two servers, so that a livelock reaches its verdict in little CPU time.

A leader that resends a snapshot as soon as it is rejected makes hundreds of rounds in a simulated second. With a delay
on that link, it makes a few, and the liveness bound passes quickly. A correct server tolerates such a delay, and still
gets the whole bound.

Each link has a *surplus*: its packets beyond those that heartbeats and successful requests explain. The delay begins
once that is more than any catch-up needs. It is lifted for a moment every few seconds, to see if the storm has ended.
If many rounds run side by side, the link stays busy despite the delay. That shows the storm too, and the delay grows.
"""

from collections import Counter
from collections.abc import Callable, Collection
from itertools import permutations
from typing import Final

from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import MILLISECOND, SECOND

from .relay import OWN_UNIT, Relay
from .simulation import VirtualTimers

type Link = tuple[str, str]

WINDOW_NS: Final = 100 * MILLISECOND
MIN_BUSY_PACKETS: Final = 30
"""In one window, more packets are more than heartbeats explain, unless the servers sent as many before any fault."""
PACKETS_PER_OPERATION: Final = 4
MIN_SURPLUS: Final = 500
"""A catch-up may take this many packets, and two more for each success: one to find its entry, and one to send it."""
MAX_DELAY_NS: Final = 20 * MILLISECOND
DELAYS_PER_FAILOVER: Final = 50
DELAYED_WINDOWS: Final = 40
BUSY_DELAY_FACTOR: Final = 4


class StormBrake:
    """Watches the links between the `servers`, once `has_faults` says that fault injection has begun."""

    def __init__(
        self,
        relay: Relay,
        timers: VirtualTimers,
        servers: Collection[str],
        failover: int | None,
        has_faults: Callable[[], object],
        count_successes: Callable[[], int],
    ) -> None:
        self._relay = relay
        self._timers = timers
        self._servers = servers
        self._has_faults = has_faults
        self._count_successes = count_successes
        self._delay = min(MAX_DELAY_NS, (failover or SECOND) // DELAYS_PER_FAILOVER)
        self._busy_packets = MIN_BUSY_PACKETS
        self._totals = relay.packet_counts()
        self._successes = 0
        self._surplus: Counter[Link] = Counter()
        self._windows_left: dict[Link, int] = {}
        """For each link with a storm, how long it is still delayed. At 0, it is being measured."""
        self._rates: dict[Link, int] = {}
        timers.call(WINDOW_NS, self._end_window)

    @property
    def warnings(self) -> list[str]:
        """Describe the worst storm."""
        return [
            f"{src} sent {dst} {rate:,} packets per simulated second, which no requests explain, so that link was "
            f"delayed by {self._delay / MILLISECOND:g} ms or more: look for a retry without a pause"
            for (src, dst), rate in Counter(self._rates).most_common(1)
        ]

    def _end_window(self) -> None:
        totals = self._relay.packet_counts()
        packets, self._totals = totals - self._totals, totals
        earlier, self._successes = self._successes, self._count_successes()
        explained = PACKETS_PER_OPERATION * (self._successes - earlier)
        for link in permutations(self._servers, 2):
            unexplained = packets[link] - explained
            if not self._has_faults():
                self._busy_packets = max(self._busy_packets, 2 * unexplained)
            elif unexplained > self._busy_packets or self._surplus[link]:
                self._update(link, unexplained)
        self._timers.call(WINDOW_NS, self._end_window)

    def _update(self, link: Link, packets: int) -> None:
        is_busy = packets > self._busy_packets
        if not self._windows_left.get(link):
            self._surplus[link] = max(0, self._surplus[link] + packets - self._busy_packets)
            if is_busy and self._surplus[link] > MIN_SURPLUS + 2 * self._successes:
                self._rates.setdefault(link, packets * SECOND // WINDOW_NS)
                self._delay_link(link, self._delay)
        elif is_busy and self._windows_left[link] < DELAYED_WINDOWS:  # The first window has packets from before.
            self._delay_link(link, BUSY_DELAY_FACTOR * self._delay)
        else:
            self._windows_left[link] -= 1
            if not self._windows_left[link]:
                self._relay.restore(*link, OWN_UNIT)

    def _delay_link(self, link: Link, delay: int) -> None:
        self._windows_left[link] = DELAYED_WINDOWS
        self._relay.disturb(*link, Fault(unit=OWN_UNIT, family="packets.delay", at=0, lasts=0, delay=delay))
