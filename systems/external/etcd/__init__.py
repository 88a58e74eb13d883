"""etcd: a Raft-based key-value store, accessed through the JSON gateway of its v3 API."""

from ..catalogue import DATABASES
from ..declare import MINORITY_WITHOUT_EXPIRY, external
from ..watches.watcher import with_watches
from .server import SNAPSHOT_COUNT, Etcd
from .watch import WatchedEtcd

unwatched = external(
    "etcd",
    DATABASES["etcd"].summary,
    Etcd(),
    note="a majority of members must be up and connected; serializable reads may be stale, as etcd documents",
    tolerance=MINORITY_WITHOUT_EXPIRY,
    workloads=("register", "set"),
    options={"reads": ("linearizable", "serializable"), "adds": ("plain", "guarded")},
    knobs={"snapshot_count": SNAPSHOT_COUNT},
)
"""The system without the `watch` workload, which must not run on an existing cluster."""
system = with_watches(unwatched, WatchedEtcd())
