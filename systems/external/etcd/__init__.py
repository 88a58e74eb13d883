"""etcd: a key-value store on Raft, asked through the JSON gateway of its version 3 API."""

from ..declare import external
from ..watches.watcher import with_watches
from .server import Etcd
from .watch import WatchedEtcd

unwatched = external(
    "etcd",
    "Raft-based key-value store (etcd 3.4, 3.5)",
    Etcd(),
    note="a majority of members must be up and connected; serializable reads may be stale, as etcd documents",
    workloads=("register", "set"),
    options={"reads": ("linearizable", "serializable"), "adds": ("plain", "guarded")},
)
"""The system without the workload `watch`, which a running cluster must not get."""
system = with_watches(unwatched, WatchedEtcd())
