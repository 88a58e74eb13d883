"""Relates the final reads to servers, for the workloads in which one client per server reads its own replica."""

from collections.abc import Sequence
from dataclasses import replace

from splitbrain.checkers.data_types.durability import DurableWrites, durable_writes
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import PERMANENT
from splitbrain.support.lists import listed
from splitbrain.systems.traits import servers_are_replicas

from ...definition.catalogue import STALE_READS, is_users
from ...definition.client_servers import client_servers
from ...definition.workload import Workload
from .run_metrics import RunMetrics


def workload_with_servers(run: RunMetrics) -> Workload:
    """Return the run's workload. The checker of `stale_reads` gets the servers, which a history does not record."""
    if run.test.workload != STALE_READS:
        return run.workload
    checker = DurableWrites(
        {op.index: servers[-1] for op in run.operations if (servers := _contacted(run, op))},
        len(client_servers(run.system, run.test.servers)),
    )
    return replace(
        run.workload, checkers=tuple(checker if each is durable_writes else each for each in run.workload.checkers)
    )


def unread_servers(run: RunMetrics) -> str:
    """Describe the running servers that no successful final read has reached. Return "" if there are none."""
    if not reads_each_replica(run):
        return ""
    servers = client_servers(run.system, run.test.servers)
    summary = run.finished.summary
    unread = set(servers)
    unread -= {node for unit in summary.units if unit.fault.family in PERMANENT for node in unit.nodes}
    unread -= {crash.node for crash in summary.crashes if crash.excuse and crash.is_exit}  # It may have stayed down.
    for read in run.final_operations:
        if read.outcome == "ok":
            thread = read.process % run.test.clients
            unread.difference_update(_contacted(run, read) or servers[thread : thread + 1])
    if not unread:
        return ""
    advice = (
        f"pass --clients {len(servers)} or more" if _lacks_clients(run) else "let each client read from its own server"
    )
    names = listed([name for name in servers if name in unread])
    return f"no final read reached {names}, so missing writes there would go unnoticed: {advice}"


def too_few_readers(run: RunMetrics) -> str:
    """A server was not read, and had no client. It is only a caveat if its client chose another server."""
    description = unread_servers(run)
    return description if description and _lacks_clients(run) else ""


def names_server(op: Operation) -> bool:
    """The operation is a read whose input is a server, as in the final reads of a convergent set or counter."""
    return op.f == "read" and isinstance(op.input, str) and op.key is None


def reads_each_replica(run: RunMetrics) -> bool:
    final = run.final_operations
    if not final or is_users(run.test.workload) or not servers_are_replicas(run.system.fault_model):
        return False
    names_servers = all(map(names_server, final))
    return run.test.workload == STALE_READS or (names_servers and run.system.database is not None)


def _lacks_clients(run: RunMetrics) -> bool:
    return run.test.clients < len(client_servers(run.system, run.test.servers))


def _contacted(run: RunMetrics, read: Operation) -> Sequence[str]:
    """Return the servers that a read is known to have reached. The last one responded."""
    runtime = run.finished.runtime
    responder = runtime.servers.asked.get(read.index) if runtime.servers else None
    return runtime.read_contacts.get(read.index) or ([responder] if responder else [])
