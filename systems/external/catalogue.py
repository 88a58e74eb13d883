"""The bundled databases by name. Their code is loaded when it is first needed."""

import re
from collections.abc import Mapping
from importlib import import_module
from importlib.util import find_spec
from typing import Final, NamedTuple
lazy from importlib.metadata import PackageNotFoundError, version

from splitbrain.errors import UsageError
from splitbrain.support.installation import install_command, is_uploaded
from splitbrain.support.loading import resolve

lazy from ..database import Adapter


class Entry(NamedTuple):
    """A database's description, and the location of its code, as `module:attribute` references."""

    system: str
    summary: str
    client: str = ""
    """The `ClusterClient` for an existing cluster, if there is one."""
    schemes: tuple[str, ...] = ()
    """The names of that client in URLs and cluster files. The first is the usual one."""
    driver: str = ""
    """The driver's package, if it is optional. The extra that is named after the database installs it."""


DATABASES: Final[Mapping[str, Entry]] = {
    "etcd": Entry(
        "splitbrain.systems.external.etcd:system",
        "Raft-based key-value store (etcd 3.4, 3.5)",
        "splitbrain.systems.external.etcd.attached:CLIENT",
        ("etcd",),
    ),
    "ovsdb": Entry("splitbrain.systems.external.ovsdb:system", "Raft-based database of Open vSwitch"),
    "pysyncobj": Entry("splitbrain.systems.external.pysyncobj:system", "Raft as a Python library (PySyncObj)"),
    "nats": Entry(
        "splitbrain.systems.external.nats:system",
        "NATS JetStream: a Raft-based key-value bucket",
        "splitbrain.systems.external.nats.attached:CLIENT",
        ("nats",),
    ),
    "redis": Entry(
        "splitbrain.systems.external.redis:system",
        "Redis with Sentinel (6.2, 7.0), which replicates asynchronously",
        "splitbrain.systems.external.redis.attached:CLIENT",
        ("redis", "valkey"),
    ),
    "zookeeper": Entry(
        "splitbrain.systems.external.zookeeper:system",
        "coordination service based on atomic broadcast (ZooKeeper 3.8)",
        "splitbrain.systems.external.zookeeper.attached:CLIENT",
        ("zookeeper", "zk"),
    ),
    "postgres": Entry(
        "splitbrain.systems.external.postgres:system",
        "relational database, a single server (PostgreSQL 13 to 18)",
        "splitbrain.systems.external.postgres.attached:CLIENT",
        ("postgres", "postgresql", "patroni"),
    ),
    "patroni": Entry(
        "splitbrain.systems.external.patroni:system",
        "PostgreSQL with streaming replication and failover by Patroni and etcd",
    ),
    "rabbitmq": Entry(
        "splitbrain.systems.external.rabbitmq:system",
        "message broker with a Raft-based quorum queue (RabbitMQ 3.8 to 4)",
        "splitbrain.systems.external.rabbitmq.attached:CLIENT",
        ("rabbitmq", "amqp"),
    ),
    "galera": Entry(
        "splitbrain.systems.external.galera:system",
        "multi-primary relational database (MariaDB Galera Cluster)",
        "splitbrain.systems.external.galera.attached:CLIENT",
        ("mariadb", "galera", "mysql"),
    ),
    "mongodb": Entry(
        "splitbrain.systems.external.mongodb:system",
        "document database, a replica set (MongoDB 8)",
        "splitbrain.systems.external.mongodb.attached:CLIENT",
        ("mongodb",),
        driver="pymongo",
    ),
    "s3": Entry(
        "splitbrain.systems.external.s3:system",
        "object store with conditional writes (SeaweedFS 4; any running S3 endpoint)",
        "splitbrain.systems.external.s3.attached:CLIENT",
        ("s3",),
        driver="botocore",
    ),
    "redis_cluster": Entry(
        "splitbrain.systems.external.redis_cluster:system",
        "Redis Cluster (7), three shards that replicate asynchronously",
        "splitbrain.systems.external.redis_cluster.attached:CLIENT",
        ("redis_cluster",),
    ),
}


OLDEST_DRIVERS: Final[Mapping[str, tuple[str, str]]] = {
    "nats": ("nats-py", "2.17"),
    "redis": ("redis", "8.2"),
    "redis_cluster": ("redis", "8.2"),
    "zookeeper": ("kazoo", "2.11"),
    "postgres": ("psycopg", "3.3"),
    "patroni": ("psycopg", "3.3"),
    "rabbitmq": ("pika", "1.5.1"),
    "galera": ("pymysql", "1.2.4"),
}
"""Each database's driver package, and the oldest version whose retry and error behavior the adapter supports."""
DRIVER_MODULES: Final = (
    "botocore",
    "bson",
    "kazoo",
    "nats",
    "pika",
    "psycopg",
    "pymongo",
    "pymysql",
    "redis",
    "urllib3",
)
"""The top-level modules that the bundled adapters import for their clients."""


def adapter_named(name: str) -> Adapter:
    """Return a bundled database's adapter. Raise UsageError if the name is unknown or the driver is missing."""
    if name not in DATABASES:
        raise UsageError(f"Group(database={name!r}): no such database is bundled: choose from {', '.join(DATABASES)}")
    if missing := missing_driver(name):
        raise UsageError(f"{name} {missing}")
    adapter: Adapter = resolve(DATABASES[name].system).database
    return adapter


def missing_driver(name: str) -> str:
    """Return installation advice if the database's driver is missing or too old, and "" otherwise."""
    if is_uploaded():  # An SSH host runs no clients.
        return ""
    driver = DATABASES[name].driver if name in DATABASES else ""
    if driver and find_spec(driver) is None:
        return f"needs {driver}: {install_command(f'splitbrain[{name}]')}"
    return _driver_advice(*OLDEST_DRIVERS[name]) if name in OLDEST_DRIVERS else ""


def _driver_advice(package: str, oldest: str) -> str:
    try:
        installed = version(package)
    except PackageNotFoundError:  # Importing the adapter reports it.
        return ""
    if _version_numbers(installed) >= _version_numbers(oldest):
        return _libpq_advice() if package == "psycopg" else ""
    return f"needs {package} {oldest} or newer, not {installed}: {install_command(f'{package}>={oldest}')}"


def _libpq_advice() -> str:
    """psycopg-binary includes libpq, but free-threaded Python has no wheel of it."""
    try:
        if find_spec("psycopg_binary") is None:
            import_module("psycopg")
    except ImportError:
        return "needs PostgreSQL's client library: install libpq (Debian: apt-get install libpq5)"
    return ""


def _version_numbers(version: str) -> list[int]:
    return [int(each) for each in re.findall(r"\d+", version)]
