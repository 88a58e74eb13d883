"""ZooKeeper: a tree of znodes, replicated by atomic broadcast. Each server serves reads from its local state."""

from dataclasses import replace

from ..catalogue import DATABASES
from ..declare import MINORITY_WITHOUT_EXPIRY, external
from ..drivers import DRIVER_OPTION
from .server import ZooKeeper

system = external(
    "zookeeper",
    DATABASES["zookeeper"].summary,
    ZooKeeper(),
    note=(
        "a majority of servers must be up and connected; "
        "only reads=with-write is linearizable: other reads may be stale even after sync, as ZooKeeper documents"
    ),
    # ZooKeeper documents that it exits at an unrecoverable error, and uses clock time only for timestamps.
    tolerance=replace(MINORITY_WITHOUT_EXPIRY, disk_errors=True, clock_jumps=True),
    workloads=("register", "readers", "set"),
    options={"reads": ("plain", "sync", "with-write"), **DRIVER_OPTION},
)
