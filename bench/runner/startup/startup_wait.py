"""Suspends the fault phase while the servers start, so that a slow start uses up neither operations nor faults.

For example, a single server needs 3 s to start, and the run has 200 operations for 6 s. Two kills would leave it no
time to serve. Instead, soon after each restart, the fault schedule pauses, and clients send only a few extra requests.
The run continues at their first success. Faults that are active meanwhile end as planned.

A fault during a short restart is a good test, so the run waits only after some time without a success:

    after                                 it waits
    the first start                       after a moment without faults, or the time for an election
    a restart that stops a slow system    almost at once
    any other restart                     after `patience` without faults

A system is *slow* if one of its starts has taken longer than that `patience`.
"""

from typing import Final

from splitbrain.nemesis.family import BLOCKING, KILLS, PERMANENT
from splitbrain.nemesis.fault import Unit
from splitbrain.support.units import MILLISECOND, SECOND

from ...definition.generators import Context, Generator, Request, Step, Update, Wait

OUTAGE_CAUSES: Final = frozenset(BLOCKING).difference(PERMANENT)
"""The fault types that can explain a time without service. Below, "without faults" ignores the others."""
PATIENCE_SHARE: Final = 1 / 6
BRIEF_PATIENCE_SHARE: Final = 1 / 50
MIN_PATIENCE_NS: Final = 500 * MILLISECOND
MIN_BRIEF_PATIENCE_NS: Final = 100 * MILLISECOND
"""The two delays before a wait, as shares of the fault phase, and their minimums."""
PATIENCE_UNDER_FAULTS: Final = 3
"""Faults may follow each other without a gap, so they delay a wait by at most this factor."""
MIN_PAUSE_NS: Final = 50 * MILLISECOND
MAX_PAUSE_NS: Final = SECOND
"""The range of the pause between two requests of a wait."""


class StartupWait:
    """Decides when the run waits for its servers. Times are nanoseconds on the runtime's clock.

    Args:
        length: The planned length of the fault phase.
        failover: As in `FaultModel`. An election of that length is no slow start. With 0, any server may be essential.
        limit: The longest wait for one start. The system may then be stuck, so the run continues and never waits again.
    """

    def __init__(self, servers: int, length: int, failover: int | None, limit: int) -> None:
        self.total = 0
        """The duration of all waits so far."""
        self.slow_starts: list[tuple[int, int]] = []
        """For each wait that ended with a success, the time of the server's start and of that success."""
        self.since: int | None = None
        """When the current wait began."""
        self._essential_count = 1 if failover == 0 else (servers + 1) // 2
        """How many starting servers can stop the whole system."""
        self._patience = max(MIN_PATIENCE_NS, int(length * PATIENCE_SHARE), 2 * (failover or 0))
        self._brief_patience = max(MIN_BRIEF_PATIENCE_NS, int(length * BRIEF_PATIENCE_SHARE))
        self._first_patience = max(self._brief_patience, 2 * (failover or 0))
        self._limit = limit
        self._now = 0
        self._active: dict[int, Unit] = {}
        self._is_over = False
        self._is_slow = False
        self._has_served = False
        # These describe the start that no success has followed yet.
        self._started_at: int | None = 0
        self._last_restart_at = 0
        self._restarted: set[str] = set()
        self._time_without_faults = 0

    def begin(self, now: int, first_start: int) -> None:
        """Begin to watch a system whose servers needed `first_start` to become ready."""
        self._now = self._started_at = now
        self._time_without_faults = first_start

    def advance(self, now: int) -> None:
        elapsed = now - self._now
        self._now = now
        if self._started_at is not None and not self._active:
            self._time_without_faults += elapsed
        if self.since is not None:
            self.total += elapsed

    def decide(self) -> None:
        """Begin a wait, or give it up, if that is due. It is called only during the fault phase."""
        due = self.wake
        if due is None or self._now < due:
            return
        if self.since is None:
            self.since = self._now
        else:
            self.end()

    @property
    def wake(self) -> int | None:
        """When to call `decide`, unless a fault or a success comes first."""
        if self._is_over or self._started_at is None:
            return None
        if self.since is not None:
            return max(self.since, self._last_restart_at) + self._limit
        if self._is_slow and len(self._restarted) >= self._essential_count:
            return self._started_at + self._brief_patience
        latest = self._started_at + PATIENCE_UNDER_FAULTS * self._patience
        patience = self._patience if self._has_served else self._first_patience
        return latest if self._active else min(latest, self._now + max(0, patience - self._time_without_faults))

    def fault_began(self, unit: Unit) -> None:
        if unit.fault.family in OUTAGE_CAUSES:
            self._active[unit.fault.unit] = unit

    def fault_ended(self, fault_id: int) -> None:
        """The end of a kill restarts its servers. A second call for one fault does nothing."""
        unit = self._active.pop(fault_id, None)
        if unit is None or unit.fault.family not in KILLS or not unit.nodes:
            return
        self._restarted.update(unit.nodes)
        self._last_restart_at = self._now
        if self._started_at is None:
            self._started_at = self._now

    def succeeded(self) -> None:
        if self.since is not None and self._started_at is not None:
            self.slow_starts.append((self._started_at, self._now))
        self._is_slow |= self._time_without_faults >= self._patience
        self._has_served = True
        self.since = self._started_at = None
        self._restarted.clear()
        self._time_without_faults = 0

    def end(self) -> None:
        self._is_over = True
        self.since = None


class StartupRequests:
    """The `paced` requests of the fault phase. A wait takes a few from their `source` instead, outside all limits."""

    def __init__(self, wait: StartupWait, paced: Generator, source: Generator) -> None:
        self._wait = wait
        self._paced = paced
        self._source = source
        self._next_at = 0
        self._last_asked = paced
        self._generator_of: dict[int, Generator] = {}
        """The generator of each thread's latest operation."""

    def next(self, context: Context) -> Step:
        since = self._wait.since
        if since is not None and context.now < self._next_at:
            return Wait(self._next_at)
        self._last_asked = self._paced if since is None else self._source
        step = self._last_asked.next(context)
        if since is not None and isinstance(step, Request):
            pause = (context.now - since) // 4
            self._next_at = context.now + min(MAX_PAUSE_NS, max(MIN_PAUSE_NS, pause))
        return step

    def update(self, update: Update) -> None:
        if update.completion is None:
            self._generator_of[update.thread] = self._last_asked
        self._generator_of[update.thread].update(update)
