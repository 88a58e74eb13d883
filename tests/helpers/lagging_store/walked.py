"""Variants of the lagging store for the recovery after a walk."""

from lagging_store import Client, Compared, Replicas, declare
from splitbrain import Group, Refused, Tolerance


class AtPrimary(Compared):
    def connect(self, site):
        return Client([site.servers()[0]])


class RefusingClient(Client):
    def invoke(self, op):
        if op.operation > 0:
            raise Refused("read-only")
        return super().invoke(op)


class Refusing(Replicas):
    def connect(self, site):
        return RefusingClient([site.servers()[0]])


class StuckAtThirdServer(Replicas):
    def connect(self, site):
        return Client([]) if site.name == "n3" else super().connect(site)


replicating = declare(kind=AtPrimary)
dropping = declare("drops", kind=AtPrimary)
stuck = declare(kind=StuckAtThirdServer)
two_groups = declare(
    kind=Refusing,
    groups={"p": Group(1, tolerance=Tolerance(kill=1, disk_errors=True)), "b": Group(2, tolerance=Tolerance(pause=1))},
)
