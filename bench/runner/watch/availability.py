"""Says which servers a system must serve without, and within which time.

An *outage* is one fault that stops or isolates a minority of a healthy cluster. It shows a slow failover, and also a
replica that has not caught up, because the majority then needs it.

Unless the declaration promises availability, the absent servers may be the only ones that have a key. Then only a key
that the run has already written without them must be served.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.fault import Unit
from splitbrain.nemesis.faults.stops import max_unavailable, tolerated_absences
from splitbrain.nemesis.topology import split
from splitbrain.reports.formatting.text import duration
from splitbrain.reports.model.record import Liveness
from splitbrain.support.lists import listed
from splitbrain.systems.database import NONVOTER, READS

from ...setup.setup import Setup

FAILOVERS_PER_OUTAGE: Final = 3
STATES: Final = {"kill": "down", "crash": "down", "pause": "paused", "partition": "isolated"}
"""The fault types that can cause an outage, with the state of their servers."""


class Availability:
    """`limit` is how long an outage may leave the clients unserved, in nanoseconds."""

    def __init__(self, setup: Setup) -> None:
        self._model = model = setup.fault_model
        self.limit = FAILOVERS_PER_OUTAGE * (model.failover or 0) or model.liveness or 0
        self.recovery_time = max(model.liveness or 0, model.repair)
        """A cluster is *healthy* at its start, and again after this time without faults."""
        is_scheduled = not setup.test.requests and any(fault.until_served for fault in setup.test.schedule)
        self._is_requested = is_scheduled or "away" in map(str.strip, setup.test.faults.split(","))
        self._has_schedule = bool(setup.test.schedule)
        self._groups = setup.groups
        self._has_contact = setup.system.processes is not None or setup.system.database is not None
        self._contacts = setup.contacts
        self._active: dict[int, tuple[Unit, int]] = {}
        """Each fault that has hit servers, with its start, by id."""
        self._ended: list[Unit] = []
        self._written_without: defaultdict[Value, set[frozenset[str]]] = defaultdict(set)
        """For each key, the servers that were stopped together during a write."""

    def fault_began(self, unit: Unit, now: int) -> None:
        if unit.fault.family in KILLS:  # Its end restarts even a server that an earlier fault has paused.
            for earlier, _ in [*self._active.values()]:
                if {*earlier.nodes} & {*unit.nodes}:
                    self.fault_ended(earlier.fault.unit)
        if unit.nodes or unit.chosen:
            self._active[unit.fault.unit] = unit, now

    def fault_ended(self, fault_id: int) -> None:
        if fault_id in self._active:
            unit, _ = self._active.pop(fault_id)
            self._ended.append(unit)

    def succeeded(self, op: Invocation) -> None:
        """An isolated server may still serve clients, so only stopped ones count as absent."""
        if self._active and op.key is not None and op.f not in READS:
            stops = (unit for unit, start in self._active.values() if unit.fault.family in STATES and start <= op.time)
            self._written_without[op.key].add(frozenset(name for unit in stops for name in unit.nodes))

    def taken_by(self, unit: Unit) -> tuple[str, ...]:
        """Return the servers that the fault has stopped, or has cut off from all others and left nothing else cut."""
        if unit.fault.family not in STATES:
            return ()
        others = [name for name in self._groups if name not in unit.chosen]
        is_isolation = {*unit.chosen} <= {*self._groups} and {*unit.grudge} == {*split(unit.chosen, others)}
        return unit.nodes or (unit.chosen if is_isolation else ())

    def voters(self, group: str, roles: Mapping[str, str]) -> list[str]:
        return [name for name, its in self._groups.items() if its == group and roles.get(name) != NONVOTER]

    def tolerates(self, away: Collection[str], roles: Mapping[str, str]) -> bool:
        """Whether each group may lack this many servers, and some client has another server."""
        for group in self._groups_of(away):
            voters = self.voters(group, roles)
            if not 0 < tolerated_absences(self._model, group, len(voters)) >= len({*voters}.intersection(away)):
                return False
        return not self.strands_all(away)

    def is_in_tolerance(self, servers: Iterable[str]) -> bool:
        """Whether `Tolerance.away` or `crash` covers the groups of these servers."""
        return all(max_unavailable(self._model.tolerance(group)) for group in self._groups_of(servers))

    def is_declared(self, servers: Iterable[str]) -> bool:
        """Whether the system promises to serve every key without a minority of these servers' groups."""
        is_one_replicated_group = bool(self._model.failover) and len(self._model.groups) == 1
        return self._is_requested or is_one_replicated_group or self.is_in_tolerance(servers)

    def keys_written_without(self, away: Collection[str]) -> list[Value]:
        return [key for key, sets in self._written_without.items() if any(each.issuperset(away) for each in sets)]

    def is_stranded(self, thread: int, gone: Collection[str]) -> bool:
        """Whether the thread's client was assigned to a server that is `gone`. It may know no other."""
        return self._has_contact and self._contacts[thread] in gone

    def strands_all(self, gone: Collection[str]) -> bool:
        return self._has_contact and {*self._contacts} <= {*gone}

    def violation(self, outage: Unit, since: int, until: int) -> Liveness:
        """Describe an outage that has exceeded the limit."""
        away = self.taken_by(outage)
        declaration = "three times `failover`" if self._model.failover else "`liveness`"
        summary = (
            f"{listed(self._remaining(away))} served no client for {duration(until - since)}, with {listed(away)} "
            f"{STATES[outage.fault.family]}; the limit is {duration(self.limit)}, which is {declaration}"
        )
        problem = "no service from a majority"
        return Liveness.violated(
            summary,
            self.suspects(away),
            since=since,
            until=until,
            reason="outage",
            problem=problem,
            unit=outage.fault.unit,
        )

    def suspects(self, away: Sequence[str]) -> tuple[str, ...]:
        """Name the remaining server that a fault has hit last. Among random faults, that would mean nothing."""
        if not self._has_schedule:
            return ()
        remaining = self._remaining(away)
        for unit in reversed(self._ended):
            hit = [name for name in unit.nodes or unit.chosen if name in remaining]
            if hit and (unit.nodes or unit.fault.family in STATES) and not unit.fault.until_served:
                return (f"the last earlier fault of the remaining servers ({unit.fault.family}) hit {listed(hit)}",)
        return ()

    def _remaining(self, away: Collection[str]) -> list[str]:
        groups = self._groups_of(away)
        return [name for name, group in self._groups.items() if group in groups and name not in away]

    def _groups_of(self, servers: Iterable[str]) -> set[str]:
        return {self._groups[name] for name in servers}
