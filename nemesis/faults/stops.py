"""Faults that pause or kill servers, and the limits on how many may be stopped at once."""

from abc import abstractmethod
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Final, NamedTuple

from msgspec import structs

from splitbrain.systems.database import NONVOTER
from splitbrain.systems.system import FaultModel, Tolerance, minority
from splitbrain.systems.traits import serves_during_faults

from ..cluster.primitives import Primitive
from ..cluster.state import PRIMARY_ROLES, ClusterState
from ..cluster.target_selection import select
from ..fault import BETWEEN_WRITES, Effect, Fault, Unit
from ..loss import Loss
from .fault_type import SWARM, FaultKind, FaultType, Injection, Targeting, server_count


class GroupState(NamedTuple):
    """The group of a server that a fault is about to stop. `unavailable` includes that server."""

    label: str
    tolerance: Tolerance
    members: set[str]
    down: set[str]
    paused: set[str]
    unavailable: set[str]

    @classmethod
    def around(cls, name: str, cluster: ClusterState, model: FaultModel) -> GroupState:
        group = cluster.groups[name]
        members = {member for member, member_group in cluster.groups.items() if member_group == group}
        is_whole_cluster = len(members) == len(cluster.groups)
        label = f"the {len(members)} servers" if is_whole_cluster else f"the {len(members)} in group {group}"
        # Starting servers count as down, because an external program may still be starting at the next fault.
        down = (members - cluster.up) | (members & ((cluster.starting | cluster.degraded) - {name}))
        paused = members & cluster.paused
        return cls(label, model.tolerance(group), members, down, paused, down | paused | {name})


class Stop(FaultType):
    """Stops servers until the fault ends. In its methods, `model=None` means that there are no limits."""

    primitive = Primitive.SERVERS
    blocks_node = interrupts_server = True
    fallbacks: Sequence[Stop] = ()
    """The weaker types to try if the fault model does not allow this one, strongest first."""
    interrupts_shutdowns = False

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return self.limit(tolerance) > 0

    def exceeds_model(self, unit: Unit, cluster: ClusterState, model: FaultModel) -> bool:
        _, rejection = self.admit(unit.nodes, self.visible(cluster), model)
        return bool(rejection)

    def resolve(self, fault: Fault, targeting: Targeting) -> Unit:
        """Select the servers. If the model admits none of them, try weaker types on the same servers."""
        cluster = self.visible(targeting.cluster)
        model = None if targeting.beyond_tolerance else targeting.model
        candidates = self.candidates(targeting)
        if model is not None:
            candidates = [name for name in candidates if self.limit(targeting.tolerance_of(name))] or candidates
        chosen = select(fault.on, candidates, cluster, targeting.random)

        nodes, reason = self.admit(chosen, cluster, model)
        if nodes or not reason:
            return Unit(fault=fault, nodes=nodes, chosen=nodes, downgraded=reason and f"limited, since {reason}")
        for weaker in self.fallbacks:
            nodes, _ = weaker.admit(chosen, targeting.cluster, model)
            if nodes:
                weakened = structs.replace(fault, family=weaker.name)
                downgraded = f"instead of {self.name}, since {reason}"
                return Unit(fault=weakened, nodes=nodes, chosen=nodes, downgraded=downgraded)
        return Unit(fault=fault, downgraded=reason)

    def end(self, unit: Unit, effect: Effect, run: Injection) -> None:
        for name in unit.nodes:
            run.lifecycle.release(name, effect.unit)

    def candidates(self, targeting: Targeting) -> list[str]:
        return sorted(self.visible(targeting.cluster).up)

    def visible(self, cluster: ClusterState) -> ClusterState:
        """A server in a deploy may be like a starting one: it counts as down, but this fault can still hit it."""
        if not (self.interrupts_shutdowns and cluster.shutting_down):
            return cluster
        servers = cluster.shutting_down
        return replace(cluster, up=cluster.up | servers, starting=cluster.starting | servers)

    def admit(
        self, chosen: Iterable[str], cluster: ClusterState, model: FaultModel | None
    ) -> tuple[tuple[str, ...], str]:
        """Return the chosen servers that may be stopped together, and the reason for the first rejection (or "").

        Servers are admitted in order, and each counts against the limits for the next.
        """
        admitted, reasons = [], []
        for name in chosen:
            if reason := self.rejection(name, cluster, model):
                reasons.append(reason)
            else:
                admitted.append(name)
                cluster = self.state_after(name, cluster)
        return tuple(sorted(admitted)), reasons[0] if reasons else ""

    def rejection(self, name: str, cluster: ClusterState, model: FaultModel | None) -> str:
        """Return the reason why this fault may not stop the node now, or "" if it may."""
        if name not in cluster.groups:
            return f"{name} is not a server"
        if name not in cluster.up:
            return f"{name} is already down"
        if model is None:
            return ""
        group = GroupState.around(name, cluster, model)
        reason = self.exceeded_limit(name, group, cluster)
        if reason and (degraded := sorted(group.down & cluster.degraded)) and self.limit(group.tolerance):
            return f"{reason}, and {degraded[0]} counts as down until it restarts after its disk errors"
        return reason or self.needed_data(name, cluster)

    def exceeded_limit(self, name: str, group: GroupState, cluster: ClusterState) -> str:
        """Describe the limit that stopping this server would exceed, or return ""."""
        maximum = max(server_count(group.tolerance.kill), server_count(group.tolerance.pause))
        if len(group.unavailable) > maximum:
            return f"only {maximum} of {group.label} may be down or paused at once"
        return ""

    def needed_data(self, name: str, cluster: ClusterState) -> str:
        """Describe the data of this server that the system cannot survive losing now, or return ""."""
        return ""

    @abstractmethod
    def state_after(self, name: str, cluster: ClusterState) -> ClusterState:
        """Return the cluster's state after the fault has stopped this server."""


class Pause(Stop):
    name = "pause"
    kind = "pause"
    summary = "servers are paused, then resume and handle their queued messages"
    count_labels = ("node paused", "nodes paused")
    end_label = "resume"
    predicate = "was paused"
    groups = (SWARM,)
    optional_fields = ("outage",)
    extra_events = ("served",)
    resembles_network = True
    enabled_by = (("pause", 1),)

    def limit(self, tolerance: Tolerance) -> int:
        return server_count(tolerance.pause)

    def candidates(self, targeting: Targeting) -> list[str]:
        return sorted(targeting.cluster.up - targeting.cluster.paused)

    def rejection(self, name: str, cluster: ClusterState, model: FaultModel | None) -> str:
        if name in cluster.up and name in cluster.paused:
            return f"{name} is already paused"
        return super().rejection(name, cluster, model)

    def exceeded_limit(self, name: str, group: GroupState, cluster: ClusterState) -> str:
        maximum = self.limit(group.tolerance)
        if not maximum:
            return f"{name} may not be paused"
        if len(group.paused) >= maximum:
            return f"only {maximum} of {group.label} may be paused at once"
        return super().exceeded_limit(name, group, cluster)

    def state_after(self, name: str, cluster: ClusterState) -> ClusterState:
        return replace(cluster, paused=cluster.paused | {name})

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        for name in unit.nodes:
            run.lifecycle.pause(name, effect)


class Termination(Stop):
    """Ends a server's processes. It counts against `Tolerance.kill`, unless the type has a separate limit."""

    kind: FaultKind = "kill"
    end_label = "restart"
    predicate = "was killed"
    kills = True
    has_separate_limit = False
    enabled_by: Sequence[tuple[str, float]] = (("kill", 1),)

    def limit(self, tolerance: Tolerance) -> int:
        return server_count(tolerance.kill)

    def exceeded_limit(self, name: str, group: GroupState, cluster: ClusterState) -> str:
        if self.has_separate_limit:
            return self._exceeded_separate_limit(group)
        maximum = server_count(group.tolerance.kill)
        if not maximum:
            return f"{name} may not be killed"
        if len(group.down) >= maximum:
            return f"only {maximum} of {group.label} may be down at once"
        return super().exceeded_limit(name, group, cluster)

    def needed_data(self, name: str, cluster: ClusterState) -> str:
        is_spare = cluster.spare is None or cluster.spare(cluster.up, name)
        return "" if is_spare else f"the system cannot survive losing {name}'s memory now"

    def state_after(self, name: str, cluster: ClusterState) -> ClusterState:
        return replace(
            cluster,
            up=cluster.up - {name},
            paused=cluster.paused - {name},
            crashed=cluster.crashed | {name} if self.is_permanent else cluster.crashed,
            lost=cluster.lost | {name} if self.loses_durable_data else cluster.lost,
        )

    def describe(self, unit: Unit) -> str:
        servers = super().describe(unit)
        return f"{servers} {BETWEEN_WRITES} ({unit.writes})" if unit.nodes and unit.writes else servers

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        losses: list[Loss] = []
        for name in unit.nodes:
            run.lifecycle.kill(name, effect)
            losses += self.damage_disk(name, effect, run)
        add_losses(effect, losses)

    def damage_disk(self, name: str, effect: Effect, run: Injection) -> Sequence[Loss]:
        """Apply the fault to a killed server's real files. Return the files that lost unsynced changes."""
        disks = run.primitives.disks
        return disks.lose_unsynced(name, self.name) if disks else ()

    def _exceeded_separate_limit(self, group: GroupState) -> str:
        maximum = self.limit(group.tolerance)
        if not maximum:
            return f"the system's `Tolerance` has {self.name}=0: raise that, or use --beyond-tolerance"
        return f"only {maximum} of {group.label} may be unavailable at once" if len(group.unavailable) > maximum else ""


class Kill(Termination):
    name = "kill"
    summary = "servers are killed and later restarted; some systems also lose unsynced writes"
    count_labels = ("node killed", "nodes killed")
    groups = (SWARM,)
    optional_fields = ("outage",)
    extra_events = ("served", "first_start")
    fallbacks = (Pause(),)
    interrupts_shutdowns = True


class Crash(Termination):
    name = "crash"
    summary = "servers fail permanently and stay down even after fault injection ends"
    count_labels = ("node failed permanently", "nodes failed permanently")
    groups = (SWARM,)
    fallbacks = (Kill(), Pause())
    is_permanent = True
    enabled_by = (("kill", 1), ("crash", 1))

    def limit(self, tolerance: Tolerance) -> int:
        return min(server_count(tolerance.crash), super().limit(tolerance))

    def exceeded_limit(self, name: str, group: GroupState, cluster: ClusterState) -> str:
        if reason := super().exceeded_limit(name, group, cluster):
            return reason
        # A server that lost its disk counts as crashed, because it may need all the others to recover.
        failed = (group.members & (cluster.crashed | cluster.lost)) - {name}
        maximum = self.limit(group.tolerance)
        return f"only {maximum} of {group.label} may fail permanently or lose a disk" if len(failed) >= maximum else ""


TYPES: Final = (Kill(), Pause(), Crash())


def max_unavailable(tolerance: Tolerance) -> int:
    """Return how many of a group's servers may be unavailable while the system still guarantees to serve."""
    return max(server_count(tolerance.away), Crash().limit(tolerance))


def tolerated_absences(model: FaultModel, group: str, voters: int) -> int:
    """Like `max_unavailable`, but without a declaration, a group that may fail over serves without a minority."""
    tolerance = model.tolerance(group)
    if (declared := max_unavailable(tolerance)) or model.failover == 0 or not serves_during_faults(model):
        return declared
    stoppable = max(server_count(tolerance.kill), server_count(tolerance.pause))
    return min(minority(voters), stoppable or voters)


def dispensable_servers(on: str, targeting: Targeting) -> list[str]:
    """Select as many servers as the system guarantees to stay available without, leaders first.

    Servers that have failed permanently or lost a disk already count as unavailable.
    """
    cluster = targeting.cluster
    voters = [name for name in sorted(cluster.groups) if cluster.roles.get(name) != NONVOTER]
    present = [name for name in voters if name in cluster.up - cluster.starting - cluster.paused - cluster.lost]
    sizes = Counter(cluster.groups[name] for name in voters)
    missing = sizes - Counter(cluster.groups[name] for name in present)
    selected = [name for name in select(on, present, cluster, targeting.random) if name in present]
    servers = []
    for name in sorted(selected, key=lambda name: cluster.roles.get(name) not in PRIMARY_ROLES):
        group = cluster.groups[name]
        if missing[group] < tolerated_absences(targeting.model, group, sizes[group]):
            missing[group] += 1
            servers.append(name)
    return servers


def add_losses(effect: Effect, losses: Sequence[Loss]) -> None:
    """Record the files that have lost unsynced changes. The detail names three, torn ones first."""
    if not losses:
        return
    distinct = [loss for loss in losses if not loss.is_source_of_rename] or losses
    named = sorted(distinct, key=lambda loss: not loss.is_torn)[:3]
    # Replicas often lose the same directory change, which is named once: `n1/wal, n2/wal (rename new → wal)`.
    for index, (loss, following) in enumerate(pairwise(named.copy())):
        if loss.undone and loss.what == following.what:
            named[index] = structs.replace(loss, what="")
    more = f" and {len(distinct) - 3} more" if len(distinct) > 3 else ""
    effect.detail += f" (unsynced changes of {', '.join(map(str, named))}{more} lost)"
    effect.losses += tuple(losses)
