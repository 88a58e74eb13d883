"""Distinguishes database servers from proxies and other containers by the programs that they run.

A `client` is the name of a bundled database client, such as "etcd", or a user's `module:Class`.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from splitbrain.errors import UsageError

from ..external.catalogue import missing_driver
from .clients import ALIASES, CLIENTS, client_named
from .engine import Container

PATRONI: Final = r"(python\S* (-\S+ )*(\S*/)?)?patroni(\.py)?"
SENTINEL: Final = r"(redis|valkey)-(sentinel|server .*(--sentinel|\[sentinel\]))"
SERVERS: Final = {
    "etcd": r"etcd(?! grpc-proxy| gateway)",
    "redis": r"(redis|valkey)-(server|sentinel)(?!.*\[cluster\])",
    "redis_cluster": r"(redis|valkey)-server .*\[cluster\]",
    "postgres": rf"postgres|postmaster|{PATRONI}",
    "mariadb": "mariadbd|mysqld",
    "mongodb": "mongo[ds]",
    "nats": "nats-server",
    "rabbitmq": r"beam\.smp .*rabbit\S*",
    "zookeeper": r"java .*org\.apache\.zookeeper\.server\S*",
}
"""For each client, a regular expression for the start of its servers' command lines."""
PROXIES: Final = "haproxy|nginx|envoy|traefik|socat|etcd (grpc-proxy|gateway)"
POOLERS: Final = "pgbouncer|pgpool|pgcat|odyssey|proxysql|maxscale"
"""These may lose the isolation level of a session, or send reads to replicas, so clients do not go through them."""


@dataclass(frozen=True)
class Occupied:
    """A running container, with the command lines of its processes."""

    container: Container
    processes: Sequence[str]

    def runs(self, program: str) -> bool:
        """Return whether a command line starts with this regular expression, ignoring the program's directory."""
        return any(re.match(rf"(\S*/)?({program})([\s:]|$)", line) for line in self.processes)

    def has_image_of(self, client: str) -> bool:
        # `docker.io/bitnami/etcd:3.5` gives `etcd`.
        image = re.split("[:@]", self.container.config["Image"].rpartition("/")[2])[0]
        return not missing_driver(client) and re.fullmatch(client_named(client).images, image) is not None


def client_for(containers: Sequence[Occupied], choice: str) -> str:
    """Return the chosen client, or that of the only database. Raise UsageError if there are none or several."""
    if choice:
        return ALIASES.get(choice, choice)
    kinds = {client for client, program in SERVERS.items() if any(each.runs(program) for each in containers)}
    kinds = kinds or {client for client in CLIENTS if any(each.has_image_of(client) for each in containers)}
    if any(each.runs(PATRONI) for each in containers):
        kinds -= {"etcd", "zookeeper"}  # Patroni uses them only for leader election.
    candidates = sorted(kinds)
    if len(candidates) != 1:
        problem = (
            f"found {' and '.join(candidates)}" if candidates else f"no container runs one of {', '.join(CLIENTS)}"
        )
        raise UsageError(
            f"{problem}: append the client to the file name, as in compose.yaml#{[*candidates, 'etcd'][0]}"
        )
    return candidates[0]


def servers_among(containers: Mapping[str, Occupied], client: str) -> list[str]:
    """Return the names of the server containers. If none runs a known program, use images and ports instead."""
    if ":" in client:
        raise UsageError(f"the ports of {client} are not known: add `nodes` to x-splitbrain")
    port = client_named(client).port
    non_proxies = {name: each for name, each in containers.items() if not each.runs(f"{PROXIES}|{POOLERS}")}
    servers = (
        [name for name, each in containers.items() if client == "postgres" and each.runs(PATRONI)]
        or [name for name, each in containers.items() if client in SERVERS and each.runs(SERVERS[client])]
        or [name for name, each in non_proxies.items() if each.has_image_of(client) or port in each.container.published]
    )
    if not servers:
        raise UsageError(f"no container runs {client}: start one, or add `nodes` to x-splitbrain")
    return servers


def may_be_proxy(occupied: Occupied, port: int) -> bool:
    """Return whether a non-server container may be a proxy. `port` is the database's default port."""
    is_known = occupied.runs(PROXIES)
    return is_known or (
        port in occupied.container.published and not occupied.runs("|".join((POOLERS, *SERVERS.values())))
    )
