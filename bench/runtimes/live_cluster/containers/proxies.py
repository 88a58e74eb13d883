"""Finds the proxies through which clients use a cluster, by asking them as if they were servers."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Final

import msgspec

from splitbrain.systems.cluster import Address, Member, RunningCluster
from splitbrain.systems.external.cluster_client import LEADER, ClusterClient
from splitbrain.systems.running.clients import sites_of

from .locator import Locator

QUERY_TIMEOUT_SECONDS: Final = 3.0
"""The timeout of a status query, in seconds. A port with a different protocol may never respond."""
READ_ONLY_ROLES: Final = ("replica", "sentinel", "arbiter")


def proxies_of(cluster: RunningCluster, client: ClusterClient, locator: Locator) -> dict[str, Member]:
    """Return each proxy with its client port. Prefer one that always reaches the leader, then any writable servers.

    A port that balances over replicas is skipped, because their stale reads are not a bug in the cluster.
    """
    others = cluster.containers.others if cluster.containers else {}  # The running containers that are not servers.
    candidates = {
        f"{name}:{port}": Member(member.id, member.name, (port,))
        for name, member in others.items()
        for port in member.ports
    }
    addresses = locator.addresses(candidates) if candidates else {}
    with ThreadPoolExecutor(16) as pool:
        roles = dict(
            zip(candidates, pool.map(lambda key: _roles(cluster, client, addresses[key]), candidates), strict=True)
        )

    usable = [key for key in candidates if roles[key] and roles[key].isdisjoint(READ_ONLY_ROLES)]
    # Of a proxy's ports, the last one in this order wins. Ties go to the lowest port.
    best_last = sorted(usable, key=lambda key: (roles[key] == {LEADER}, -candidates[key].ports[0]))
    return {key.rpartition(":")[0]: candidates[key] for key in best_last}


def _roles(cluster: RunningCluster, client: ClusterClient, address: Address) -> set[str]:
    """Return the roles that new connections to this address reach, or an empty set if any of them fails."""
    (site,) = sites_of(
        msgspec.structs.replace(cluster, nodes={"proxy": address}), "splitbrain", QUERY_TIMEOUT_SECONDS, {}
    )
    roles = set()
    try:
        for _ in range(2 * len(cluster.nodes)):  # Enough for a round-robin proxy to reach each server twice.
            with closing(client.watch(site)) as statuses:
                roles.add(next(statuses).role)
    except Exception:  # another kind of server can cause any error
        return set()
    return roles
