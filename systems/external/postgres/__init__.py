"""PostgreSQL: a single server, which is killed and restarted."""

from dataclasses import replace

from ...system import TRANSACTIONAL
from ..catalogue import DATABASES
from ..declare import MINORITY_WITHOUT_EXPIRY, external
from ..drivers import DRIVER_OPTION
from ..watches.watcher import with_watches
from .connection import ISOLATION
from .server import Postgres
from .watch import WatchedPostgres

LEVELS = {"serializable": "serializable", "repeatable_read": "snapshot-isolation", "read_committed": "read-committed"}
"""The isolation level that PostgreSQL documents for each setting."""


unwatched = external(
    "postgres",
    DATABASES["postgres"].summary,
    Postgres(),
    note="one server, down while it restarts; without synchronous commit the last transactions may be lost, and weaker "
    "isolation than serializable allows anomalies, as PostgreSQL documents",
    # PostgreSQL documents that it may panic at a full disk or a failed sync, without corruption. Clocks: no promise.
    tolerance=replace(MINORITY_WITHOUT_EXPIRY, disk_errors=True, clock_jumps=None),
    workloads=("register", "bank", "set", *TRANSACTIONAL, "ranges"),
    isolation=LEVELS,
    options={"synchronous_commit": ("on", "off"), "isolation": tuple(ISOLATION), **DRIVER_OPTION},
    tempo=1.0,  # A multiplier for fault durations.
    servers=1,
)
"""The system without the `watch` workload, which must not run on an existing cluster."""
system = with_watches(unwatched, WatchedPostgres())
