"""Starts RabbitMQ nodes and reads their state."""

from collections.abc import Mapping, Sequence
from contextlib import closing

from splitbrain.errors import UsageError

from ...database import Adapter, Connection, Program, Site
from .channel import HEARTBEAT_SECONDS, Channel, Closed
from .connection import PORT, QUEUE, Client

QUEUE_ARGUMENTS: Mapping[str, str | int] = {"x-queue-type": "quorum", "x-delivery-limit": (1 << 31) - 1}
NOT_FOUND_CODE = 404


class RabbitMQ(Adapter):
    """The adapter for a RabbitMQ cluster."""

    ports = (PORT,)
    programs = {
        "rabbitmq": Program(  # Debian's wrapper on the PATH switches users, and cannot run twice.
            install="install RabbitMQ (Debian: rabbitmq-server)",
            places=("/usr/lib/rabbitmq/bin/rabbitmq-server", "rabbitmq-server"),
            version=(),
        )
    }

    # A client connection that was idle for longer than this is replaced.
    longest_silence = HEARTBEAT_SECONDS  # pika sends heartbeats only while it is called

    def prepare(self, site: Site) -> None:
        if site.address.startswith("127."):
            raise UsageError("RabbitMQ nodes must all use the same discovery port: use --network namespaces")
        nodes = enumerate(site.addresses.values(), 1)
        lines = [
            f"listeners.tcp.1 = {site.address}:{PORT}",
            "loopback_users = none",  # Lets the user `guest` connect from other hosts.
            "cluster_formation.peer_discovery_backend = classic_config",
            *(f"cluster_formation.classic_config.nodes.{number} = rabbit@{address}" for number, address in nodes),
        ]
        (site.directory / "rabbitmq.conf").write_text("\n".join(lines) + "\n")
        (site.directory / "plugins").write_text("[].\n")
        cookie = site.directory / ".erlang.cookie"
        cookie.write_text("SPLITBRAIN")
        cookie.chmod(0o400)

    def environment(self, site: Site) -> Mapping[str, str]:
        directory = site.directory
        return {
            "HOME": str(directory),
            "RABBITMQ_USE_LONGNAME": "true",
            "RABBITMQ_NODENAME": f"rabbit@{site.address}",
            "RABBITMQ_MNESIA_BASE": str(directory / "mnesia"),
            "RABBITMQ_LOG_BASE": str(directory / "log"),
            "RABBITMQ_CONFIG_FILE": str(directory / "rabbitmq.conf"),
            "RABBITMQ_FEATURE_FLAGS_FILE": str(directory / "feature_flags"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(directory / "plugins"),
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1:1 +sbwt none -kernel net_ticktime 8",
            "ERL_CRASH_DUMP": "/dev/null",
        }

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        return [[site.binary("rabbitmq")]]

    def ready(self, site: Site) -> bool:
        """Return whether the node responds, and so does the queue if it exists."""
        try:
            with closing(Channel(site)) as channel:
                channel.ask("queue_declare", QUEUE, passive=True)
        except Closed as error:
            return error.code == NOT_FOUND_CODE
        return True

    def set_up(self, site: Site) -> None:
        with closing(Channel(site)) as channel:
            channel.ask("queue_declare", site.prefix or QUEUE, durable=True, arguments=dict(QUEUE_ARGUMENTS))

    def connect(self, site: Site) -> Connection:
        return Client(site)
