"""Redis Cluster: keys are spread over primaries, each with replicas that take over by a vote of the primaries."""

from ...system import Tolerance
from ..declare import external
from ..drivers import DRIVER_OPTION
from .server import RedisCluster

system = external(
    "redis_cluster",
    "Redis Cluster (7), three shards that replicate asynchronously",
    RedisCluster(),
    note="a failover loses unreplicated writes, as Redis documents",
    workloads=("register", "set"),
    options=DRIVER_OPTION,
    tolerance=Tolerance(kill=1, pause=1, cut=True, expiry=False),
    servers=6,
    defaults={"rate": 100},
)
