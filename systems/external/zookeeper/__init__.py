"""ZooKeeper: a tree of znodes, replicated by atomic broadcast. Each server serves reads from its local state."""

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
    tolerance=MINORITY_WITHOUT_EXPIRY,
    workloads=("register", "readers", "set"),
    options={"reads": ("plain", "sync", "with-write"), **DRIVER_OPTION},
)
