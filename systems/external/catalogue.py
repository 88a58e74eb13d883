"""The bundled databases by name. Their code is loaded when it is first needed."""

from collections.abc import Mapping
from typing import Final, NamedTuple


class Entry(NamedTuple):
    """Where the code of a database is, as `module:attribute`."""

    system: str
    client: str = ""
    """The `ClusterClient` for a cluster that already runs, if there is one."""
    schemes: tuple[str, ...] = ()
    """The names of that client in URLs and cluster files. The first is the usual one."""


DATABASES: Final[Mapping[str, Entry]] = {
    "etcd": Entry(
        "splitbrain.systems.external.etcd:system", "splitbrain.systems.external.etcd.attached:CLIENT", ("etcd",)
    ),
    "ovsdb": Entry("splitbrain.systems.external.ovsdb:system"),
    "pysyncobj": Entry("splitbrain.systems.external.pysyncobj:system"),
    "nats": Entry(
        "splitbrain.systems.external.nats:system", "splitbrain.systems.external.nats.attached:CLIENT", ("nats",)
    ),
    "redis": Entry(
        "splitbrain.systems.external.redis:system",
        "splitbrain.systems.external.redis.attached:CLIENT",
        ("redis", "valkey"),
    ),
    "zookeeper": Entry(
        "splitbrain.systems.external.zookeeper:system",
        "splitbrain.systems.external.zookeeper.attached:CLIENT",
        ("zookeeper", "zk"),
    ),
    "postgres": Entry(
        "splitbrain.systems.external.postgres:system",
        "splitbrain.systems.external.postgres.attached:CLIENT",
        ("postgres", "postgresql", "patroni"),
    ),
    "patroni": Entry("splitbrain.systems.external.patroni:system"),
    "rabbitmq": Entry(
        "splitbrain.systems.external.rabbitmq:system",
        "splitbrain.systems.external.rabbitmq.attached:CLIENT",
        ("rabbitmq", "amqp"),
    ),
    "galera": Entry(
        "splitbrain.systems.external.galera:system",
        "splitbrain.systems.external.galera.attached:CLIENT",
        ("mariadb", "galera", "mysql"),
    ),
}
