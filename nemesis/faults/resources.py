"""Faults that restrict the CPU time or the files of a running server."""

from typing import Final

from splitbrain.systems.system import FaultModel, Tolerance

from ..cluster.primitives import Primitive, require
from ..cluster.target_selection import select_eligible
from ..fault import Effect, Fault, Unit
from .fault_type import FaultType, Injection, Targeting, server_count


class ResourceFault(FaultType):
    def resolve(self, fault: Fault, targeting: Targeting) -> Unit:
        """Select live servers that tolerate this fault and do not have it yet."""
        cluster = targeting.cluster
        eligible = [
            name
            for name in sorted(cluster.up.difference(cluster.affected.get(self.name, ())))
            if targeting.beyond_tolerance or self.is_tolerated(targeting.tolerance_of(name), targeting.model)
        ]
        nodes = select_eligible(fault.on, eligible, cluster, targeting.random)
        return Unit(fault=fault, nodes=nodes, chosen=nodes, downgraded="" if nodes else "no server is left to hit")

    def initial_count(self, unit: Unit) -> int:
        return 0

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        for name in unit.nodes:
            require(run.primitives.resources, self.name).restrict(name, unit.fault, effect)

    def end(self, unit: Unit, effect: Effect, run: Injection) -> None:
        for name in unit.nodes:
            require(run.primitives.resources, self.name).lift_restriction(name, effect.unit)


class SlowCpu(ResourceFault):
    name = "cpu.slow"
    summary = "servers are throttled by many short pauses per second"
    count_labels = ("ms of CPU throttling", "ms of CPU throttling")
    primitive = Primitive.PROCESS_LIMITS
    groups = ("cpu",)
    required_fields = ("rate",)
    rate_range = (0.2, 0.95)
    rate_is_fraction = True
    resembles_network = True

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return server_count(tolerance.pause) > 0

    def describe(self, unit: Unit) -> str:
        return super().describe(unit) + (f" for {unit.fault.rate:.0%} of the time" if unit.nodes else "")


class OpenFileLimit(ResourceFault):
    name = "files.limit"
    summary = "servers cannot open any more files or connections"
    count_labels = ("open-file limit lowered", "open-file limits lowered")
    primitive = Primitive.PROCESS_LIMITS
    groups = ("files",)

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return not model.reliable and (tolerance.cut or model.foreign)


class FailingCalls(ResourceFault):
    """No fault model covers I/O errors, so a server is allowed to exit because of them."""

    primitive = Primitive.FILES
    groups = ("files",)
    required_fields = ("rate",)
    rate_range = (0.05, 1.0)
    acts_on_disk = True

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return False


class FailedSync(FailingCalls):
    name = "files.errors"
    summary = "file syncs fail (external programs only)"
    count_labels = ("sync failed", "syncs failed")


class FullDisk(FailingCalls):
    name = "files.full"
    summary = "file writes fail because the disk is full (external programs only)"
    count_labels = ("write hit a full disk", "writes hit a full disk")


TYPES: Final = (SlowCpu(), OpenFileLimit(), FailedSync(), FullDisk())
