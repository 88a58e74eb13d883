"""The clients for clusters that already run, by name."""

from importlib import import_module
from typing import Final

from ....errors import UsageError
from .client import ClusterClient
from .own import OwnClient

CLIENTS: Final = ("etcd", "redis", "postgres", "zookeeper", "nats", "rabbitmq", "mariadb")
ALIASES: Final = {
    "valkey": "redis",
    "postgresql": "postgres",
    "patroni": "postgres",
    "zk": "zookeeper",
    "amqp": "rabbitmq",
    "galera": "mariadb",
    "mysql": "mariadb",
}


def client_named(name: str, directory: str = "") -> ClusterClient:
    """A bundled client, or `module:Class`, whose module may be in `directory`. Raises UsageError if there is none."""
    if ":" in name:
        return OwnClient(name, directory)
    name = ALIASES.get(name, name)
    if name not in CLIENTS:
        raise UsageError(f"there is no client {name!r}: choose one of {', '.join(CLIENTS)}, or give module:Class")
    client: ClusterClient = import_module(f".{name}", __package__).CLIENT
    return client
