"""Faults that kill a server and damage its disk."""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import FaultModel, Tolerance

from ..cluster.primitives import Primitive, require
from ..cluster.state import ClusterState
from ..fault import Effect, Fault, Unit
from ..loss import Loss
from .fault_type import SWARM, Injection, Targeting, server_count
from .stops import GroupState, Kill, Pause, Stop, Termination, add_losses

MIN_REPLICAS: Final = 3
"""The minimum group size for `corruption`. A smaller group has no majority if the damaged server cannot restart."""

_NEEDS_SIMULATOR: Final = "this disk is real: use --mode simulated"


class StorageFault(Termination):
    """Acts on a simulated disk (injection/disk_after_kill.py). A server with a real disk is only killed."""

    groups = (SWARM, "disk")
    fallbacks: Sequence[Stop] = (Kill(), Pause())
    acts_on_disk = True


class DiskLoss(StorageFault):
    name = "disk.loss"
    kind = "disk error"
    summary = "servers are killed and restarted with an empty disk"
    count_labels = ("node killed, its disk lost", "nodes killed, their disks lost")
    primitive = Primitive.DISK_LOSS
    enabled_by = (("kill", 1), ("lose", 1))
    loses_durable_data = True

    def limit(self, tolerance: Tolerance) -> int:
        return min(server_count(tolerance.lose), super().limit(tolerance))

    def exceeded_limit(self, name: str, group: GroupState, cluster: ClusterState) -> str:
        if reason := super().exceeded_limit(name, group, cluster):
            return reason
        # With `spare_disk`, the system knows when a disk is restored. Otherwise a loss counts for the whole run.
        lost = cluster.lost & (group.members if cluster.spare_disk is None else group.down)
        maximum = self.limit(group.tolerance)
        return f"only {maximum} of {group.label} may be without a disk" if len(lost) >= maximum else ""

    def needed_data(self, name: str, cluster: ClusterState) -> str:
        if reason := super().needed_data(name, cluster):
            return reason
        is_spare = cluster.spare_disk is None or cluster.spare_disk(cluster.up, name)
        return "" if is_spare else f"the system cannot survive losing {name}'s disk now"

    def damage_disk(self, name: str, effect: Effect, run: Injection) -> Sequence[Loss]:
        if run.primitives.power:  # An adapter's server.
            effect.downgraded = f"{name} was only killed, since no real server can lose its disk"
        return super().damage_disk(name, effect, run)


class ReorderedWrites(StorageFault):
    name = "disk.reorder"
    kind = "power"
    summary = "servers are killed, and an arbitrary subset of their unsynced writes survives"
    count_labels = ("node killed in the middle of its writes", "nodes killed in the middle of their writes")
    primitive = Primitive.PARTIAL_WRITES
    enabled_by = (("kill", 1), ("reorder", True))

    def limit(self, tolerance: Tolerance) -> int:
        return super().limit(tolerance) if tolerance.reorder or tolerance.torn else 0

    def exceeded_limit(self, name: str, group: GroupState, cluster: ClusterState) -> str:
        if reason := super().exceeded_limit(name, group, cluster):
            return reason
        return "" if self.limit(group.tolerance) else f"the disk of {name} keeps writes in order and whole"

    def damage_disk(self, name: str, effect: Effect, run: Injection) -> Sequence[Loss]:
        if power := run.primitives.power:  # An adapter's server.
            if run.model.traced:
                return power.drop_writes(name)
            effect.downgraded = f"{name} was only killed, since {_NEEDS_SIMULATOR}"
        return super().damage_disk(name, effect, run)


class TornWrite(ReorderedWrites):
    name = "disk.torn"
    summary = "like disk.reorder, but the last surviving write may also be torn"
    count_labels = ("node killed in the middle of a write", "nodes killed in the middle of a write")
    fallbacks = (ReorderedWrites(), Kill(), Pause())
    enabled_by = (("kill", 1), ("torn", True))

    def limit(self, tolerance: Tolerance) -> int:
        return super().limit(tolerance) if tolerance.torn else 0


class PowerFailure(Termination):
    """The disk stalls first, while the servers still write. They are killed after `Fault.disk_stall`."""

    name = "power"
    kind = "power"
    summary = "one, some or all servers lose power and their unsynced writes (external programs only)"
    count_labels = ("node lost power", "nodes lost power")
    start_label = "power failure"
    predicate = "lost power"
    primitive = Primitive.FILES
    required_fields = ("delay",)
    optional_fields = ("rate",)
    extra_events = ("served",)
    has_separate_limit = True
    enabled_by = (("power", 1),)
    interrupts_shutdowns = True
    acts_on_disk = True

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return model.foreign and super().is_tolerated(tolerance, model)

    def limit(self, tolerance: Tolerance) -> int:
        return server_count(tolerance.power)

    def errors(self, fault: Fault) -> Iterator[str]:
        yield from super().errors(fault)
        if fault.rate not in (0, 1):
            yield "the `rate` of a power failure must be 1 (lose all unsynced data) or omitted"

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        primitives = run.primitives
        for name in unit.nodes:
            tolerance = run.model.tolerance(run.groups[name])
            run.lifecycle.pause(name, effect)  # `track_writes` needs a paused server.
            if reason := require(primitives.power, self.name).track_writes(name):
                effect.downgraded = f"{name} was only killed, since {reason}"
            elif not run.model.traced and (tolerance.torn or tolerance.reorder):
                effect.downgraded = f"no write is torn, since {_NEEDS_SIMULATOR}"
            if unit.fault.rate and primitives.simulator:
                primitives.simulator.lose_all(name)
            run.lifecycle.losing_power.add(name)
            primitives.servers.resume(name)
        primitives.time.call(unit.fault.disk_stall, self._cut_power, unit, effect, run)

    def end(self, unit: Unit, effect: Effect, run: Injection) -> None:
        self._cut_power(unit, effect, run)  # A fault that ends during the disk stall must still kill.
        super().end(unit, effect, run)

    def _cut_power(self, unit: Unit, effect: Effect, run: Injection) -> None:
        names = run.lifecycle.end_disk_stall(unit)
        for name in names:
            run.lifecycle.kill(name, effect)
        power = require(run.primitives.power, self.name)
        add_losses(effect, [loss for name in names for loss in power.drop_writes(name)])


class Corruption(Termination):
    name = "corruption"
    kind = "disk error"
    summary = "a server is killed, and one of its files has bits flipped or is truncated (external programs only)"
    count_labels = ("file corrupted", "files corrupted")
    primitive = Primitive.FILES
    acts_on_disk = True
    loses_durable_data = True

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return model.foreign and super().is_tolerated(tolerance, model)

    def limit(self, tolerance: Tolerance) -> int:
        return min(1, super().limit(tolerance))

    def candidates(self, targeting: Targeting) -> list[str]:
        """Only one server may be damaged, so it is hit again."""
        running = super().candidates(targeting)
        damaged = [name for name in running if name in targeting.cluster.lost]
        return damaged if damaged and not targeting.beyond_tolerance else running

    def exceeded_limit(self, name: str, group: GroupState, cluster: ClusterState) -> str:
        if len(group.members) < MIN_REPLICAS:
            return f"damage needs {MIN_REPLICAS} replicas, so that two are left: add some, or use --beyond-tolerance"
        if damaged := sorted(cluster.lost - {name}):
            return f"only one server may be damaged in a run, and that is {damaged[0]}"
        return super().exceeded_limit(name, group, cluster)

    def damage_disk(self, name: str, effect: Effect, run: Injection) -> Sequence[Loss]:
        random = stream(run.seed, self.name, str(effect.unit), name)
        if damage := require(run.primitives.power, self.name).corrupt(name, random):
            effect.detail += f" (damaged {name}/{damage})"
        else:
            effect.count -= 1  # The count began as the number of targets.
            effect.downgraded = f"{name} was only killed, since it has no data files"
        return ()


TYPES: Final = (DiskLoss(), ReorderedWrites(), TornWrite(), PowerFailure(), Corruption())
