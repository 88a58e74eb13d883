"""Chooses the faults of a run's ending: each server is needed in turn, and then restarted.

With all servers up, clients are served even if one replica is stuck or failover never works. Likewise, a damaged disk
shows only when its server restarts. For n1, n2 and n3, of which n1 leads:

    pause n2    pause n3    pause n1    kill n1    kill n2    kill n3

The leader comes last, because a failover could repair a follower, and a restart could repair any server. These faults
stay within the fault model and the selected faults. A user's schedule gets only its own, at the moment `served`.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import batched, count, zip_longest
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.fault import Fault, Trigger, Unit
from splitbrain.nemesis.faults.stops import tolerated_absences
from splitbrain.nemesis.schedule_file import is_schedule_file
from splitbrain.nemesis.search_tuning import DOWNTIME_NS, instant_delay
from splitbrain.nemesis.selection import is_swarm, limit, parse, tolerates

from ...definition.recorded_walk import repeats_walk
from ..prepared_run import PreparedRun
from ..watch.progress_watch import ProgressWatch

SERVED: Final = Trigger(moment="served")
ABSENCES: Final = ("pause", "partition", "kill")
RESTARTS: Final = ("power", "kill")
"""The fault types for each step, best first."""
IMPLIED_ABSENCES: Final = {"away": ("pause", "kill"), "stall": ("pause",)}
"""Other names in `--faults` that select one of the `ABSENCES`. A pause only suspends all threads at once."""
FOLLOWER_ROUNDS: Final = 2
"""With a whole minority away, that needs every server. More rounds would only cost time in a large cluster."""

type Rounds = list[tuple[str, ...]]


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
        at = replace(SERVED, wait=availability.recovery_time)
        return replace(absence.fault, unit=next(self._ids), at=at, on=on)

    def _absences(self) -> Iterator[Fault]:
        """The groups that declare their availability lose servers together, which saves time."""
        availability = self._watch.availability
        selected = {*self._families, *(each for name in self._families for each in IMPLIED_ABSENCES.get(name, ()))}
        for family, groups in self._groups_by_family([name for name in ABSENCES if name in selected]).items():
            rounds_by_group = [rounds for group in groups if (rounds := self._absence_rounds(group))]
            declared = [rounds for rounds in rounds_by_group if availability.is_declared(rounds[0])]
            others = [away for rounds in rounds_by_group if rounds not in declared for away in rounds]
            for away in (*_together(declared), *filter(availability.keys_written_without, others)):
                if not availability.strands_all((*away, *self._watch.crashed)):
                    shape = "isolate" if family == "partition" else ""
                    lasts = 2 * availability.recovery_time
                    yield self._fault(family, away, self._model.repair, lasts=lasts, until=SERVED, shape=shape)

    def _absence_rounds(self, group: str) -> Rounds:
        roles = self._watch.status().roles()
        voters = self._watch.availability.voters(group, roles)
        leader_last = sorted(voters, key=lambda name: roles.get(name) in PRIMARY_ROLES)
        rounds = self._rounds(leader_last, tolerated_absences(self._model, group, len(voters)))
        return rounds[:-1][:FOLLOWER_ROUNDS] + rounds[-1:]

    def _restarts(self) -> Iterator[Fault]:
        for family, groups in self._groups_by_family([name for name in RESTARTS if name in self._families]).items():
            members = {group: [name for name, its in self._groups.items() if its == group] for group in groups}
            rounds = [self._rounds(members[group], limit(family, self._model.tolerance(group))) for group in groups]
            for servers in _together(rounds):
                yield self._fault(family, servers, 0, lasts=DOWNTIME_NS, delay=instant_delay(family))

    def _rounds(self, servers: Sequence[str], most: int) -> Rounds:
        """Divide a group's running servers into rounds, so that at most `most` of all are unavailable at once."""
        unavailable = self._watch.status().unavailable
        running = [name for name in servers if name not in unavailable]
        size = most - (len(servers) - len(running))
        return [*batched(running, size, strict=False)] if size > 0 else []

    def _fault(self, family: str, servers: Sequence[str], wait: int, **fields: Any) -> Fault:
        return Fault(unit=next(self._ids), family=family, at=replace(SERVED, wait=wait), on=",".join(servers), **fields)

    def _groups_by_family(self, choices: Sequence[str]) -> dict[str, list[str]]:
        """Assign each group the first of these fault types that it tolerates."""
        groups: dict[str, list[str]] = {}
        for group in dict.fromkeys(self._groups.values()):
            tolerated = (name for name in choices if tolerates(self._model.tolerance(group), name, self._model))
            if family := next(tolerated, ""):
                groups.setdefault(family, []).append(group)
        return groups


def _together(rounds_by_group: Sequence[Rounds]) -> Rounds:
    return [sum(parts, ()) for parts in zip_longest(*rounds_by_group, fillvalue=())]


def _selected_families(prepared: PreparedRun) -> Collection[str]:
    """A running cluster gets only the faults that its planner has announced."""
    test, plan = prepared.test, prepared.plan
    if test.schedule or is_schedule_file(test.faults) or prepared.kind.fault_planner is not None:
        return ()
    families = set(parse(test.faults, prepared.fault_model))
    if is_swarm(test.faults) and (plan.has_walk or repeats_walk(test)) and prepared.system.database is not None:
        families.add("power")  # Walks add it to the default faults.
    return families
