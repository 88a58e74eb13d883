"""Finds a partition during which a connected majority of the servers served no client.

For example, n1 is isolated for 10 s. n2 and n3 should elect a leader within the system's `failover` time, but no
operation succeeds until the partition ends. This is only a warning: outages.py decides which outages are violations.
"""

from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from splitbrain.nemesis.fault import Unit
from splitbrain.reports.formatting.text import duration, pluralize
from splitbrain.support.lists import listed
from splitbrain.support.units import SECOND
from splitbrain.systems.traits import has_verified_declaration

from .run_metrics import RunMetrics, span_of

DEFAULT_FAILOVER_NS: Final = 3 * SECOND
"""A shorter outage may be an election, in a system that declares no `failover`."""


class UnservedMajority(Struct, frozen=True):
    """`servers` were connected for `length` nanoseconds. `operations` counts the attempts, none of which succeeded."""

    servers: tuple[str, ...]
    length: int
    operations: int
    may_set_failover: bool

    @property
    def sentence(self) -> str:
        advice = "; if an election may take that long, set `failover`" if self.may_set_failover else ""
        return (
            f"{listed(self.servers)} could reach each other, but served no client for {duration(self.length)} of "
            f"a partition ({pluralize(self.operations, 'operation')} tried): see their logs, "
            f"and check that clients try another server{advice}"
        )


def unserved_majority(run: RunMetrics) -> UnservedMajority | None:
    """The longest such outage that lasted until its partition ended, while no other fault was active."""
    database, servers = run.system.database, run.finished.runtime.servers
    # This applies only to external servers that form one group, under a generated workload.
    if database is None or servers is None or len(database.groups) > 1 or run.has_fixed_requests:
        return None
    # The injected faults by id. A partition's `grudge` lists the (source, destination) links that it cut.
    units = {unit.fault.unit: unit for unit in run.finished.summary.units}
    outages = []
    partitions = [effect for effect in run.effective_faults if effect.family == "partition" and effect.unit in units]
    for cut in partitions:
        if run.system.fault_model.failover == 0 and run.leaders.made_unavailable(units[cut.unit], cut):
            continue  # The system declares that no other server takes over.
        # The outage begins after the last success, and after all other faults have ended.
        start, stop = span_of(cut, run.faults_end)
        other_faults = (span_of(effect, run.faults_end) for effect in run.effective_faults if effect is not cut)
        success_times = (op.completed or 0 for op in run.operations if op.outcome == "ok")
        start = max([start, *(end for begin, end in other_faults if begin < stop)])
        start = max([start, *(time for time in success_times if time < stop)])
        tried = sum(start <= op.invoked < stop for op in run.operations)
        majority = _connected_majority(units[cut.unit], servers.names)
        is_long = stop - start > (run.system.fault_model.failover or DEFAULT_FAILOVER_NS)
        if majority and is_long and tried >= len(servers.names):
            may_set_failover = run.system.fault_model.failover is None and not has_verified_declaration(run.system)
            outages.append(UnservedMajority(majority, stop - start, tried, may_set_failover))
    return max(outages, key=lambda outage: outage.length, default=None)


def _connected_majority(partition: Unit, servers: Sequence[str]) -> tuple[str, ...]:
    """A majority whose links to each other and to the clients are intact; empty if none is found."""
    cut = {frozenset(link) for link in partition.grudge}
    # An end of a link that is not a server is a client.
    without_clients = {name for link in cut if not link.issubset(servers) for name in link}
    reachable = [name for name in servers if name not in without_clients]
    for server in reachable:
        side = tuple(name for name in reachable if frozenset((server, name)) not in cut)
        if 2 * len(side) > len(servers) and not any(link.issubset(side) for link in cut):
            return side
    return ()
