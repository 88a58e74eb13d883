"""The client for NATS servers with JetStream that already run."""

from collections.abc import Sequence
from contextlib import closing
from time import monotonic
from typing import Final

from ...database import Site
from ..cluster_client import LEADER, ClusterClient, Status, Statuses
from . import unwatched
from .connection import CLIENTS, Session

REPLICAS: Final = 3
SILENCE: Final = 1.5
"""Seconds without a state of the bucket after which a server counts as cut off from the bucket's leader."""


class NatsClient(ClusterClient):
    system = unwatched
    options = ("reads",)
    port = CLIENTS
    data = "bucket {prefix}"
    variables = {
        "user": "NATS_USER",
        "password": "NATS_PASSWORD",
        "ca": "NATS_CA",
        "cert": "NATS_CERT",
        "key": "NATS_KEY",
    }
    images = "nats"
    image_logins = {"user": "--user NATS_USERNAME", "password": "--pass --auth NATS_PASSWORD NATS_TOKEN"}
    image_ports = "--port --p NATS_CLIENT_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        with closing(Session(site)) as session:
            name, role, heard = session.info.get("server_name"), "", monotonic()
            while True:
                for state in session.poll():
                    if "error" not in state and (leader := state.get("cluster", {"leader": name}).get("leader")):
                        role, heard = LEADER if leader == name else "follower", monotonic()
                yield Status(role) if monotonic() - heard < SILENCE else Status(trouble="had no leader")

    def announced(self, site: Site) -> Sequence[str]:
        with closing(Session(site)) as session:
            return list(session.info.get("connect_urls", ()))

    def set_up(self, site: Site) -> None:
        with closing(Session(site)) as session:
            if not session.info.get("jetstream"):
                raise ConnectionRefusedError("JetStream is not enabled: start the servers with --jetstream")
            servers = max(len(site.addresses), len(session.info.get("connect_urls", ())))
            session.create(min(REPLICAS, servers))

    def remove(self, site: Site) -> None:
        with closing(Session(site)) as session:
            session.remove()


CLIENT = NatsClient()
