"""Redis Cluster: keys are spread over primaries, each with replicas that take over by a vote of the primaries."""

from ...system import Tolerance
from ..catalogue import DATABASES
from ..declare import external
from ..drivers import DRIVER_OPTION
from .server import RedisCluster

system = external(
    "redis_cluster",
    DATABASES["redis_cluster"].summary,
    RedisCluster(),
    note="a failover loses unreplicated writes, as Redis documents",
    workloads=("register", "set"),
    options=DRIVER_OPTION,
    tolerance=Tolerance(kill=1, pause=1, cut=True, expiry=False),
    servers=6,
    defaults={"rate": 100},
)
