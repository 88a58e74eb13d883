"""MongoDB: a replica set, accessed through pymongo, which discovers the primary."""

from ..catalogue import DATABASES
from ..declare import MINORITY_WITHOUT_EXPIRY, external
from ..drivers import DRIVER_OPTION
from ..watches.watcher import with_watches
from .server import ROLLBACK_LIMIT_SECONDS, MongoDB
from .watch import WatchedMongoDB

unwatched = external(
    "mongodb",
    DATABASES["mongodb"].summary,
    MongoDB(),
    note="a majority of members must be up and connected; a failover may roll back writes with w=1, and only "
    "linearizable reads are never stale, as MongoDB documents",
    tolerance=MINORITY_WITHOUT_EXPIRY,  # No clock jumps: MongoDB's documentation asks for NTP.
    workloads=("register", "set", "append", "ranges"),
    options={
        "w": ("majority", "1"),
        "reads": ("linearizable", "majority", "local", "secondary"),
        "rollback": tuple(ROLLBACK_LIMIT_SECONDS),
        **DRIVER_OPTION,
    },
    isolation="snapshot-isolation",
    defaults={"rate": 100},
)
"""The system without the `watch` workload, which must not run on an existing cluster."""
system = with_watches(unwatched, WatchedMongoDB())
