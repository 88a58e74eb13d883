"""The timers by which TCP gives up a connection whose peer is silent, as tcp(7) describes them."""

from collections.abc import Callable
from typing import Final, NamedTuple

from splitbrain.support.units import MILLISECOND, SECOND

from ..processes.timers import Timers

RETRANSMISSIONS: Final = 924_600 * MILLISECOND
"""How long Linux sends data again that is not acknowledged (tcp_retries2)."""
LONGEST_PAUSE: Final = 120
"""The seconds between two attempts to connect begin at 1, and double up to this."""


class Options(NamedTuple):
    """The options of a program's socket that the bench serves (_native/calls/socket_options.hpp)."""

    keeps_alive: int = 0
    idle: int = 7200
    """The seconds without a packet from the peer after which keep-alive sends its first probe."""
    interval: int = 75
    """The seconds between two probes."""
    probes: int = 9
    user_timeout: int = 0
    """The milliseconds for which the peer may leave data or probes unanswered; 0 for the defaults of Linux."""
    syn_count: int = 6
    low_water: int = 1
    """How many bytes make the socket readable."""
    resets_at_close: int = 0
    """Whether SO_LINGER is set, with a time of zero."""


class Timeouts:
    """The timers of one end. It calls `probe` to send a probe of keep-alive, and `give_up` when the time is over."""

    def __init__(self, timers: Timers, probe: Callable[[], None], give_up: Callable[[], None]) -> None:
        self.options = Options()
        self._timers = timers
        self._probe = probe
        self._give_up = give_up
        self._is_stopped = False
        self._dialled: int | None = None
        """When the handshake began, until it ends."""
        self._sent = self._acknowledged = 0
        """How many bytes were sent, and how many of them the peer has acknowledged. A FIN counts as one."""
        self._progressed = self._heard = self._probed = timers.now
        """Since when it waits for an acknowledgement, when the latest packet came, and when it has last probed."""
        self._unanswered_probes = 0
        self._planned: int | None = None

    @property
    def awaits_acknowledgement(self) -> bool:
        return self._acknowledged < self._sent

    def set(self, options: Options) -> None:
        self.options = options
        self._plan()

    def dialled(self, time: int) -> None:
        self._dialled = time
        self._plan()

    def connected(self) -> None:
        self._dialled = None
        self.heard()
        self._plan()

    def sent(self, size: int, time: int) -> None:
        if not self.awaits_acknowledgement:
            self._progressed = time
        self._sent += size
        self._plan()

    def acknowledged(self, total: int) -> None:
        """The peer has got so many bytes in all."""
        self._acknowledged, self._progressed = total, self._timers.now
        self.heard()
        self._plan()

    def heard(self) -> None:
        self._heard, self._unanswered_probes = self._timers.now, 0

    def stop(self) -> None:
        self._is_stopped = True

    def _due(self) -> int | None:
        """When it has to act next. Keep-alive rests while data is under way, which is why TCP_USER_TIMEOUT exists."""
        options = self.options
        user_timeout = options.user_timeout * MILLISECOND
        if self._is_stopped:
            return None
        if self._dialled is not None:
            attempts = sum(min(1 << number, LONGEST_PAUSE) for number in range(options.syn_count + 1)) * SECOND
            return self._dialled + min(attempts, user_timeout or attempts)
        if self.awaits_acknowledgement:
            return self._progressed + (user_timeout or RETRANSMISSIONS)
        if not options.keeps_alive:
            return None
        if self._unanswered_probes:
            return self._probed + options.interval * SECOND
        return self._heard + options.idle * SECOND

    def _plan(self) -> None:
        due = self._due()
        if due is not None and (self._planned is None or due < self._planned):
            self._planned = due
            self._timers.call(max(0, due - self._timers.now), self._ring, due)

    def _ring(self, planned: int) -> None:
        if planned != self._planned:
            return
        self._planned, due = None, self._due()
        if due is not None and due <= self._timers.now:
            if self._dialled is not None or self.awaits_acknowledgement or self._have_probes_failed():
                self.stop()
                self._give_up()
            else:
                self._unanswered_probes += 1
                self._probed = self._timers.now
                self._probe()
        self._plan()

    def _have_probes_failed(self) -> bool:
        if not self.options.user_timeout:
            return self._unanswered_probes >= self.options.probes
        silence = self._timers.now - self._heard
        return self._unanswered_probes > 0 and silence >= self.options.user_timeout * MILLISECOND
