"""Restarts exited servers according to their group's `restart` policy, with Docker's backoff.

A *life* is the time from one start of a server to its exit. A *false start* is a life that fails within
`MIN_UPTIME_NS`.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from splitbrain.support.units import MILLISECOND, SECOND

from ..crashes.crash import describe_exit_code
from ..nodes.clock import RunClock
from .server import Server

INITIAL_DELAY_NS: Final = 100 * MILLISECOND
MAX_DELAY_NS: Final = 60 * SECOND
STABLE_UPTIME_NS: Final = 10 * SECOND
"""A life of this length resets the backoff to its initial delay."""
MIN_UPTIME_NS: Final = 3 * SECOND
"""A server that fails sooner has not started."""


@dataclass
class _Life:
    """A server's current life. Times are absolute, because the run's clock is reset after startup."""

    number: int = 0
    began: int = 0
    delay: int = 0
    """How long the server has waited before this life, or waits after it once `restart_at` is set."""
    restart_at: int | None = None
    false_starts: int = 0
    """The number of consecutive false starts."""


class Restarts:
    """The runtime must call `advance` often. A server awaiting its restart counts as up, so faults can hit it."""

    def __init__(self, servers: Iterable[Server], start: Callable[[str], None], clock: RunClock) -> None:
        self._lives = {server: _Life() for server in servers if server.group.restart != "no"}
        self._exit_codes: dict[str, list[int]] = {}
        """The exit codes of each server that was to be restarted."""
        self._start = start
        self._clock = clock

    def __bool__(self) -> bool:
        """Whether any server has a policy."""
        return bool(self._lives)

    def advance(self) -> None:
        """Notice the servers that have ended, and start those whose delay is over."""
        if not self._lives:
            return
        now = self._clock.origin + self._clock.now
        for server, life in self._lives.items():
            if life.number != server.start_count:  # It was started again, by this class or after a fault.
                life.number = server.start_count
                life.began = now
                life.restart_at = None
            # Skip a server that a fault has killed, paused or removed from the cluster, or that has finished.
            if not server.up or server.blocked or server.is_removed or server.joining or server.is_finished:
                continue
            if life.restart_at is None:
                self._schedule_restart_if_exited(server, life, now)
            elif now >= life.restart_at:
                self._start(server.name)

    def false_starts(self) -> dict[Server, int]:
        """Return the number of consecutive false starts of each server that has not started successfully since."""
        return {server: life.false_starts for server, life in self._lives.items() if life.false_starts}

    def warnings(self) -> Iterator[str]:
        """A sentence for each server that was restarted."""
        for name, codes in self._exit_codes.items():
            total = f" ({len(codes):,} exits in total)" if len(codes) > 1 else ""
            yield f"{name} exited {describe_exit_code(codes[-1])} and was restarted{total}"

    def _schedule_restart_if_exited(self, server: Server, life: _Life, now: int) -> None:
        code = server.exit_code  # None while it runs.
        if code == 0 or now - life.began >= MIN_UPTIME_NS:
            life.false_starts = 0
        elif code is not None:
            life.false_starts += 1
        if code is None:
            return

        server.end_processes()
        server.reset_readiness()
        if code == 0 and server.group.restart == "on-failure":
            server.is_finished = True
            return

        self._exit_codes.setdefault(server.name, []).append(code)
        resets_backoff = life.delay == 0 or now - life.began >= STABLE_UPTIME_NS
        life.delay = INITIAL_DELAY_NS if resets_backoff else min(2 * life.delay, MAX_DELAY_NS)
        life.restart_at = now + life.delay
