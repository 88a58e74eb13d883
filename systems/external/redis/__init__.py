"""Redis with Sentinel: a primary that replicates asynchronously, and sentinels that replace it when it seems down.

Each server runs a redis-server and a sentinel. A client finds the primary through its server's sentinel.
"""

from dataclasses import replace

from ..catalogue import DATABASES
from ..declare import MINORITY, external
from ..drivers import DRIVER_OPTION
from ..watches.watcher import with_watches
from .server import Redis
from .watch import WatchedRedis

unwatched = external(
    "redis",
    DATABASES["redis"].summary,
    Redis(),
    note="a failover loses unreplicated writes; neither WAIT nor min-replicas makes Redis linearizable",
    # With zeros in its log, Redis exits and asks for `redis-check-aof --fix`.
    tolerance=replace(MINORITY, zeros=False, expiry=False),  # Sentinel documents that it depends on its clock.
    workloads=("register", "set"),
    options={"guarantee": ("default", "wait", "min-replicas"), "appendfsync": ("everysec", "always"), **DRIVER_OPTION},
)
"""The system without the `watch` workload, which must not run on an existing cluster."""
system = with_watches(unwatched, WatchedRedis())
