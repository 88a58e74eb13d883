"""`RunCounts` counts what a run has tested: writes during faults, failovers, restarts, and faults with an effect."""

from collections import Counter
from collections.abc import Container, Iterable
from typing import Final

import msgspec

from ..formatting.labels import fault_name
from ..formatting.text import pluralize
from .caveat import Caveat

MAX_NAMED_TYPES: Final = 2  # `summary` only counts the fault types if there are more.
ADMIN_PREFIX: Final = "admin."  # `episodes` counts an administrative operation under a name such as `admin.compact`.
INVARIANT_PREFIX: Final = "the invariant "  # `reached` and `needs` list an invariant as `the invariant one-vote`.
CLEAN_SHUTDOWN: Final = "clean-shutdown"  # The need of a crash during a shutdown, so that a hang is no fix.
SERVED_AFTER_FAULTS: Final = "served-after-faults="  # The need for `served_after_faults`, followed by that number.
MIN_STORED_SERVICE: Final = 3  # A smaller number is not stored, because every stored test needs one success.


class RunCounts(msgspec.Struct, frozen=True, kw_only=True):
    """The counts of one run, or their sum over many runs.

    "During faults" means acknowledged while a fault was active that had an effect. A permanent crash does not
    count there, because it is active for the whole rest of the run.
    """

    __test__ = False  # Tells pytest not to collect this class.

    succeeded: int = 0
    succeeded_during_faults: int = 0
    writes: int | None = None
    """Writes acknowledged before fault injection ended. None if the workload has no known write operation."""
    writes_during_faults: int | None = None
    succeeded_after_crashes: int = 0
    writes_after_crashes: int = 0
    """Writes acknowledged before fault injection ended, while permanent crashes were the only active faults."""
    failovers: int | None = None
    """The number of leader changes. None if no replaceable leader was observed."""
    leader_faults: int = 0
    """Faults that stopped a leader, or cut it off from most of its group."""
    expects_failover: bool = True
    """False if the system declares that it has none."""
    restarts: int = 0
    shutdown_crashes: int = 0
    unclean_shutdowns: int = 0
    """Shutdowns that ended with an error, or with a kill after the grace period."""
    episodes: dict[str, int] = {}
    """The number of faults that had an effect, by fault type."""
    warm_up_operations: int = 0
    warm_up_succeeded: int = 0
    """The warm-up's part of all operations, and of `succeeded`. Reports leave it out of their counts."""
    served_after_faults: int = 0
    """Operations that succeeded, or were rightly refused, after the last fault had ended. 0 if none succeeded."""
    unrecovered: int = 0
    """Runs that did not recover, which their declaration permits."""
    ignored_errors: int = 0
    """Uncaught errors of servers that do not count as a crash."""
    reached: tuple[str, ...] = ()
    """The declared things that a run has reached, such as `the invariant one-vote`."""
    missed: tuple[Caveat, ...] = ()
    """A caveat for each declared thing that a valid run has missed, and no run has reached."""
    broken_invariant: str = ""
    """The first invariant that failed the run. A sum of runs has none."""

    def __add__(self, other: RunCounts) -> RunCounts:
        reached = {*self.reached, *other.reached}
        return RunCounts(
            succeeded=self.succeeded + other.succeeded,
            succeeded_during_faults=self.succeeded_during_faults + other.succeeded_during_faults,
            writes=_sum(self.writes, other.writes),
            writes_during_faults=_sum(self.writes_during_faults, other.writes_during_faults),
            succeeded_after_crashes=self.succeeded_after_crashes + other.succeeded_after_crashes,
            writes_after_crashes=self.writes_after_crashes + other.writes_after_crashes,
            failovers=_sum(self.failovers, other.failovers),
            leader_faults=self.leader_faults + other.leader_faults,
            expects_failover=self.expects_failover and other.expects_failover,
            restarts=self.restarts + other.restarts,
            shutdown_crashes=self.shutdown_crashes + other.shutdown_crashes,
            unclean_shutdowns=self.unclean_shutdowns + other.unclean_shutdowns,
            episodes=dict(sorted((Counter(self.episodes) + Counter(other.episodes)).items())),
            warm_up_operations=self.warm_up_operations + other.warm_up_operations,
            warm_up_succeeded=self.warm_up_succeeded + other.warm_up_succeeded,
            served_after_faults=self.served_after_faults + other.served_after_faults,
            unrecovered=self.unrecovered + other.unrecovered,
            ignored_errors=self.ignored_errors + other.ignored_errors,
            reached=tuple(sorted(reached)),
            missed=_still_missed((*self.missed, *other.missed), reached),
        )

    @property
    def succeeded_after_warm_up(self) -> int:
        return self.succeeded - self.warm_up_succeeded

    @property
    def failover_missed(self) -> bool:
        """Whether faults stopped or isolated a leader, but the expected failover did not happen."""
        return self.expects_failover and self.failovers == 0 and self.leader_faults > 0

    @property
    def phrase(self) -> str:
        """The counts for a headline, such as `212 writes during faults, 3 failovers, 4 restarts`."""
        parts = [self._during_faults, self._after_crashes]
        # "0 failovers" is informative only if there were faults.
        if self.failovers is not None and (self.failovers or self.episodes):
            parts.append(pluralize(self.failovers, "failover"))
        if self.restarts:
            parts.append(pluralize(self.restarts, "restart"))
        return ", ".join(filter(None, parts))

    @property
    def needs(self) -> tuple[str, ...]:
        """The progress of a failed run, which a fix must match. A hang is no fix for a crash during a shutdown."""
        needs = [name for name in self.episodes if name.startswith(ADMIN_PREFIX)]
        if self.broken_invariant:
            needs.append(INVARIANT_PREFIX + self.broken_invariant)
        if self.shutdown_crashes:
            needs.append(CLEAN_SHUTDOWN)
        if self.served_after_faults >= MIN_STORED_SERVICE:
            needs.append(f"{SERVED_AFTER_FAULTS}{self.served_after_faults}")
        return tuple(needs)

    @property
    def faults(self) -> int:
        """The number of faults that had an effect."""
        return sum(self.episodes.values())

    @property
    def summary(self) -> str:
        """The line below a passing verdict, such as `543 faults of 13 types; 2 failovers; 7 writes during faults`."""
        failovers = "" if self.failovers is None else pluralize(self.failovers, "failover")
        if not self.episodes:
            return f"no faults; {failovers}" if self.failovers else "no faults"
        faults = pluralize(self.faults, "fault")
        if len(self.episodes) > MAX_NAMED_TYPES:
            faults += f" of {len(self.episodes)} types"
        else:
            faults += f" ({', '.join(map(fault_name, self.episodes))})"
        during = self._during_faults if self.succeeded_during_faults else self._after_crashes or self._during_faults
        return "; ".join(filter(None, (faults, failovers, during)))

    @property
    def families(self) -> str:
        """The fault counts by type, most frequent first, such as `3 kill, 1 partition`."""
        return ", ".join(f"{count:,} {fault_name(family)}" for family, count in Counter(self.episodes).most_common())

    @property
    def _during_faults(self) -> str:
        if not self.episodes:
            return "no faults"
        if self.writes_during_faults is None:
            return f"{pluralize(self.succeeded_during_faults, 'successful operation')} during faults"
        return f"{pluralize(self.writes_during_faults, 'write')} during faults"

    @property
    def _after_crashes(self) -> str:
        count = self.succeeded_after_crashes if self.writes is None else self.writes_after_crashes
        noun = "successful operation" if self.writes is None else "write"
        return f"{pluralize(count, noun)} with a server permanently down" if count else ""


def after_warm_up(operations: int, tested: RunCounts | None) -> int:
    """Subtract the warm-up from the number of operations in a run's history."""
    return operations - (tested.warm_up_operations if tested else 0)


def _still_missed(caveats: Iterable[Caveat], reached: Container[str]) -> tuple[Caveat, ...]:
    """Add up the chances of each subject that was not reached. The result does not depend on the order of the runs."""
    totals: dict[str, Caveat] = {}
    for caveat in sorted(caveats, key=lambda each: (each.subject, each.text)):
        if first := totals.get(caveat.subject):
            totals[caveat.subject] = msgspec.structs.replace(first, chances=first.chances + caveat.chances)
        elif caveat.subject not in reached:
            totals[caveat.subject] = caveat
    return tuple(totals.values())


def _sum(one: int | None, other: int | None) -> int | None:
    return None if one is None and other is None else (one or 0) + (other or 0)
