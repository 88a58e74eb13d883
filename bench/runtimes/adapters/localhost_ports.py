"""Gives each server its own ports, for a system whose servers call each other at `localhost`.

The adapter declares the ports of each server, or only of the first: `(7001, 8001)` gives the second `(7002, 8002)`.
"""

from collections.abc import Mapping, Sequence

from splitbrain.errors import UsageError
from splitbrain.systems.database import Adapter


def localhost_ports(database: Adapter, servers: Sequence[str]) -> dict[str, tuple[int, ...]]:
    """The ports of each server; empty if the adapter declares none. Raises UsageError for a bad declaration."""
    declared = database.localhost_ports
    if not declared:
        return {}
    if isinstance(declared, Mapping):
        if missing := [name for name in servers if name not in declared]:
            raise UsageError(f"localhost_ports has no entry for {', '.join(missing)}: add one for each server")
        ports = {name: _checked(declared[name]) for name in servers}
    else:
        first = _checked(declared)
        ports = {name: _checked([port + offset for port in first]) for offset, name in enumerate(servers)}

    owners: dict[int, str] = {}
    for name in servers:
        for port in ports[name]:
            if (owner := owners.setdefault(port, name)) != name:
                raise UsageError(
                    f"localhost_ports assigns {port} to both {owner} and {name}: list only the first server's ports, "
                    'or those of each server, as in {"n1": (7000, 7001), "n2": (7002, 7003)}'
                )
    return ports


def _checked(ports: object) -> tuple[int, ...]:
    if not isinstance(ports, Sequence) or not all(type(port) is int and 0 < port < 65536 for port in ports):
        raise UsageError(f"localhost_ports has {ports!r:.80}: pass a tuple of port numbers, as in (7001,)")
    return tuple(ports)
