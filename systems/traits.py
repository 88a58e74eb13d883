"""The properties in which systems differ, each named for the reason why the core needs it.

The core asks for one of these, and never whether a system is a course lab or an application (tests/test_layout.py).
They are functions, because a member of `System` or `FaultModel` would become a part of the public API.
"""

from math import ceil

from .framework import Framework
from .groups import defines
from .system import FaultModel, System
lazy from .stores.protocol import StoreProtocol


def has_verified_declaration(system: System) -> bool:
    """Whether the declaration and the client are known to be right, so that no message advises changing them."""
    return system.lab is not None


def declaring_function(system: System) -> str:
    """The function that the user declares the system with, if a kit wraps `store`. Otherwise ""."""
    return "" if system.lab is None else "lab()"


def untested_parts(system: System) -> tuple[str, ...]:
    """The parts that the user has declared unfinished, such as "snapshots"."""
    return () if system.lab is None else system.lab.unfinished


def framework_of(system: System) -> Framework | None:
    """The code that hosts the user's own, and that reports leave out."""
    return None if system.lab is None else Framework(system.lab.framework)


def clients_choose_server(system: System) -> bool:
    """Whether each client finds a server and retries by itself, so that a request cannot target or reveal a server."""
    return system.lab is not None


def expects_patient_clients(system: System) -> bool:
    """Whether the system was written for clients that never give up."""
    return system.lab is not None


def replaces_clients(system: System) -> bool:
    """Whether a timeout ends the client. Otherwise it keeps retrying, and its next request waits."""
    return system.lab is None or system.lab.replaces_clients


def partitions_reject(system: System) -> bool:
    """Whether every simulated partition rejects connections, instead of dropping their packets."""
    return system.lab is not None and system.lab.partitions_reject


def may_drop_requests(system: System) -> bool:
    """Whether a correct server may leave a request unanswered, and its client neither notices nor retries."""
    return bool(system.program)


def keeps_data_on_disk(system: System) -> bool:
    """False for a store with `durable=False`, whose `Tolerance` cannot enable restarts."""
    return getattr(system.database, "_is_durable", True)


def retries_requests(system: System) -> bool:
    """Whether clients repeat a changing request whose outcome is unknown, with the same id."""
    protocol = _store_protocol(system)
    return protocol is not None and protocol.retry


def could_retry_requests(system: System) -> bool:
    """Whether the changing requests carry ids, so that the user only has to pass `retry=True`."""
    protocol = _store_protocol(system)
    if protocol is None or protocol.retry or has_verified_declaration(system):
        return False
    try:
        return not protocol._changes_without_id()
    except Exception:  # A request's function has failed. The runs that send this request report that.
        return False


def servers_per_client(system: System, servers: int, clients: int) -> int:
    """How many servers a client asks in turn. Only the clients of Maelstrom programs share all servers that way."""
    return ceil(servers / clients) if system.program else 1


def serves_during_faults(model: FaultModel) -> bool:
    """Whether clients should be served while a server is down. Otherwise runs test recovery from long faults."""
    return not model.application


def servers_are_replicas(model: FaultModel) -> bool:
    """Whether a client can read the same data from each server."""
    return not model.application


def has_compound_operations(model: FaultModel) -> bool:
    """Whether an operation may pass through several services, or even be a whole test program."""
    return model.application


def has_service_faults(model: FaultModel) -> bool:
    """Whether faults can target the requests between services, and redeploy one service at a time."""
    return model.application and model.traced


def may_share_volumes(system: System) -> bool:
    """Whether the servers share files on purpose. Services with their own checks may; a primary and its backups not."""
    return system.fault_model.application and system.database is not None and defines(system.database, "checks")


def _store_protocol(system: System) -> StoreProtocol | None:
    client = getattr(system.database, "client", None) if system.database and system.database._is_store else None
    return None if isinstance(client, type) else client
