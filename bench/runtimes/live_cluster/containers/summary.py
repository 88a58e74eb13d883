"""Summarizes, before the first fault, which containers a run will affect and the role of each."""

from collections.abc import Mapping, Sequence

from splitbrain.systems.cluster import Address, RunningCluster
from splitbrain.systems.external.cluster_client import Status


def summary(
    cluster: RunningCluster, statuses: Mapping[str, Status], addresses: Mapping[str, Address], families: Sequence[str]
) -> list[str]:
    """Return a line for each server and proxy, and one for the other containers. `addresses` includes the proxies."""
    if (containers := cluster.containers) is None:
        return []
    faults = f"faults: {', '.join(families)}" if families else "no faults from Splitbrain"
    lines = [
        f"{node}: {cluster.client} {statuses[node].role or 'server'} in {member.name} ({member.id}) "
        f"at {addresses[node]}, {faults}"
        for node, member in containers.servers.items()
    ]
    lines += [
        f"{name}: proxy in {member.name} at {addresses[name]}, receives all operations, no faults"
        for name, member in containers.others.items()
        if name in addresses
    ]
    untargeted = [name for name in containers.others if name not in addresses]
    untargeted += [f"{name} (not running)" for name in containers.ended]
    return [*lines, f"not targeted: {', '.join(untargeted)}"] if untargeted else lines
