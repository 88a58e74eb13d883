"""The client for RabbitMQ nodes that already run. AMQP does not report which node leads a queue."""

from collections.abc import Iterator
from contextlib import closing, contextmanager

from ...database import Site
from ...external import rabbitmq
from ...external.amqp import Channel, Closed
from .client import ClusterClient, Status, Statuses


class RabbitMQClient(ClusterClient):
    system = rabbitmq.system
    options = ("confirms",)
    port = rabbitmq.PORT
    data = "queue {prefix}"
    settings = {"database": "virtual host [default: /]"}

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
        with closing(rabbitmq.opened(site)) as channel:
            yield channel
    except Closed as error:
        raise ConnectionAbortedError(f"{site.name}: {error}") from None


CLIENT = RabbitMQClient()
