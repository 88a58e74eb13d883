"""Queries all servers of a running cluster before anything is written, and reports every problem at once.

`survey` requires that each listed server responds, and that at most one is the leader. It also tries the peer addresses
that the servers *advertise* (announce). For example, if the user lists only Redis sentinels, which hold no data,
`client.needs_announced` is true, and the Redis servers that they advertise are added to the cluster.

`prefix` begins the names of the run's data.
"""

import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass
from ssl import SSLCertVerificationError
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.systems.cluster import Address, Risk, RunningCluster, parse_address
from splitbrain.systems.database import NoPrimary, Refused, Site, Unknown, dial
from splitbrain.systems.external.cluster_client import LEADER, ClusterClient, Status
from splitbrain.systems.running.clients import sites_of
from splitbrain.systems.running.kill_risks import worst

from .observers import reason_of
from .undo_log import abandoned

RESPONSE_TIMEOUT_SECONDS: Final = 5.0
"""Seconds to wait for a server's first response, because it may have only just started."""
# Substrings that identify a login error. "permi" matches "permission" and "permitted".
LOGIN_WORDS: Final = ("password", "auth", "access", "user name", "permi", "wrongpass")


@dataclass(frozen=True)
class Survey:
    """The cluster, including servers discovered through sentinels, each server's first status, and warnings."""

    cluster: RunningCluster
    statuses: dict[str, Status]
    warnings: tuple[str, ...]


def survey(cluster: RunningCluster, client: ClusterClient, prefix: str, problems: Sequence[str]) -> Survey:
    """Query all servers. Raises UsageError that lists `problems` and the servers' problems, if there are any."""
    leftover_warnings = _leftovers(cluster)
    cluster = _without_unused_password(cluster, client, prefix)
    statuses = _statuses(cluster, client, prefix, problems, leftover_warnings)
    warnings = [*cluster.notes, *leftover_warnings]
    warnings += [f"at the start, {name} {status.trouble}" for name, status in statuses.items() if status.trouble]

    # Try the advertised addresses. Skip those of containers unless they are needed: they belong to the containers'
    # network, and may lead to unrelated hosts from here.
    skips_advertised = _is_discovered(cluster) and not client.needs_announced(statuses)
    error_by_address = {} if skips_advertised else _try_advertised_addresses(cluster, client, prefix)
    unreachable = ", ".join(f"{address} ({error})" for address, error in error_by_address.items() if error)
    if unreachable:
        warnings.append(f"the cluster advertises addresses that cannot be reached from here: {unreachable}")

    if client.needs_announced(statuses):
        reachable = {str(address): address for address, error in error_by_address.items() if not error}
        cluster = msgspec.structs.replace(cluster, nodes=cluster.nodes | reachable)
        statuses = _statuses(cluster, client, prefix, (), leftover_warnings)
        if unreachable and all(status.role != LEADER for status in statuses.values()):
            raise UsageError(f"{warnings[-1]}: list these servers as nodes, with reachable addresses")

    _reject_multiple_leaders(cluster, statuses)
    return Survey(cluster, statuses, tuple(warnings))


def kill_risk(cluster: RunningCluster, client: ClusterClient) -> Risk | None:
    """Return the worst risk of a kill, according to the cluster's description and the servers themselves."""

    def ask(site: Site) -> Risk | None:
        with suppress(OSError, Refused, Unknown):  # the user may lack the permission to ask
            if risk := client.kill_risk(site):
                return Risk(f"{site.name} {risk.reason}", risk.is_certain)
        return None

    return worst(
        (cluster.kill_risk, *_map_concurrently(ask, sites_of(cluster, "splitbrain", RESPONSE_TIMEOUT_SECONDS, {})))
    )


def explain_error(cluster: RunningCluster, error: Exception) -> str:
    """The reason of an error at the start, with a hint at its usual cause."""
    reason = cluster.masked(reason_of(error))
    if _is_login_error(error) and not cluster.secrets:
        return f"{reason} (no password was provided: set SPLITBRAIN_PASSWORD)"
    if isinstance(error, NoPrimary):
        return "no server accepts writes: add the address of the primary"
    if isinstance(error, ConnectionResetError | TimeoutError):
        return f"{reason} (is it up, and does it need tls=on?)" if cluster.settings["tls"] == "off" else reason
    return reason


def _try_advertised_addresses(cluster: RunningCluster, client: ClusterClient, prefix: str) -> dict[Address, str]:
    """Connect to each unlisted address that a server advertises. Return its error, or "" if it is reachable."""
    sites = sites_of(cluster, prefix, RESPONSE_TIMEOUT_SECONDS, {})
    per_server = _map_concurrently(lambda site: _announced(client, site), sites)
    advertised = {address for addresses in per_server for address in addresses}
    unlisted = sorted(advertised.difference(cluster.nodes.values()), key=str)
    return dict(zip(unlisted, _map_concurrently(_connection_error, unlisted), strict=True))


def _reject_multiple_leaders(cluster: RunningCluster, statuses: dict[str, Status]) -> None:
    leaders = [name for name, status in statuses.items() if status.role == LEADER]
    if len(leaders) > 1:
        advice = "list the nodes of one cluster only"
        if _is_discovered(cluster):
            advice = "name one cluster's servers in x-splitbrain: {services: [...]}"
        raise UsageError(f"{' and '.join(leaders)} each claim to be the primary: {advice}")


def _statuses(
    cluster: RunningCluster, client: ClusterClient, prefix: str, problems: Sequence[str], hints: Sequence[str]
) -> dict[str, Status]:
    """Return each server's status. If one fails or there are earlier `problems`, raise UsageError with `hints`."""

    def status_or_error(site: Site) -> Status | str:
        end = time.monotonic() + RESPONSE_TIMEOUT_SECONDS
        while True:
            try:
                with closing(client.watch(site)) as statuses:
                    status = next(statuses)
                if not status.trouble or time.monotonic() > end:  # Wait for trouble such as "had no leader" to pass.
                    return status
            except Exception as error:  # another kind of server can cause any error
                if _is_login_error(error) or isinstance(error, SSLCertVerificationError) or time.monotonic() > end:
                    return explain_error(cluster, error)
            time.sleep(0.5)

    sites = sites_of(cluster, prefix, RESPONSE_TIMEOUT_SECONDS, {})
    results = dict(zip(cluster.nodes, _map_concurrently(status_or_error, sites), strict=True))
    servers_by_error: dict[str, list[str]] = {}
    for name, status in results.items():
        if isinstance(status, str):
            address = str(cluster.nodes[name])
            servers_by_error.setdefault(status, []).append(name if name == address else f"{name} at {address}")
    problems = [*problems, *(f"{', '.join(names)}: {reason}" for reason, names in servers_by_error.items())]
    if problems:
        raise UsageError(f"the cluster cannot be tested: {'; '.join((*problems, *hints))}")
    return {name: status for name, status in results.items() if isinstance(status, Status)}


def _is_discovered(cluster: RunningCluster) -> bool:
    """Return whether the servers were discovered through the container engine, instead of listed in a file."""
    return cluster.containers is not None and any(member.ports for member in cluster.containers.servers.values())


def _without_unused_password(cluster: RunningCluster, client: ClusterClient, prefix: str) -> RunningCluster:
    """Drop a password from a container's variables if the server ignores it, as Redis does with REDIS_PASSWORD."""
    if _is_discovered(cluster) and "password" in cluster.settings:
        try:
            with closing(client.watch(sites_of(cluster, prefix, RESPONSE_TIMEOUT_SECONDS, {})[0])) as statuses:
                next(statuses)
        except Exception as error:  # other errors are reported with those of all servers
            if "without any password configured" in str(error):
                settings = {name: value for name, value in cluster.settings.items() if name != "password"}
                return msgspec.structs.replace(cluster, settings=settings)
    return cluster


def _is_login_error(error: Exception) -> bool:
    return any(word in str(error).lower() for word in LOGIN_WORDS)


def _announced(client: ClusterClient, site: Site) -> list[Address]:
    with suppress(OSError, Refused, Unknown, UsageError):  # the user may lack the permission to ask
        return [parse_address(text, client.port) for text in client.announced(site) if not text.startswith("0.0.0.0:")]
    return []


def _connection_error(address: Address) -> str:
    try:
        dial(address.host, address.port, RESPONSE_TIMEOUT_SECONDS / 2).close()
    except OSError as error:
        return reason_of(error)
    return ""


def _leftovers(cluster: RunningCluster) -> tuple[str, ...]:
    """Return a warning if an earlier run on any of these servers has ended without cleaning up."""
    for undo_log in abandoned():
        with suppress(OSError, msgspec.DecodeError):
            if undo_log.run().cluster.servers & cluster.servers:
                left = "faults" if undo_log.steps() else "data"
                return (f"an earlier run left {left} in this cluster: run `splitbrain clean`",)
    return ()


def _map_concurrently[T, R](function: Callable[[T], R], items: Iterable[T]) -> list[R]:
    with ThreadPoolExecutor(32) as pool:
        return list(pool.map(function, items))
