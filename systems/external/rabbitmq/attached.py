"""The client for RabbitMQ nodes that already run. AMQP does not report which node leads a queue."""

from collections.abc import Iterator
from contextlib import closing, contextmanager

from ...database import Site
from ..cluster_client import ClusterClient, Status, Statuses
from . import system
from .connection import PORT, opened
from .wire import Channel, Closed


class RabbitMQClient(ClusterClient):
    system = system
    options = ("confirms",)
    port = PORT
    scheme_ports = {"amqps": 5671}
    tls_schemes = ("amqps",)
    data = "queue {prefix}"
    settings = {"database": "virtual host [default: /]"}
    images = "rabbitmq"
    image_logins = {
        "user": "RABBITMQ_DEFAULT_USER RABBITMQ_USERNAME",
        "password": "RABBITMQ_DEFAULT_PASS RABBITMQ_PASSWORD",
        "database": "RABBITMQ_DEFAULT_VHOST RABBITMQ_VHOST",
    }
    image_ports = "RABBITMQ_NODE_PORT RABBITMQ_NODE_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        with _channel(site) as channel:
            while True:
                channel.ping()
                yield Status("member")

    def set_up(self, site: Site) -> None:
        super().set_up(site)
        for other in site.others:  # a node of another cluster does not have the queue
            with _channel(other) as channel:
                channel.declare(site.prefix, None)

    def remove(self, site: Site) -> None:
        with _channel(site) as channel:
            channel.delete(site.prefix)


@contextmanager
def _channel(site: Site) -> Iterator[Channel]:
    try:
        with closing(opened(site)) as channel:
            yield channel
    except Closed as error:
        raise ConnectionAbortedError(f"{site.name}: {error}") from None


CLIENT = RabbitMQClient()
