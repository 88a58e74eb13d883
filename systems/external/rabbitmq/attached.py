"""The client for existing RabbitMQ nodes. AMQP does not report which node leads a queue.

`watch` polls one server's status. All data of a run is named after the unique `site.prefix`. The `image…` attributes
recognize the database's containers, and list the flags and variables from which their settings are read.
"""

from contextlib import closing

from ...database import Site
from ..cluster_client import ClusterClient, Status, Statuses
from . import system
from .channel import Channel, Closed
from .connection import PORT


class RabbitMQClient(ClusterClient):
    system = system
    options = ("confirms", "driver")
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
        with closing(Channel(site)) as channel:
            while True:
                channel.ask("basic_qos")  # This request involves no other node.
                yield Status("member")

    def set_up(self, site: Site) -> None:
        super().set_up(site)
        for other in site.others:  # a node of another cluster does not have the queue
            try:
                with closing(Channel(other)) as channel:
                    channel.ask("queue_declare", site.prefix, passive=True)  # `passive` only checks that it exists.
            except Closed as error:
                raise ConnectionAbortedError(f"{other.name}: {error}") from None

    def remove(self, site: Site) -> None:
        with closing(Channel(site)) as channel:
            channel.ask("queue_delete", site.prefix)


CLIENT = RabbitMQClient()
