"""Redis with Sentinel: a primary that replicates asynchronously, and sentinels that replace it when it seems down.

A server is a redis-server and a sentinel. A client asks its server's sentinel who the primary is, and asks that one.
"""

from dataclasses import replace

from ..declare import MINORITY, external
from ..drivers import DRIVER
from ..watches.watcher import with_watches
from .server import Redis
from .watch import WatchedRedis

unwatched = external(
    "redis",
    "Redis with Sentinel (6.2, 7.0), which replicates asynchronously",
    Redis(),
    note="a failover loses unreplicated writes; neither WAIT nor min-replicas makes Redis linearizable",
    tolerance=replace(MINORITY, zeros=False),  # With zeros in its log, it asks for `redis-check-aof --fix`, and ends.
    workloads=("register", "set"),
    options={"guarantee": ("default", "wait", "min-replicas"), "appendfsync": ("everysec", "always"), **DRIVER},
)
"""The system without the workload `watch`, which a running cluster must not get."""
system = with_watches(unwatched, WatchedRedis())
