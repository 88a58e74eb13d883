"""etcd: a Raft-based key-value store, accessed through the JSON gateway of its v3 API."""

from dataclasses import replace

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
    # etcd documents that it survives hardware failures of a minority. It makes no promise about clocks.
    tolerance=replace(MINORITY_WITHOUT_EXPIRY, disk_errors=True, clock_jumps=None),
    workloads=("register", "set"),
    options={"reads": ("linearizable", "serializable"), "adds": ("plain", "guarded")},
    knobs={"snapshot_count": SNAPSHOT_COUNT},
)
"""The system without the `watch` workload, which must not run on an existing cluster."""
system = with_watches(unwatched, WatchedEtcd())
