"""RabbitMQ: a quorum queue, which is replicated by Raft."""

from splitbrain.support.units import SECOND

from ..catalogue import DATABASES
from ..declare import MINORITY_WITHOUT_EXPIRY, external
from ..drivers import DRIVER_OPTION
from .server import RabbitMQ

system = external(
    "rabbitmq",
    DATABASES["rabbitmq"].summary,
    RabbitMQ(),
    note=(
        "a majority of nodes must be up and connected; without publisher confirms messages may be lost; a message "
        "may be delivered more than once, as RabbitMQ documents"
    ),
    tolerance=MINORITY_WITHOUT_EXPIRY,
    workloads=("queue",),
    options={"confirms": ("on", "off"), **DRIVER_OPTION},
    tempo=6.0,  # A multiplier for fault durations.
    liveness=60 * SECOND,  # Clients must be served again this soon after the faults.
    defaults={"rate": 100, "time": 60 * SECOND, "timeout": 5 * SECOND},
)
