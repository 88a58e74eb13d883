"""Warns about simulated servers whose peer traffic was not tested, which usually means a configuration mistake.

`silence_warning` finds servers that took no part in their cluster. With a wrong peer port, it begins like this:

    n3 exchanged nothing with another server; n3 tried 198.18.0.1:7001, but got no response

`bypass_warning` finds servers that communicate outside the simulated network, where faults cannot reach them.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Final

from ..tracer.contacts import Contacts, Route
from ..tracer.other_sockets import OtherSockets

MAX_LISTED_ADDRESSES: Final = 3
"""The number of failed addresses that are named for one server."""
CHECK_PEERS: Final = "check the peer addresses and the join step"
DECLARE_PORTS: Final = "each server has its own loopback, so declare peers at localhost with `localhost_ports`"
USE_ENDPOINT: Final = "use each server's `{endpoint}` as the whole path of a stream socket, or use TCP"


def bypass_warning(sockets: Mapping[str, OtherSockets]) -> str:
    """Return a warning if a server has connected to a peer's real Unix socket (`unix_peers`), and otherwise ""."""
    paths = {
        server: server_sockets.unix_peers[0] for server, server_sockets in sockets.items() if server_sockets.unix_peers
    }
    if not paths:
        return ""
    return (
        f"{', '.join(paths)} connected to another server through a Unix socket ({min(paths.values())}), "
        f"which network faults cannot reach; {USE_ENDPOINT}"
    )


def silence_warning(
    contacts: Contacts,
    machines: Mapping[str, int],
    groups: Mapping[str, str],
    began: int,
    sockets: Mapping[str, OtherSockets],
    *,
    has_verified_addresses: bool,
) -> str:
    """Return a warning that lists the servers without peer traffic and the addresses that did not respond, or "".

    `machines` maps each server to its machine number, so that the adapter's traffic is not counted. A replica must have
    had traffic since the clients `began`, because a rejected join is traffic too. For a server that is alone in its
    group, such as a configuration master, traffic during startup is enough.
    """
    last_traffic, failed_routes = _peer_traffic(contacts, machines)
    group_sizes = Counter(groups.values())
    required_since = {name: began if group_sizes[groups[name]] > 1 else 0 for name in machines}
    silent = [name for name in machines if last_traffic[name] < required_since[name]]
    if len(machines) < 2 or not silent:
        return ""

    when = " after startup" if any(last_traffic[name] >= 0 for name in silent) else ""
    attempts = [_describe_attempts(server, routes) for server, routes in failed_routes.items()]
    observation = "; ".join((f"{', '.join(silent)} exchanged nothing with another server{when}", *attempts))
    if has_verified_addresses:
        return observation
    tried_own_loopback = any(
        route.target == server and route.address.startswith("127.")
        for server in failed_routes
        for route in failed_routes[server]
    )
    advice = DECLARE_PORTS if tried_own_loopback else CHECK_PEERS
    if own_sockets := [path for name in silent for path in sockets[name].unix_paths]:
        advice += f"; network faults cannot reach the Unix socket {own_sockets[0]}, so if peers need it, {USE_ENDPOINT}"
    return f"{observation}; {advice}"


def _peer_traffic(contacts: Contacts, machines: Mapping[str, int]) -> tuple[dict[str, int], dict[str, list[Route]]]:
    """Return each server's last time of traffic with a peer (-1 for never), and its routes that got no response."""
    last_traffic = dict.fromkeys(machines, -1)
    failed_routes: dict[str, list[Route]] = {}
    for server, machine in machines.items():
        for route, last_used_at in contacts.routes(server):  # Each destination that was tried from this node.
            if route.machine != machine:  # The adapter made this connection, not the server's own processes.
                continue
            if last_used_at < 0:  # The route has never carried traffic.
                failed_routes.setdefault(server, []).append(route)
            elif route.target != server and route.target in machines:
                for name in (server, route.target):
                    last_traffic[name] = max(last_traffic[name], last_used_at)
    return last_traffic, failed_routes


def _describe_attempts(server: str, routes: list[Route]) -> str:
    addresses = sorted(route.endpoint for route in routes)
    more = f" and {len(addresses) - MAX_LISTED_ADDRESSES} more" if len(addresses) > MAX_LISTED_ADDRESSES else ""
    return f"{server} tried {', '.join(addresses[:MAX_LISTED_ADDRESSES])}{more}, but got no response"
