"""Starts the servers of a Redis Cluster, and reads their state."""

import hashlib
from collections.abc import Sequence
from contextlib import closing
from typing import Final

from splitbrain.support.units import SECOND

from ...database import Adapter, Connection, Site
from ..redis.connection import PORT
from ..redis.link import open_driver
from ..redis.server import Redis
from .connection import ERRORS, Client

CLUSTER_BUS_PORT: Final = PORT + 10_000
SHARDS: Final = 3
SLOTS: Final = 16_384
SERVER_FILE: Final = """
bind {address}
port {port}
dir {directory}
protected-mode no
appendonly yes
save ""
repl-diskless-sync-delay 0
cluster-enabled yes
cluster-announce-ip {address}
cluster-node-timeout 1500
cluster-require-full-coverage no
cluster-replica-validity-factor 0
"""


class RedisCluster(Adapter):
    """The first three servers start as primaries. The others become their replicas, in round-robin order."""

    ports = (PORT, CLUSTER_BUS_PORT)
    failover = 8 * SECOND  # The longest time that the servers need to replace a primary.
    unknown = ERRORS  # These driver errors leave an outcome unknown. During startup they cause a retry.
    programs = Redis.programs

    def prepare(self, site: Site) -> None:
        """Write the configuration, including `nodes.conf`, so that the cluster is formed from the start."""
        servers = site.servers()
        shards = min(SHARDS, len(servers))
        lines = []
        for index, server in enumerate(servers):
            shard = index % shards
            slots = f"{SLOTS * shard // shards}-{SLOTS * (shard + 1) // shards - 1}"
            role, owns = ("master -", f" {slots}") if index < shards else (f"slave {_node_id(servers[shard])}", "")
            myself = "myself," if server.name == site.name else ""
            address = f"{server.endpoint}@{CLUSTER_BUS_PORT}"
            # The columns: id, address, flags, primary's id or "-", last ping, last pong, epoch, link state, slots.
            lines.append(f"{_node_id(server)} {address} {myself}{role} 0 0 {shard + 1} connected{owns}\n")
        (site.directory / "nodes.conf").write_text("".join(lines) + f"vars currentEpoch {shards} lastVoteEpoch 0\n")
        settings = SERVER_FILE.format(address=site.address, port=PORT, directory=site.directory)
        (site.directory / "redis.conf").write_text(settings)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        return [[site.binary("redis-server"), f"{site.directory}/redis.conf"]]

    def ready(self, site: Site) -> bool:
        """Return whether the server sees a healthy cluster and, if it is a replica, is connected to its primary."""
        with closing(open_driver(site)) as driver:
            link_status = driver.info("replication").get("master_link_status", "up")
            return bool(link_status == "up" and driver.cluster("info")["cluster_state"] == "ok")

    def role(self, site: Site) -> str:
        with closing(open_driver(site)) as driver:
            return "leader" if driver.role()[0] == "master" else "replica"

    def connect(self, site: Site) -> Connection:
        return Client(site)


def _node_id(site: Site) -> str:
    """Return a node id, which must have 40 hexadecimal digits."""
    return hashlib.sha1(site.name.encode()).hexdigest()
