"""Starts the servers of RabbitMQ, and reads their state."""

from collections.abc import Mapping, Sequence
from contextlib import closing

from splitbrain.errors import UsageError

from ...database import Connection, Database, Program, Site
from .channel import BEAT, Channel, Closed
from .connection import PORT, QUEUE, Client

ARGUMENTS: Mapping[str, str | int] = {"x-queue-type": "quorum", "x-delivery-limit": (1 << 31) - 1}
"""Of the queue. RabbitMQ 4 drops a message that was handed out more than 20 times unless it is told another limit."""
MISSING = 404


class RabbitMQ(Database):
    """Nodes of one cluster."""

    ports = (PORT,)
    programs = {
        "rabbitmq": Program(  # the program on the PATH of Debian changes the user, and cannot be started twice
            install="install RabbitMQ (Debian: rabbitmq-server)",
            places=("/usr/lib/rabbitmq/bin/rabbitmq-server", "rabbitmq-server"),
            version=(),
        )
    }

    longest_silence = BEAT  # pika sends heartbeats only while it is called

    def prepare(self, site: Site) -> None:
        if site.address.startswith("127."):
            raise UsageError("RabbitMQ nodes must all use the same discovery port: use --network namespaces")
        nodes = enumerate(site.addresses.values(), 1)
        lines = [
            f"listeners.tcp.1 = {site.address}:{PORT}",
            "loopback_users = none",
            "cluster_formation.peer_discovery_backend = classic_config",
            *(f"cluster_formation.classic_config.nodes.{number} = rabbit@{address}" for number, address in nodes),
        ]
        (site.directory / "rabbitmq.conf").write_text("\n".join(lines) + "\n")
        (site.directory / "plugins").write_text("[].\n")
        cookie = site.directory / ".erlang.cookie"
        cookie.write_text("SPLITBRAIN")
        cookie.chmod(0o400)

    def environment(self, site: Site) -> Mapping[str, str]:
        place = site.directory
        return {
            "HOME": str(place),
            "RABBITMQ_USE_LONGNAME": "true",
            "RABBITMQ_NODENAME": f"rabbit@{site.address}",
            "RABBITMQ_MNESIA_BASE": str(place / "mnesia"),
            "RABBITMQ_LOG_BASE": str(place / "log"),
            "RABBITMQ_CONFIG_FILE": str(place / "rabbitmq.conf"),
            "RABBITMQ_FEATURE_FLAGS_FILE": str(place / "feature_flags"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(place / "plugins"),
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1:1 +sbwt none -kernel net_ticktime 8",
            "ERL_CRASH_DUMP": "/dev/null",
        }

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        return [[site.binary("rabbitmq")]]

    def ready(self, site: Site) -> bool:
        """Whether the node answers, and so does the queue if it is there."""
        try:
            with closing(Channel(site)) as channel:
                channel.ask("queue_declare", QUEUE, passive=True)
        except Closed as error:
            return error.code == MISSING
        return True

    def set_up(self, site: Site) -> None:
        with closing(Channel(site)) as channel:
            channel.ask("queue_declare", site.prefix or QUEUE, durable=True, arguments=dict(ARGUMENTS))

    def connect(self, site: Site) -> Connection:
        return Client(site)
