"""Starts the servers of a Redis Cluster, and reads their state."""

import hashlib
from collections.abc import Sequence
from contextlib import closing
from typing import Final

from splitbrain.support.units import SECOND

from ...database import Connection, Database, Site
from ..redis.connection import PORT
from ..redis.link import link
from ..redis.server import Redis
from .connection import ERRORS, Client

BUS: Final = PORT + 10_000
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
cluster-allow-replica-migration no
"""


class RedisCluster(Database):
    """The first three servers begin as primaries, and the others are dealt to them as replicas."""

    ports = (PORT, BUS)
    failover = 8 * SECOND
    unknown = ERRORS
    programs = Redis.programs

    def prepare(self, site: Site) -> None:
        """Write the table of nodes that a server keeps between restarts, so that the cluster exists from the start."""
        servers = site.servers()
        shards = min(SHARDS, len(servers))
        lines = []
        for place, each in enumerate(servers):
            shard = place % shards
            slots = f"{SLOTS * shard // shards}-{SLOTS * (shard + 1) // shards - 1}"
            role, owns = ("master -", f" {slots}") if place < shards else (f"slave {_id(servers[shard])}", "")
            myself = "myself," * (each.name == site.name)
            lines.append(f"{_id(each)} {each.endpoint}@{BUS} {myself}{role} 0 0 {shard + 1} connected{owns}\n")
        (site.directory / "nodes.conf").write_text("".join(lines) + f"vars currentEpoch {shards} lastVoteEpoch 0\n")
        settings = SERVER_FILE.format(address=site.address, port=PORT, directory=site.directory)
        (site.directory / "redis.conf").write_text(settings)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        return [[site.binary("redis-server"), f"{site.directory}/redis.conf"]]

    def ready(self, site: Site) -> bool:
        """Whether it sees a working cluster, and as a replica follows its primary."""
        with closing(link(site)) as opened:
            follows = opened.info("replication").get("master_link_status", "up")
            return bool(follows == "up" and opened.cluster("info")["cluster_state"] == "ok")

    def role(self, site: Site) -> str:
        with closing(link(site)) as opened:
            return "leader" if opened.role()[0] == "master" else "replica"

    def connect(self, site: Site) -> Connection:
        return Client(site)


def _id(site: Site) -> str:
    """Nodes are known by forty hexadecimal digits."""
    return hashlib.sha1(site.name.encode()).hexdigest()
