"""Chooses the faults of a run's ending: each server is needed in turn, and then restarted.

With all servers up, clients are served even if one replica is stuck or failover never works. Likewise, a damaged disk
shows only when its server restarts. For n1, n2 and n3, of which n1 leads:

    pause n2    pause n3    pause n1    kill n1    kill n2    kill n3

The leader comes last, because a failover could repair a follower, and a restart could repair any server. These faults
stay within the fault model and the selected faults. A user's schedule gets only its own, at the moment `served`.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import batched, count, zip_longest
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.fault import Fault, Trigger, Unit
from splitbrain.nemesis.faults.stops import tolerated_absences
from splitbrain.nemesis.schedule_file import is_schedule_file
from splitbrain.nemesis.search_tuning import DOWNTIME_NS, instant_delay
from splitbrain.nemesis.selection import is_swarm, parse, tolerates

from ..prepared_run import PreparedRun
from ..watch.progress_watch import ProgressWatch

ABSENCES: Final = ("pause", "partition", "kill")
RESTARTS: Final = ("power", "kill")
"""The fault types for each step, best first."""
IMPLIED_ABSENCES: Final = {"away": ("pause", "kill"), "stall": ("pause",)}
"""Other names in `--faults` that select one of the `ABSENCES`. A pause only suspends all threads at once."""
FOLLOWER_ROUNDS: Final = 2
"""With a whole minority away, that needs every server. More rounds would only cost time in a large cluster."""


class ClosingFaults:
    """`units` are the faults that have started, by id. The runner keeps them up to date."""

    def __init__(self, prepared: PreparedRun, watch: ProgressWatch, units: Mapping[int, Unit]) -> None:
        self._scheduled = [fault for fault in prepared.plan.faults if fault.after_heal]
        self._families = () if self._scheduled or watch.bound is None else _selected_families(prepared)
        self._model = prepared.fault_model
        self._groups = prepared.groups
        self._watch = watch
        self._units = units
        self._ids = count()

    @property
    def scheduled_count(self) -> int:
        return len(self._scheduled)

    def faults(self, first_id: int) -> Iterator[Fault]:
        """Yield each fault after the one before has ended. Generated ones are numbered from `first_id`."""
        self._ids = count(first_id)
        for fault in self._scheduled:
            assert isinstance(fault.at, Trigger)
            if fault.at.follows in (None, *self._units):
                yield fault
        if self._families:
            yield from self._absences()
            yield from self._restarts()

    def repeated(self, absence: Unit, roles_before: Mapping[str, str]) -> Fault:
        """Return the absence again, for a healthy cluster. If it took a leader away, it takes the present one."""
        availability, roles = self._watch.availability, self._watch.status().roles()
        away = availability.taken_by(absence)
        deposed = {self._groups[name]: name for name in away if roles_before.get(name) in PRIMARY_ROLES}
        successors = {
            deposed[group]: name
            for name, group in self._groups.items()
            if group in deposed and name not in away and roles.get(name) in PRIMARY_ROLES
        }
        on = ",".join(successors.get(name, name) for name in away)
        at = Trigger(moment="served", wait=availability.recovery_time)
        return replace(absence.fault, unit=next(self._ids), at=at, on=on)

    def _absences(self) -> Iterator[Fault]:
        """The groups that declare their availability lose servers together, which saves time."""
        availability = self._watch.availability
        selected = {*self._families, *(each for name in self._families for each in IMPLIED_ABSENCES.get(name, ()))}
        for family, groups in self._groups_by_family([name for name in ABSENCES if name in selected]).items():
            rounds_of = [rounds for group in groups if (rounds := self._rounds(group))]
            declared = [rounds for rounds in rounds_of if availability.is_declared(rounds[0])]
            together = [sum(parts, ()) for parts in zip_longest(*declared, fillvalue=())]
            alone = [away for rounds in rounds_of if rounds not in declared for away in rounds]
            for away in (*together, *filter(availability.keys_written_without, alone)):
                if not availability.strands_all((*away, *self._watch.crashed)):
                    yield Fault(
                        unit=next(self._ids),
                        family=family,
                        at=Trigger(moment="served", wait=self._model.repair),
                        lasts=2 * availability.recovery_time,
                        on=",".join(away),
                        shape="isolate" if family == "partition" else "",
                        until=Trigger(moment="served"),
                    )

    def _rounds(self, group: str) -> list[tuple[str, ...]]:
        """Return the servers of the group that are away in each round."""
        status = self._watch.status()
        roles = status.roles()
        voters = self._watch.availability.voters(group, roles)
        present = [name for name in voters if name not in status.unavailable]
        size = tolerated_absences(self._model, group, len(voters)) - (len(voters) - len(present))
        if size < 1:
            return []
        leader_last = sorted(present, key=lambda name: roles.get(name) in PRIMARY_ROLES)
        *earlier, last = batched(leader_last, size, strict=False)
        return [*earlier[:FOLLOWER_ROUNDS], last]

    def _restarts(self) -> Iterator[Fault]:
        """The injector stops only as many of a fault's servers as the fault model allows."""
        for family, groups in self._groups_by_family([name for name in RESTARTS if name in self._families]).items():
            gone = self._watch.status().unavailable
            remaining = [name for name, group in self._groups.items() if group in groups and name not in gone]
            while remaining:
                at, on = Trigger(moment="served"), ",".join(remaining)
                delay = instant_delay(family)
                fault = Fault(unit=next(self._ids), family=family, at=at, lasts=DOWNTIME_NS, on=on, delay=delay)
                yield fault
                stopped = self._units[fault.unit].nodes or remaining
                remaining = [name for name in remaining if name not in stopped]

    def _groups_by_family(self, choices: Sequence[str]) -> dict[str, list[str]]:
        """Assign each group the first of these fault types that it tolerates."""
        groups: dict[str, list[str]] = {}
        for group in dict.fromkeys(self._groups.values()):
            tolerated = (name for name in choices if tolerates(self._model.tolerance(group), name, self._model))
            if family := next(tolerated, ""):
                groups.setdefault(family, []).append(group)
        return groups


def _selected_families(prepared: PreparedRun) -> Collection[str]:
    """A running cluster gets only the faults that its planner has announced."""
    test, plan = prepared.test, prepared.plan
    if test.schedule or is_schedule_file(test.faults) or prepared.kind.fault_planner is not None:
        return ()
    families = set(parse(test.faults, prepared.fault_model))
    if is_swarm(test.faults) and (plan.has_walk or plan.hint) and prepared.system.database is not None:
        families.add("power")  # Walks add it to the default faults.
    return families
