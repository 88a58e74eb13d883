"""Tells the servers of a database from proxies and other containers, by the programs that run in them."""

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
"""For each client, how the command lines of its servers begin."""
PROXIES: Final = "haproxy|nginx|envoy|traefik|socat|etcd (grpc-proxy|gateway)"
POOLERS: Final = "pgbouncer|pgpool|pgcat|odyssey|proxysql|maxscale"
"""These may lose the isolation level of a session, or send reads to replicas, so clients do not go through them."""
LAST_CHOICES: Final = ("mongodb", "redis_cluster")
"""Chosen only if there is no other database, because release 0.3 chose that other one."""


@dataclass(frozen=True)
class Occupied:
    """A running container, with the command lines of its processes."""

    container: Container
    processes: Sequence[str]

    def runs(self, program: str) -> bool:
        """Whether a command line begins with this regular expression, apart from the program's directory."""
        return any(re.match(rf"(\S*/)?({program})([\s:]|$)", line) for line in self.processes)

    def has_image_of(self, client: str) -> bool:
        image = re.split("[:@]", self.container.config["Image"].rpartition("/")[2])[0]
        return not missing_driver(client) and re.fullmatch(client_named(client).images, image) is not None


def client_for(containers: Sequence[Occupied], choice: str) -> str:
    """The client of the one database in the containers. Raises UsageError if there is none, or there are several."""
    if choice:
        return ALIASES.get(choice, choice)
    kinds = {client for client, program in SERVERS.items() if any(each.runs(program) for each in containers)}
    kinds = kinds or {client for client in CLIENTS if any(each.has_image_of(client) for each in containers)}
    if any(each.runs(PATRONI) for each in containers):
        kinds -= {"etcd", "zookeeper"}  # Patroni keeps its leader there
    found = sorted(kinds - {*LAST_CHOICES} or kinds)
    if len(found) != 1:
        problem = f"found {' and '.join(found)}" if found else f"no container runs one of {', '.join(CLIENTS)}"
        raise UsageError(f"{problem}: append the client to the file name, as in compose.yaml#{[*found, 'etcd'][0]}")
    return found[0]


def servers_among(containers: Mapping[str, Occupied], client: str) -> list[str]:
    """The names of the servers. If no container runs a known program, images and ports decide."""
    if ":" in client:
        raise UsageError(f"the ports of {client} are not known: add `nodes` to x-splitbrain")
    port = client_named(client).port
    possible = {name: each for name, each in containers.items() if not each.runs(f"{PROXIES}|{POOLERS}")}
    found = (
        [name for name, each in containers.items() if client == "postgres" and each.runs(PATRONI)]
        or [name for name, each in containers.items() if client in SERVERS and each.runs(SERVERS[client])]
        or [name for name, each in possible.items() if each.has_image_of(client) or port in each.container.published]
    )
    if not found:
        raise UsageError(f"no container runs {client}: start one, or add `nodes` to x-splitbrain")
    return found


def may_be_proxy(occupied: Occupied, port: int) -> bool:
    """Whether a container that is no server is worth asking. `port` is the usual one of the database."""
    is_known = occupied.runs(PROXIES)
    return is_known or (
        port in occupied.container.published and not occupied.runs("|".join((POOLERS, *SERVERS.values())))
    )
