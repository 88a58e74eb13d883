"""The client for existing NATS servers with JetStream.

`watch` polls one server's status. All data of a run is named after the unique `site.prefix`. The `image…` attributes
recognize the database's containers, and list the flags and variables from which their settings are read.
"""

import json
from collections.abc import Sequence
from contextlib import closing
from time import monotonic
from typing import Any, Final

from nats.aio.subscription import Subscription

from ...database import Site
from ..cluster_client import LEADER, ClusterClient, Status, Statuses
from . import unwatched
from .connection import CLIENT_PORT, Bucket

REPLICAS: Final = 3
MAX_SILENCE_SECONDS: Final = 1.5
"""A server counts as cut off from the bucket's leader after this many seconds without a bucket state."""


class NatsClient(ClusterClient):
    system = unwatched  # The bundled system without its change stream workload.
    options = ("reads", "driver")
    port = CLIENT_PORT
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
        with closing(Bucket(site)) as bucket:
            name = bucket.info.get("server_name")
            role = ""
            last_contact = monotonic()
            inbox = bucket.run(bucket.driver.subscribe(bucket.driver.new_inbox()))
            while True:
                for state in bucket.run(_poll(bucket, inbox)):
                    # A state without `cluster` comes from a single server, which counts as its own leader.
                    if "error" not in state and (leader := state.get("cluster", {"leader": name}).get("leader")):
                        role = LEADER if leader == name else "follower"
                        last_contact = monotonic()
                yield (
                    Status(role)
                    if monotonic() - last_contact < MAX_SILENCE_SECONDS
                    else Status(trouble="had no leader")
                )

    def announced(self, site: Site) -> Sequence[str]:
        """Return the addresses that this server advertises to clients."""
        with closing(Bucket(site)) as bucket:
            return [url.netloc for url in bucket.driver.discovered_servers]

    def set_up(self, site: Site) -> None:
        with closing(Bucket(site)) as bucket:
            if not bucket.info.get("jetstream"):
                raise ConnectionRefusedError("JetStream is not enabled: start the servers with --jetstream")
            # The user may have listed only some of the cluster's servers.
            servers = max(len(site.addresses), len(bucket.info.get("connect_urls") or bucket.driver.servers))
            bucket.create(min(REPLICAS, servers))

    def remove(self, site: Site) -> None:
        with closing(Bucket(site)) as bucket:
            bucket.remove()


async def _poll(bucket: Bucket, inbox: Subscription) -> list[dict[str, Any]]:
    """Request the bucket's state, and return the states that have arrived since the last call.

    Only the bucket's leader responds to the request, so this waits only for the server's response to a ping.
    """
    await bucket.driver.publish(f"$JS.API.STREAM.INFO.{bucket.stream}", reply=inbox.subject)
    await bucket.driver.flush(bucket.timeout)  # type: ignore[arg-type]
    messages = [await inbox.next_msg() for _ in range(inbox.pending_msgs)]
    return [json.loads(message.data) for message in messages if message.data]


CLIENT = NatsClient()
