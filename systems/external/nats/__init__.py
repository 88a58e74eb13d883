"""NATS JetStream: a key-value bucket with three replicas."""

from dataclasses import replace

from splitbrain.support.units import SECOND

from ..catalogue import DATABASES
from ..declare import MINORITY_WITHOUT_EXPIRY, external
from ..drivers import DRIVER_OPTION
from ..watches.watcher import with_watches
from .server import Nats
from .watch import WatchedNats

unwatched = external(
    "nats",
    DATABASES["nats"].summary,
    Nats(),
    note=(
        "a majority of servers must be up and connected; direct reads are served by any replica and may be stale; "
        "without sync=always a power failure loses acknowledged writes"
    ),
    # No documented promise is known for disk errors or clocks.
    tolerance=replace(MINORITY_WITHOUT_EXPIRY, clock_jumps=None),
    workloads=("register", "set"),
    options={
        "reads": ("leader", "direct"),
        "sync": ("default", "always"),
        "values": ("small", "large"),
        **DRIVER_OPTION,
    },
    liveness=60 * SECOND,  # a former leader may need half a minute to catch up
    defaults={"rate": 200},
)
"""The system without the `watch` workload, which must not run on an existing cluster."""
system = with_watches(unwatched, WatchedNats())
