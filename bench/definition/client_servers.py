"""The servers to which clients are assigned."""

from splitbrain.systems.system import System, deployment_of


def client_servers(system: System, server_count: int) -> list[str]:
    """Return their names. Clients are assigned round-robin, so the first clients reach each server once."""
    groups = deployment_of(system, server_count, None).groups
    declared = system.database.groups if system.database else {}
    return [name for name, group in groups.items() if not declared or declared[group].clients] or list(groups)[:1]
