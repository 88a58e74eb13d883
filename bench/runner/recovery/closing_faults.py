"""Chooses the faults of a run's ending: each server is needed in turn, and then restarted.

With all servers up, clients are served even if one replica is stuck or failover never works. Likewise, a damaged disk
shows only when its server restarts. For n1, n2 and n3, of which n1 leads:

    pause n2    pause n3    pause n1    kill n1    kill n2    kill n3    pause a follower    pause the other

The leader comes last, because a failover could repair a follower, and a restart could repair any server. The last two
pauses need each server again, in case its restart has broken it. These faults stay within the fault model and the
selected faults. A user's schedule gets only its own, at the moment `served`.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import batched, count, zip_longest
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.family import STOPS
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

    def faults(self, first_id: int, *, may_restart: bool = True) -> Iterator[Fault]:
        """Yield each fault after the one before has ended. Generated ones are numbered from `first_id`."""
        self._ids = count(first_id)
        for fault in self._scheduled:
            assert isinstance(fault.at, Trigger)
            if fault.at.follows in (None, *self._units):
                yield fault
        if self._families and not self._watch.status().is_administering:  # A restart could cure a stuck operation.
            yield from self._absences(with_leaders=True)
            if may_restart and (restarts := self._restarts()):
                yield from restarts
                yield from self._absences(with_leaders=False)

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

    def _absences(self, *, with_leaders: bool) -> Iterator[Fault]:
        """The groups that declare their availability lose servers together, which saves time."""
        availability, roles = self._watch.availability, self._watch.status().roles()
        selected = {*self._families, *(each for name in self._families for each in IMPLIED_ABSENCES.get(name, ()))}
        together: defaultdict[str, list[Rounds]] = defaultdict(list)
        absences: list[tuple[str, tuple[str, ...]]] = []
        for group in dict.fromkeys(self._groups.values()):
            voters = sorted(availability.voters(group, roles), key=lambda name: roles.get(name) in PRIMARY_ROLES)
            most = tolerated_absences(self._model, group, len(voters))
            family, rounds = self._rounds(voters, most, [name for name in ABSENCES if name in selected])
            rounds = rounds[:-1][:FOLLOWER_ROUNDS] + (rounds[-1:] if with_leaders else [])
            if availability.is_declared(voters):
                together[family].append(rounds)
            else:
                absences += ((family, away) for away in rounds)
        for family, away in (*_merged(together), *absences):
            if not availability.strands_all((*away, *self._watch.crashed)):
                shape, lasts = "isolate" if family == "partition" else "", 2 * availability.recovery_time
                yield self._fault(family, away, self._model.repair, lasts=lasts, until=SERVED, shape=shape)

    def _restarts(self) -> list[Fault]:
        together: defaultdict[str, list[Rounds]] = defaultdict(list)
        for group in dict.fromkeys(self._groups.values()):
            members = [name for name, its in self._groups.items() if its == group]
            family, rounds = self._rounds(members, len(members), [name for name in RESTARTS if name in self._families])
            together[family].append(rounds)
        return [
            self._fault(family, servers, 0, lasts=DOWNTIME_NS, delay=instant_delay(family))
            for family, servers in _merged(together)
        ]

    def _rounds(self, servers: Sequence[str], most: int, families: Sequence[str]) -> tuple[str, Rounds]:
        """Choose the first fault type that can take the most of a group's servers, and divide them into its rounds."""
        tolerance = self._model.tolerance(self._groups[servers[0]] if servers else "")
        sizes = {
            name: min(most, limit(name, tolerance)) if name in STOPS else most
            for name in families
            if tolerates(tolerance, name, self._model)
        }
        family = max(sizes, key=sizes.__getitem__, default="")
        unavailable = self._watch.status().unavailable
        running = [name for name in servers if name not in unavailable]
        size = sizes.get(family, 0) - (len(servers) - len(running))
        return family, [*batched(running, size, strict=False)] if size > 0 else []

    def _fault(self, family: str, servers: Sequence[str], wait: int, **fields: Any) -> Fault:
        return Fault(unit=next(self._ids), family=family, at=replace(SERVED, wait=wait), on=",".join(servers), **fields)


def _merged(together: Mapping[str, Sequence[Rounds]]) -> Iterator[tuple[str, tuple[str, ...]]]:
    """For each fault type, join the first rounds of its groups, then the second ones, and so on."""
    for family, rounds_by_group in together.items():
        yield from ((family, sum(parts, ())) for parts in zip_longest(*rounds_by_group, fillvalue=()))


def _selected_families(prepared: PreparedRun) -> Collection[str]:
    """A running cluster gets only the faults that its planner has announced."""
    test, plan = prepared.test, prepared.plan
    is_generated = (prepared.has_generated_faults or repeats_walk(test)) and not is_schedule_file(test.faults)
    if not is_generated or prepared.kind.fault_planner is not None:
        return ()
    families = set(parse(test.faults, prepared.fault_model))
    if is_swarm(test.faults) and (plan.has_walk or repeats_walk(test)) and prepared.system.database is not None:
        families.add("power")  # Walks add it to the default faults.
    return families
