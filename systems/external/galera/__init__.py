"""MariaDB Galera Cluster: every node accepts writes, which are certified cluster-wide before they commit."""

from splitbrain.support.units import SECOND

from ...system import TRANSACTIONAL, Tolerance, one_or_minority
from ..catalogue import DATABASES
from ..declare import external
from ..drivers import DRIVER_OPTION
from .server import FLUSH_OPTION, Galera
from .session import ISOLATION

LEVELS = {"repeatable_read": "read-committed", "snapshot": "snapshot-isolation", "read_committed": "read-committed"}
"""The isolation level of each setting. At InnoDB's repeatable read an update sees rows that are newer than the
snapshot, unless `innodb_snapshot_isolation` is on."""


system = external(
    "galera",
    DATABASES["galera"].summary,
    Galera(),
    note=(
        "a majority of the last primary component must stay up and connected: after kills during partitions, nodes "
        "may need a manual pc.bootstrap; with wsrep_sync_wait=0 reads may be stale, as Galera documents; transfers "
        "that do not lock what they read lose updates, and with innodb_flush_log_at_trx_commit=0 a crash of all "
        "nodes loses transactions"
    ),
    tolerance=Tolerance(pause=one_or_minority, cut=True, expiry=True),  # Silent members are evicted.
    workloads=("register", "bank", "set", *TRANSACTIONAL, "ranges"),
    isolation=LEVELS,
    options={
        "wsrep_sync_wait": ("7", "0"),  # A bit mask. With 7, reads and writes first wait for the node to catch up.
        "transfer": ("locking", "plain"),
        FLUSH_OPTION: ("1", "0"),
        "isolation": tuple(ISOLATION),
        **DRIVER_OPTION,
    },
    tempo=6.0,  # A multiplier for fault durations.
    liveness=60 * SECOND,  # Clients must be served again this soon after the faults.
    defaults={"timeout": 5 * SECOND},
)
